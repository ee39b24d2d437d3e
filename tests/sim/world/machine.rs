//! One machine. Its disk and catalogs outlive the process; a power failure takes unsynced writes
//! from them.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ottla_broker::Server;
use ottla_controller::{BrokerState, Build};
use ottla_node::logging::loggers::{DEFAULT_DIRECTIVES, Loggers};
use ottla_node::seams::Seams;
use ottla_remote_store::ObjectStore;
use ottla_storage::{
    BoundedDisk, Catalog, CatalogError, Disk, InlineOffload, MemoryCatalog, MemoryDisk, Offload,
    OpenMode,
};
use ottla_types::random::{SeededRandom, mix};
use ottla_types::{BrokerEpoch, Random};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::clock::{SimClock, Skew};
use super::lost_files;
use super::network::{Links, SimNetwork};
use super::offload::{Latencies, SimOffload, Slowness, is_on_worker};
use super::pause::Pause;
use crate::trace::Trace;

/// The file that stands for others' data on the disk.
const OF_OTHERS: &str = "/others";

/// One machine of the cluster.
#[derive(Debug)]
pub struct Machine {
    /// `node.id` of the node on it.
    pub id: i32,
    /// Its host name.
    pub name: String,
    /// The errors of its clocks.
    pub skew: Arc<Skew>,
    /// The delay of its disks.
    slowness: Arc<Slowness>,
    /// The same for the quorum's own threads.
    quorum_slowness: Arc<Slowness>,
    pub pause: Arc<Pause>,
    /// Tells its process to stop in order.
    pub stop: Notify,
    pub links: Arc<Links>,
    pub trace: Arc<Trace>,
    /// Each read that a silent store has lost holds a clone, until the node gives it up.
    pub lost_reads: Arc<()>,
    /// True once the store has failed a read. Whoever looks clears it.
    pub has_failed_read: AtomicBool,
    seed: u64,
    /// The earlier release that some of its processes run.
    old_build: Option<Build>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    disk: MemoryDisk,
    /// By the number of its folder: a catalog moves with that, and is gone with it.
    catalogs: BTreeMap<Option<u64>, MemoryCatalog>,
    boots: u64,
    /// The number of times that unsynced writes were lost.
    losses: u64,
    processes: u64,
    /// True if the running process is of the previous release.
    is_old: bool,
    /// From now on no process is.
    is_upgraded: bool,
    keeps_files_open: bool,
    has_lost_files: bool,
    /// The folders from which files were taken.
    damaged_folders: Vec<PathBuf>,
    server: Weak<Server>,
    store: Option<Arc<dyn ObjectStore>>,
}

impl Machine {
    /// Makes an empty machine. Everything random on it follows from `seed`.
    pub fn new(
        id: i32,
        (seed, old_build): (u64, Option<Build>),
        links: &Arc<Links>,
        trace: &Arc<Trace>,
    ) -> Arc<Machine> {
        Arc::new(Machine {
            id,
            name: format!("n{id}"),
            skew: Arc::default(),
            slowness: Arc::default(),
            quorum_slowness: Arc::default(),
            pause: Arc::default(),
            stop: Notify::new(),
            lost_reads: Arc::default(),
            has_failed_read: false.into(),
            links: Arc::clone(links),
            trace: Arc::clone(trace),
            seed: mix(seed ^ mix(u64::from(id.unsigned_abs()))),
            old_build,
            state: Mutex::default(),
        })
    }

    /// Makes a machine of another name, with a copy of the data that can be read on this one now.
    pub fn copy(&self, name: &str) -> Machine {
        let state = self.state.lock();
        let copy = |(folder, catalog): (&Option<u64>, &MemoryCatalog)| (*folder, catalog.copy());
        let state = State {
            disk: state.disk.copy(),
            catalogs: state.catalogs.iter().map(copy).collect(),
            ..State::default()
        };
        Machine {
            id: self.id,
            name: name.to_owned(),
            skew: Arc::default(),
            slowness: Arc::default(),
            quorum_slowness: Arc::default(),
            pause: Arc::default(),
            stop: Notify::new(),
            lost_reads: Arc::default(),
            has_failed_read: false.into(),
            links: Arc::clone(&self.links),
            trace: Arc::clone(&self.trace),
            seed: mix(self.seed),
            old_build: None,
            state: Mutex::new(state),
        }
    }

    /// Makes a copy on which a program makes the same calls as here. `losses` selects what a power failure
    /// takes from it.
    pub fn twin(&self, losses: u64) -> Arc<Machine> {
        let twin = Machine { seed: self.seed, ..self.copy("twin") };
        let boots = self.state.lock().boots;
        let mut state = twin.state.lock();
        (state.boots, state.losses) = (boots, losses);
        drop(state);
        Arc::new(twin)
    }

    /// Returns the disk, as the running process has it.
    pub fn disk(&self) -> MemoryDisk {
        self.state.lock().disk.clone()
    }

    /// Fills the disk but for a little room. Others have `others_bytes` of it.
    pub fn fill_up(&self, others_bytes: u64) {
        let disk = self.disk();
        let other = disk.open(Path::new(OF_OTHERS), OpenMode::Create);
        // A disk that has just broken cannot be filled.
        let _ = other.and_then(|file| file.set_len(others_bytes));
        if let Ok(space) = disk.space(Path::new("/data")) {
            let used = space.total_bytes - space.available_bytes;
            // The room that is left grows with the disk: it is for work that makes room, and for
            // the metadata.
            disk.set_capacity(Some(used + used / 60 + 1_000));
        }
    }

    /// Makes room on the disk again.
    pub fn make_room(&self) {
        self.disk().set_capacity(None);
        let _ = self.disk().remove_file(Path::new(OF_OTHERS));
    }

    /// The process dies, or the power fails, at the `calls`-th call to the disk from now on. It
    /// sends nothing more then; the driver of the simulation takes it down.
    pub fn dies_within(&self, calls: u64) {
        let disk = self.disk();
        disk.fail_from(calls);
        self.links.silence_with(&self.name, disk);
    }

    /// True once that call has come.
    pub fn is_dying(&self) -> bool {
        self.disk().is_broken()
    }

    /// Cancels the death if its call has not come.
    pub fn lives_on(&self) {
        self.disk().lives_on();
    }

    /// Delays blocking work by at most `longest`.
    pub fn slow_down(&self, longest: Duration) {
        self.slow_down_partitions(longest);
        self.quorum_slowness.set(longest);
    }

    /// The same, except for the quorum's work, which has threads of its own.
    pub fn slow_down_partitions(&self, longest: Duration) {
        self.slowness.set(longest);
    }

    /// Makes the disk slow for good. From now on a worker that waits for it is noted in `blocked`.
    pub fn fix_latencies(&self, latencies: Latencies, blocked: &Arc<Mutex<Option<String>>>) {
        self.slowness.fix(latencies);
        self.quorum_slowness.fix(latencies);
        let (name, blocked) = (self.name.clone(), Arc::clone(blocked));
        self.disk().on_device_wait(move |wait, path| {
            if is_on_worker() {
                let complaint = format!("{name}: an async worker waits for a {wait:?} of {path:?}");
                blocked.lock().get_or_insert(complaint);
            }
        });
    }

    /// Gives its processes this object store, whatever their settings name.
    pub fn connect_to(&self, store: Arc<dyn ObjectStore>) {
        self.state.lock().store = Some(store);
    }

    /// Keeps all files open, whatever the seed says.
    pub fn keep_files_open(&self) {
        self.state.lock().keeps_files_open = true;
    }

    /// Makes both clocks too fast by `ppm` parts per million.
    pub fn set_drift(&self, ppm: i64) {
        self.skew.set_drift(ppm, self.pause.seen(self.trace.now()));
    }

    pub fn pause(&self) {
        self.pause.begin(self.trace.now());
        self.links.set_paused(&self.name, true);
    }

    pub fn resume(&self) {
        self.pause.end();
        self.links.set_paused(&self.name, false);
    }

    /// Replaces the disks by new and empty ones.
    pub fn replace_disks(&self) {
        let mut state = self.state.lock();
        (state.disk, state.catalogs) = (MemoryDisk::new(), BTreeMap::new());
    }

    /// Puts the disks back to where they were when `snapshot` was copied from them.
    pub fn restore(&self, snapshot: Machine) {
        let (mut state, snapshot) = (self.state.lock(), snapshot.state.into_inner());
        // A snapshot has no page cache. Bytes whose sync had failed must not be readable, and yet missing on the device.
        (state.disk, state.catalogs) = (snapshot.disk.crash(self.seed), snapshot.catalogs);
    }

    /// Takes the catalog, some of a partition's files, or both, while nothing runs. `chosen` selects what. Returns what has happened.
    pub fn lose_files(&self, chosen: u64) -> io::Result<String> {
        let mut state = self.state.lock();
        state.has_lost_files = true;
        match lost_files::take(&state.disk, chosen)? {
            Some((folder, what)) => {
                state.damaged_folders.push(folder);
                if mix(mix(chosen)).is_multiple_of(2) {
                    let folders = lost_files::take_oldest(&state.disk)?;
                    state.damaged_folders.extend(folders);
                    state.catalogs.clear();
                    return Ok(format!("{what}; the catalog and the oldest segments are gone"));
                }
                Ok(what)
            }
            None if mix(chosen).is_multiple_of(2) => {
                state.catalogs.clear();
                Ok("the catalog is gone".to_owned())
            }
            None => {
                state
                    .catalogs
                    .values()
                    .try_for_each(lost_files::garble)
                    .map_err(io::Error::other)?;
                Ok("the catalog is damaged".to_owned())
            }
        }
    }

    pub fn has_lost_files_in(&self, folder: &Path) -> bool {
        self.state.lock().damaged_folders.iter().any(|it| it == folder)
    }

    pub fn has_lost_files(&self) -> bool {
        self.state.lock().has_lost_files
    }

    /// Returns the number of times that it may have lost unsynced writes.
    pub fn losses(&self) -> u64 {
        self.state.lock().losses
    }

    /// Returns the keys in the catalog that is in use.
    pub fn catalog_keys(&self) -> io::Result<Vec<Vec<u8>>> {
        let state = self.state.lock();
        let folder = state.disk.origin(&Path::new("/data").join(ottla_log::CATALOG))?;
        let entries = state.catalogs[&folder.born].scan_prefix(&[]).map_err(io::Error::other)?;
        Ok(entries.into_iter().map(|(key, _)| key).collect())
    }

    /// Flips one bit of a sealed segment that its replica here knows to be committed: other records
    /// may have no second copy. `chosen` selects the bit. Returns the file and the place of the
    /// byte, if there is such a segment.
    pub fn rot(&self, chosen: u64) -> io::Result<Option<(PathBuf, u64)>> {
        let replicas = self.server().and_then(|server| server.replicas().cloned());
        let logs = replicas.iter().flat_map(|replicas| replicas.online());
        let segments = logs.map(|partition| partition.log()).flat_map(|log| {
            let mut sealed = log.sealed_segments();
            sealed.retain(|segment| segment.next_offset() <= log.high_watermark());
            sealed
        });
        let segments: Vec<_> = segments.collect();
        let all: u64 = segments.iter().map(|segment| segment.size_bytes()).sum();
        let Some(mut at) = chosen.checked_rem(all) else { return Ok(None) };
        for segment in segments {
            if at < segment.size_bytes() {
                let file = self.disk().open(segment.path(), OpenMode::Write)?;
                let mut byte = [0];
                file.read_at(&mut byte, at)?;
                file.write_at(&[IoSlice::new(&[byte[0] ^ 1 << (at % 8)])], at)?;
                file.sync_data()?;
                return Ok(Some((segment.path().to_owned(), at)));
            }
            at -= segment.size_bytes();
        }
        Ok(None)
    }

    /// Lets the system write its page cache to the disk, as it does within half a minute.
    pub fn write_back(&self) -> io::Result<()> {
        let catalogs: Vec<_> = self.state.lock().catalogs.values().cloned().collect();
        catalogs.iter().try_for_each(Catalog::flush).map_err(io::Error::other)?;
        sync_below(&self.disk(), Path::new("/data"))
    }

    /// The process is dead; its writes are still in the page cache.
    pub fn process_died(&self) {
        let mut state = self.state.lock();
        state.disk = state.disk.kill();
        for catalog in state.catalogs.values_mut() {
            *catalog = catalog.kill();
        }
    }

    /// The power failed: the machine boots anew.
    pub fn power_failed(&self) {
        self.state.lock().boots += 1;
        self.volume_detached();
    }

    /// The machine runs on without its disks: unsynced writes are kept, lost or torn, as the seed
    /// says.
    pub fn volume_detached(&self) {
        let mut state = self.state.lock();
        state.losses += 1;
        let mut seed = mix(self.seed ^ mix(state.losses));
        state.disk = state.disk.crash(seed);
        for catalog in state.catalogs.values_mut() {
            seed = mix(seed);
            *catalog = catalog.crash(seed);
        }
    }

    /// From now on only the present build is started. Returns true if the running process is older.
    pub fn upgrade(&self) -> bool {
        let mut state = self.state.lock();
        state.is_upgraded = true;
        state.is_old
    }

    /// Returns the node that runs on it, for inspection.
    pub fn server(&self) -> Option<Arc<Server>> {
        self.state.lock().server.upgrade()
    }

    /// Returns the registration of the running process, as far as the process knows.
    pub fn registration(&self) -> Option<BrokerEpoch> {
        match *self.server()?.broker_state()?.borrow() {
            BrokerState::Fenced(epoch)
            | BrokerState::Running(epoch)
            | BrokerState::Stopping(epoch) => Some(epoch),
            BrokerState::Unregistered | BrokerState::Stopped => None,
        }
    }

    /// Notes the node of a process that has started.
    pub fn runs(&self, server: &Arc<Server>) {
        self.state.lock().server = Arc::downgrade(server);
    }

    /// Makes the world that a tool finds. It runs between two steps of the simulation, and takes no time.
    pub fn seams_of_tool(self: &Arc<Self>) -> Seams {
        let inline: Arc<dyn Offload> = Arc::new(InlineOffload);
        Seams {
            offload: Arc::clone(&inline),
            quorum_offload: Arc::clone(&inline),
            response_offload: inline,
            ..self.seams()
        }
    }

    /// Makes the world that a new process finds. To be called in the machine's runtime only.
    pub fn seams(self: &Arc<Self>) -> Seams {
        let (disk, boots, processes, is_old) = {
            let mut state = self.state.lock();
            state.processes += 1;
            let is_old = mix(self.seed ^ mix(state.processes)).is_multiple_of(2);
            state.is_old = self.old_build.is_some() && !state.is_upgraded && is_old;
            (state.disk.clone(), state.boots, state.processes, state.is_old)
        };
        if is_old {
            self.trace.note(&self.name, "runs the release before");
        }
        let seeded = |purpose: u64| -> Arc<dyn Random> {
            Arc::new(SeededRandom::new(mix(self.seed ^ mix(processes << 8 | purpose))))
        };
        let offload = |purpose, slowness: &Arc<Slowness>| {
            let (slowness, pause) = (Arc::clone(slowness), Arc::clone(&self.pause));
            Arc::new(SimOffload { random: seeded(purpose), slowness, pause })
        };
        let machine = Arc::clone(self);
        let open_catalog = move |path: &Path| -> Result<Arc<dyn Catalog>, CatalogError> {
            let mut state = machine.state.lock();
            let disk = state.disk.clone();
            let folder = disk.create_dir_all(path).and_then(|()| disk.origin(path));
            let folder = folder.map_err(|error| CatalogError::Unavailable(error.to_string()))?;
            let catalog = state.catalogs.entry(folder.born).or_default().clone();
            Ok(Arc::new(catalog.on(&disk)))
        };
        let (skew, pause) = (Arc::clone(&self.skew), Arc::clone(&self.pause));
        // With every other seed only few files may be open at a time.
        let has_few = self.seed.is_multiple_of(2) && !self.state.lock().keeps_files_open;
        let most_open = if has_few { 4 } else { usize::MAX };
        let store =
            self.state.lock().store.clone().ok_or("this run has no object store".to_owned());
        Seams {
            store_opener: Arc::new(move |_| store.clone()),
            disk: Arc::new(BoundedDisk::new(Arc::new(disk), most_open)),
            catalog_opener: Arc::new(open_catalog),
            network: Arc::new(SimNetwork::new(&self.name, &self.links)),
            clock: Arc::new(SimClock::begin(Arc::clone(&self.trace), skew, pause)),
            random: seeded(1),
            offload: offload(2, &self.slowness),
            quorum_offload: offload(3, &self.quorum_slowness),
            response_offload: offload(4, &Arc::default()),
            boot_id: format!("boot-{boots}"),
            most_open_files: None,
            loggers: Arc::new(Loggers::new(DEFAULT_DIRECTIVES, |_| Ok(()))),
            build: self.old_build.clone().filter(|_| is_old).unwrap_or_else(Build::this),
        }
    }
}

fn sync_below(disk: &MemoryDisk, folder: &Path) -> io::Result<()> {
    for entry in disk.list(folder)? {
        let path = folder.join(&entry.name);
        match entry.is_dir {
            true => sync_below(disk, &path)?,
            false => disk.open(&path, OpenMode::Read)?.sync_data()?,
        }
    }
    disk.sync_dir(folder)
}
