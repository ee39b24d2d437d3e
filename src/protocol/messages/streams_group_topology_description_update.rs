//! StreamsGroupTopologyDescriptionUpdate (key 93), version 0: a member sends the processors and stores
//! of its topology, for tools to show (KIP-1331).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Sent when a heartbeat's response requires it.
    pub request StreamsGroupTopologyDescriptionUpdateRequest: ApiKey::StreamsGroupTopologyDescriptionUpdate, (0..=0, flexible 0) => StreamsGroupTopologyDescriptionUpdateResponse {
        group_id: Str [0..];
        member_id: Str [0..];
        topology_epoch: i32 [0..];
        topology_description: TopologyDescription [0..];
    }

    /// The graph of a topology. It is a message, with the one version 0, so that it can be stored.
    pub message TopologyDescription (flexible 0) {
        subtopologies: Vec<TopologyDescriptionSubtopology> [0..];
        global_stores: Vec<TopologyDescriptionGlobalStore> [0..];
    }

    /// The nodes of one subtopology.
    pub struct TopologyDescriptionSubtopology {
        subtopology_id: Str [0..];
        nodes: Vec<TopologyDescriptionNode> [0..];
    }

    /// A source, a processor or a sink.
    pub struct TopologyDescriptionNode {
        name: Str [0..];
        /// One of the constants of this type.
        node_type: i8 [0..];
        source_topics: Vec<Str> [0..];
        /// Null unless it is a sink with a fixed topic.
        sink_topic: Option<Str> [0..];
        stores: Vec<Str> [0..];
        /// The names of the nodes that it forwards to.
        successors: Vec<Str> [0..];
    }

    /// A store that every instance has in full.
    pub struct TopologyDescriptionGlobalStore {
        source: TopologyDescriptionNode [0..];
        processor: TopologyDescriptionNode [0..];
    }

    /// Whether the description was stored.
    pub message StreamsGroupTopologyDescriptionUpdateResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}

impl TopologyDescriptionNode {
    /// Reads topics.
    pub const SOURCE: i8 = 1;
    /// Works on records, and may use stores.
    pub const PROCESSOR: i8 = 2;
    /// Writes to a topic.
    pub const SINK: i8 = 3;
}
