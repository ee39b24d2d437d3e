//! A disk in memory that fails and crashes as a real one does.
//!
//! - `file_content`: a file's content, now and after a power failure
//! - `tree`: the names, now and after a power failure
//! - `seeded`: the random choices of one crash

mod file_content;
mod seeded;
mod tree;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::countdown::falls_due;
use super::disk::{DirEntry, DirLock, Disk, DiskFile, OpenMode, Origin, Space};
use file_content::FileContent;
use ottla_types::TimestampMs;
pub(super) use seeded::Seeded;
use tree::{Node, NodeId, Tree};

/// Linux's error number for an unreadable medium.
const EIO: i32 = 5;
/// Linux's error number for a process at its limit on open files.
const EMFILE: i32 = 24;

/// An operation that can be made to fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Operation {
    /// A write to a file. Half of it is done all the same.
    Write,
    /// A sync of a file or directory. A file's unsynced writes are then lost for good, though they
    /// can be read until a crash.
    Sync,
    /// An operation that needs space. The disk is then full until the process ends; after that it
    /// has no limit.
    Grow,
    /// Any call that can fail.
    Any,
}

/// The reason for which a call to a real disk would wait for the device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeviceWait {
    /// A read of what the page cache does not have.
    Read,
    /// A sync of a file, a directory or a catalog.
    Sync,
}

/// The two kinds of locks, which do not meet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LockKind {
    Flock,
    Fcntl,
}

type OnWait = dyn Fn(DeviceWait, &Path) + Send + Sync;

/// See [`MemoryDisk::on_device_wait`].
#[derive(Clone)]
struct Device(Arc<OnWait>);

impl std::fmt::Debug for Device {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Device")
    }
}

/// A handle on a disk in memory, shared by its clones. A crash invalidates all earlier handles,
/// open files and locks, like the death of their process.
#[derive(Debug, Clone, Default)]
pub struct MemoryDisk {
    state: Arc<Mutex<State>>,
    life: u64,
}

#[derive(Debug, Default)]
struct State {
    tree: Tree,
    files: BTreeMap<NodeId, FileContent>,
    locks: BTreeSet<(LockKind, PathBuf)>,
    life: u64,
    /// Incremented by each power failure.
    mounting: u64,
    capacity_bytes: Option<u64>,
    fail_in: BTreeMap<Operation, Option<u64>>,
    fails_for_good: bool,
    fails_for_good_in: Option<u64>,
    short_reads: bool,
    read_only: bool,
    /// True after a failure of [`Operation::Grow`].
    is_full_for_now: bool,
    unreadable: BTreeSet<NodeId>,
    /// The path by which each open file was first opened, and the number of its handles.
    handles: BTreeMap<NodeId, (PathBuf, usize)>,
    most_open_files: Option<usize>,
    operations: u64,
    counts: BTreeMap<Operation, u64>,
    /// The byte ranges read, with their files, in order.
    reads: Option<Vec<(NodeId, Range<u64>)>>,
    device: Option<Device>,
}

impl MemoryDisk {
    /// Creates an empty disk without a size limit.
    pub fn new() -> Self {
        Self::default()
    }

    /// Simulates a power failure. Unsynced changes are kept, lost or torn, as the seed decides.
    /// Returns the handle for the time after, on which nothing fails.
    pub fn crash(&self, seed: u64) -> MemoryDisk {
        let mut state = self.state.lock();
        state.mounting += 1;
        let mut seeded = Seeded::new(seed);
        state.tree.crash(&mut seeded);
        for content in state.files.values_mut() {
            content.crash(&mut seeded);
        }
        self.next_life(&mut state)
    }

    /// Simulates the death of the process: the page cache survives. Returns the handle for the time
    /// after, on which nothing fails.
    pub fn kill(&self) -> MemoryDisk {
        self.next_life(&mut self.state.lock())
    }

    /// Returns a separate disk with the current readable content, like a copy of a running system.
    pub fn copy(&self) -> MemoryDisk {
        let state = self.state.lock();
        let (tree, files) = (state.tree.clone(), state.files.clone());
        let copied = State { tree, files, ..State::default() };
        MemoryDisk { state: Arc::new(Mutex::new(copied)), life: 0 }
    }

    /// Makes the `nth` such operation from now (1: the next) fail.
    pub fn fail(&self, operation: Operation, nth: u64) {
        self.state.lock().fail_in.insert(operation, Some(nth));
    }

    /// True if a failure set by [`Self::fail`] for that operation has yet to come.
    pub fn fails_later(&self, operation: Operation) -> bool {
        self.state.lock().fail_in.get(&operation).is_some_and(Option::is_some)
    }

    /// While `broken` is true, every call fails.
    pub fn set_broken(&self, broken: bool) {
        self.state.lock().fails_for_good = broken;
    }

    /// True while every call fails.
    pub fn is_broken(&self) -> bool {
        self.state.lock().fails_for_good
    }

    /// Makes every call fail from the `nth` on (1: the next), as when the power goes.
    pub fn fail_from(&self, nth: u64) {
        self.state.lock().fails_for_good_in = Some(nth);
    }

    /// Cancels [`Self::fail_from`].
    pub fn lives_on(&self) {
        self.state.lock().fails_for_good_in = None;
    }

    /// Sets the size of the disk; `None`: no limit.
    pub fn set_capacity(&self, capacity_bytes: Option<u64>) {
        self.state.lock().capacity_bytes = capacity_bytes;
    }

    /// Sets the maximum number of open files; `None`: no limit.
    pub fn set_most_open_files(&self, most: Option<usize>) {
        self.state.lock().most_open_files = most;
    }

    /// While `short_reads` is true, reads return fewer bytes than requested and available.
    pub fn set_short_reads(&self, short_reads: bool) {
        self.state.lock().short_reads = short_reads;
    }

    /// While `ignores_case` is true, names that differ only in case are the same, as on macOS.
    pub fn set_ignores_case(&self, ignores_case: bool) {
        self.state.lock().tree.ignores_case = ignores_case;
    }

    /// While `read_only` is true, changes are refused, as on a file system mounted read-only.
    pub fn set_read_only(&self, read_only: bool) {
        self.state.lock().read_only = read_only;
    }

    /// While `unreadable` is true, reads of the file fail (EIO). A new file of the same name is
    /// readable.
    pub fn set_unreadable(&self, path: &Path, unreadable: bool) {
        let mut state = self.state.lock();
        if let Ok(Node::File(id)) = state.tree.find(path) {
            match unreadable {
                true => state.unreadable.insert(id),
                false => state.unreadable.remove(&id),
            };
        }
    }

    /// Sets the time of a file's last change. This disk has no clock, so no change sets it.
    pub fn set_modified(&self, path: &Path, modified: TimestampMs) {
        let mut state = self.state.lock();
        if let Ok(Node::File(id)) = state.tree.find(path)
            && let Some(content) = state.files.get_mut(&id)
        {
            content.modified = Some(modified);
        }
    }

    /// The number of calls so far that could fail. With it a test can make each of them fail in
    /// turn.
    pub fn operations(&self) -> u64 {
        self.state.lock().operations
    }

    /// The number of calls of that kind so far.
    pub fn count(&self, operation: Operation) -> u64 {
        match operation {
            Operation::Any => self.operations(),
            _ => self.state.lock().counts.get(&operation).copied().unwrap_or(0),
        }
    }

    /// Calls `wait` wherever a real disk would wait for its device, with the path by which the file was opened. It may
    /// block: the disk is not locked meanwhile.
    pub fn on_device_wait(&self, wait: impl Fn(DeviceWait, &Path) + Send + Sync + 'static) {
        self.state.lock().device = Some(Device(Arc::new(wait)));
    }

    /// Drops what is synced from the page cache. Reading it does not bring it back.
    pub fn forget_cached(&self) {
        self.state.lock().files.values_mut().for_each(FileContent::forget_cached);
    }

    pub(super) fn wait_for_sync(&self, path: &Path) {
        wait_for_device(&self.state, DeviceWait::Sync, path);
    }

    /// Starts recording the byte ranges that are read.
    pub fn trace_reads(&self) {
        self.state.lock().reads = Some(Vec::new());
    }

    /// The byte ranges of a file read since [`Self::trace_reads`], in order.
    pub fn reads(&self, path: &Path) -> Vec<Range<u64>> {
        let state = self.state.lock();
        let Ok(Node::File(file)) = state.tree.find(path) else { return Vec::new() };
        let of_file = state.reads.iter().flatten().filter(|(id, _)| *id == file);
        of_file.map(|(_, range)| range.clone()).collect()
    }

    /// The paths by which the files that are open were opened. They may have been removed since.
    pub fn open_paths(&self) -> Vec<PathBuf> {
        self.state.lock().handles.values().map(|(path, _)| path.clone()).collect()
    }

    /// The space reserved for a file; 0 if there is none or no such file.
    pub fn allocated_bytes(&self, path: &Path) -> u64 {
        let state = self.state.lock();
        match state.tree.find(path) {
            Ok(Node::File(id)) => state.files.get(&id).map_or(0, |it| it.allocated_bytes),
            Ok(Node::Directory(_)) | Err(_) => 0,
        }
    }

    fn take_lock(&self, kind: LockKind, path: &Path) -> io::Result<Box<dyn DirLock>> {
        self.open(path, OpenMode::Create)?;
        let held = (kind, path.to_owned());
        if !self.begin()?.locks.insert(held.clone()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(MemoryLock { disk: self.clone(), held }))
    }

    fn next_life(&self, state: &mut State) -> MemoryDisk {
        state.life += 1;
        state.locks.clear();
        state.most_open_files = None;
        state.handles.clear();
        state.fail_in.clear();
        (state.fails_for_good, state.fails_for_good_in) = (false, None);
        if std::mem::take(&mut state.is_full_for_now) {
            state.capacity_bytes = None;
        }
        MemoryDisk { state: self.state.clone(), life: state.life }
    }

    fn begin(&self) -> io::Result<MutexGuard<'_, State>> {
        begin(&self.state, self.life)
    }
}

/// Locks the disk for one call, unless the handle is dead or the call has to fail.
fn begin(state: &Mutex<State>, life: u64) -> io::Result<MutexGuard<'_, State>> {
    let mut state = state.lock();
    if state.life != life {
        return Err(io::Error::other("the process of this handle is dead"));
    }
    state.operations += 1;
    state.fails_for_good |= falls_due(&mut state.fails_for_good_in);
    if state.fails_for_good || state.falls_due(Operation::Any) {
        return Err(on_demand());
    }
    Ok(state)
}

fn wait_for_device(state: &Mutex<State>, reason: DeviceWait, path: &Path) {
    let device = state.lock().device.clone();
    if let Some(Device(wait)) = device {
        wait(reason, path);
    }
}

fn on_demand() -> io::Error {
    io::Error::other("fails on demand")
}

impl State {
    fn falls_due(&mut self, operation: Operation) -> bool {
        *self.counts.entry(operation).or_default() += 1;
        self.fail_in.get_mut(&operation).is_some_and(falls_due)
    }

    /// Checks an operation that needs space.
    fn grow(&mut self) -> io::Result<()> {
        if self.falls_due(Operation::Grow) {
            self.is_full_for_now = true;
            self.capacity_bytes = Some(self.used_bytes());
        }
        if self.is_full_for_now { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn change(&self) -> io::Result<()> {
        if self.read_only { Err(io::ErrorKind::ReadOnlyFilesystem.into()) } else { Ok(()) }
    }

    /// Checks that a descriptor is free: every open needs one, if only for a moment.
    fn check_open_files(&self) -> io::Result<()> {
        let open_files = || self.handles.values().map(|(_, count)| count).sum::<usize>();
        match self.most_open_files {
            Some(most) if open_files() >= most => Err(io::Error::from_raw_os_error(EMFILE)),
            Some(_) | None => Ok(()),
        }
    }

    fn used_bytes(&self) -> u64 {
        self.files.values().map(|content| content.current.len() as u64).sum()
    }

    /// Does not add up the files if there is no limit, as every write calls this.
    fn available_bytes(&self) -> u64 {
        self.capacity_bytes.map_or(u64::MAX, |all| all.saturating_sub(self.used_bytes()))
    }
}

impl Disk for MemoryDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.begin()?;
        state.check_open_files()?;
        let id = match state.tree.find(path) {
            Ok(Node::File(id)) => id,
            Ok(Node::Directory(_)) => return Err(io::ErrorKind::IsADirectory.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound && mode == OpenMode::Create => {
                state.change()?;
                state.grow()?;
                let id = state.tree.make_file(path)?;
                state.files.insert(id, FileContent::default());
                id
            }
            Err(error) => return Err(error),
        };
        let writable = mode != OpenMode::Read;
        if writable {
            state.change()?;
        }
        state.handles.entry(id).or_insert_with(|| (path.to_owned(), 0)).1 += 1;
        let (state, path) = (self.state.clone(), path.to_owned());
        Ok(Arc::new(MemoryFile { state, life: self.life, id, path, writable }))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.begin()?;
        state.check_open_files()?;
        let directory = state.tree.find_directory(path)?;
        let entries = state.tree.names(directory).map(|(name, node)| {
            let (is_dir, size_bytes) = match node {
                Node::Directory(_) => (true, 0),
                Node::File(id) => {
                    (false, state.files.get(id).map_or(0, |c| c.current.len() as u64))
                }
            };
            DirEntry { name: name.clone(), is_dir, size_bytes }
        });
        Ok(entries.collect())
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.begin()?.tree.make_directory(path)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin()?;
        if state.tree.find_directory(path).is_err() {
            state.change()?;
            state.grow()?;
        }
        state.tree.make_directories(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.begin()?;
        state.change()?;
        state.tree.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin()?;
        state.change()?;
        state.tree.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin()?;
        state.change()?;
        state.tree.remove_directory(path)
    }

    fn exists(&self, path: &Path) -> bool {
        let mut state = self.state.lock();
        state.operations += 1;
        !state.falls_due(Operation::Any) && state.tree.find(path).is_ok()
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.wait_for_sync(path);
        let mut state = self.begin()?;
        state.check_open_files()?;
        let directory = state.tree.find_directory(path)?;
        if state.falls_due(Operation::Sync) {
            return Err(on_demand());
        }
        state.tree.sync(directory);
        Ok(())
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        self.take_lock(LockKind::Flock, path)
    }

    fn lock_as_java(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        self.take_lock(LockKind::Fcntl, path)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.begin()?;
        state.change()?;
        state.grow()?;
        match state.tree.find(from)? {
            Node::File(id) => state.tree.link(id, to),
            Node::Directory(_) => Err(io::ErrorKind::PermissionDenied.into()),
        }
    }

    fn modified(&self, path: &Path) -> io::Result<Option<TimestampMs>> {
        let state = self.begin()?;
        match state.tree.find(path)? {
            Node::File(id) => Ok(state.files.get(&id).and_then(|content| content.modified)),
            Node::Directory(_) => Ok(None),
        }
    }

    fn origin(&self, path: &Path) -> io::Result<Origin> {
        let state = self.begin()?;
        match state.tree.find(path)? {
            Node::File(id) | Node::Directory(id) => {
                Ok(Origin { mounting: Some(state.mounting + 1), born: Some(id) })
            }
        }
    }

    fn space(&self, _path: &Path) -> io::Result<Space> {
        let state = self.begin()?;
        let total_bytes = state.capacity_bytes.unwrap_or(u64::MAX);
        Ok(Space { total_bytes, available_bytes: total_bytes.saturating_sub(state.used_bytes()) })
    }
}

#[derive(Debug)]
struct MemoryLock {
    disk: MemoryDisk,
    held: (LockKind, PathBuf),
}

impl DirLock for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut state = self.disk.state.lock();
        if state.life == self.disk.life {
            state.locks.remove(&self.held);
        }
    }
}

#[derive(Debug)]
struct MemoryFile {
    state: Arc<Mutex<State>>,
    life: u64,
    id: NodeId,
    path: PathBuf,
    writable: bool,
}

impl MemoryFile {
    fn begin(&self) -> io::Result<MutexGuard<'_, State>> {
        begin(&self.state, self.life)
    }

    fn is_cached(&self, position: u64) -> bool {
        self.state.lock().files.get(&self.id).is_none_or(|content| position >= content.cached_from)
    }

    fn begin_change(&self) -> io::Result<MutexGuard<'_, State>> {
        if !self.writable {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let state = self.begin()?;
        state.change()?;
        Ok(state)
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        if state.life == self.life
            && let Entry::Occupied(mut handles) = state.handles.entry(self.id)
        {
            handles.get_mut().1 -= 1;
            if handles.get().1 == 0 {
                handles.remove();
            }
        }
    }
}

impl DiskFile for MemoryFile {
    fn size_bytes(&self) -> io::Result<u64> {
        let state = self.begin()?;
        Ok(state.files.get(&self.id).map_or(0, |content| content.current.len() as u64))
    }

    fn links(&self) -> io::Result<u64> {
        Ok(self.state.lock().tree.links(self.id))
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        match self.is_cached(position) {
            true => self.read_vec_at(length, position),
            false => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn forget_cached(&self) {
        if let Some(content) = self.state.lock().files.get_mut(&self.id) {
            content.forget_cached();
        }
    }

    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        if !self.is_cached(position) {
            wait_for_device(&self.state, DeviceWait::Read, &self.path);
        }
        let mut state = self.begin()?;
        if state.unreadable.contains(&self.id) {
            return Err(io::Error::from_raw_os_error(EIO));
        }
        let short_reads = state.short_reads;
        let content = state.files.get(&self.id).ok_or(io::ErrorKind::NotFound)?;
        let from = usize::try_from(position).unwrap_or(usize::MAX);
        let there = content.current.get(from..).unwrap_or_default();
        let mut count = there.len().min(buffer.len());
        if short_reads {
            count = count.div_ceil(2);
        }
        buffer[..count].copy_from_slice(&there[..count]);
        if let Some(reads) = &mut state.reads {
            reads.push((self.id, position..position + count as u64));
        }
        Ok(count)
    }

    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        let mut bytes: Vec<u8> = parts.iter().flat_map(|part| part.iter().copied()).collect();
        let mut state = self.begin_change()?;
        let position = usize::try_from(position).map_err(io::Error::other)?;
        let mut outcome = state.grow();
        if outcome.is_err() {
            bytes.truncate(bytes.len() / 3);
        }
        if state.falls_due(Operation::Write) {
            bytes.truncate(bytes.len() / 2);
            outcome = Err(on_demand());
        }
        let available = usize::try_from(state.available_bytes()).unwrap_or(usize::MAX);
        let content = state.files.get_mut(&self.id).ok_or(io::ErrorKind::NotFound)?;
        let limit = content.current.len().saturating_add(available);
        if outcome.is_ok() && position.saturating_add(bytes.len()) > limit {
            bytes.truncate(limit.saturating_sub(position));
            outcome = Err(io::ErrorKind::StorageFull.into());
        }
        if !bytes.is_empty() {
            content.write(position, bytes);
        }
        outcome
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        let mut state = self.begin_change()?;
        let len = usize::try_from(size_bytes).map_err(io::Error::other)?;
        let len_now = state.files.get(&self.id).map_or(0, |content| content.current.len());
        if len > len_now {
            state.grow()?;
        }
        let available = state.available_bytes();
        let content = state.files.get_mut(&self.id).ok_or(io::ErrorKind::NotFound)?;
        if size_bytes.saturating_sub(content.current.len() as u64) > available {
            return Err(io::ErrorKind::StorageFull.into());
        }
        content.set_len(len);
        content.allocated_bytes = 0;
        Ok(())
    }

    fn allocate(&self, size_bytes: u64) -> io::Result<()> {
        let mut state = self.begin_change()?;
        let available = state.available_bytes();
        let content = state.files.get_mut(&self.id).ok_or(io::ErrorKind::NotFound)?;
        if size_bytes.saturating_sub(content.current.len() as u64) > available {
            return Err(io::ErrorKind::StorageFull.into());
        }
        content.allocated_bytes = content.allocated_bytes.max(size_bytes);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        wait_for_device(&self.state, DeviceWait::Sync, &self.path);
        let mut state = self.begin()?;
        let fails = state.falls_due(Operation::Sync);
        let content = state.files.get_mut(&self.id).ok_or(io::ErrorKind::NotFound)?;
        if fails {
            content.fail_sync();
            return Err(on_demand());
        }
        content.sync();
        Ok(())
    }
}
