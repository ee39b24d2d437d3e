//! What the folders make their handlers from: the parts of every node, and those of a broker.

use std::sync::Arc;

use crate::large::LargeResponses;
use ottla_config::{BrokerConfig, LiveConfig};
use ottla_controller::{BrokerLifecycle, Controller};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::MetadataSource;
use ottla_mirror::MirrorDriver;
use ottla_node::activity::Activity;
use ottla_node::auto_create::AutoCreate;
use ottla_node::background::cordons::Cordons;
use ottla_node::background::lost_brokers::LostBrokers;
use ottla_node::background::verification::Verifications;
use ottla_node::controller_link::ControllerLink;
use ottla_node::logging::loggers::Loggers;
use ottla_node::schemas::Schemas;
use ottla_node::security::{Authority, Delegation, Limits};
use ottla_node::transactions::TransactionServices;
use ottla_replication::Replicas;
use ottla_shares::ShareServices;
use ottla_tiering::RemoteServices;
use ottla_types::{Clock, Random};

/// The parts that handlers are made from.
pub struct Parts {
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
pub struct BrokerWork<'a> {
    pub lifecycle: &'a Arc<BrokerLifecycle>,
    pub replicas: &'a Arc<Replicas>,
    pub groups: &'a Arc<GroupCoordinator>,
    pub transaction_services: &'a TransactionServices,
    pub shares: &'a ShareServices,
    pub verifications: &'a Arc<Verifications>,
    pub activity: &'a Arc<Activity>,
    pub schemas: &'a Arc<Schemas>,
    pub mirror_driver: &'a Arc<MirrorDriver>,
    pub remote: &'a RemoteServices,
}

impl Parts {
    /// Returns what creates topics on first use. Only its clones know which topics it is creating.
    pub fn auto_create(&self) -> AutoCreate {
        AutoCreate::new(self.link(), &self.config)
    }

    pub(super) fn link(&self) -> Arc<ControllerLink> {
        Arc::clone(&self.link)
    }

    pub(super) fn metadata(&self) -> Arc<dyn MetadataSource> {
        Arc::clone(&self.metadata)
    }
}
