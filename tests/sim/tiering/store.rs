//! The object store of a run: its faults, and each machine's way to it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use ottla_remote_store::{
    Bucket, Listing, MemoryStore, ObjectStore, StoreCondition, StoreFault, StoreFaults, StoreFuture,
};
use ottla_types::Random;
use ottla_types::remote::ObjectKey;
use parking_lot::Mutex;

use crate::mirror::plan::pick;
use crate::workload::Surroundings;
use crate::world::machine::Machine;

/// The time that every answer takes.
const LATENCY: Duration = Duration::from_millis(3);

/// The longest time by which an answer is late: more than a broker's session.
const LATEST: Duration = Duration::from_millis(2_500);

/// The pause before a request of a paused process looks again whether it may go on.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

/// A request that the checks have to see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    Upload,
    Delete,
}

/// The requests since the last look, each with the machine that sent it.
type Requests = Arc<Mutex<Vec<(String, Request, ObjectKey)>>>;

pub struct Store {
    memory: MemoryStore,
    requests: Requests,
    around: Surroundings,
    random: Arc<dyn Random>,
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

impl Store {
    /// Makes an empty store, and gives it to the machines.
    pub fn new(machines: &[Arc<Machine>], around: &Surroundings) -> Store {
        let (memory, requests) = (MemoryStore::new(around.seed), Requests::default());
        for machine in machines {
            let (memory, requests) = (memory.clone(), Arc::clone(&requests));
            machine.connect_to(Arc::new(Way {
                machine: Arc::downgrade(machine),
                memory,
                requests,
            }));
        }
        let (around, random) = (around.clone(), around.random("store"));
        let store = Store { memory, requests, around, random, next: Duration::from_millis(1_500) };
        store.set(StoreCondition::Working, Vec::new());
        store
    }

    /// Changes the faults, if that is due.
    pub fn act(&mut self) {
        use StoreCondition::{Busy, Full, Gone, ReadOnly, Silent, Working};
        let (now, random) = (self.around.trace.now(), &*self.random);
        if now < self.next {
            return;
        }
        let (condition, faults, longest_ms) = match random.below(16) {
            0..5 => (Working, Vec::new(), 1_500),
            5..9 => (Working, StoreFault::ALL.map(|fault| (fault, 25)).into(), 1_500),
            9..14 => (Working, vec![(pick(random, &StoreFault::ALL), 400)], 800),
            // Who meets a silent store waits for many seconds.
            14 if random.below(4) == 0 => (Silent, Vec::new(), 50),
            _ => (pick(random, &[Busy, Full, Gone, ReadOnly]), Vec::new(), 1_000),
        };
        self.next = now + Duration::from_millis(20 + random.below(longest_ms));
        self.set(condition, faults);
    }

    /// Ends the faults. Requests that are late take effect.
    pub fn calm_down(&self) {
        self.set(StoreCondition::Working, Vec::new());
        self.memory.settle();
    }

    fn set(&self, condition: StoreCondition, per_thousand: Vec<(StoreFault, u64)>) {
        self.around.trace.note("store", format_args!("{condition:?} {per_thousand:?}"));
        self.memory.set_condition(condition);
        self.memory.set_faults(StoreFaults {
            per_thousand,
            latency: LATENCY,
            longest_delay: LATEST,
        });
    }

    /// Removes a marker, given its key below the cluster's folder.
    pub fn remove_marker(&self, name: &str) {
        for key in self.memory.objects().keys().filter(|key| is_marker(key) && key.ends_with(name))
        {
            self.around.trace.note("operator", format_args!("removes {key}"));
            self.memory.tamper(key, None);
        }
    }

    pub fn take_requests(&self) -> Vec<(String, Request, ObjectKey)> {
        std::mem::take(&mut self.requests.lock())
    }

    /// Returns the objects by their keys below the cluster's folder, without the markers.
    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        let below = |key: String| parse(&key).map_or(key, |key| key.to_string());
        let objects = self.memory.objects().into_iter().filter(|(key, _)| !is_marker(key));
        objects.map(|(key, bytes)| (below(key), bytes)).collect()
    }

    /// Returns the key of an open upload that has parts. Nobody can find one without: the answer to its beginning
    /// was lost.
    pub fn open_upload(&self) -> Option<String> {
        self.memory
            .uploads()
            .into_iter()
            .find(|upload| upload.parts > 0 && !is_marker(&upload.key))
            .map(|upload| upload.key)
    }
}

/// One machine's way to the store. Nothing passes while its process is paused, or after it has died.
#[derive(Debug)]
struct Way {
    machine: Weak<Machine>,
    memory: MemoryStore,
    requests: Requests,
}

impl Way {
    fn pass<T: Send + 'static>(
        &self,
        noted: Option<(Request, &str)>,
        request: StoreFuture<T>,
    ) -> StoreFuture<T> {
        let noted = noted.and_then(|(request, key)| Some((request, parse(key)?)));
        let (machine, requests) = (self.machine.clone(), Arc::clone(&self.requests));
        Box::pin(async move {
            let name = runs(&machine).await;
            requests.lock().extend(noted.map(|(request, key)| (name, request, key)));
            let answer = request.await;
            runs(&machine).await;
            answer
        })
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
        self.pass(Some((Request::Upload, key)), self.memory.begin_upload(key))
    }

    fn upload_part(&self, key: &str, id: &str, index: usize, bytes: Bytes) -> StoreFuture<String> {
        self.pass(None, self.memory.upload_part(key, id, index, bytes))
    }

    fn complete_upload(&self, key: &str, id: &str, tags: Vec<String>) -> StoreFuture<()> {
        self.pass(None, self.memory.complete_upload(key, id, tags))
    }

    fn abort_upload(&self, key: &str, id: &str) -> StoreFuture<()> {
        self.pass(None, self.memory.abort_upload(key, id))
    }

    fn size(&self, key: &str) -> StoreFuture<u64> {
        self.pass(None, self.memory.size(key))
    }

    fn read(&self, key: &str, range: Range<u64>) -> StoreFuture<Bytes> {
        self.pass(None, self.memory.read(key, range))
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.pass(Some((Request::Delete, key)), self.memory.delete(key))
    }

    fn list(&self, folder: &str, page: Option<String>) -> StoreFuture<Listing> {
        self.pass(None, self.memory.list(folder, page))
    }
}
