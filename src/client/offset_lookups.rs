//! Asks leaders what their logs have at given offsets. Kafka and Ottla 0.3.0 do not tell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::offsets::Offsets;
use crate::log_offsets::{LogPoint, request};
use ottla_protocol::messages::list_offsets::{ListOffsetsRequest, ListOffsetsResponse};
use ottla_protocol::own::offset_lookups::{
    ABORTED, COMMITTED, LATER, NO_RECORD, OPEN, OffsetLookup, UNKNOWN,
};
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicPartition};

/// The place of a record.
pub type Position = (TopicPartition, Offset);

/// Why consumers with `read_committed` do not, or may not, get a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Withheld {
    /// Its transaction is aborted.
    Aborted,
    /// Its transaction is still open.
    Uncommitted,
    /// Its leader does not tell, or no longer has it.
    Unknown,
}

impl Withheld {
    pub fn name(self) -> &'static str {
        match self {
            Withheld::Aborted => "aborted",
            Withheld::Uncommitted => "uncommitted",
            Withheld::Unknown => "unknown",
        }
    }
}

/// The first record that a consumer has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unread {
    Nothing,
    Since(TimestampMs),
}

impl Unread {
    /// The lag in time: the age of that record.
    pub fn lag_ms(self, now: TimestampMs) -> i64 {
        match self {
            Unread::Nothing => 0,
            Unread::Since(timestamp) => now.0.saturating_sub(timestamp.0).max(0),
        }
    }
}

#[derive(Clone, Copy)]
enum Question {
    Timestamp,
    Outcome,
}

/// The offsets without an answer, and the answers.
#[derive(Default)]
struct Lookup {
    pending: BTreeMap<TopicPartition, BTreeSet<Offset>>,
    answers: BTreeMap<Position, i64>,
    /// False to wait for partitions without a leader.
    skips_offline: bool,
}

impl Cluster {
    /// The first record from each position on. Leaves out what is not known within `patience`.
    pub async fn unread(
        &self,
        positions: impl IntoIterator<Item = Position>,
        patience: Duration,
    ) -> BTreeMap<Position, Unread> {
        let lookup = self.look_up_now(Question::Timestamp, positions, patience).await;
        let known = lookup.answers.into_iter().filter_map(|(position, answer)| match answer {
            NO_RECORD => Some((position, Unread::Nothing)),
            0.. => Some((position, Unread::Since(TimestampMs(answer)))),
            _ => None,
        });
        known.collect()
    }

    /// The age of the first unread record of each partition in milliseconds, where its leader tells it.
    pub async fn time_lags(&self, committed: &Offsets) -> BTreeMap<TopicPartition, i64> {
        let positions: Vec<_> =
            committed.iter().map(|(partition, it)| (partition.clone(), it.offset)).collect();
        let (unread, now) =
            (self.unread(positions, self.options().api_timeout).await, self.clock().wall());
        unread.into_iter().map(|((partition, _), unread)| (partition, unread.lag_ms(now))).collect()
    }

    /// Tells of each record whether its transaction is aborted or open. Leaves out offsets without a record.
    pub async fn withheld(
        &self,
        records: impl IntoIterator<Item = Position>,
    ) -> Result<BTreeMap<Position, Option<Withheld>>, ClientFailure> {
        let mut lookup = Lookup::of(records);
        self.look_up(Question::Outcome, &mut lookup).await?;
        Ok(lookup.withheld())
    }

    /// The same, but it leaves out what is not known within `patience`.
    pub async fn withheld_now(
        &self,
        records: impl IntoIterator<Item = Position>,
        patience: Duration,
    ) -> BTreeMap<Position, Option<Withheld>> {
        self.look_up_now(Question::Outcome, records, patience).await.withheld()
    }

    async fn look_up_now(
        &self,
        question: Question,
        positions: impl IntoIterator<Item = Position>,
        patience: Duration,
    ) -> Lookup {
        let mut lookup = Lookup { skips_offline: true, ..Lookup::of(positions) };
        let _ = tokio::time::timeout(patience, self.look_up(question, &mut lookup)).await;
        lookup
    }

    async fn look_up(&self, question: Question, lookup: &mut Lookup) -> Result<(), ClientFailure> {
        let mut last_progress = self.clock().monotonic();
        while !lookup.pending.is_empty() {
            let known = lookup.answers.len();
            let (by_leader, offline) =
                self.by_leader(&lookup.pending.keys().cloned().collect()).await?;
            if lookup.skips_offline {
                lookup.pending.retain(|partition, _| !offline.contains(partition));
            }
            let mut failure = None;
            let calls =
                by_leader.into_iter().map(|(leader, partitions)| {
                    let lookups = partitions.iter().map(|(name, _)| OffsetLookup {
                        topic: name.topic.as_str().into(),
                        partition: name.partition.0,
                        values: lookup
                            .pending
                            .get(name)
                            .into_iter()
                            .flatten()
                            .map(|offset| offset.0)
                            .collect(),
                    });
                    let request = ListOffsetsRequest {
                        lookups: lookups.collect(),
                        looks_up_outcomes: matches!(question, Question::Outcome),
                        ..request(&partitions, LogPoint::End, false)
                    };
                    async move {
                        Ok::<_, ClientFailure>(self.broker(leader).await?.call(&request).await?)
                    }
                });
            let mut calls: FuturesUnordered<_> = calls.collect();
            while let Some(response) = calls.next().await {
                failure = response.and_then(|it| lookup.settle(it)).err().or(failure);
            }
            let now = self.clock().monotonic();
            if let Some(failure) = failure.take_if(|failure| !failure.is_retriable()) {
                return Err(failure);
            } else if lookup.answers.len() > known || lookup.pending.is_empty() {
                last_progress = now;
            } else if now.since(last_progress) < self.options().api_timeout {
                tokio::time::sleep(self.options().retry_backoff).await;
            } else {
                let message = Some("a leader does not tell what became of transactions".to_owned());
                return Err(failure.unwrap_or(ClientFailure::Refused {
                    code: ErrorCode::RequestTimedOut,
                    message,
                }));
            }
        }
        Ok(())
    }
}

impl Lookup {
    fn of(positions: impl IntoIterator<Item = Position>) -> Lookup {
        let mut lookup = Lookup::default();
        for (partition, offset) in positions {
            lookup.pending.entry(partition).or_default().insert(offset);
        }
        lookup
    }

    fn withheld(self) -> BTreeMap<Position, Option<Withheld>> {
        let known = self.answers.into_iter().filter_map(|(position, answer)| match answer {
            ABORTED => Some((position, Some(Withheld::Aborted))),
            OPEN => Some((position, Some(Withheld::Uncommitted))),
            COMMITTED => Some((position, None)),
            NO_RECORD => None,
            _ => Some((position, Some(Withheld::Unknown))),
        });
        known.collect()
    }

    /// Takes the answers of a response. Fails if a partition has an error.
    fn settle(&mut self, response: ListOffsetsResponse) -> Result<(), ClientFailure> {
        let mut outcome = Ok(());
        let lookups = response.lookups.into_iter();
        let mut lookups: BTreeMap<_, _> =
            lookups.map(|it| (TopicPartition::new(&*it.topic, it.partition), it.values)).collect();
        for topic in response.topics {
            for found in topic.partitions {
                if let Err(failure) = ClientFailure::check(found.error_code, None) {
                    outcome = Err(failure);
                    continue;
                }
                let partition = TopicPartition::new(&*topic.name, found.partition_index);
                let answers = lookups.remove(&partition).unwrap_or_default();
                let answers = answers.into_iter().chain(std::iter::repeat(UNKNOWN));
                for (offset, answer) in
                    self.pending.remove(&partition).into_iter().flatten().zip(answers)
                {
                    if answer == LATER {
                        self.pending.entry(partition.clone()).or_default().insert(offset);
                    } else {
                        self.answers.insert((partition.clone(), offset), answer);
                    }
                }
            }
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::list_offsets::ListOffsetsTopicResponse;

    #[test]
    fn record_does_not_pass_for_committed_if_its_leader_tells_nothing() {
        let position = (TopicPartition::new("t", 0), Offset(7));
        let mut lookup = Lookup::of([position.clone()]);
        let topic =
            ListOffsetsTopicResponse { name: "t".into(), partitions: vec![Default::default()] };
        assert!(
            lookup
                .settle(ListOffsetsResponse { topics: vec![topic], ..Default::default() })
                .is_ok()
        );
        assert_eq!(lookup.withheld(), BTreeMap::from([(position, Some(Withheld::Unknown))]));
    }
}
