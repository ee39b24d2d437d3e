//! What a Kafka Streams application reads and writes, and which tasks follow from that.
//!
//! A topology consists of subtopologies. Each reads *source topics*, which the user creates, and
//! *repartition topics*, which other subtopologies write. Its stores have *changelog topics*. The
//! last two kinds are the *internal topics*: the broker creates them.
//!
//! - [`graph`]: the topology, and how two differ
//! - [`check`]: which topologies are refused
//! - [`repartition`]: the partitions of repartition topics, from those of the source topics
//! - [`configure`]: copartitioning, changelog topics, tasks, and the topics to create
//! - [`problem`]: why a group gets no tasks, for clients and for people

mod check;
mod configure;
mod graph;
mod problem;
mod repartition;
#[cfg(test)]
mod tests;

pub(super) use configure::Configured;
pub(in crate::group) use graph::Topology;
