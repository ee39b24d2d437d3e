//! DescribeSleepers and AlterSleepers. They load the share partition if no member has.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use super::partition::{Attachment, Closed, SharePartition, WaitingFetch, rules};
use super::partitions::SharePartitions;
use crate::in_flight::{Alteration, Census, Listing, ShareError, ShareQueue, SleeperAction};
use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::own::alter_sleepers::{self, AlterSleepersRequest, AlterSleepersResponse};
use ottla_protocol::own::describe_sleepers::{
    DescribeSleepersRequest, DescribeSleepersResponse, DescribedSleeper, MAX_OFFSETS, MAX_SLEEPERS,
    SPAN_ENDS_MS,
};
use ottla_types::share::SharePartitionKey;
use ottla_types::sleepers::{DuePosition, MAX_PAGES_READ, PageHeader};
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicPartition};

/// The longest time that a request takes, and that it waits for new records to be scanned.
const PATIENCE: Duration = Duration::from_secs(20);
const SCAN_WAIT: Duration = Duration::from_secs(2);
/// The most pages that one request for all sleepers alters. No page is loaded meanwhile.
const MAX_PAGES_ALTERED: usize = 64;

impl SharePartitions {
    /// Counts the sleepers of a share partition, and lists those that the request asks for.
    ///
    /// # Errors
    /// The request is invalid, this broker does not lead the partition, or the coordinator does not answer.
    pub async fn describe_sleepers(
        self: &Arc<Self>,
        request: &DescribeSleepersRequest,
    ) -> Result<DescribeSleepersResponse, ShareError> {
        let listing = match chosen_offsets(request.offsets.as_deref())? {
            Some(offsets) => Listing::Offsets(offsets),
            None if (0..=MAX_SLEEPERS).contains(&request.max_sleepers) => {
                let (due, offset) =
                    (TimestampMs(request.after_due_ms), Offset(request.after_offset));
                let most = usize::try_from(request.max_sleepers).unwrap_or(0);
                Listing::Next { after: DuePosition { due, offset }, most }
            }
            None => {
                return Err(invalid(format!(
                    "A request lists 0 to {MAX_SLEEPERS} delayed records."
                )));
            }
        };
        let name = TopicPartition::new(&*request.topic, request.partition);
        within_patience(async {
            match self.load(&request.group_id, &name).await? {
                Some((attachment, settings)) => {
                    self.count(&attachment.partition, listing, &settings).await
                }
                None => Ok(DescribeSleepersResponse {
                    now_ms: self.context.clock.wall().0,
                    counts: vec![0; SPAN_ENDS_MS.len() + 1],
                    unread_offset: 0,
                    ..Default::default()
                }),
            }
        })
        .await
    }

    /// Wakes or cancels sleepers, and returns once that is durable.
    ///
    /// # Errors
    /// As [`Self::describe_sleepers`]. A part of the change may have been made.
    pub async fn alter_sleepers(
        self: &Arc<Self>,
        request: &AlterSleepersRequest,
    ) -> Result<AlterSleepersResponse, ShareError> {
        let action = match request.action {
            alter_sleepers::WAKE => SleeperAction::Wake,
            alter_sleepers::CANCEL => SleeperAction::Cancel,
            other => {
                return Err(invalid(format!(
                    "The action {other} is not known: 0 wakes, 1 cancels."
                )));
            }
        };
        let offsets = chosen_offsets(request.offsets.as_deref())?;
        let name = TopicPartition::new(&*request.topic, request.partition);
        within_patience(async {
            match self.load(&request.group_id, &name).await? {
                Some((attachment, settings)) => {
                    self.alter(&attachment.partition, (action, offsets), &settings).await
                }
                None => Ok(AlterSleepersResponse { unread_offset: 0, ..Default::default() }),
            }
        })
        .await
    }

    async fn count(
        &self,
        partition: &SharePartition,
        listing: Listing,
        settings: &ShareSettings,
    ) -> Result<DescribeSleepersResponse, ShareError> {
        let _turn = partition.paging.lock().await;
        let (now, unread_offset) = (self.context.clock.wall(), unread_offset(partition, settings));
        let begin =
            |queue: &mut ShareQueue| (Census::begin(&queue.sleepers, listing, now), queue.losses());
        let ((mut census, headers), losses) = change(partition, settings, begin)?;
        let mut headers = headers.into_iter();
        // The first page often has all that is to be listed.
        let mut at_once = 1;
        loop {
            let unread = headers.by_ref().filter(|header| !census.add_header(header));
            let unread: Vec<PageHeader> = unread.take(at_once).collect();
            if unread.is_empty() {
                break;
            }
            let pages = self.context.read_pages(partition, &unread).await?;
            pages.iter().flat_map(|page| &page.sleepers).for_each(|sleeper| census.add(sleeper));
            at_once = MAX_PAGES_READ;
        }
        let sleepers = census.listed.values().map(|sleeper| DescribedSleeper {
            offset: sleeper.offset.0,
            due_ms: sleeper.due.0,
            delivery_count: sleeper.delivery_count,
            holds_key: sleeper.holds_key(),
        });
        let (first, last) = census.dues.unwrap_or((TimestampMs::NONE, TimestampMs::NONE));
        let (config, state) = (partition.replica.log().config(), partition.state());
        let notices = state.queue.as_ref().map(|it| state.notices.sentences(it, &config, now));
        Ok(DescribeSleepersResponse {
            now_ms: now.0,
            counts: census.counts.to_vec(),
            first_due_ms: first.0,
            last_due_ms: last.0,
            unread_offset,
            lost: losses.count,
            notices: notices.unwrap_or_default(),
            sleepers: sleepers.collect(),
            ..Default::default()
        })
    }

    async fn alter(
        &self,
        partition: &SharePartition,
        (action, offsets): (SleeperAction, Option<BTreeSet<Offset>>),
        settings: &ShareSettings,
    ) -> Result<AlterSleepersResponse, ShareError> {
        let _turn = partition.paging.lock().await;
        let unread_offset = unread_offset(partition, settings);
        let named = offsets.as_ref().map(|offsets| offsets.len() as u64);
        let alteration = Alteration { action, offsets, now: self.context.clock.wall() };
        let (mut altered, mut headers) =
            change(partition, settings, |queue| queue.sleepers.alter_loose(&alteration))?;
        let has_more = named.is_none() && headers.len() > MAX_PAGES_ALTERED;
        if has_more {
            headers.truncate(MAX_PAGES_ALTERED);
        }
        for headers in headers.chunks(MAX_PAGES_READ) {
            if named == Some(altered) {
                break;
            }
            for page in self.context.read_pages(partition, headers).await? {
                altered +=
                    change(partition, settings, |it| it.sleepers.alter_page(page, &alteration))?;
            }
        }
        partition.stored().await?;
        let altered = i64::try_from(altered).unwrap_or(i64::MAX);
        Ok(AlterSleepersResponse { altered, has_more, unread_offset, ..Default::default() })
    }

    /// Returns the share partition once it has its state and has looked at new records; none if the group has
    /// not begun to read it. Loading it would choose where the group begins.
    async fn load(
        self: &Arc<Self>,
        group: &str,
        name: &TopicPartition,
    ) -> Result<Option<(Attachment, ShareSettings)>, ShareError> {
        let replica = self.context.replicas.partition(name)?;
        replica.leading_epoch()?;
        let (topic_id, partition) = (replica.topic_id(), name.partition);
        let key = SharePartitionKey { group: group.into(), topic_id, partition };
        if self.context.state.summary(&key).await?.start_offset.is_none() {
            return Ok(None);
        }
        let attachment = loop {
            let attachment = self.attach(key.clone())?;
            match self.until_loaded(&attachment).await {
                Ok(()) => break attachment,
                Err(Closed::Outdated) => {}
                Err(Closed::Failed(error)) => return Err(error),
            }
        };
        let (partition, settings) = (&attachment.partition, self.settings(group));
        let ended = partition.scans_ended.notified();
        partition.wake_scanning.notify_one();
        timeout(SCAN_WAIT, ended).await.unwrap_or_default();
        Ok(Some((attachment, settings)))
    }

    async fn until_loaded(&self, attachment: &Attachment) -> Result<(), Closed> {
        let (partition, wake) = (&attachment.partition, Arc::<Notify>::default());
        let number = self.next_fetch_number();
        let _waiting = Waiting { partition, number };
        partition
            .state()
            .fetches
            .insert(number, WaitingFetch { wake: Arc::clone(&wake), takes_any: false });
        loop {
            let (closed, reads_done) = {
                let state = partition.state();
                (state.closed.clone(), state.reads_done)
            };
            match closed {
                Some(closed) => return Err(closed),
                None if reads_done >= attachment.read => return Ok(()),
                None => wake.notified().await,
            }
        }
    }
}

/// A request's place among the fetches that wait, which are woken when the state was read.
struct Waiting<'a> {
    partition: &'a SharePartition,
    number: u64,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.partition.state().fetches.remove(&self.number);
    }
}

fn change<T>(
    partition: &SharePartition,
    settings: &ShareSettings,
    change: impl FnOnce(&mut ShareQueue) -> T,
) -> Result<T, ShareError> {
    let changed = partition.change(&mut partition.state(), settings, change);
    changed.ok_or_else(|| ErrorCode::NotLeaderOrFollower.into())
}

fn unread_offset(partition: &SharePartition, settings: &ShareSettings) -> i64 {
    let delays_end = partition.replica.delays_end().min(partition.replica.log().high_watermark());
    let state = partition.state();
    let unread =
        state.queue.as_ref().and_then(|it| it.unscanned_offset(delays_end, rules(settings)));
    unread.unwrap_or(Offset::UNKNOWN).0
}

fn chosen_offsets(offsets: Option<&[i64]>) -> Result<Option<BTreeSet<Offset>>, ShareError> {
    if offsets.is_some_and(|offsets| offsets.len() > MAX_OFFSETS) {
        return Err(invalid(format!("A request names at most {MAX_OFFSETS} offsets.")));
    }
    Ok(offsets.map(|offsets| offsets.iter().copied().map(Offset).collect()))
}

async fn within_patience<T>(
    work: impl Future<Output = Result<T, ShareError>>,
) -> Result<T, ShareError> {
    let message = "The delayed records could not be read in time. See whether __share_group_state has its leaders \
                   and enough replicas in sync.";
    match timeout(PATIENCE, work).await {
        // The offsets were reset meanwhile, or another leader has read the state. A repetition finds out.
        Ok(Err(ShareError {
            code: ErrorCode::FencedStateEpoch | ErrorCode::FencedLeaderEpoch,
            ..
        })) => Err(ErrorCode::NotLeaderOrFollower.into()),
        Ok(result) => result,
        Err(_) => Err(ShareError::new(ErrorCode::RequestTimedOut, message)),
    }
}

fn invalid(message: String) -> ShareError {
    ShareError::new(ErrorCode::InvalidRequest, message)
}
