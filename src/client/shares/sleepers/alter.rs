//! Wakes or cancels sleepers: named records, all, or those that a search finds.

use std::collections::BTreeSet;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::shares::sleepers::describe::SleeperSums;
use crate::shares::sleepers::leaders::{known_offset, refused};
use ottla_protocol::own::alter_sleepers::{
    AlterSleepersRequest, AlterSleepersResponse, CANCEL, WAKE,
};
use ottla_protocol::own::describe_sleepers::MAX_OFFSETS;
use ottla_protocol::own::search_records::SearchRecordsRequest;
use ottla_record::{Search, SearchIn, SearchQuery};
use ottla_types::{ErrorCode, Offset, TopicPartition};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SleeperAction {
    /// Those that are not due become due now.
    Wake,
    /// They are never delivered, and get no dead letters. Those that a member holds are left alone.
    Cancel,
}

/// Which sleepers of a partition are meant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SleeperChoice {
    Named(BTreeSet<Offset>),
    All,
    /// Those whose records the partition's leader finds, in its log as it is when the search begins.
    Found(SearchQuery),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SleeperChange {
    pub action: SleeperAction,
    pub choice: SleeperChoice,
    /// False: they are only counted.
    pub executes: bool,
}

/// What a change has done in one partition, or would do.
#[derive(Debug, Clone)]
pub struct AlteredSleepers {
    pub partition: TopicPartition,
    /// It lacks those whose confirmation was lost, as with a leader that stopped.
    pub count: i64,
    /// Chosen records from here on were left out, because the group has not come to them.
    pub unread_offset: Option<Offset>,
    /// Why it has stopped before the end. The same change goes on with the rest.
    pub failure: Option<ClientFailure>,
}

impl Cluster {
    /// Makes a change in each of `partitions`, and returns the results in their order. One that fails
    /// does not stop the others.
    pub async fn alter_sleepers(
        &self,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
        change: &SleeperChange,
    ) -> Result<Vec<AlteredSleepers>, ClientFailure> {
        if let SleeperChoice::Found(query) = &change.choice {
            Search::new(query).map_err(|it| refused(ErrorCode::InvalidRequest, it.to_string()))?;
        }
        let mut rows = Vec::new();
        for row in self.rows_of_leaders(partitions).await? {
            rows.push(async move {
                let mut all = Vec::new();
                for partition in row {
                    let done =
                        AlteredSleepers { partition, count: 0, unread_offset: None, failure: None };
                    let mut work = Work { cluster: self, group, change, done };
                    work.done.failure = work.run().await.err();
                    all.push(work.done);
                }
                all
            });
        }
        let mut all: Vec<_> = futures::future::join_all(rows).await.into_iter().flatten().collect();
        all.sort_by(|a, b| a.partition.cmp(&b.partition));
        Ok(all)
    }
}

/// A change in one partition.
struct Work<'a> {
    cluster: &'a Cluster,
    group: &'a str,
    change: &'a SleeperChange,
    done: AlteredSleepers,
}

impl Work<'_> {
    async fn run(&mut self) -> Result<(), ClientFailure> {
        let (change, all) = (self.change, self.catch_up().await?);
        match &change.choice {
            SleeperChoice::Named(offsets) => {
                self.take(&offsets.iter().copied().collect::<Vec<_>>()).await
            }
            SleeperChoice::All if change.executes => {
                self.done.unread_offset = self.alter(None).await?;
                Ok(())
            }
            SleeperChoice::All => {
                (self.done.count, self.done.unread_offset) = all;
                Ok(())
            }
            SleeperChoice::Found(_) if all == (0, None) => Ok(()),
            SleeperChoice::Found(query) => self.take_found(query).await,
        }
    }

    /// A leader that has many new records to look at answers before it is through. This waits while it
    /// gets further, up to the last record that is meant. Returns as [`Self::count_all`].
    async fn catch_up(&self) -> Result<(i64, Option<Offset>), ClientFailure> {
        let mut all = self.count_all().await?;
        let last = match &self.change.choice {
            _ if all.1.is_none() => None,
            SleeperChoice::Named(offsets) => offsets.last().copied(),
            SleeperChoice::All | SleeperChoice::Found(_) => {
                Some(self.cluster.end_of(&self.done.partition).await?.plus(-1))
            }
        };
        while let Some(unread) = all.1.filter(|unread| Some(*unread) <= last) {
            all = self.count_all().await?;
            if all.1 <= Some(unread) {
                break;
            }
        }
        Ok(all)
    }

    /// Gathers the matches of many slices, since a leader may read all its pages for each request.
    async fn take_found(&mut self, query: &SearchQuery) -> Result<(), ClientFailure> {
        // Without an end, a search could follow a busy producer for ever.
        let end = self.cluster.end_of(&self.done.partition).await?;
        let mut request = search_request(&self.done.partition, query, end);
        let mut offsets = Vec::new();
        loop {
            request.max_matches = i32::try_from(MAX_OFFSETS - offsets.len()).unwrap_or(1);
            let found = self.cluster.search_records(&request).await?;
            offsets.extend(found.matches.iter().map(|it| Offset(it.offset)));
            let is_done = found.is_done || found.next_offset <= request.from_offset;
            if is_done || offsets.len() >= MAX_OFFSETS {
                self.take(&std::mem::take(&mut offsets)).await?;
            }
            if is_done {
                return Ok(());
            }
            request.from_offset = found.next_offset;
        }
    }

    /// Alters or counts the sleepers among `offsets`, which ascend.
    async fn take(&mut self, offsets: &[Offset]) -> Result<(), ClientFailure> {
        for offsets in offsets.chunks(MAX_OFFSETS) {
            let unread = match self.change.executes {
                true => self.alter(Some(offsets)).await?,
                false => self.count(offsets).await?,
            };
            let unread = unread.filter(|unread| offsets.last() >= Some(unread));
            self.done.unread_offset = self.done.unread_offset.or(unread);
        }
        Ok(())
    }

    /// Returns the number of all that the action would change, and the first unread offset.
    async fn count_all(&self) -> Result<(i64, Option<Offset>), ClientFailure> {
        let response = self.cluster.named_sleepers(self.group, &self.done.partition, &[]).await?;
        let sums = SleeperSums::of(&response);
        let count = match self.change.action {
            SleeperAction::Wake => sums.sleeping(),
            SleeperAction::Cancel => sums.sleeping() + sums.due(),
        };
        Ok((count, known_offset(response.unread_offset)))
    }

    /// Returns the first unread offset.
    async fn count(&mut self, offsets: &[Offset]) -> Result<Option<Offset>, ClientFailure> {
        let found = self.cluster.named_sleepers(self.group, &self.done.partition, offsets).await?;
        let takes_due = self.change.action == SleeperAction::Cancel;
        let taken = found.sleepers.iter().filter(|it| takes_due || it.due_ms > found.now_ms);
        self.done.count += i64::try_from(taken.count()).unwrap_or(0);
        Ok(known_offset(found.unread_offset))
    }

    /// Repeats a request until the leader has come to the end, or gets no further. Returns the first
    /// unread offset.
    async fn alter(&mut self, offsets: Option<&[Offset]>) -> Result<Option<Offset>, ClientFailure> {
        let (cluster, partition) = (self.cluster, self.done.partition.clone());
        let request = AlterSleepersRequest {
            group_id: self.group.into(),
            topic: partition.topic.as_str().into(),
            partition: partition.partition.0,
            action: match self.change.action {
                SleeperAction::Wake => WAKE,
                SleeperAction::Cancel => CANCEL,
            },
            offsets: offsets.map(|offsets| offsets.iter().map(|it| it.0).collect()),
        };
        let mut progressed = cluster.clock().monotonic();
        loop {
            let response = cluster.call_about_sleepers(&partition, &request, check).await?;
            self.done.count += response.altered;
            if !response.has_more {
                return Ok(known_offset(response.unread_offset));
            }
            let now = cluster.clock().monotonic();
            if response.altered > 0 {
                progressed = now;
                continue;
            }
            let after = now.since(progressed);
            if after >= cluster.options().api_timeout {
                let what = format!("the leader of {partition} to get further");
                return Err(ClientFailure::TimedOut { what, after, reason: None });
            }
            tokio::time::sleep(cluster.options().retry_backoff).await;
        }
    }
}

fn check(response: &AlterSleepersResponse) -> Result<(), ClientFailure> {
    ClientFailure::check(response.error_code, response.error_message.as_deref())
}

/// Asks for the offsets of the matches, without their content.
fn search_request(
    partition: &TopicPartition,
    query: &SearchQuery,
    end: Offset,
) -> SearchRecordsRequest {
    SearchRecordsRequest {
        topic: partition.topic.as_str().into(),
        partition: partition.partition.0,
        to_offset: end.0,
        text: query.text.as_str().into(),
        ignores_case: query.ignores_case,
        place: match query.place {
            SearchIn::Any => 0,
            SearchIn::Key => 1,
            SearchIn::Value => 2,
            SearchIn::Headers => 3,
        },
        json_path: query.json_path.as_deref().map(Into::into),
        from_timestamp: query.from.map_or(-1, |from| from.0),
        max_field_bytes: 0,
        ..Default::default()
    }
}
