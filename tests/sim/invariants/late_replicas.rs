//! Finds the leaders that began to replicate after records were deleted. Producers reach a follower only
//! in their batches, as in Kafka. So such a leader cannot recognise the retry of a deleted batch.

use std::collections::BTreeMap;

use ottla_types::Offset;

#[derive(Debug, Default)]
pub struct LateReplicas {
    /// Of each replica: its log end offset, and the log start offset to which it last jumped.
    replicas: BTreeMap<i32, (Offset, Offset)>,
    /// By the start offset of each leader epoch: the log start offset to which its leader had jumped.
    leaders: BTreeMap<Offset, Offset>,
}

impl LateReplicas {
    /// Notes a replica's log start offset and log end offset. One that deletes its own records does not jump.
    pub fn has(&mut self, node: i32, start: Offset, end: Offset) {
        let (known_end, jumped_to) = self.replicas.entry(node).or_default();
        if start > *known_end {
            *jumped_to = start;
        }
        *known_end = end;
    }

    /// Notes that a replica leads in the newest leader epoch, which starts at `from`.
    pub fn leads(&mut self, node: i32, from: Offset) {
        self.leaders.retain(|start, _| *start < from);
        self.leaders.insert(from, self.replicas.get(&node).map_or(Offset::ZERO, |it| it.1));
    }

    /// Returns, by the start offset of each leader epoch, the end of the records that its leader has missed.
    pub fn missed(&self) -> &BTreeMap<Offset, Offset> {
        &self.leaders
    }
}

#[test]
fn only_a_leader_that_jumped_to_the_log_start_has_missed_records() {
    let mut late = LateReplicas::default();
    for (node, start, end) in [(1, 0, 30), (1, 30, 50), (2, 0, 0), (2, 30, 45), (2, 40, 50)] {
        late.has(node, Offset(start), Offset(end));
    }
    late.leads(1, Offset(0));
    late.leads(1, Offset(55));
    late.leads(2, Offset(50));
    let missed: Vec<_> = late.missed().iter().map(|(from, end)| (from.0, end.0)).collect();
    assert_eq!(missed, [(0, 0), (50, 30)]);
}
