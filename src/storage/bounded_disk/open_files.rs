//! Keeps track of the open files, and closes one that was not used since the last check.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::file::{BoundedFile, Kept};

/// After so many unsynced files the first is synced. A search through thousands would take longer.
const MOST_PASSED: usize = 256;
/// The number of dropped files that may stay in the row before it is cleaned up.
const STALE: usize = 64;

/// The open files.
#[derive(Debug)]
pub(super) struct OpenFiles {
    most: AtomicUsize,
    count: AtomicUsize,
    /// The files that can be closed, each once. A file that is checked and stays open goes to the
    /// end.
    row: Mutex<VecDeque<Weak<BoundedFile>>>,
}

impl OpenFiles {
    pub(super) fn new(most: usize) -> Self {
        Self { most: AtomicUsize::new(most), count: AtomicUsize::new(0), row: Mutex::default() }
    }

    pub(super) fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Sets the maximum number of open files, and closes those in excess.
    pub(super) fn set_most(&self, most: usize) {
        self.most.store(most, Ordering::Relaxed);
        while self.count() > most && self.close_one() {}
    }

    /// Adds a file that was opened.
    pub(super) fn add(&self, file: &Arc<BoundedFile>) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.put_back(file);
    }

    /// Uncounts a file that was closed.
    pub(super) fn remove(&self) {
        self.count.fetch_sub(1, Ordering::Relaxed);
    }

    /// Closes files until another may be opened. If none can be closed, the limit is exceeded for a
    /// moment.
    pub(super) fn make_room(&self) {
        while self.count() >= self.most.load(Ordering::Relaxed) && self.close_one() {}
    }

    /// Closes one file more than the caller opens, until a fourth of the limit is free. That room is for callers that
    /// open a file on an async worker: they should not have to sync another one first.
    pub(super) fn make_spare_room(&self) {
        let most = self.most.load(Ordering::Relaxed);
        for _ in 0..2 {
            if self.count() < most - most / 4 || !self.close_one() {
                break;
            }
        }
    }

    /// Closes roughly the least recently used file. Returns false if none can be closed.
    pub(super) fn close_one(&self) -> bool {
        let (mut unsynced, mut passed) = (None, 0);
        // In the first round all files may turn out to have been used since the last check.
        let looks = 2 * self.row.lock().len();
        for _ in 0..looks {
            let Some(next) = self.next() else { break };
            let Some(file) = next else { continue };
            match file.try_close() {
                Ok(()) => return true,
                Err(Kept::NotOpen | Kept::Nameless) => continue,
                Err(Kept::Unsynced) => {
                    unsynced.get_or_insert_with(|| Arc::clone(&file));
                    passed += 1;
                }
                Err(Kept::InUse) => {}
            }
            self.put_back(&file);
            if passed == MOST_PASSED {
                break;
            }
        }
        unsynced.is_some_and(|file| file.sync_for_others() && file.try_close().is_ok())
    }

    /// Takes the next file to check; the inner option is none if that file was dropped.
    fn next(&self) -> Option<Option<Arc<BoundedFile>>> {
        let mut row = self.row.lock();
        let file = row.pop_front()?.upgrade();
        if let Some(file) = &file {
            file.set_in_row(false);
        }
        Some(file)
    }

    fn put_back(&self, file: &Arc<BoundedFile>) {
        let mut row = self.row.lock();
        if file.set_in_row(true) {
            return;
        }
        row.push_back(Arc::downgrade(file));
        if row.len() > 2 * self.count() + STALE {
            row.retain(|file| file.strong_count() > 0);
        }
    }
}
