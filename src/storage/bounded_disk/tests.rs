//! Tests which files are closed, and the behaviour when the system has no more descriptors.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::*;
use crate::{MemoryDisk, Operation};
use ottla_types::random::next_mixed;

fn bounded(memory: &MemoryDisk, most_open: usize) -> BoundedDisk {
    BoundedDisk::new(Arc::new(memory.clone()), most_open)
}

fn path(index: usize) -> PathBuf {
    PathBuf::from(format!("/{index}"))
}

fn append(file: &dyn DiskFile, bytes: &[u8]) -> io::Result<()> {
    file.write_at(&[IoSlice::new(bytes)], file.size_bytes()?)
}

#[test]
fn many_files_are_usable_within_the_open_file_limit() {
    let memory = MemoryDisk::new();
    memory.set_most_open_files(Some(12));
    // The second limit is higher than the system's.
    for (most_open, bound) in [(8, 8), (100, 12)] {
        let disk = bounded(&memory, most_open);
        let files: Vec<_> =
            (0..200).map(|index| disk.open(&path(index), OpenMode::Create).unwrap()).collect();
        for round in 1..4 {
            for (index, file) in files.iter().enumerate() {
                append(&**file, &[index as u8]).unwrap();
                assert_eq!(file.size_bytes().unwrap(), round);
                disk.sync_dir(Path::new("/")).unwrap();
                assert!(disk.open_files() <= bound, "{} are open", disk.open_files());
            }
        }
        for (index, file) in files.iter().enumerate() {
            assert_eq!(file.read_vec_at(3, 0).unwrap(), [index as u8; 3]);
            file.set_len(0).unwrap();
        }
    }
}

#[test]
fn busy_file_stays_open_and_a_lower_limit_closes_others() {
    let memory = MemoryDisk::new();
    let disk = bounded(&memory, 4);
    let used = disk.open(&path(0), OpenMode::Create).unwrap();
    let others: Vec<_> =
        (1..50).map(|index| disk.open(&path(index), OpenMode::Create).unwrap()).collect();
    let begun = memory.count(Operation::Any);
    for other in &others {
        used.size_bytes().unwrap();
        other.size_bytes().unwrap();
    }
    let opened_again = memory.count(Operation::Any) - begun - 2 * others.len() as u64;
    assert!(opened_again <= others.len() as u64 + 1, "{opened_again} openings");
    disk.keep_open(1);
    assert_eq!(disk.open_files(), 1);
}

#[test]
fn handles_keep_no_file_of_a_removed_directory_open() {
    let disk = bounded(&MemoryDisk::new(), 10);
    let (directory, renamed) = (Path::new("/log"), Path::new("/log-delete"));
    disk.create_dir(directory).unwrap();
    let held = disk.open(&directory.join("0.log"), OpenMode::Create).unwrap();
    append(&*held, b"unsynced").unwrap();
    disk.rename(directory, renamed).unwrap();
    disk.remove_dir_all(renamed).unwrap();
    assert_eq!(held.size_bytes().unwrap_err().kind(), io::ErrorKind::NotFound);
    assert_eq!(disk.open_files(), 0);
    drop(held);
    assert_eq!(disk.open_files(), 0, "it is counted once");
}

/// A closed file is on the device: a power failure loses nothing of it.
#[test]
fn files_are_synced_before_they_are_closed() {
    for seed in 0..50 {
        let memory = MemoryDisk::new();
        let disk = bounded(&memory, 3);
        let files: Vec<_> =
            (0..10).map(|index| disk.open(&path(index), OpenMode::Create).unwrap()).collect();
        disk.sync_dir(Path::new("/")).unwrap();
        for file in &files {
            append(&**file, b"written").unwrap();
        }
        assert!(disk.open_files() <= 3);
        let after = memory.crash(seed);
        let whole = |index: &usize| after.read(&path(*index)).unwrap() == b"written";
        let kept = (0..10).filter(whole).count();
        assert!(kept >= 7, "seed {seed}: {kept} of those that were closed are whole");
    }
}

#[test]
fn failed_sync_on_eviction_fails_later_writes_and_syncs() {
    let memory = MemoryDisk::new();
    let disk = bounded(&memory, 1);
    let first = disk.open(&path(0), OpenMode::Create).unwrap();
    append(&*first, b"lost").unwrap();
    memory.fail(Operation::Sync, 1);
    let second = disk.open(&path(1), OpenMode::Create).unwrap();
    append(&*second, b"kept").unwrap();
    assert_eq!(disk.open_files(), 2, "what could not be synced stays open");
    for _ in 0..2 {
        let error = first.sync_data().unwrap_err().to_string();
        assert!(error.contains("an earlier sync failed"), "{error}");
        append(&*first, b"more").unwrap_err();
    }
    assert_eq!(first.read_vec_at(4, 0).unwrap(), b"lost", "it can still be read");
    second.sync_data().unwrap();
}

#[test]
fn running_out_of_file_descriptors_is_a_recognisable_error() {
    let memory = MemoryDisk::new();
    let disk = bounded(&memory, 10);
    let file = disk.open(&path(0), OpenMode::Create).unwrap();
    memory.set_most_open_files(Some(0));
    let error = disk.open(&path(1), OpenMode::Create).unwrap_err();
    assert!(is_short_of_files(&error), "{error}");
    let error = file.size_bytes().unwrap_err();
    assert!(is_short_of_files(&error), "{error}");
    memory.set_most_open_files(None);
    assert_eq!(file.size_bytes().unwrap(), 0, "it passes");
}

/// Several threads write, read and rename the same files, few of which are open.
#[test]
fn concurrent_handles_stay_on_their_files_across_renames() {
    const FILES: usize = 24;
    let root = tempfile::tempdir().unwrap();
    let disk = BoundedDisk::new(Arc::new(crate::FileDisk), 5);
    let name = |turn: u64, index: usize| root.path().join(format!("{index}-{}", turn % 3));
    std::thread::scope(|scope| {
        for thread in 0..4_u64 {
            let (disk, name) = (&disk, &name);
            scope.spawn(move || {
                let mut random = thread;
                let mine = (0..FILES).filter(|index| *index as u64 % 4 == thread);
                let mut mine: Vec<_> = mine
                    .map(|index| {
                        let file = disk.open(&name(0, index), OpenMode::Create).unwrap();
                        append(&*file, &[index as u8; 100]).unwrap();
                        (index, 0, file)
                    })
                    .collect();
                for _ in 0..2_000 {
                    let chosen = next_mixed(&mut random) as usize % mine.len();
                    let (index, turn, file) = &mut mine[chosen];
                    match next_mixed(&mut random) % 8 {
                        0 => {
                            disk.rename(&name(*turn, *index), &name(*turn + 1, *index)).unwrap();
                            *turn += 1;
                        }
                        1 => file.sync_data().unwrap(),
                        2 => file.write_at(&[IoSlice::new(&[*index as u8; 100])], 0).unwrap(),
                        _ => assert_eq!(file.read_vec_at(100, 0).unwrap(), [*index as u8; 100]),
                    }
                }
            });
        }
    });
    assert_eq!(disk.open_files(), 0);
}

/// Async workers call `is_open` and `read_cached_at`, and have `reopen` called elsewhere.
#[test]
fn is_open_does_not_sync_and_reopen_leaves_spare_descriptors() {
    let memory = MemoryDisk::new();
    let disk = bounded(&memory, 8);
    let files: Vec<_> =
        (0..30).map(|index| disk.open(&path(index), OpenMode::Create).unwrap()).collect();
    files.iter().for_each(|file| append(&**file, b"unsynced").unwrap());
    let syncs = memory.count(Operation::Sync);
    assert!(!files[0].is_open());
    assert_eq!(files[0].read_cached_at(1, 0).unwrap_err().kind(), io::ErrorKind::WouldBlock);
    assert_eq!(memory.count(Operation::Sync), syncs);
    for file in &files[..10] {
        file.reopen();
        let syncs = memory.count(Operation::Sync);
        assert!(file.is_open());
        append(&**file, b"more").unwrap();
        assert_eq!(memory.count(Operation::Sync), syncs);
    }
    let syncs = memory.count(Operation::Sync);
    append(&*files[10], b"by one who cannot wait").unwrap();
    assert_eq!(memory.count(Operation::Sync), syncs);
}

#[test]
fn sync_beside_a_failing_one_fails_too() {
    let memory = MemoryDisk::new();
    let file = bounded(&memory, 10).open(&path(0), OpenMode::Create).unwrap();
    append(&*file, b"lost").unwrap();
    memory.fail(Operation::Sync, 1);
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| file.sync_data().unwrap_err());
        }
    });
}
