//! The request handlers: one file per API, and one table of them all. Read [`dispatch`] first: it
//! says what a handler is, and how a request finds it. Handlers decide nothing: they ask replicas,
//! groups or the controller, and put the answer together.
//!
//! - `records`: produce, fetch, offsets of logs; `groups`: group members, and committed offsets;
//!   `transactions`: their coordinators, and what these ask leaders
//! - [`topics`]: create, delete, describe; [`configuration`]: values that are set at run time
//! - [`cluster`]: nodes, versions and events; `logs`: data directories, and the logs in them
//! - `access`: access rules, passwords, quotas, delegation tokens
//! - `guards`: what a client must be allowed to do for each API
//! - [`large`]: responses that may be much larger than their requests
//! - `in_office`: guards answers that only the present leader or coordinator may give
//! - [`leaders`], [`operations`], `refusals`: parts that several answers share; `succession`: answers
//!   that wait for the next leader

mod access;
pub(crate) mod cluster;
pub(crate) mod configuration;
pub(crate) mod dispatch;
mod groups;
pub(crate) mod guards;
mod in_office;
pub(crate) mod large;
pub(crate) mod leaders;
mod logs;
mod operations;
mod records;
mod refusals;
mod schemas;
mod succession;
pub(crate) mod topics;
mod transactions;

use std::sync::Arc;

use parking_lot::Mutex;

use crate::broker::activity::Activity;
use crate::broker::auto_create::AutoCreate;
use crate::broker::background::cordons::Cordons;
use crate::broker::background::lost_brokers::LostBrokers;
use crate::broker::background::verification::Verifications;
use crate::broker::config::{BrokerConfig, LiveConfig};
use crate::broker::logging::loggers::Loggers;
use crate::broker::producer_ids::ProducerIds;
use crate::broker::schemas::{Contracts, Decider, Schemas};
use crate::broker::search::Searches;
use crate::broker::security::{Authority, Delegation, Limits};
use crate::broker::start::controller_link::ControllerLink;
use crate::broker::start::service::KafkaService;
use crate::broker::transactions::Transacting;
use crate::controller::{BrokerLifecycle, Controller};
use crate::coordinator::groups::Groups;
use crate::metadata::MetadataSource;
use crate::protocol::messages::api_versions::ApiVersionsRequest;
use crate::protocol::{ApiKey, Request};
use crate::replication::Replicas;
use crate::types::{Clock, Random};

use access::alter_client_quotas::AlterClientQuotas;
use access::alter_user_scram_credentials::AlterUserScramCredentials;
use access::create_acls::CreateAcls;
use access::create_delegation_token::CreateDelegationToken;
use access::delete_acls::DeleteAcls;
use access::describe_acls::DescribeAcls;
use access::describe_client_quotas::DescribeClientQuotas;
use access::describe_delegation_token::DescribeDelegationToken;
use access::describe_user_scram_credentials::DescribeUserScramCredentials;
use access::expire_delegation_token::ExpireDelegationToken;
use access::renew_delegation_token::RenewDelegationToken;
use access::tokens::Tokens;
use cluster::api_versions::ApiVersions;
use cluster::describe_activity::DescribeActivity;
use cluster::describe_cluster::{DescribeCluster, EndpointType};
use cluster::describe_quorum::DescribeQuorum;
use cluster::describe_timeline::DescribeTimeline;
use cluster::quorum_changes::{AddRaftVoter, QuorumChanges, RemoveRaftVoter, UnregisterController};
use cluster::sign_in::{SaslAuthenticate, SaslHandshake};
use cluster::unregister_broker::UnregisterBroker;
use configuration::alter_configs::AlterConfigs;
use configuration::config_changes::ConfigChanges;
use configuration::describe_configs::{ConfigView, DescribeConfigs};
use configuration::incremental_alter_configs::IncrementalAlterConfigs;
use configuration::list_config_resources::ListConfigResources;
use configuration::update_features::UpdateFeatures;
use dispatch::DispatchRow;
use groups::consumer_group_describe::ConsumerGroupDescribe;
use groups::consumer_group_heartbeat::ConsumerGroupHeartbeat;
use groups::consumer_protocol::ConsumerProtocol;
use groups::delete_groups::DeleteGroups;
use groups::describe_groups::DescribeGroups;
use groups::find_coordinator::FindCoordinator;
use groups::heartbeat::Heartbeat;
use groups::join_group::JoinGroup;
use groups::leave_group::LeaveGroup;
use groups::list_groups::ListGroups;
use groups::offset_commit::OffsetCommit;
use groups::offset_delete::OffsetDelete;
use groups::offset_fetch::OffsetFetch;
use groups::sync_group::SyncGroup;
use large::LargeResponses;
use leaders::Leaders;
use logs::alter_replica_log_dirs::AlterReplicaLogDirs;
use logs::describe_log_dirs::DescribeLogDirs;
use logs::verify_logs::VerifyLogs;
use records::delete_records::DeleteRecords;
use records::fetch::Fetch;
use records::fetch::session::Sessions;
use records::init_producer_id::InitProducerId;
use records::list_offsets::ListOffsets;
use records::offset_for_leader_epoch::OffsetForLeaderEpoch;
use records::produce::Produce;
use records::search_records::SearchRecords;
use schemas::alter_schemas::AlterSchemas;
use topics::alter_partition_reassignments::AlterPartitionReassignments;
use topics::create_partitions::CreatePartitions;
use topics::create_topics::CreateTopics;
use topics::delete_topics::DeleteTopics;
use topics::describe_topic_partitions::DescribeTopicPartitions;
use topics::elect_leaders::ElectLeaders;
use topics::list_partition_reassignments::ListPartitionReassignments;
use topics::metadata::Metadata;
use transactions::add_offsets_to_txn::AddOffsetsToTxn;
use transactions::add_partitions_to_txn::AddPartitionsToTxn;
use transactions::describe_producers::DescribeProducers;
use transactions::describe_transactions::DescribeTransactions;
use transactions::end_txn::EndTxn;
use transactions::list_transactions::ListTransactions;
use transactions::txn_offset_commit::TxnOffsetCommit;
use transactions::write_txn_markers::WriteTxnMarkers;

/// The parts that handlers are made from.
pub(crate) struct Parts {
    /// The configuration that this node was started with.
    pub config: Arc<BrokerConfig>,
    /// The same, as it changes.
    pub live: LiveConfig,
    pub controller: Arc<Controller>,
    pub link: Arc<ControllerLink>,
    pub metadata: Arc<dyn MetadataSource>,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
    pub loggers: Arc<Loggers>,
    pub lost_brokers: Arc<LostBrokers>,
    /// None if everybody may do everything.
    pub authority: Option<Arc<Authority>>,
    /// None if there are no delegation tokens.
    pub delegation: Option<Arc<Delegation>>,
    pub limits: Arc<Limits>,
    pub large: Arc<LargeResponses>,
    /// None if this node is no broker.
    pub cordons: Option<Arc<Cordons>>,
}

/// What a broker does, as far as its handlers ask for it.
pub(crate) struct BrokerWork<'a> {
    pub lifecycle: &'a Arc<BrokerLifecycle>,
    pub replicas: &'a Arc<Replicas>,
    pub groups: &'a Arc<Groups>,
    pub transacting: &'a Transacting,
    pub verifications: &'a Arc<Verifications>,
    pub activity: &'a Arc<Activity>,
    pub schemas: &'a Arc<Schemas>,
}

impl Parts {
    fn administration(&self, endpoint_type: EndpointType) -> Vec<DispatchRow> {
        let configs = ConfigView::new(Arc::clone(&self.metadata), self.live.clone());
        let changes = Arc::new(ConfigChanges {
            link: Arc::clone(&self.link),
            live: self.live.clone(),
            metadata: Arc::clone(&self.metadata),
            loggers: Arc::clone(&self.loggers),
            cordons: self.cordons.clone(),
            names_others: endpoint_type == EndpointType::Controller,
        });
        let link = || Arc::clone(&self.link);
        let metadata = || Arc::clone(&self.metadata);
        let quorum = Arc::new(QuorumChanges { link: link(), metadata: metadata() });
        let large = &self.large;
        let has_authority = self.authority.is_some();
        let tokens = Arc::new(Tokens {
            link: link(),
            metadata: metadata(),
            delegation: self.delegation.clone(),
        });
        vec![
            DispatchRow::new(CreateTopics { link: link(), configs: configs.clone() })
                .compressing(large),
            DispatchRow::new(DeleteTopics { link: link(), enabled: self.config.delete_topics }),
            DispatchRow::new(CreatePartitions { link: link() }),
            DispatchRow::new(ElectLeaders { link: link() }).compressing(large),
            DispatchRow::new(UpdateFeatures { link: link() }),
            DispatchRow::describing(
                DescribeConfigs { configs, loggers: Arc::clone(&self.loggers) },
                large,
            ),
            DispatchRow::new(AlterConfigs { changes: Arc::clone(&changes) }),
            DispatchRow::new(IncrementalAlterConfigs { changes }),
            DispatchRow::describing(
                ListConfigResources { metadata: Arc::clone(&self.metadata) },
                large,
            ),
            DispatchRow::new(AlterPartitionReassignments { link: link() }),
            DispatchRow::new(UnregisterBroker { link: link() }),
            DispatchRow::new(AddRaftVoter(Arc::clone(&quorum))),
            DispatchRow::new(RemoveRaftVoter(Arc::clone(&quorum))),
            DispatchRow::new(UnregisterController(quorum)),
            DispatchRow::describing(
                ListPartitionReassignments { metadata: Arc::clone(&self.metadata) },
                large,
            ),
            DispatchRow::describing(DescribeAcls { metadata: metadata(), has_authority }, large),
            DispatchRow::new(CreateAcls { link: link(), has_authority }),
            DispatchRow::new(DeleteAcls { link: link(), has_authority }).compressing(large),
            DispatchRow::describing(DescribeUserScramCredentials { metadata: metadata() }, large),
            DispatchRow::new(AlterUserScramCredentials { link: link() }),
            DispatchRow::new(CreateDelegationToken(Arc::clone(&tokens))),
            DispatchRow::new(RenewDelegationToken(Arc::clone(&tokens))),
            DispatchRow::new(ExpireDelegationToken(Arc::clone(&tokens))),
            DispatchRow::describing(DescribeDelegationToken(tokens), large),
            DispatchRow::describing(DescribeClientQuotas { metadata: metadata() }, large),
            DispatchRow::new(AlterClientQuotas { link: link() }),
            DispatchRow::new(SaslHandshake),
            DispatchRow::new(SaslAuthenticate),
            DispatchRow::new(DescribeCluster {
                metadata: Arc::clone(&self.metadata),
                controller: Arc::clone(&self.controller),
                endpoint_type,
            }),
            DispatchRow::new(DescribeQuorum {
                controller: Arc::clone(&self.controller),
                clock: Arc::clone(&self.clock),
                controller_listener: self.config.listeners.controller.clone(),
            }),
        ]
    }

    /// Builds the service of a controller's listener.
    pub fn controller_service(&self) -> KafkaService {
        self.service(self.administration(EndpointType::Controller))
    }

    /// Returns what creates topics on first use.
    pub fn auto_create(&self) -> AutoCreate {
        AutoCreate::new(Arc::clone(&self.link), &self.config)
    }

    /// Builds the service of a broker's listeners.
    pub fn broker_service(&self, work: &BrokerWork<'_>, searches: Searches) -> KafkaService {
        let BrokerWork { lifecycle, replicas, groups, transacting, verifications, .. } = *work;
        let auto_create = self.auto_create();
        let metadata = || Arc::clone(&self.metadata);
        let replicas = || Arc::clone(replicas);
        let large = &self.large;
        let producer_ids = Arc::new(ProducerIds::new(Arc::clone(&self.link), metadata()));
        let mut entries = self.administration(EndpointType::Broker);
        entries.extend([
            DispatchRow::describing(
                Metadata {
                    node_id: self.config.node_id,
                    metadata: metadata(),
                    replicas: replicas(),
                    controller: Arc::clone(&self.controller),
                    auto_create: auto_create.clone(),
                    lost_brokers: Arc::clone(&self.lost_brokers),
                },
                large,
            ),
            DispatchRow::describing(DescribeTopicPartitions { metadata: metadata() }, large),
            DispatchRow::describing(DescribeLogDirs { replicas: replicas() }, large),
            DispatchRow::new(AlterReplicaLogDirs { replicas: replicas() }),
            DispatchRow::new(FindCoordinator {
                metadata: metadata(),
                replicas: replicas(),
                groups: Arc::clone(groups),
                transactions: Arc::clone(&transacting.transactions),
                auto_create,
            })
            .compressing(large),
        ]);
        entries.push(DispatchRow::new(VerifyLogs { verifications: Arc::clone(verifications) }));
        entries.push(DispatchRow::describing(DescribeTimeline { metadata: metadata() }, large));
        let activity = Arc::clone(work.activity);
        entries.push(DispatchRow::describing(
            DescribeActivity { activity, replicas: replicas() },
            large,
        ));
        let clock = Arc::clone(&self.clock);
        let schemas = Arc::clone(work.schemas);
        let registry = DispatchRow::new(AlterSchemas {
            decider: Decider::new(schemas, replicas(), clock),
            metadata: metadata(),
            auto_create: self.auto_create(),
        });
        let of_leaders = self.leader_entries(&replicas(), transacting, work.schemas, searches);
        let in_office = of_leaders
            .into_iter()
            .chain([registry])
            .chain(self.group_entries(groups))
            .chain(self.transaction_entries(groups, transacting, &producer_ids));
        entries.extend(in_office.map(|entry| entry.in_office(lifecycle)));
        self.service(entries)
    }

    fn leader_entries(
        &self,
        replicas: &Arc<Replicas>,
        transacting: &Transacting,
        schemas: &Arc<Schemas>,
        searches: Searches,
    ) -> Vec<DispatchRow> {
        let leaders = Leaders { metadata: Arc::clone(&self.metadata) };
        let metadata = || Arc::clone(&self.metadata);
        let replicas = || Arc::clone(replicas);
        let large = &self.large;
        // A restarted broker must not continue the sessions of its previous run.
        let first_session = i32::try_from(self.random.below(1 << 30)).unwrap_or(1);
        let sessions = Sessions::new(self.config.fetch_session_slots, first_session);
        vec![
            DispatchRow::new(Produce {
                replicas: replicas(),
                leaders: leaders.clone(),
                metadata: metadata(),
                enrolment: Arc::clone(&transacting.enrolment),
                contracts: Contracts { schemas: Arc::clone(schemas), metadata: metadata() },
            })
            .advertised_from(0),
            DispatchRow::new(Fetch {
                replicas: replicas(),
                metadata: metadata(),
                leaders,
                sessions: Arc::new(Mutex::new(sessions)),
                clock: Arc::clone(&self.clock),
                max_bytes: self.config.fetch_max_bytes,
                lost_brokers: Arc::clone(&self.lost_brokers),
            }),
            DispatchRow::new(ListOffsets { replicas: replicas() }),
            DispatchRow::new(OffsetForLeaderEpoch { replicas: replicas() }),
            DispatchRow::new(DeleteRecords { replicas: replicas() }),
            DispatchRow::new(SearchRecords {
                replicas: replicas(),
                searches,
                schemas: Arc::clone(schemas),
            }),
            DispatchRow::describing(DescribeProducers { replicas: replicas() }, large),
            DispatchRow::new(WriteTxnMarkers { markers: transacting.markers.clone() }),
        ]
    }

    fn group_entries(&self, groups: &Arc<Groups>) -> Vec<DispatchRow> {
        let metadata = || Arc::clone(&self.metadata);
        let groups = || Arc::clone(groups);
        let large = &self.large;
        let protocol = ConsumerProtocol {
            is_configured: self.config.groups.has_consumer_protocol,
            metadata: metadata(),
        };
        vec![
            DispatchRow::new(JoinGroup { groups: groups() }).compressing(large),
            DispatchRow::new(SyncGroup { groups: groups() }).compressing(large),
            DispatchRow::new(Heartbeat { groups: groups() }),
            DispatchRow::new(LeaveGroup { groups: groups() }),
            DispatchRow::new(OffsetCommit { groups: groups(), metadata: metadata() }),
            DispatchRow::describing(OffsetFetch { groups: groups(), metadata: metadata() }, large),
            DispatchRow::new(OffsetDelete { groups: groups(), metadata: metadata() }),
            DispatchRow::describing(ListGroups { groups: groups() }, large),
            DispatchRow::describing(DescribeGroups { groups: groups() }, large),
            DispatchRow::new(DeleteGroups { groups: groups() }),
            DispatchRow::new(ConsumerGroupHeartbeat {
                groups: groups(),
                protocol: protocol.clone(),
            }),
            DispatchRow::describing(ConsumerGroupDescribe { groups: groups(), protocol }, large),
        ]
    }

    fn transaction_entries(
        &self,
        groups: &Arc<Groups>,
        transacting: &Transacting,
        producer_ids: &Arc<ProducerIds>,
    ) -> Vec<DispatchRow> {
        let transactions = || Arc::clone(&transacting.transactions);
        let large = &self.large;
        let producer_ids = || Arc::clone(producer_ids);
        let metadata = || Arc::clone(&self.metadata);
        vec![
            DispatchRow::new(InitProducerId {
                producer_ids: producer_ids(),
                transactions: transactions(),
            }),
            DispatchRow::new(AddPartitionsToTxn {
                transactions: transactions(),
                metadata: metadata(),
            }),
            DispatchRow::new(AddOffsetsToTxn {
                transactions: transactions(),
                groups: Arc::clone(groups),
                auto_create: self.auto_create(),
            }),
            DispatchRow::new(EndTxn { transactions: transactions(), producer_ids: producer_ids() }),
            DispatchRow::new(TxnOffsetCommit {
                groups: Arc::clone(groups),
                replicas: Arc::clone(&transacting.markers.replicas),
                metadata: metadata(),
                enrolment: Arc::clone(&transacting.enrolment),
            }),
            DispatchRow::describing(ListTransactions { transactions: transactions() }, large),
            DispatchRow::describing(DescribeTransactions { transactions: transactions() }, large),
        ]
    }

    fn service(&self, mut entries: Vec<DispatchRow>) -> KafkaService {
        let kafkas = entries.iter().filter(|entry| !entry.api.is_ottlas_own());
        let mut served: Vec<_> =
            kafkas.map(|entry| (entry.api, entry.advertised.clone())).collect();
        served.push((ApiKey::ApiVersions, ApiVersionsRequest::VERSIONS));
        served.sort_by_key(|(api, _)| *api);
        let controller = Arc::clone(&self.controller);
        let api_versions = Arc::new(ApiVersions {
            served,
            node_id: self.config.node_id,
            metadata: Arc::clone(&self.metadata),
            old: Box::new(move || controller.old_metadata()),
        });
        entries.push(DispatchRow::shared(Arc::clone(&api_versions)));
        KafkaService::new(entries, api_versions, self.authority.clone(), Arc::clone(&self.limits))
    }
}
