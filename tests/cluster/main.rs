//! Real broker processes on loopback with a real client, librdkafka.
//!
//! - `harness`: starts, kills and restarts the processes of one cluster in a temporary directory
//! - `history`: the records that were sent and acknowledged, and a check of the logs on disk
//! - `logs`: replicas as read from their files
//! - `data_path`: produced records come back byte for byte
//! - `topics`: creating, describing and deleting topics
//! - `internal_topics`: a lone node needs no settings for them; they grow when brokers join
//! - `compaction`: compacted topics as clients see them
//! - `configs`: configurations that change while the cluster runs
//! - `console_groups`: groups as the command line's user sees them
//! - `share_tools`: share groups through Ottla's own client and commands
//! - `http_queues`: any node serves any worker, also beside a dead node and through an upgrade
//! - `streams_tools`: streams groups through Ottla's commands
//! - `remote_tools`: tiered topics through Ottla's own client and commands
//! - `console_tools`: the console tools and perf tests as scripts use them
//! - `dlq`: dead letters are listed, edited and sent back, once and in no loop
//! - `failover`: kills under load; nothing acknowledged is lost, doubled or moved
//! - `damage`: a killed broker's directory is damaged; it comes back whole or says why not
//! - `chaos`: mixed load while brokers die and their files are damaged; nothing acknowledged is
//!   lost
//! - `networks`: a network for each node, whose links can be cut, long and narrow
//! - `vanished`: a machine that is gone without a word; `distance`: nodes that are far apart
//! - `walled`: a firewall keeps everybody away from the controller
//! - `lost_majority`: most controllers are dead; `outages`: what brokers and tools do without them
//! - `copies`: a copy of a cluster beside it is refused, and becomes a cluster of its own
//! - `backup`: a backup under load is restored; a group skips nothing, and transactions are whole
//! - `recorded`: clients' histories under kills, pauses and cut networks, judged by the `checker`
//!   of the simulation
//! - `log_dirs`: a data directory disappears under a running broker; replicas move between two
//! - `full_disk`: others go on where one disk is full; `namespaces`: a small disk, or networks, for
//!   a single test
//! - `open_files`: a broker with more partitions than it may open files
//! - `unsafe_recovery`: a lost majority; the survivor is made the only voter and others join it
//! - `bit_rot`: a bit flips in a segment; it is found on demand, and mended from a replica
//! - `groups`: consumers that share, take over and commit while others are killed; `members`: their
//!   processes
//! - `attacks`: attacks by broken or hostile peers, for `hostile_peers` and a benchmark
//! - `hostile_peers`: idle, greedy and deaf clients and decompression bombs; memory stays bounded
//! - `first_start`: with Kafka's own file, and in folders of any name
//! - `upgrade`: a running cluster of the last release is upgraded node by node; `old_data`: data
//!   that each release stored opens completely
//! - `kafka_disks`: a node takes over a directory that Kafka wrote
//! - `mirror`: a move from one cluster to another, with the same offsets; `mirror_halt`: one whose source loses records
//! - `schemas`: the schema registry while its leaders are killed
//! - `operator`: a broker that must not be unregistered, a throttled client, `ottla health`
//! - `missing_coordinator`: tools do not act on an incomplete list of groups or transactions
//! - `start_errors`: a start that cannot succeed says why in one line
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod attacks;
mod backup;
mod bit_rot;
mod chaos;
// Its own tests run in `tests/sim`.
#[allow(dead_code)]
#[path = "../sim/checker/mod.rs"]
mod checker;
mod compaction;
mod configs;
mod console_groups;
mod console_tools;
mod copies;
mod damage;
mod data_path;
mod distance;
mod dlq;
mod failover;
mod first_start;
mod full_disk;
mod groups;
mod harness;
mod history;
mod hostile_peers;
mod http_queues;
mod internal_topics;
mod kafka_disks;
mod log_dirs;
mod logs;
mod lost_majority;
mod members;
mod mirror;
mod mirror_halt;
mod missing_coordinator;
mod namespaces;
mod networks;
mod old_data;
mod open_files;
mod operator;
mod outages;
mod recorded;
mod remote_tools;
mod schemas;
mod share_tools;
mod start_errors;
mod streams_tools;
mod topics;
mod unsafe_recovery;
mod upgrade;
mod vanished;
mod walled;
