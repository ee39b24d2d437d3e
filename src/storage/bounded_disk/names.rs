//! The names of the files with handles, and locks for changing them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use parking_lot::{Condvar, Mutex};

use super::file::{BoundedFile, FileSlot};

/// The names of all files with handles. The mutex is never held during a call to the disk.
#[derive(Debug, Default)]
pub(super) struct Names {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// By name and number, as one file can have several handles.
    files: BTreeMap<(Arc<Path>, u64), Weak<BoundedFile>>,
    /// The names being changed, with everything below them.
    changing: Vec<PathBuf>,
    last_number: u64,
}

impl State {
    fn is_changing(&self, path: &Path) -> bool {
        self.changing.iter().any(|other| path.starts_with(other) || other.starts_with(path))
    }
}

/// The exclusive right to change some names. Until it is dropped, opening a file with such a name
/// waits.
#[derive(Debug)]
pub(super) struct Change<'a> {
    names: &'a Names,
    paths: Vec<PathBuf>,
}

impl Names {
    /// Returns an unused number for a handle.
    pub(super) fn next_number(&self) -> u64 {
        let mut state = self.state.lock();
        state.last_number += 1;
        state.last_number
    }

    /// Registers a file that is about to be opened. Later changes of its name find it.
    pub(super) fn enter(&self, path: &Arc<Path>, number: u64, file: Weak<BoundedFile>) {
        let mut state = self.state.lock();
        while state.is_changing(path) {
            self.changed.wait(&mut state);
        }
        state.files.insert((Arc::clone(path), number), file);
    }

    /// Removes a file that has no handle or no name any more.
    pub(super) fn leave(&self, path: &Arc<Path>, number: u64) {
        self.state.lock().files.remove(&(Arc::clone(path), number));
    }

    /// Waits until nobody else changes these names, or names below or above them.
    pub(super) fn change(&self, paths: &[&Path]) -> Change<'_> {
        let mut state = self.state.lock();
        while paths.iter().any(|path| state.is_changing(path)) {
            self.changed.wait(&mut state);
        }
        let paths: Vec<PathBuf> = paths.iter().map(|&path| path.to_owned()).collect();
        state.changing.extend(paths.iter().cloned());
        Change { names: self, paths }
    }
}

impl Change<'_> {
    /// Returns the files with this name or below it.
    pub(super) fn files_under(&self, path: &Path) -> Vec<Arc<BoundedFile>> {
        let state = self.names.state.lock();
        let from = state.files.range((Arc::from(path), 0)..);
        let under = from.take_while(|((name, _), _)| name.starts_with(path));
        under.filter_map(|(_, file)| file.upgrade()).collect()
    }

    /// Notes a file's new name.
    pub(super) fn rename(&self, file: &BoundedFile, slot: &mut FileSlot, path: Arc<Path>) {
        let mut state = self.names.state.lock();
        let weak = state.files.remove(&(Arc::clone(slot.path()), file.number()));
        if let Some(weak) = weak {
            state.files.insert((Arc::clone(&path), file.number()), weak);
        }
        slot.set_path(path);
    }

    /// Notes that a file has lost its name. It can be read for as long as it is open.
    pub(super) fn forget(&self, file: &BoundedFile, slot: &mut FileSlot) {
        self.names.leave(slot.path(), file.number());
        slot.lose_name();
    }
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        let mut state = self.names.state.lock();
        for path in &self.paths {
            if let Some(index) = state.changing.iter().position(|changing| changing == path) {
                state.changing.swap_remove(index);
            }
        }
        self.names.changed.notify_all();
    }
}
