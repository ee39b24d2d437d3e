//! The node's own log. Read `loggers` first: it has the levels, which can change while the node
//! runs. Nothing here is written for clients.
//!
//! - [`loggers`]: the levels; `kafka_names`: Kafka's names for them
//! - [`log_lines`]: the format of lines, and the limit on repeated ones
//! - [`targets`]: the names of modules in filters and lines

mod kafka_names;
pub mod log_lines;
pub mod loggers;
pub mod targets;
