//! Elections on request, and the return of preferred leaders.

use std::sync::Arc;

use crate::machine::directories::DirectoryLoads;
use crate::machine::draft::{Draft, cause_of, min_isr};
use crate::machine::{
    ControllerRefusal, Decision, ElectedLeader, ElectionType, Reply, Situation, recovery,
};
use ottla_metadata::election::{self, Change, Outcome, Search};
use ottla_metadata::{Cause, Partition, Topic};
use ottla_types::{ErrorCode, PartitionId, TopicPartition};

/// Elects leaders. If the request names no partitions, only those that need an election are
/// answered.
pub(super) fn elect(
    situation: &Situation<'_>,
    election: ElectionType,
    partitions: Option<Vec<TopicPartition>>,
) -> Decision {
    let mut draft = Draft::default();
    let mut results = Vec::new();
    let mut loads = DirectoryLoads::of(situation.image);
    let mut elect = |topic_partition: TopicPartition| {
        let result = elect_one(situation, &mut draft, &mut loads, election, &topic_partition);
        ElectedLeader { topic_partition, result }
    };
    match partitions {
        Some(mut named) => {
            named.sort();
            named.dedup();
            results.extend(named.into_iter().map(elect));
        }
        None => {
            for (topic, index, _) in situation.image.partitions() {
                let elected = elect(TopicPartition { topic: topic.name.clone(), partition: index });
                let needless = matches!(&elected.result,
                    Err(refusal) if refusal.code == ErrorCode::ElectionNotNeeded);
                if !needless {
                    results.push(elected);
                }
            }
        }
    }
    draft.reply(Reply::ElectedLeaders(results))
}

fn elect_one(
    situation: &Situation<'_>,
    draft: &mut Draft,
    loads: &mut DirectoryLoads<'_>,
    election: ElectionType,
    wanted: &TopicPartition,
) -> Result<(), ControllerRefusal> {
    let unknown = |message| ControllerRefusal::new(ErrorCode::UnknownTopicOrPartition, message);
    let topic = situation
        .image
        .topic(&wanted.topic)
        .ok_or_else(|| unknown(format!("No such topic as {}", wanted.topic)))?;
    let partition = topic
        .partition(wanted.partition)
        .ok_or_else(|| unknown(format!("No such partition as {wanted}")))?;
    let needless = match election {
        ElectionType::Preferred => partition.leader == partition.preferred_leader(),
        ElectionType::Unclean => partition.leader.is_some(),
    };
    if needless {
        return Err(ControllerRefusal::from(ErrorCode::ElectionNotNeeded));
    }
    if election == ElectionType::Unclean
        && let Some((next, cause)) =
            recovery::force(situation, loads, (topic, wanted.partition, partition))?
    {
        draft.push_partition(topic, wanted.partition, next, cause);
        return Ok(());
    }
    let (search, code) = match election {
        ElectionType::Preferred => (Search::Preferred, ErrorCode::PreferredLeaderNotAvailable),
        ElectionType::Unclean => (Search::Unclean, ErrorCode::EligibleLeadersNotAvailable),
    };
    let outcome = search_leader(situation, topic, partition, search).filter(|outcome| {
        let leader = outcome.partition.leader;
        match election {
            ElectionType::Preferred => leader == partition.preferred_leader(),
            ElectionType::Unclean => leader.is_some(),
        }
    });
    let Some(outcome) = outcome else {
        return Err(ControllerRefusal::from(code));
    };
    let cause = cause_of(&outcome, Cause::ElectionRequested);
    draft.push_partition(topic, wanted.partition, outcome.partition, cause);
    Ok(())
}

/// Returns the result of an election of that kind.
fn search_leader(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
    search: Search,
) -> Option<Outcome> {
    let change = Change {
        isr: partition.isr.clone(),
        unclean: &[],
        min_isr: min_isr(situation, topic, partition),
        search,
        may_lead: &|node| election::is_active_replica(situation.image, partition, node),
    };
    election::change(partition, &change)
}

/// Gives leadership back to preferred leaders that have been stable for long enough. At most
/// `limit` partitions at once, as every move costs their clients a metadata refresh. A leader that
/// misses heartbeats keeps its partitions: it would not hear of the move, and would go on answering
/// beside its successor until its session ends.
pub(super) fn balance(situation: &Situation<'_>, draft: &mut Draft, limit: usize) {
    let delay = situation.options.preferred_leader_delay;
    let is_stable = |node| {
        let since = situation
            .image
            .broker(node)
            .and_then(|broker| situation.liveness.unfenced_since(node, broker.broker_epoch));
        since.is_some_and(|since| situation.now.monotonic.since(since) >= delay)
    };
    let due = |(topic, index, partition): (&Arc<Topic>, PartitionId, &Arc<Partition>)| {
        let (leader, preferred) = (partition.leader?, partition.preferred_leader()?);
        if leader == preferred
            || situation.liveness.silent.contains(&leader)
            || !partition.in_isr(preferred)
            || !is_stable(preferred)
        {
            return None;
        }
        let next = search_leader(situation, topic, partition, Search::Preferred)?.partition;
        (next.leader == Some(preferred)).then(|| (topic.clone(), index, next, preferred))
    };
    for (topic, index, next, leader) in situation.image.partitions().filter_map(due).take(limit) {
        draft.push_partition(&topic, index, next, Cause::PreferredLeader(leader));
    }
}
