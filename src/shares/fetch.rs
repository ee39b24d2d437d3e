//! One share fetch: acquires records in the partitions of its session, and waits if there are none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use super::acquire::{Attempt, Room};
use super::partition::{Attachment, Closed, SharePartition, WaitingFetch, rules};
use super::partitions::{SharePartitions, key_of};
use super::session::ShareSession;
use crate::in_flight::{AcquireLimits, Acquired, Offer, ShareError};
use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::codec::Records;
use ottla_types::{ErrorCode, Monotonic, TopicIdPartition, TopicPartition};

/// A client may ask for 50 MB, and leave them unread.
const HELD_BYTES: usize = 64 << 10;
/// After so many reads in vain in one partition, a fetch looks at its other partitions and at the time.
const READS_IN_A_ROW: usize = 16;
/// A session that has not fetched for so long has the durable state read again. Its member may have been
/// out of the group, and the offsets reset.
const LONG_PAUSE: Duration = Duration::from_secs(10);

/// The wait of a fetch whose member has just acquired keys.
const SHORTEST_WAIT: Duration = Duration::from_millis(2);

/// What a fetch asks for.
#[derive(Debug, Clone, Copy)]
pub struct ShareFetchLimits {
    pub acquire: AcquireLimits,
    pub min_bytes: usize,
    pub max_bytes: usize,
    pub deadline: Monotonic,
}

/// The response for one partition.
pub type Delivery = Result<(Records, Vec<Acquired>), ShareError>;

struct FetchedPartition {
    id: TopicIdPartition,
    attachment: Option<Arc<Attachment>>,
    /// The error in the last response that named the partition; none if no response has.
    reported: Option<ErrorCode>,
    delivery: Option<Delivery>,
}

/// What a fetch has found.
#[derive(Default)]
pub struct Fetched {
    /// The partitions of which the client has to hear.
    pub deliveries: BTreeMap<TopicIdPartition, Delivery>,
    /// Only under a lease: true if another fetch would find records now.
    pub has_more: bool,
}

/// A fetch, from its first phase on. Dropping it ends its wait.
pub struct ShareFetch {
    all: Arc<SharePartitions>,
    session: Arc<ShareSession>,
    /// For whom records are locked: the member, or a lease.
    holder: Arc<str>,
    settings: ShareSettings,
    limits: ShareFetchLimits,
    /// The number of this request in its session.
    request: u64,
    partitions: Vec<FetchedPartition>,
    wake: Arc<Notify>,
    /// Its place among the fetches that wait, once it is one of them.
    number: Option<u64>,
}

impl ShareFetch {
    /// Takes the session's partitions as they are now. `lease` is a [holder](super::leases::holder). With one, a
    /// fetch of no records waits until there are some.
    pub fn begin(
        all: Arc<SharePartitions>,
        (session, lease): (Arc<ShareSession>, Option<Arc<str>>),
        settings: ShareSettings,
        limits: ShareFetchLimits,
        check_access: impl Fn(TopicIdPartition) -> Result<(), ErrorCode>,
    ) -> ShareFetch {
        let wake = Arc::<Notify>::default();
        let mut state = session.state.lock();
        state.wake = Some(Arc::clone(&wake));
        state.fetches += 1;
        let holder = lease.unwrap_or_else(|| Arc::clone(&session.member));
        let paused =
            state.last_fetch_ended.take().map(|at| all.context.clock.monotonic().since(at));
        let renewed = |old: &Arc<Attachment>| match paused.is_some_and(|it| it > LONG_PAUSE) {
            true => Attachment::new(&old.partition).map(Arc::new),
            false => Some(Arc::clone(old)),
        };
        let partitions = state.partitions.iter().map(|(id, known)| FetchedPartition {
            id: *id,
            attachment: known.attachment.as_ref().and_then(renewed),
            reported: known.reported,
            delivery: check_access(*id).err().map(|code| Err(code.into())),
        });
        let (mut partitions, request): (Vec<_>, u64) = (partitions.collect(), state.requests);
        // Each partition gets to be the first, which may use up all of a fetch's records.
        let turn = state.fetches.checked_rem(partitions.len() as u64).unwrap_or(0);
        drop(state);
        partitions.rotate_left(usize::try_from(turn).unwrap_or(0));
        ShareFetch {
            all,
            session,
            holder,
            settings,
            limits,
            request,
            partitions,
            wake,
            number: None,
        }
    }

    pub async fn run(mut self) -> Fetched {
        self.await_takeovers().await;
        self.hurry_while_keys_are_held();
        while !self.session.has_ended() {
            let left = self.limits.deadline.since(self.all.context.clock.monotonic());
            let is_last = left.is_zero() || self.session.state.lock().requests != self.request;
            self.attach();
            let has_more = (is_last || self.has_min_bytes().await) && self.acquire().await;
            if is_last || self.has_news() {
                break;
            }
            if self.number.is_none() {
                // What came before this woke nobody, so it looks once more.
                self.number = Some(self.all.next_fetch_number());
                self.partitions.iter().for_each(|partition| self.enter(partition));
            } else if has_more {
                tokio::task::yield_now().await;
            } else {
                timeout(left, self.wake.notified()).await.unwrap_or_default();
                // The response tells the lock's duration that the request has found.
                let (lock_duration, group) = (self.settings.lock_duration, &self.session.group);
                self.settings = ShareSettings { lock_duration, ..self.all.settings(group) };
            }
        }
        self.finish()
    }

    /// Clients send no acknowledgement while their fetch waits, and some fetch before they acknowledge. So
    /// the fetch of a member that holds keys waits only for a part of the time that it has held them.
    fn hurry_while_keys_are_held(&mut self) {
        if !self.settings.orders_keys {
            return;
        }
        let attachments = self.partitions.iter().filter_map(|it| it.attachment.as_ref());
        let expiries = attachments.filter_map(|attachment| {
            attachment.partition.state().queue.as_ref()?.last_key_expiry(&self.session.member)
        });
        let Some(expires_at) = expiries.max() else { return };
        let now = self.all.context.clock.monotonic();
        let held = self.settings.lock_duration.saturating_sub(expires_at.since(now));
        self.limits.deadline = self.limits.deadline.min(now.plus((held / 4).max(SHORTEST_WAIT)));
    }

    /// A client may hear of a new leader before that has taken over.
    async fn await_takeovers(&self) {
        let names = || {
            let image = self.all.context.replicas.image();
            let names = self.partitions.iter().filter_map(|it| {
                let topic = image.topic_name(it.id.topic_id)?.clone();
                Some(TopicPartition { topic, partition: it.id.partition })
            });
            names.collect()
        };
        let left = self.limits.deadline.since(self.all.context.clock.monotonic());
        self.all.context.replicas.until_leading(names, left).await;
    }

    /// Finds the share partitions that the session does not have yet, or whose time is over: a session
    /// outlives leader epochs (KAFKA-20736).
    fn attach(&mut self) {
        for index in 0..self.partitions.len() {
            let partition = &mut self.partitions[index];
            if partition.delivery.is_some() {
                continue;
            }
            let closed =
                partition.attachment.as_ref().map(|it| it.partition.state().closed.clone());
            let attached = match closed {
                Some(None) => continue,
                Some(Some(Closed::Failed(error))) => Err(error),
                Some(Some(Closed::Outdated)) | None => {
                    self.all.attach(key_of(&self.session.group, partition.id))
                }
            };
            (partition.attachment, partition.delivery) = match attached {
                Ok(attachment) => (Some(Arc::new(attachment)), None),
                Err(error) => (None, Some(Err(error))),
            };
            self.enter(&self.partitions[index]);
        }
    }

    /// Joins the fetches that wait for a partition, if this one waits.
    fn enter(&self, partition: &FetchedPartition) {
        if let (Some(number), Some(attachment), None) =
            (self.number, &partition.attachment, &partition.delivery)
        {
            let takes_any = self.limits.min_bytes <= 1;
            let waiting = WaitingFetch { wake: Arc::clone(&self.wake), takes_any };
            attachment.partition.state().fetches.insert(number, waiting);
        }
    }

    async fn has_min_bytes(&self) -> bool {
        let ShareFetchLimits { acquire, min_bytes, .. } = self.limits;
        if min_bytes <= 1 {
            return true;
        }
        let enough = (acquire.max_records.min(self.settings.max_record_locks), min_bytes);
        let mut ready_bytes = 0;
        for partition in &self.partitions {
            let (Some(attachment), None) = (&partition.attachment, &partition.delivery) else {
                continue;
            };
            ready_bytes += match attachment.offer(&self.settings) {
                // A sleeper would be late.
                Ok(Some(_)) if attachment.partition.offers_sleepers(&self.settings) => min_bytes,
                Ok(Some(Offer::Window(offsets))) => {
                    self.all.context.readable_bytes(&attachment.partition, offsets, enough).await
                }
                Ok(Some(Offer::Sleepers) | None) => 0,
                Err(_) => min_bytes,
            };
            if ready_bytes >= min_bytes {
                return true;
            }
        }
        false
    }

    /// Acquires what there is. Returns true if it is worth looking again at once.
    async fn acquire(&mut self) -> bool {
        let ShareFetchLimits { acquire: limits, max_bytes, .. } = self.limits;
        let mut room = Room { limits, max_bytes, held_bytes: HELD_BYTES, is_empty: true };
        let mut has_more = false;
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let (Some(attachment), None) = (&partition.attachment, &partition.delivery) else {
                continue;
            };
            if room.limits.max_records <= 0 || room.max_bytes == 0 {
                break;
            }
            match self.acquire_in(attachment, room).await {
                Ok(Attempt::Nothing) => {}
                Ok(Attempt::Passed) => has_more = true,
                Ok(Attempt::Delivered(records, acquired)) => {
                    let sizes = acquired.iter().map(|it| it.offsets.end.since(it.offsets.start));
                    room.limits.max_records -= sizes.sum::<i64>();
                    room.max_bytes = room.max_bytes.saturating_sub(records.len());
                    room.held_bytes = room.held_bytes.saturating_sub(records.held.len());
                    room.is_empty = false;
                    if acquired.iter().any(|it| it.are_suspects(rules(&self.settings))) {
                        room.limits.max_records = 0;
                    }
                    self.partitions[index].delivery = Some(Ok((records, acquired)));
                }
                Err(error) => self.partitions[index].delivery = Some(Err(error.into())),
            }
        }
        has_more
    }

    async fn acquire_in(&self, attachment: &Attachment, room: Room) -> Result<Attempt, ErrorCode> {
        let ShareFetch { all, session, holder, settings, .. } = self;
        let acquirer = (&**session, holder);
        for _ in 0..READS_IN_A_ROW {
            let (context, partition) = (&all.context, &attachment.partition);
            let attempt = match attachment.offer(settings) {
                Ok(Some(Offer::Window(offsets))) => {
                    context.try_acquire(partition, acquirer, offsets, room, settings).await
                }
                Ok(Some(Offer::Sleepers)) => {
                    // Reading them may take long. Meanwhile the next fetch is woken too.
                    self.set_takes_any(partition, false);
                    let attempt = context.try_acquire_sleepers(partition, acquirer, room, settings);
                    let attempt = Box::pin(attempt).await;
                    self.set_takes_any(partition, self.limits.min_bytes <= 1);
                    attempt
                }
                Ok(None) => return Ok(Attempt::Nothing),
                // The next round finds out what takes its place.
                Err(_) => break,
            };
            match attempt? {
                Attempt::Passed => {}
                attempt => return Ok(attempt),
            }
        }
        Ok(Attempt::Passed)
    }

    fn set_takes_any(&self, partition: &SharePartition, takes_any: bool) {
        if let Some(number) = self.number {
            partition.state().fetches.entry(number).and_modify(|it| it.takes_any = takes_any);
        }
    }

    /// True if the response should not wait: it has records or a new error, or nothing is left to wait for.
    fn has_news(&self) -> bool {
        let is_news = |partition: &FetchedPartition| match &partition.delivery {
            Some(Ok(_)) => true,
            Some(Err(error)) => partition.reported != Some(error.code),
            None => false,
        };
        self.partitions.iter().any(is_news)
            || self.partitions.iter().all(|it| it.delivery.is_some())
            || (self.limits.acquire.max_records <= 0 && self.has_offer())
    }

    fn has_offer(&self) -> bool {
        let working = self.partitions.iter().filter(|it| !matches!(it.delivery, Some(Err(_))));
        let mut attachments = working.filter_map(|it| it.attachment.as_ref());
        attachments.any(|it| matches!(it.offer(&self.settings), Ok(Some(_))))
    }

    fn finish(mut self) -> Fetched {
        self.leave();
        let has_more = self.holder != self.session.member && self.has_offer();
        let mut state = self.session.state.lock();
        state.last_fetch_ended = Some(self.all.context.clock.monotonic());
        let mut deliveries = BTreeMap::new();
        for FetchedPartition { id, attachment, reported, delivery } in self.partitions.drain(..) {
            let error = delivery.as_ref().and_then(|it| it.as_ref().err()).map(|it| it.code);
            if let Some(known) = state.partitions.get_mut(&id) {
                known.attachment = attachment;
                known.reported = Some(error.unwrap_or(ErrorCode::None));
            }
            if delivery.is_some() || reported != Some(ErrorCode::None) {
                deliveries.insert(id, delivery.unwrap_or_else(|| Ok(Default::default())));
            }
        }
        Fetched { deliveries, has_more }
    }

    /// Stops waiting. It may have been woken for records that it does not take, so it wakes the next fetch.
    fn leave(&mut self) {
        let Some(number) = self.number.take() else { return };
        for attachment in self.partitions.iter().filter_map(|it| it.attachment.as_ref()) {
            let mut state = attachment.partition.state();
            state.fetches.remove(&number);
            // Not before now: until here, new records woke only this fetch.
            let ends = attachment.partition.ends(&self.settings);
            if state.offer(ends, &self.settings).is_some() {
                state.wake_next_fetch();
            }
        }
    }
}

impl Drop for ShareFetch {
    fn drop(&mut self) {
        self.leave();
    }
}
