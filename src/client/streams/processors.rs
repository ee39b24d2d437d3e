//! The description of a topology as text, in the form of Kafka Streams' `Topology::describe`, which
//! other programs read.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::codec::Str;
use ottla_protocol::messages::streams_group_topology_description_update::{
    TopologyDescription, TopologyDescriptionNode as Node,
};
use ottla_types::text::printable;

/// The application chooses all names, so control characters in them are replaced.
pub fn text(description: &TopologyDescription) -> String {
    let mut text = "Topologies:\n".to_owned();
    for subtopology in &description.subtopologies {
        let nodes: Vec<&Node> = subtopology.nodes.iter().collect();
        text += &part(&printable(&subtopology.subtopology_id), &nodes);
    }
    for (id, store) in (description.subtopologies.len()..).zip(&description.global_stores) {
        let title = format!("{id} for global store (will not generate tasks)");
        text += &part(&title, &[&store.source, &store.processor]);
    }
    text
}

fn part(title: &str, nodes: &[&Node]) -> String {
    let mut predecessors = BTreeMap::<&str, Vec<&Str>>::new();
    for node in nodes {
        for successor in &node.successors {
            predecessors.entry(successor).or_default().push(&node.name);
        }
    }
    let mut text = format!("   Sub-topology: {title}\n");
    for node in nodes {
        // Taken out, so that many nodes of one name cannot multiply the text.
        let before = predecessors.remove(node.name.as_str()).unwrap_or_default();
        text += &lines(node, &sorted(before));
    }
    text + "\n"
}

fn lines(node: &Node, predecessors: &str) -> String {
    let arrow = |arrow: &str, names: &str| {
        format!("      {arrow} {}\n", if names.is_empty() { "none" } else { names })
    };
    let (to, from) = (arrow("-->", &sorted(&node.successors)), arrow("<--", predecessors));
    let name = printable(&node.name);
    match node.node_type {
        Node::SOURCE => {
            format!("    Source: {name} (topics: [{}])\n{to}", sorted(&node.source_topics))
        }
        Node::SINK => {
            let topic = printable(node.sink_topic.as_deref().unwrap_or("null"));
            format!("    Sink: {name} (topic: {topic})\n{from}")
        }
        _ => format!("    Processor: {name} (stores: [{}])\n{to}{from}", sorted(&node.stores)),
    }
}

fn sorted<'a>(names: impl IntoIterator<Item = &'a Str>) -> String {
    let names: BTreeSet<&str> = names.into_iter().map(Str::as_str).collect();
    names.into_iter().map(printable).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::streams_group_topology_description_update::{
        TopologyDescriptionGlobalStore, TopologyDescriptionSubtopology,
    };

    fn node(node_type: i8, name: &str, uses: &[&str], successors: &[&str]) -> Node {
        let texts = |names: &[&str]| names.iter().map(|&name| name.into()).collect::<Vec<Str>>();
        Node {
            name: name.into(),
            node_type,
            source_topics: texts(uses),
            sink_topic: texts(uses).pop(),
            stores: texts(uses),
            successors: texts(successors),
        }
    }

    #[test]
    fn topology_is_written_as_by_kafka_streams() {
        let nodes = vec![
            node(Node::SOURCE, "in", &["b", "a"], &["out", "count"]),
            node(Node::PROCESSOR, "count", &["sums\n\x1b"], &["out"]),
            node(Node::SINK, "out", &[], &[]),
        ];
        let description = TopologyDescription {
            subtopologies: vec![TopologyDescriptionSubtopology {
                subtopology_id: "0".into(),
                nodes,
            }],
            global_stores: vec![TopologyDescriptionGlobalStore {
                source: node(Node::SOURCE, "rates", &["rates"], &["keep"]),
                processor: node(Node::PROCESSOR, "keep", &[], &[]),
            }],
        };
        let expected = [
            "Topologies:",
            "   Sub-topology: 0",
            "    Source: in (topics: [a, b])",
            "      --> count, out",
            "    Processor: count (stores: [sums\u{fffd}\u{fffd}])",
            "      --> out",
            "      <-- in",
            "    Sink: out (topic: null)",
            "      <-- count, in",
            "",
            "   Sub-topology: 1 for global store (will not generate tasks)",
            "    Source: rates (topics: [rates])",
            "      --> keep",
            "    Processor: keep (stores: [])",
            "      --> none",
            "      <-- rates",
            "",
        ];
        assert_eq!(text(&description).lines().collect::<Vec<_>>(), expected);
    }
}
