//! What the features and the handlers of a node share. Nothing here knows a handler.
//!
//! - [`seams`]: access to disks, sockets, clocks and randomness; [`open_files`]: the limit on open files
//! - [`cluster_clock`]: the time by which data expires
//! - [`directories`]: the open data directories; [`bootstrap_file`]: keeps a new cluster's id and users until the cluster
//!   has them; [`gate`]: holds requests back during a start
//! - [`controller_link`]: the link to the active controller; [`connections`]: to other brokers; [`coordinator_route`]: to
//!   the coordinator of a key; [`own_client`]: a whole client
//! - [`security`]: who may connect, and do what
//! - [`audit`]: records who did what
//! - [`background`]: tasks that run without a request
//! - [`logging`]: the node's own log; [`activity`]: its traffic of the last half hour
//! - [`history`]: writes and reads the rebalances of groups
//! - [`search`]: searches logs for records; [`offset_lookups`]: what lies at given offsets
//! - [`schemas`]: the schema registry's state, and its changes
//! - [`auto_create`], [`reported_deletions`]: topics that are created on first use; [`producer_ids`]: ids for idempotent
//!   producers
//! - [`transactions`]: the part of brokers in transactions beside their coordinator's
//!
//! # Search
//!
//! 1. `http::api::search` asks the leaders of a topic's partitions, four at a time, with an API of Ottla's own
//!    (SearchRecords). Each request covers one slice of a log. To find the newest records first, it goes back through a
//!    partition in windows that grow, and searches each window from its beginning.
//! 2. `search` searches the slice on the threads for blocking work. All searches of a broker take turns. Each works for
//!    a millisecond and then rests three times as long. So searches take at most a fourth of a core from producers.
//! 3. `record::search` searches the bytes of whole batches. It decodes single records only where it finds something.
//! 4. The response says where the next slice begins. Matches are sent to the reader as they come. When the reader is
//!    gone, nobody asks for the next slice. So a search needs neither an id nor a way to cancel it.

pub mod activity;
pub mod audit;
pub mod auto_create;
pub mod background;
pub mod bootstrap_file;
pub mod cluster_clock;
pub mod connections;
pub mod controller_link;
pub mod coordinator_route;
pub mod directories;
pub mod gate;
pub mod history;
pub mod logging;
pub mod offset_lookups;
pub mod open_files;
pub mod own_client;
pub mod producer_ids;
pub mod reported_deletions;
pub mod schemas;
pub mod seams;
pub mod search;
pub mod security;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod transactions;
