//! A store in memory that fails as real ones do. Its faults follow from a seed and the order of the requests.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::memory_content::{Content, MemoryUpload, REMEMBERED_CHANGES, StoreCall, StoreEvent};
use super::opening::StoreOpener;
use super::store::{Listing, ObjectStore, StoreError, StoreFuture};
use ottla_types::random::next_mixed;

/// A request that takes effect late is overtaken by at most this many others.
const MOST_OVERTAKING: u64 = 16;

/// What can go wrong with one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreFault {
    /// It takes effect, and the caller gets `Unavailable`.
    LosesAnswer,
    /// It takes effect at once, and its answer comes after up to `longest_delay`.
    AnswersLate,
    /// The caller gets `Unavailable`, and it takes effect after some later requests, even if the caller has died.
    TakesEffectLate,
    /// A listing lacks the last changes.
    ListsStale,
    /// 503, without effect.
    Busy,
    /// 409 for a request that writes. A completion has taken effect all the same.
    Conflict,
    /// 403, without effect.
    Refuses,
}

/// How often faults happen. By default there are none, and answers come at once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoreFaults {
    /// Of a thousand requests that can have the fault, how many do.
    pub per_thousand: Vec<(StoreFault, u64)>,
    /// The time that every answer takes.
    pub latency: Duration,
    pub longest_delay: Duration,
}

/// A state of the whole store, which lasts until the next is set. The objects outlive it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoreCondition {
    #[default]
    Working,
    ReadOnly,
    /// It takes no uploads, but deletes.
    Full,
    /// The bucket is not there.
    Gone,
    /// Every request gets 503.
    Busy,
    /// No request arrives, and none is ever answered.
    Silent,
}

/// The twin of a real store. Its clones are the same store.
#[derive(Clone, Default)]
pub struct MemoryStore(Arc<Mutex<State>>);

type LateEffect = Box<dyn FnOnce(&mut Content) + Send>;
type Observer = Arc<dyn Fn(&StoreEvent) + Send + Sync>;

#[derive(Default)]
struct State {
    content: Content,
    condition: StoreCondition,
    faults: StoreFaults,
    planned: Vec<(StoreCall, StoreFault)>,
    played: BTreeMap<StoreFault, u64>,
    random: u64,
    requests: u64,
    /// Each with the number of the request before which it happens.
    late: Vec<(u64, LateEffect)>,
    observers: Vec<Observer>,
}

impl StoreFault {
    pub const ALL: [StoreFault; 7] = [
        Self::LosesAnswer,
        Self::AnswersLate,
        Self::TakesEffectLate,
        Self::ListsStale,
        Self::Busy,
        Self::Conflict,
        Self::Refuses,
    ];

    fn fits(self, call: StoreCall) -> bool {
        match self {
            Self::TakesEffectLate | Self::Conflict => call.writes(),
            Self::ListsStale => call == StoreCall::List,
            Self::LosesAnswer | Self::AnswersLate | Self::Busy | Self::Refuses => true,
        }
    }
}

impl StoreCondition {
    fn error_for(self, call: StoreCall) -> Option<StoreError> {
        let uploads = matches!(call, StoreCall::Begin | StoreCall::Part | StoreCall::Complete);
        match self {
            Self::ReadOnly if call.writes() => Some(StoreError::Refused("it is read-only".into())),
            Self::Full if uploads => Some(StoreError::Refused("it is full".into())),
            Self::Gone => Some(StoreError::NoBucket("the bucket does not exist".into())),
            Self::Busy => Some(busy()),
            Self::Working | Self::ReadOnly | Self::Full | Self::Silent => None,
        }
    }
}

impl MemoryStore {
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State { random: seed, ..State::default() })))
    }

    /// Gives this store to every node, whatever its settings name.
    pub fn opener(&self) -> StoreOpener {
        let store = self.clone();
        Arc::new(move |_| Ok(Arc::new(store.clone())))
    }

    pub fn set_faults(&self, faults: StoreFaults) {
        self.0.lock().faults = faults;
    }

    pub fn set_condition(&self, condition: StoreCondition) {
        self.0.lock().condition = condition;
    }

    /// Plans a fault for the next request of this kind that has none planned yet.
    pub fn fail_next(&self, call: StoreCall, fault: StoreFault) {
        self.0.lock().planned.push((call, fault));
    }

    /// How often each fault has happened.
    pub fn faults_played(&self) -> BTreeMap<StoreFault, u64> {
        self.0.lock().played.clone()
    }

    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        self.0.lock().content.objects.clone()
    }

    pub fn uploads(&self) -> Vec<MemoryUpload> {
        self.0.lock().content.uploads()
    }

    /// Writes an object, or removes it, as a stranger would. Observers do not hear of it.
    pub fn tamper(&self, key: &str, bytes: Option<Bytes>) {
        let objects = &mut self.0.lock().content.objects;
        match bytes {
            Some(bytes) => objects.insert(key.to_owned(), bytes),
            None => objects.remove(key),
        };
    }

    /// Calls `observer` for each completion and deletion, before its answer leaves. It may use the store.
    pub fn observe(&self, observer: impl Fn(&StoreEvent) + Send + Sync + 'static) {
        self.0.lock().observers.push(Arc::new(observer));
    }

    /// Lets all requests that are late take effect now.
    pub fn settle(&self) {
        self.change(|state| state.apply_late(u64::MAX));
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.lock();
        let outcome = change(&mut state);
        let events = std::mem::take(&mut state.content.events);
        let observers = state.observers.clone();
        drop(state);
        for event in &events {
            observers.iter().for_each(|observer| observer(event));
        }
        outcome
    }

    /// `effect` gets the number of changes that a listing misses.
    fn request<T: Send + 'static>(
        &self,
        call: StoreCall,
        effect: impl FnOnce(&mut Content, usize) -> Result<T, StoreError> + Send + 'static,
    ) -> StoreFuture<T> {
        let store = self.clone();
        Box::pin(async move {
            let Some((delay, outcome)) = store.change(|state| state.serve(call, effect)) else {
                return std::future::pending().await;
            };
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            outcome
        })
    }
}

impl State {
    /// The answer and the time that it takes; none if there is none.
    fn serve<T>(
        &mut self,
        call: StoreCall,
        effect: impl FnOnce(&mut Content, usize) -> Result<T, StoreError> + Send + 'static,
    ) -> Option<(Duration, Result<T, StoreError>)> {
        if self.condition == StoreCondition::Silent {
            return None;
        }
        let mut delay = self.faults.latency;
        if let Some(error) = self.condition.error_for(call) {
            return Some((delay, Err(error)));
        }
        self.requests += 1;
        self.apply_late(self.requests);
        let lost = || StoreError::Unavailable("the connection was reset".into());
        let conflict = || StoreError::Conflict("409 OperationAborted".into());
        let outcome = match self.fault_for(call) {
            None => effect(&mut self.content, 0),
            Some(StoreFault::LosesAnswer) => {
                let _ = effect(&mut self.content, 0);
                Err(lost())
            }
            Some(StoreFault::AnswersLate) => {
                let thousandths = u32::try_from(1 + self.below(1000)).unwrap_or(1);
                delay += self.faults.longest_delay * thousandths / 1000;
                effect(&mut self.content, 0)
            }
            Some(StoreFault::TakesEffectLate) => {
                let due = self.requests + 2 + self.below(MOST_OVERTAKING);
                self.late.push((due, Box::new(move |content| drop(effect(content, 0)))));
                Err(lost())
            }
            Some(StoreFault::ListsStale) => {
                let missed = 1 + self.below(REMEMBERED_CHANGES as u64);
                effect(&mut self.content, usize::try_from(missed).unwrap_or(1))
            }
            Some(StoreFault::Busy) => Err(busy()),
            Some(StoreFault::Conflict) if call == StoreCall::Complete => {
                effect(&mut self.content, 0).and(Err(conflict()))
            }
            Some(StoreFault::Conflict) => Err(conflict()),
            Some(StoreFault::Refuses) => Err(StoreError::Refused("403 AccessDenied".into())),
        };
        Some((delay, outcome))
    }

    fn fault_for(&mut self, call: StoreCall) -> Option<StoreFault> {
        let fault = match self.planned.iter().position(|(planned, _)| *planned == call) {
            Some(index) => self.planned.remove(index).1,
            None => {
                let mut fitting = self.faults.per_thousand.iter().filter(|it| it.0.fits(call));
                fitting.find(|(_, rate)| next_mixed(&mut self.random) % 1000 < *rate)?.0
            }
        };
        *self.played.entry(fault).or_default() += 1;
        Some(fault)
    }

    fn apply_late(&mut self, request: u64) {
        for (_, effect) in self.late.extract_if(.., |(due, _)| *due <= request) {
            effect(&mut self.content);
        }
    }

    fn below(&mut self, bound: u64) -> u64 {
        next_mixed(&mut self.random) % bound
    }
}

fn busy() -> StoreError {
    StoreError::Unavailable("503 SlowDown".into())
}

impl ObjectStore for MemoryStore {
    fn begin_upload(&self, key: &str) -> StoreFuture<String> {
        let key = key.to_owned();
        self.request(StoreCall::Begin, move |content, _| Ok(content.begin(key)))
    }

    fn upload_part(
        &self,
        key: &str,
        upload_id: &str,
        index: usize,
        bytes: Bytes,
    ) -> StoreFuture<String> {
        let upload = (key.to_owned(), upload_id.to_owned());
        self.request(StoreCall::Part, move |content, _| content.put_part(&upload, index, bytes))
    }

    fn complete_upload(&self, key: &str, upload_id: &str, tags: Vec<String>) -> StoreFuture<()> {
        let upload = (key.to_owned(), upload_id.to_owned());
        self.request(StoreCall::Complete, move |content, _| content.complete(&upload, &tags))
    }

    fn abort_upload(&self, key: &str, upload_id: &str) -> StoreFuture<()> {
        let upload = (key.to_owned(), upload_id.to_owned());
        self.request(StoreCall::Abort, move |content, _| content.abort(&upload))
    }

    fn size(&self, key: &str) -> StoreFuture<u64> {
        let key = key.to_owned();
        self.request(StoreCall::Size, move |content, _| Ok(content.object(&key)?.len() as u64))
    }

    fn read(&self, key: &str, range: Range<u64>) -> StoreFuture<Bytes> {
        let key = key.to_owned();
        self.request(StoreCall::Read, move |content, _| content.read(&key, range))
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        let key = key.to_owned();
        self.request(StoreCall::Delete, move |content, _| {
            content.delete(key);
            Ok(())
        })
    }

    fn list(&self, folder: &str, page: Option<String>) -> StoreFuture<Listing> {
        let folder = folder.to_owned();
        self.request(StoreCall::List, move |content, missed| {
            Ok(content.list(&folder, page.as_deref(), missed))
        })
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryStore").finish_non_exhaustive()
    }
}
