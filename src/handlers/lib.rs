//! The request handlers: one file per API, in folders by subject. Read [`dispatch`] first: it says
//! what a handler is, and how a request finds it. Handlers decide nothing: they ask replicas,
//! groups or the controller, and put the response together.
//!
//! Each folder returns its rows of the dispatch table from its `mod.rs`: `rows` for brokers only,
//! `admin_rows` for controllers too. Its `guards.rs` says what a client must be allowed to do. This
//! file only joins the rows.
//!
//! - `records`: produce, fetch, offsets of logs; `groups`: group members, and committed offsets;
//!   `transactions`: their coordinators, and what these ask leaders
//! - [`topics`]: create, delete, describe; [`configuration`]: values that are set at run time
//! - [`cluster`]: nodes, versions and events; `logs`: data directories, and the logs in them
//! - `access`: ACLs, passwords, quotas, delegation tokens; `schemas`: the schema registry
//! - `share_groups`: the members and offsets of share groups; `share_records`: their fetches and
//!   acknowledgements; `share_state`: their durable state, between brokers
//! - `streams_groups`: the members and topologies of streams groups, and their internal topics
//! - `audit`: records the changes that all these make
//! - `mirrors`: mirrors of other clusters
//! - `remote_logs`: what leaders keep in remote storage
//! - `remote_metadata`: the lists of objects in remote storage, between brokers
//!
//! What the folders share:
//!
//! - `parts`: what handlers are made from
//! - [`guards`]: the trait and the macros of access control
//! - [`large`]: responses that may be much larger than their requests
//! - `leadership`: holds back responses that only the present leader or coordinator may give
//! - `ends`: the ends of partitions, for lags
//! - `election_wait`: responses that wait for the next leader
//! - `acl_wait`: requests that change metadata wait for the current ACLs
//! - `takeover_wait`: requests that wait while this broker takes over as their coordinator
//! - [`leaders`], `operations`, `refusals`: fields that several responses have
//! - [`service`]: the service behind a listener

mod access;
mod acl_wait;
mod audit;
pub mod cluster;
pub mod configuration;
pub mod dispatch;
mod election_wait;
mod ends;
mod groups;
pub mod guards;
pub mod large;
pub mod leaders;
mod leadership;
mod logs;
mod mirrors;
mod operations;
mod parts;
mod records;
mod refusals;
mod remote_logs;
mod remote_metadata;
mod schemas;
pub mod service;
mod share_groups;
mod share_records;
mod share_state;
mod streams_groups;
mod takeover_wait;
pub mod topics;
mod transactions;

use std::sync::Arc;

use tokio::task::JoinSet;

use crate::service::KafkaService;
use ottla_node::search::Searches;
use ottla_protocol::messages::api_versions::ApiVersionsRequest;
use ottla_protocol::{ApiKey, Request};

use cluster::api_versions::ApiVersions;
use cluster::describe_cluster::EndpointType;
use dispatch::DispatchRow;
pub use parts::{BrokerWork, Parts};

impl Parts {
    /// Builds the service of a controller's listener.
    pub fn controller_service(&self) -> KafkaService {
        self.service(self.admin_rows(EndpointType::Controller))
    }

    /// Builds the service of a broker's listeners.
    pub fn broker_service(
        &self,
        work: &BrokerWork<'_>,
        searches: Searches,
        tasks: &mut JoinSet<()>,
    ) -> KafkaService {
        // Shared, so that Metadata and FindCoordinator ask the controller for a topic only once.
        let auto_create = self.auto_create();
        let mut rows = self.admin_rows(EndpointType::Broker);
        rows.extend(audit::rows(self, work, auto_create.clone()));
        rows.extend(cluster::rows(self, work));
        rows.extend(groups::rows(self, work, auto_create.clone()));
        rows.extend(logs::rows(self, work));
        rows.extend(mirrors::rows(work));
        rows.extend(records::rows(self, work, searches, tasks));
        rows.extend(remote_metadata::rows(self, work));
        rows.extend(remote_logs::rows(self, work));
        rows.extend(schemas::rows(self, work));
        rows.extend(share_groups::rows(self, work));
        rows.extend(share_records::rows(self, work));
        rows.extend(share_state::rows(self, work));
        rows.extend(streams_groups::rows(self, work));
        rows.extend(topics::rows(self, work, auto_create));
        rows.extend(transactions::rows(self, work, tasks));
        self.service(rows)
    }

    /// Returns the rows that controllers serve as well as brokers.
    fn admin_rows(&self, endpoint_type: EndpointType) -> Vec<DispatchRow> {
        let mut rows = access::admin_rows(self);
        rows.extend(cluster::admin_rows(self, endpoint_type));
        rows.extend(configuration::admin_rows(self, endpoint_type));
        rows.extend(topics::admin_rows(self));
        rows
    }

    /// Adds ApiVersions, which lists the rows in the order of their API keys.
    fn service(&self, rows: Vec<DispatchRow>) -> KafkaService {
        // Inside the wait, so that an event is judged by the ACLs that its handler has.
        let rows = rows.into_iter().map(|row| audit::with_audit(row, self));
        let mut rows: Vec<_> =
            rows.map(|row| acl_wait::with_current_acls(row, &self.link)).collect();
        let kafkas = rows.iter().filter(|row| !row.api.is_ottlas_own());
        let mut served: Vec<_> = kafkas.map(|row| (row.api, row.advertised.clone())).collect();
        served.push((ApiKey::ApiVersions, ApiVersionsRequest::VERSIONS));
        served.sort_by_key(|(api, _)| *api);
        let controller = Arc::clone(&self.controller);
        let api_versions = Arc::new(ApiVersions {
            served,
            node_id: self.config.node_id,
            metadata: self.metadata(),
            old: Box::new(move || controller.old_metadata()),
        });
        rows.push(DispatchRow::shared(Arc::clone(&api_versions)));
        KafkaService::new(rows, api_versions, self.authority.clone(), Arc::clone(&self.limits))
    }
}
