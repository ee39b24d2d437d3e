//! The API behind the console, one file per resource.
//!
//! - `cluster`: an overview with everything that needs attention; `attention`: which problems follow
//!   from others; `vitals`: problems that the
//!   metadata does not show, which `check` looks for; `consoles`: the addresses of other nodes' consoles
//! - `topics`: lists, creates, deletes and extends topics. `topic`: one topic with its partitions.
//!   `purge`: empties a topic. `copies`: copies a topic; `copier`: copies its records; `copy_list`:
//!   this node's copies; `storage`: what of a topic is local, and what is in remote storage
//! - `configs`: shows and changes configurations; `schemas`: the schemas of a topic
//! - `messages`: reads pages of records and writes one; `page_reader`: a page's part of one partition;
//!   `message`: the format of a record; `decoded`: that of a key or value with a schema;
//!   `content`: a whole key or value. `tail`: new messages as they arrive. `search`: searches a
//!   topic, with `search_params`, in `search_slices`; `ranking`: the order of matches; `excerpts`: the text around matches
//! - `export`: messages as a file; `selection`: the messages for it, `csv`: the format of its cells;
//!   `import`: writes such a file to a topic
//! - `groups`, `group`: consumer groups and streams groups; `streams`: the tasks and the topology of
//!   one; `offsets`: sets the offsets of a group; `producers`: those that write to a topic;
//!   `transactions`: those that readers of a topic wait for, and those that were
//!   aborted
//! - `queues`: share groups, their sleepers and dead letters, and what can be done with those
//! - `quorum`, `log_dirs`, `features`: the nodes themselves, and the releases that they run
//! - `brokers`: what each broker has; `plans`: spreads that evenly, or takes a broker away; `reassignments`:
//!   carries plans out, and shows how far they are, by the `pace` of the copying
//! - `mirrors`: topics on their way here from another cluster
//! - `security`: ACLs, users, quotas and the audit log
//! - `timeline`, `throughput`: the events in the cluster, and its traffic
//! - `age`: a header for responses that may be out of date
//! - `events`: a stream of changes in the cluster

pub(super) mod age;
mod attention;
mod brokers;
mod check;
mod cluster;
mod configs;
pub(super) mod consoles;
mod content;
mod copier;
mod copies;
pub(super) mod copy_list;
mod csv;
mod decoded;
mod events;
mod excerpts;
mod export;
mod features;
mod group;
mod groups;
mod import;
mod log_dirs;
mod message;
mod messages;
pub(super) mod mirrors;
mod offsets;
pub(super) mod pace;
mod page_reader;
mod plans;
mod producers;
mod purge;
pub(super) mod queues;
mod quorum;
mod ranking;
mod reassignments;
mod schemas;
mod search;
mod search_params;
mod search_slices;
mod security;
mod selection;
mod storage;
mod streams;
mod tail;
mod throughput;
mod timeline;
mod topic;
mod topics;
mod transactions;
pub(super) mod vitals;

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouterExt};
use utoipa_axum::routes;

use crate::node::Node;

/// All paths under `/api/v1`.
pub(super) fn router() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::new()
        .routes(routes!(cluster::show))
        .routes(routes!(topics::list, topics::create))
        .routes(routes!(topic::show, topics::delete))
        .routes(routes!(topics::add_partitions))
        .routes(routes!(purge::purge))
        .routes(routes!(copies::create))
        .routes(routes!(copies::show, copies::stop))
        .routes(routes!(configs::change_topic))
        .routes(routes!(configs::show_broker, configs::change_broker))
        .routes(routes!(configs::show_all_brokers, configs::change_all_brokers))
        .routes(routes!(messages::read, messages::write))
        .routes(routes!(content::show))
        .routes(routes!(export::export))
        .routes(routes!(import::import).layer(DefaultBodyLimit::max(import::MAX_FILE_BYTES)))
        .routes(routes!(tail::follow))
        .routes(routes!(search::search))
        .routes(routes!(groups::list))
        .routes(routes!(groups::of_topic))
        .routes(routes!(producers::of_topic))
        .routes(routes!(schemas::of_topic))
        .routes(routes!(storage::of_topic))
        .routes(routes!(transactions::of_topic))
        .routes(routes!(transactions::interruptions))
        .routes(routes!(group::show, groups::delete))
        .routes(routes!(offsets::reset))
        .routes(routes!(queues::list::list))
        .routes(routes!(queues::queue::show))
        .routes(routes!(queues::sleepers::list, queues::waking::change))
        .routes(routes!(queues::sleepers::show))
        .routes(routes!(queues::letters::list))
        .routes(routes!(queues::letters::show))
        .routes(routes!(queues::redrive::begin, queues::redrive::show, queues::redrive::stop))
        .routes(routes!(quorum::show))
        .routes(routes!(features::show))
        .routes(routes!(log_dirs::show))
        .routes(routes!(brokers::list))
        .routes(routes!(brokers::unregister))
        .routes(routes!(plans::balance))
        .routes(routes!(plans::without_broker))
        .routes(routes!(plans::of_topic))
        .routes(
            routes!(
                reassignments::show,
                reassignments::begin,
                reassignments::change_limit,
                reassignments::cancel
            )
            .layer(DefaultBodyLimit::max(reassignments::MAX_PLAN_BYTES)),
        )
        .routes(routes!(mirrors::routes::show))
        .routes(routes!(mirrors::routes::promote))
        .routes(routes!(mirrors::routes::stop))
        .routes(routes!(
            security::acls::list_acls,
            security::acls::create_acls,
            security::acls::delete_acl
        ))
        .routes(routes!(security::acls::explain_acls))
        .routes(routes!(security::users::list_users))
        .routes(routes!(security::users::set_password, security::users::delete_user))
        .routes(routes!(security::quotas::list_quotas, security::quotas::change_quotas))
        .routes(routes!(security::audit::list_audit_events))
        .routes(routes!(timeline::show))
        .routes(routes!(throughput::show))
        .routes(routes!(events::follow))
}
