//! Counters, kept where things happen: plain atomics, a set for each node. Counting takes no
//! lock and gets the time from the caller. It allocates nothing, except at an API's first request.
//! Reading adds the counters up.
//!
//! - [`averages`]: [`Averages`], the throughput of each partition over a long time
//! - [`histogram`]: [`Histogram`], durations in buckets
//! - [`requests`]: [`Requests`], the number, durations and errors of requests, by API
//! - [`traffic`]: [`Traffic`], bytes, records and requests by partition and topic
//!
//! State is not counted here, only events: state is read when somebody asks for it.

pub mod averages;
pub mod histogram;
pub mod requests;
pub mod traffic;

pub use averages::Averages;
pub use histogram::Histogram;
pub use requests::{Phase, Requests};
pub use traffic::{Flow, PartitionTraffic, TopicTraffic, Traffic};
