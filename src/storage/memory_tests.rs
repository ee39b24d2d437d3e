//! The memory of the process, with the binary's allocator.
#![allow(clippy::unwrap_used)]

use std::time::{Duration, Instant};

use crate::{Catalog, CatalogBatch, SledCatalog, ThreadOffload, offload};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs the test of this name in a process of its own, as other tests would count too. True in that process.
fn is_alone(name: &str) -> bool {
    if std::env::var_os(name).is_some() {
        return true;
    }
    let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
    let output = alone.arg(name).env(name, "").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("ok. 1 passed"), "{text}");
    false
}

fn kilobytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let mut behind = status.split_whitespace().skip_while(|word| *word != "RssAnon:");
    behind.nth(1).unwrap().parse().unwrap()
}

#[test]
fn memory_follows_the_keys_that_are_left_after_large_deletions() {
    if !is_alone("memory_follows_the_keys_that_are_left_after_large_deletions") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let catalog = SledCatalog::open(directory.path()).unwrap();
    let before = kilobytes();
    for round in 0..40_u64 {
        let [mut written, mut deleted] = [CatalogBatch::new(), CatalogBatch::new()];
        for key in (0..1_000).map(|index: u64| (round * 1_000 + index).to_be_bytes()) {
            written.put(key, [7; 40]);
            deleted.delete(key);
        }
        catalog.apply(written).unwrap();
        catalog.apply(deleted).unwrap();
    }
    let grown = kilobytes().saturating_sub(before);
    // More than 70 MB if the garbage stays.
    assert!(grown < 25_000, "{grown} kB for a catalog that is empty");
}

#[tokio::test]
async fn idle_thread_gives_back_what_it_has_freed_and_takes_the_next_job() {
    if !is_alone("idle_thread_gives_back_what_it_has_freed_and_takes_the_next_job") {
        return;
    }
    let (pool, before) = (ThreadOffload::start("test", 1).unwrap(), kilobytes());
    for _ in 0..2 {
        let blocks = offload(&pool, || vec![vec![7_u8; 500]; 100_000]).await.unwrap();
        assert!(kilobytes() > before + 40_000);
        offload(&pool, || drop(blocks)).await.unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        while kilobytes() > before + 5_000 {
            assert!(Instant::now() < deadline, "{} kB stay", kilobytes() - before);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}
