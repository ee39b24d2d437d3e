//! The object store of a run: its faults, and each machine's way to it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use ottla_remote_store::{
    Bucket, Listing, MemoryStore, ObjectStore, StoreCondition, StoreError, StoreFault, StoreFaults,
    StoreFuture,
};
use ottla_types::Random;
use ottla_types::remote::{ObjectKey, RemoteSegmentId};
use ottla_types::{Offset, TopicIdPartition};
use parking_lot::Mutex;

use crate::faults::Weights;
use crate::mirror::plan::pick;
use crate::workload::Surroundings;
use crate::world::copies::is_copy;
use crate::world::machine::Machine;

/// The time that every answer takes.
const LATENCY: Duration = Duration::from_millis(3);

/// The longest time by which an answer is late: more than a broker's session.
const LATEST: Duration = Duration::from_millis(2_500);

/// The pause before a request of a paused process looks again whether it may go on.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

/// The families of the store's faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Family {
    None,
    AllRarely,
    OneOften,
    Silence,
    Refusal,
}

/// Who meets a silent store waits for many seconds.
const USUAL: [(Family, u64); 5] = [
    (Family::None, 20),
    (Family::AllRarely, 16),
    (Family::OneOften, 20),
    (Family::Silence, 1),
    (Family::Refusal, 7),
];

/// A request that the checks have to see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    Upload,
    Delete,
}

/// The stores, and what their ways share.
#[derive(Debug)]
struct Shared {
    memory: MemoryStore,
    /// The store that a node has by mistake.
    other: MemoryStore,
    /// That node; 0 if there is none.
    strayed: AtomicI32,
    is_silent: AtomicBool,
    /// The requests since the last look, each with the machine that sent it.
    requests: Mutex<Vec<(String, Request, ObjectKey)>>,
    /// The segments whose objects the cluster cannot be expected to delete.
    foreign: Mutex<BTreeSet<RemoteSegmentId>>,
}

pub struct Store {
    shared: Arc<Shared>,
    around: Surroundings,
    random: Arc<dyn Random>,
    weights: Weights<Family>,
    /// The time of the next change of its faults.
    next: Duration,
}

/// Reads a key that begins with the cluster's folder.
fn parse(key: &str) -> Option<ObjectKey> {
    ObjectKey::parse(key.split_once('/')?.1)
}

/// True for a broker's marker, which stays while topics are tiered.
fn is_marker(key: &str) -> bool {
    key.split('/').nth(1) == Some(Bucket::OWNERS)
}

/// True for a manifest, which stays while topics are tiered.
fn is_manifest(key: &str) -> bool {
    key.split('/').nth(1) == Some("manifests")
}

impl Store {
    /// Makes an empty store, and gives it to the machines.
    pub fn new(machines: &[Arc<Machine>], around: &Surroundings) -> Store {
        let shared = Arc::new(Shared {
            memory: MemoryStore::new(around.seed),
            other: MemoryStore::new(around.seed),
            strayed: AtomicI32::new(0),
            is_silent: AtomicBool::new(false),
            requests: Mutex::default(),
            foreign: Mutex::default(),
        });
        let (around, random) = (around.clone(), around.random("store"));
        let weights = match random.below(2) {
            0 => Weights::of(&USUAL),
            _ => Weights::drawn_from(&USUAL, &*random),
        };
        around.trace.note("store", format_args!("{weights:?}"));
        let store = Store { shared, around, random, weights, next: Duration::from_millis(1_500) };
        machines.iter().for_each(|machine| store.connect(machine));
        store.set(StoreCondition::Working, Vec::new());
        store
    }

    pub fn connect(&self, machine: &Arc<Machine>) {
        let shared = Arc::clone(&self.shared);
        machine.connect_to(Arc::new(Way {
            machine: Arc::downgrade(machine),
            id: machine.id,
            shared,
        }));
    }

    /// Gives a node the other store, or none.
    pub fn lead_astray(&self, node: Option<i32>) {
        self.around.trace.note("store", format_args!("the node with another store: {node:?}"));
        self.shared.strayed.store(node.unwrap_or(0), Ordering::Relaxed);
    }

    /// Notes a segment that is to be deleted. If a node has the other store, it may delete it there.
    pub fn note_doomed(&self, id: RemoteSegmentId) {
        if self.shared.strayed.load(Ordering::Relaxed) != 0 {
            self.shared.foreign.lock().insert(id);
        }
    }

    /// Moves the objects that `is_needed` from the other store to the right one, once no node has the other any more.
    pub fn gather(&self, is_needed: impl Fn(&ObjectKey) -> bool) {
        let Shared { memory, other, strayed, .. } = &*self.shared;
        if strayed.load(Ordering::Relaxed) != 0 {
            return;
        }
        for (key, bytes) in other.objects() {
            if parse(&key).is_some_and(|it| is_needed(&it)) {
                memory.tamper(&key, Some(bytes));
                other.tamper(&key, None);
            }
        }
    }

    /// Returns the object of that key from either store.
    pub fn object(&self, key: &ObjectKey) -> Option<Bytes> {
        let mut objects =
            self.shared.memory.objects().into_iter().chain(self.shared.other.objects());
        objects.find(|(name, _)| parse(name).as_ref() == Some(key)).map(|(_, bytes)| bytes)
    }

    /// Returns the first of these offsets that no object in the right store has.
    pub fn first_missing(&self, place: TopicIdPartition, offsets: Range<Offset>) -> Option<Offset> {
        let objects = self.shared.memory.objects();
        // They are in the order of their first offsets.
        let keys = objects.keys().filter_map(|key| parse(key)).filter(|key| key.partition == place);
        let end = keys.fold(offsets.start, |end, key| {
            if key.start_offset <= end { end.max(key.next_offset) } else { end }
        });
        (end < offsets.end).then_some(end)
    }

    /// True for an object of the cluster's segments.
    fn is_own(&self, key: &str) -> bool {
        !is_marker(key)
            && !is_manifest(key)
            && parse(key).is_none_or(|key| !self.shared.foreign.lock().contains(&key.id))
    }

    /// Changes the faults, if that is due.
    pub fn act(&mut self) {
        use StoreCondition::{Busy, Full, Gone, ReadOnly, Silent, Working};
        let (now, random) = (self.around.trace.now(), &*self.random);
        if now < self.next {
            return;
        }
        let (condition, faults, longest_ms) = match self.weights.draw(random) {
            Family::None => (Working, Vec::new(), 1_500),
            Family::AllRarely => (Working, StoreFault::ALL.map(|fault| (fault, 25)).into(), 1_500),
            Family::OneOften => (Working, vec![(pick(random, &StoreFault::ALL), 400)], 800),
            Family::Silence => (Silent, Vec::new(), 50),
            Family::Refusal => (pick(random, &[Busy, Full, Gone, ReadOnly]), Vec::new(), 1_000),
        };
        self.next = now + Duration::from_millis(20 + random.below(longest_ms));
        self.set(condition, faults);
    }

    /// Refuses all requests until that time.
    pub fn go_away(&mut self, until: Duration) {
        self.next = until;
        self.set(StoreCondition::Gone, Vec::new());
    }

    /// Ends the faults. Requests that are late take effect.
    pub fn calm_down(&self) {
        self.set(StoreCondition::Working, Vec::new());
        self.shared.memory.settle();
    }

    fn set(&self, condition: StoreCondition, per_thousand: Vec<(StoreFault, u64)>) {
        self.around.trace.note("store", format_args!("{condition:?} {per_thousand:?}"));
        self.shared.is_silent.store(condition == StoreCondition::Silent, Ordering::Relaxed);
        self.shared.memory.set_condition(condition);
        self.shared.memory.set_faults(StoreFaults {
            per_thousand,
            latency: LATENCY,
            longest_delay: LATEST,
        });
    }

    /// Removes a marker, given its key below the cluster's folder.
    pub fn remove_marker(&self, name: &str) {
        for key in
            self.shared.memory.objects().keys().filter(|key| is_marker(key) && key.ends_with(name))
        {
            self.around.trace.note("operator", format_args!("removes {key}"));
            self.shared.memory.tamper(key, None);
        }
    }

    pub fn take_requests(&self) -> Vec<(String, Request, ObjectKey)> {
        std::mem::take(&mut self.shared.requests.lock())
    }

    /// Returns the objects by their keys below the cluster's folder, without markers, manifests and foreign ones.
    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        let below = |key: String| parse(&key).map_or(key, |key| key.to_string());
        let objects = self.shared.memory.objects().into_iter().filter(|(key, _)| self.is_own(key));
        objects.map(|(key, bytes)| (below(key), bytes)).collect()
    }

    /// Returns the key of an open upload that has parts. Nobody can find one without: the answer to its beginning
    /// was lost.
    pub fn open_upload(&self) -> Option<String> {
        self.shared
            .memory
            .uploads()
            .into_iter()
            .find(|upload| upload.parts > 0 && self.is_own(&upload.key))
            .map(|upload| upload.key)
    }
}

/// One machine's way to the store. Nothing passes while its process is paused, or after it has died.
#[derive(Debug)]
struct Way {
    machine: Weak<Machine>,
    id: i32,
    shared: Arc<Shared>,
}

impl Way {
    fn memory(&self) -> &MemoryStore {
        let Shared { memory, other, strayed, .. } = &*self.shared;
        if strayed.load(Ordering::Relaxed) == self.id { other } else { memory }
    }

    fn pass<T: Send + 'static>(
        &self,
        noted: Option<(Request, &str)>,
        request: StoreFuture<T>,
    ) -> StoreFuture<T> {
        let noted = noted.and_then(|(request, key)| Some((request, parse(key)?)));
        let (machine, shared) = (self.machine.clone(), Arc::clone(&self.shared));
        Box::pin(async move {
            let name = runs(&machine).await;
            match noted {
                Some((Request::Upload, key)) if is_copy(&name) => {
                    _ = shared.foreign.lock().insert(key.id)
                }
                Some((request, key)) => shared.requests.lock().push((name, request, key)),
                None => {}
            }
            let answer = request.await;
            runs(&machine).await;
            answer
        })
    }

    /// Tells the machine if the store loses or fails the request.
    fn pass_read<T: Send + 'static>(&self, request: StoreFuture<T>) -> StoreFuture<T> {
        let (machine, shared) = (self.machine.clone(), Arc::clone(&self.shared));
        let watched = async move {
            let is_lost = shared.is_silent.load(Ordering::Relaxed);
            let _lost = machine.upgrade().filter(|_| is_lost).map(|it| Arc::clone(&it.lost_reads));
            let answer = request.await;
            let has_failed = answer.as_ref().is_err_and(|it| *it != StoreError::NotFound);
            if let Some(machine) = machine.upgrade().filter(|_| has_failed) {
                machine.has_failed_read.store(true, Ordering::Relaxed);
            }
            answer
        };
        self.pass(None, Box::pin(watched))
    }
}

/// Waits until the machine's process runs, and returns the machine's name.
async fn runs(machine: &Weak<Machine>) -> String {
    loop {
        if let Some(it) = machine.upgrade().filter(|it| !it.pause.is_on() && !it.is_dying()) {
            return it.name.clone();
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

impl ObjectStore for Way {
    fn begin_upload(&self, key: &str) -> StoreFuture<String> {
        self.pass(Some((Request::Upload, key)), self.memory().begin_upload(key))
    }

    fn upload_part(&self, key: &str, id: &str, index: usize, bytes: Bytes) -> StoreFuture<String> {
        self.pass(None, self.memory().upload_part(key, id, index, bytes))
    }

    fn complete_upload(&self, key: &str, id: &str, tags: Vec<String>) -> StoreFuture<()> {
        self.pass(None, self.memory().complete_upload(key, id, tags))
    }

    fn abort_upload(&self, key: &str, id: &str) -> StoreFuture<()> {
        self.pass(None, self.memory().abort_upload(key, id))
    }

    fn size(&self, key: &str) -> StoreFuture<u64> {
        // A refused read asks for the size before it fails.
        self.pass_read(self.memory().size(key))
    }

    fn read(&self, key: &str, range: Range<u64>) -> StoreFuture<Bytes> {
        self.pass_read(self.memory().read(key, range))
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.pass(Some((Request::Delete, key)), self.memory().delete(key))
    }

    fn list(&self, folder: &str, page: Option<String>) -> StoreFuture<Listing> {
        self.pass(None, self.memory().list(folder, page))
    }
}
