//! `--verify`: says how far the reassignment of a file is.

use std::collections::BTreeMap;

use crate::reassign_partitions::file::Plan;
use crate::reassign_partitions::{joined, moves, print_line, throttles};
use ottla_client::Cluster;
use ottla_types::{NodeId, TopicPartition};

pub(super) async fn run(
    cluster: &Cluster,
    plan: &Plan,
    preserves_throttles: bool,
) -> anyhow::Result<()> {
    let unfinished = cluster.reassignments(None).await?;
    let now = cluster.replicas_of(plan.replicas.keys()).await?;
    print_line("Status of partition reassignment:")?;
    for (partition, wanted) in &plan.replicas {
        print_line(&report(partition, wanted, &now, unfinished.contains_key(partition)))?;
    }
    let locations = moves::locations(cluster, &plan.directories).await?;
    let (lines, is_moving) = moves::report(&plan.directories, &locations);
    for line in lines {
        print_line(&line)?;
    }
    // Brokers that are done with this one may take part in another.
    if unfinished.is_empty() && !is_moving && !preserves_throttles {
        print_line("")?;
        throttles::clear(cluster, plan.replicas.keys()).await?;
    }
    Ok(())
}

fn report(
    partition: &TopicPartition,
    wanted: &[NodeId],
    now: &BTreeMap<TopicPartition, Vec<NodeId>>,
    is_unfinished: bool,
) -> String {
    let Some(now) = now.get(partition) else {
        return format!("Partition {partition} does not exist.");
    };
    match (is_unfinished, now == wanted) {
        (true, _) => format!("Reassignment of partition {partition} is still in progress."),
        (false, true) => format!("Reassignment of partition {partition} is completed."),
        (false, false) => format!(
            "There is no active reassignment of partition {partition}, but replica set is {} rather \
             than {}.",
            joined(now),
            joined(wanted)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reassignment_status_compares_current_and_target_replicas() {
        let topic_partition = TopicPartition::new("a", 0);
        let now = BTreeMap::from([(topic_partition.clone(), vec![NodeId(1), NodeId(2)])]);
        let report = |ids: [i32; 2], is_unfinished| {
            report(&topic_partition, &ids.map(NodeId), &now, is_unfinished)
        };
        let other = TopicPartition::new("b", 0);
        assert_eq!(super::report(&other, &[], &now, false), "Partition b-0 does not exist.");
        assert_eq!(report([1, 2], true), "Reassignment of partition a-0 is still in progress.");
        assert_eq!(report([1, 2], false), "Reassignment of partition a-0 is completed.");
        assert_eq!(
            report([2, 1], false),
            "There is no active reassignment of partition a-0, but replica set is 1,2 rather than 2,1."
        );
    }
}
