//! `--list`: a line for each broker.

use std::fmt::Write as _;
use std::io::Write;

use serde_json::json;

use crate::known_cluster::KnownCluster;
use crate::output::{self, print_json};
use ottla_metadata::layout::Held;
use ottla_types::NodeId;
use ottla_types::text::printable;

pub(super) fn run(known: &KnownCluster, as_json: bool) -> std::io::Result<()> {
    if !as_json {
        return output::stdout().write_all(table(known).as_bytes());
    }
    let brokers = known.layout.brokers.iter().map(|(node, broker)| {
        let [leaders, replicas, in_sync] = counts(known, *node);
        json!({
            "id": node, "address": known.addresses.get(node), "rack": broker.rack, "live": broker.is_live,
            "cordoned": broker.is_cordoned, "leaders": leaders, "replicas": replicas, "in_sync_replicas": in_sync,
        })
    });
    print_json(&brokers.collect())
}

/// The partitions that a broker leads, has, and has in sync.
fn counts(known: &KnownCluster, node: NodeId) -> [usize; 3] {
    let count = |wanted: &dyn Fn(&Held) -> bool| {
        known.layout.partitions.values().filter(|held| wanted(held)).count()
    };
    [
        count(&|held| held.leader == Some(node)),
        count(&|held| held.replicas.contains(&node)),
        count(&|held| held.isr.contains(&node)),
    ]
}

fn table(known: &KnownCluster) -> String {
    let KnownCluster { layout, addresses } = known;
    let widths = addresses.values().map(String::len);
    let width = widths.max().unwrap_or_default().max("ADDRESS".len());
    let mut text = String::new();
    let mut line = |[id, address, rack, state, leads, replicas, in_sync]: [&str; 7]| {
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "{id:<6} {address:<width$} {rack:<10} {state:<10} {leads:>6} {replicas:>9} {in_sync:>8}"
        );
    };
    line(["ID", "ADDRESS", "RACK", "STATE", "LEADS", "REPLICAS", "IN SYNC"]);
    for (node, broker) in &layout.brokers {
        let state = match (broker.is_live, broker.is_cordoned) {
            (false, _) => "away",
            (true, true) => "cordoned",
            (true, false) => "in service",
        };
        let [leads, replicas, in_sync] = counts(known, *node).map(|count| count.to_string());
        line([
            &node.to_string(),
            addresses.get(node).map_or("-", String::as_str),
            &printable(broker.rack.as_deref().unwrap_or("-")),
            state,
            &leads,
            &replicas,
            &in_sync,
        ]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_metadata::layout::Layout;
    use ottla_types::NodeId;

    #[test]
    fn broker_table_shows_state_and_replica_counts() {
        let mut layout =
            Layout::with(&[1, 2], &[3], &[("a", &[1, 2], &[1, 2]), ("b", &[2, 3], &[2])]);
        if let Some(broker) = layout.brokers.get_mut(&NodeId(2)) {
            broker.is_cordoned = true;
        }
        let addresses = [1, 2, 3].map(|id| (NodeId(id), format!("h{id}:9092")));
        assert_eq!(
            table(&KnownCluster { layout, addresses: addresses.into() }),
            "ID     ADDRESS RACK       STATE       LEADS  REPLICAS  IN SYNC\n\
             1      h1:9092 -          in service      1         1        1\n\
             2      h2:9092 -          cordoned        1         2        2\n\
             3      h3:9092 -          away            0         1        0\n"
        );
    }
}
