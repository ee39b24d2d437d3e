//! Tests sled's file after a power failure: any part of the writes since the last sync of the
//! device may be lost.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::sled_catalog::{UNSYNCED_BYTES, weight};
use super::*;
use ottla_types::random::next_mixed;

const KEYS: u64 = 1_200;

type Versions = BTreeMap<[u8; 8], u64>;

/// Gives some keys a new value, which begins with its version.
fn changes(random: &mut u64, count: usize, version: u64) -> (CatalogBatch, Versions) {
    let (mut batch, mut versions) = (CatalogBatch::new(), Versions::new());
    for _ in 0..count {
        let key = next_mixed(random) % KEYS;
        let mut value = vec![version as u8; 60 + (key as usize * 37) % 600];
        value[..8].copy_from_slice(&version.to_be_bytes());
        batch.put(key.to_be_bytes(), value);
        versions.insert(key.to_be_bytes(), version);
    }
    (batch, versions)
}

fn version(catalog: &SledCatalog, key: &[u8]) -> Result<u64, CatalogError> {
    let value = catalog.get(key)?;
    let version = value.as_ref().and_then(|value| value.first_chunk::<8>());
    Ok(version.map_or(0, |version| u64::from_be_bytes(*version)))
}

/// Writes the catalog as a power failure may leave it: `before` with some blocks of `after`.
fn leave(from: &Path, to: &Path, (before, after): (&[u8], &[u8]), random: &mut u64) {
    fs::create_dir_all(to.join("blobs")).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        if entry.file_type().unwrap().is_file() {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
    let block = [4 << 10, 512 << 10][next_mixed(random) as usize % 2];
    let longer = next_mixed(random).is_multiple_of(2) && after.len() > before.len();
    let mut left = before.to_vec();
    left.resize(if longer { after.len() } else { before.len() }, 0);
    for (left, after) in left.chunks_mut(block).zip(after.chunks(block)) {
        if left.len() == after.len() && next_mixed(random).is_multiple_of(2) {
            left.copy_from_slice(after);
        }
    }
    fs::write(to.join("db"), left).unwrap();
}

/// Changes as much as [`SledCatalog`] ever leaves without a sync. sled may find its file damaged
/// and say so; then the catalog is rebuilt. If sled opens the file, it has everything that was
/// flushed, or newer values.
#[test]
fn flushed_changes_survive_the_loss_of_any_later_write() {
    let mut opened = 0;
    for seed in 0..6_u64 {
        let root = tempfile::tempdir().unwrap();
        let place = root.path().join("catalog");
        let catalog = SledCatalog::open(&place).unwrap();
        let (mut random, mut now) = (seed, Versions::new());
        for round in 1..8_u64 {
            let (batch, changed) = changes(&mut random, 1_000, round * 1_000);
            catalog.apply(batch).unwrap();
            now.extend(changed);
            catalog.flush().unwrap();
            let (flushed, before) = (now.clone(), fs::read(place.join("db")).unwrap());
            let mut bytes = 0;
            for step in 1.. {
                let (batch, changed) = changes(&mut random, 20, round * 1_000 + step);
                bytes += weight(batch.changes());
                if bytes > UNSYNCED_BYTES {
                    break;
                }
                catalog.apply(batch).unwrap();
                now.extend(changed);
            }
            let after = fs::read(place.join("db")).unwrap();
            for copy in 0..4 {
                let left = root.path().join(format!("{round}-{copy}"));
                leave(&place, &left, (&before, &after), &mut random);
                let Ok(again) = SledCatalog::open(&left) else { continue };
                for (key, flushed) in &flushed {
                    let Ok(found) = version(&again, key) else { break };
                    assert!(found >= *flushed, "seed {seed}: {found} of {flushed} in {left:?}");
                }
                opened += 1;
            }
        }
    }
    assert!(opened > 100, "only {opened} could be opened");
}

#[test]
fn a_large_batch_is_applied_whole_or_not_at_all() {
    let root = tempfile::tempdir().unwrap();
    let catalog = SledCatalog::open(root.path()).unwrap();
    let mut random = 1;
    let (mut large, versions) = changes(&mut random, 5_000, 7);
    large.delete("gone");
    assert!(weight(large.changes()) > 10 * UNSYNCED_BYTES);
    let mut small = CatalogBatch::new();
    small.put("gone", "");
    catalog.apply(small).unwrap();
    catalog.apply(large.clone()).unwrap();
    let is_whole = |catalog: &SledCatalog| {
        versions.iter().all(|(key, expected)| version(catalog, key).unwrap() == *expected)
            && catalog.get(b"gone").unwrap().is_none()
    };
    assert!(is_whole(&catalog));
    assert!(large_batch::read(root.path()).unwrap().is_none(), "it is done with");

    // The state after a power failure before all parts were applied.
    let other = tempfile::tempdir().unwrap();
    large_batch::write(other.path(), large.changes()).unwrap();
    assert!(is_whole(&SledCatalog::open(other.path()).unwrap()));
    assert!(large_batch::read(other.path()).unwrap().is_none());

    let damaged = tempfile::tempdir().unwrap();
    large_batch::write(damaged.path(), large.changes()).unwrap();
    let path = damaged.path().join("unapplied");
    let mut content = fs::read(&path).unwrap();
    content[100] ^= 1;
    fs::write(&path, content).unwrap();
    let error = SledCatalog::open(damaged.path()).unwrap_err();
    assert!(matches!(error, CatalogError::Failed(_)), "{error}");
}
