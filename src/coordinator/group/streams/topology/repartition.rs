//! The partitions of repartition topics, before copartitioning.
//!
//! Kafka visits the subtopologies round after round. At the first visit at which it knows the count
//! of any input, the outputs get the highest count known. So the result depends on the order of the
//! visits. It must be the same here: an application that comes from Kafka brings its topics along,
//! and would get no tasks if other counts were expected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::streams::topology::graph::{Subtopology, Topology};

/// Numbers of partitions, by topic.
pub(super) type Counts = BTreeMap<Arc<str>, i32>;

/// Subtopologies with their ids, in the order of Kafka's visits.
pub(super) type Visits<'a> = [(&'a Arc<str>, &'a Subtopology)];

/// Kafka's order is that of a Java hash table of the ids. Up to ten subtopologies it is 0, 1, 2...
pub(super) fn in_order(topology: &Topology) -> Vec<(&Arc<str>, &Subtopology)> {
    let mut all: Vec<_> = topology.subtopologies.iter().collect();
    let buckets = (all.len() * 4).div_ceil(3).next_power_of_two().max(16);
    all.sort_by_cached_key(|(id, subtopology)| {
        let step = |hash: u32, unit| hash.wrapping_mul(31).wrapping_add(u32::from(unit));
        let hash = id.encode_utf16().fold(0, step);
        ((hash ^ (hash >> 16)) as usize % buckets, subtopology.position)
    });
    all
}

/// The count of every repartition topic. `existing` must know all source topics.
///
/// # Errors
/// Kafka's message, if a count cannot be derived.
pub(super) fn partition_counts(
    visits: &Visits<'_>,
    existing: impl Fn(&str) -> Option<i32>,
) -> Result<Counts, String> {
    let mut counts = Counts::new();
    let mut readers = BTreeMap::<&str, Vec<usize>>::new();
    for (index, (_, subtopology)) in visits.iter().enumerate() {
        for (name, topic) in &subtopology.repartition_sources {
            counts.extend(topic.fixed_partitions.map(|count| (Arc::clone(name), count)));
            readers.entry(name).or_default().push(index);
        }
    }
    let highest = |counts: &Counts, subtopology: &Subtopology| {
        let derived = subtopology.repartition_sources.keys().filter_map(|it| counts.get(it));
        subtopology.sources.iter().filter_map(|it| existing(it)).chain(derived.copied()).max()
    };
    // Only visits at which something is new are made: a long chain takes as many rounds as it has
    // links.
    let mut due: BTreeSet<(usize, usize)> = (0..visits.len()).map(|index| (0, index)).collect();
    let mut is_done = vec![false; visits.len()];
    while let Some((round, index)) = due.pop_first() {
        let (_, subtopology) = visits[index];
        let count = if is_done[index] { None } else { highest(&counts, subtopology) };
        let Some(count) = count else { continue };
        is_done[index] = true;
        for sink in &subtopology.repartition_sinks {
            if !counts.contains_key(sink) {
                counts.insert(Arc::clone(sink), count);
                let waiting = readers.get(&**sink).into_iter().flatten();
                due.extend(waiting.map(|&reader| (round + usize::from(reader <= index), reader)));
            }
        }
    }
    check_complete(visits, &counts).map(|()| counts)
}

fn check_complete(visits: &Visits<'_>, counts: &Counts) -> Result<(), String> {
    let failed = "Failed to compute number of partitions for all repartition topics";
    let all = || visits.iter().map(|(_, subtopology)| *subtopology);
    if all().flat_map(|it| &it.repartition_sinks).any(|it| !counts.contains_key(it)) {
        return Err(format!(
            "{failed}. There may be loops in the topology that cannot be resolved."
        ));
    }
    if all().flat_map(|it| it.repartition_sources.keys()).any(|it| !counts.contains_key(it)) {
        let cause = "a repartition source topic is never used as a sink topic";
        return Err(format!("{failed}, because {cause}."));
    }
    match visits.iter().find(|(_, subtopology)| subtopology.inputs().next().is_none()) {
        Some((id, _)) => Err(format!("No source topics found for subtopology {id}")),
        None => Ok(()),
    }
}
