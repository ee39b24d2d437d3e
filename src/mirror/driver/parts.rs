//! What the driver's loops and the handlers share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::MirrorFetcher;
use crate::driver::source_view::SourceView;
use ottla_client::Cluster;
use ottla_client::mirrors::MirrorStatus;
use ottla_config::LiveConfig;
use ottla_controller::machine::{AlterMirrors, Command, ControllerRefusal, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_metadata::{Image, MetadataSource, SourceConnection, StandbyKind};
use ottla_net::server::RequestContext;
use ottla_node::controller_link::ControllerLink;
use ottla_node::own_client::OwnClient;
use ottla_protocol::own::describe_mirrors::DescribedMirroredGroup;
use ottla_replication::Replicas;
use ottla_types::{Clock, ErrorCode, Monotonic, NodeId, TopicName};

/// The controller's time to decide, and this broker's to learn of it.
pub(super) const DECISION_WAIT: Duration = Duration::from_secs(20);

/// Starts, follows and promotes mirrors.
pub struct MirrorDriver {
    pub node_id: NodeId,
    pub live: LiveConfig,
    pub metadata: Arc<dyn MetadataSource>,
    pub controller: Arc<Controller>,
    pub link: Arc<ControllerLink>,
    pub replicas: Arc<Replicas>,
    pub fetcher: Arc<MirrorFetcher>,
    pub client: OwnClient,
    pub clock: Arc<dyn Clock>,
    /// By the source's cluster id. Empty unless this broker is the driver.
    pub findings: Mutex<BTreeMap<String, Findings>>,
}

/// What the driver has found out about one source.
#[derive(Debug, Default)]
pub struct Findings {
    /// The end of the last round in which the source answered.
    pub contact: Option<Monotonic>,
    pub problems: Vec<String>,
    /// Why ACLs, quotas, users or settings of groups do not follow it.
    pub standby_problem: Option<String>,
    /// What a standby keeps, as the source has lacked it in every round so far.
    pub kept: BTreeMap<StandbyKind, BTreeSet<String>>,
    /// Its topics that are not here. None before it has answered.
    pub unmirrored: Option<Vec<TopicName>>,
    /// What the source has beyond that which was promoted, a sentence each.
    pub after_promotion: Vec<String>,
    /// Settings of topics that do not come along, a sentence each.
    pub settings_left: Vec<String>,
    /// The same for the rest of the cluster.
    pub others_left: Vec<String>,
    pub groups: Vec<DescribedMirroredGroup>,
    /// Why the last promotion was given up.
    pub last_resumption: Option<String>,
}

/// The broker that follows the sources.
pub(super) fn driver_of(image: &Image) -> Option<NodeId> {
    image.brokers.values().find(|broker| broker.is_active()).map(|broker| broker.node_id)
}

/// Refuses what a user has asked for.
pub(super) fn invalid(message: impl Into<String>) -> ControllerRefusal {
    ControllerRefusal::new(ErrorCode::InvalidRequest, message)
}

impl MirrorDriver {
    /// The number of each source's topics that are not mirrored. Empty unless this broker is the driver.
    pub fn unmirrored_topics(&self) -> Vec<(String, usize)> {
        let findings = self.findings.lock();
        findings
            .iter()
            .filter_map(|(id, it)| Some((id.clone(), it.unmirrored.as_ref()?.len())))
            .collect()
    }

    /// True if the last round of a standby has not copied all access. False unless this broker is the driver.
    pub fn is_stale(&self) -> bool {
        self.findings.lock().values().any(|it| it.standby_problem.is_some())
    }

    pub(super) fn note(&self, source: &str, change: impl FnOnce(&mut Findings)) {
        change(self.findings.lock().entry(source.to_owned()).or_default());
    }

    /// Makes a client of a source. It connects at its first question.
    pub(super) async fn view_of(
        &self,
        connection: &SourceConnection,
    ) -> Result<SourceView, String> {
        let client_id = format!("ottla-mirror-driver-{}", self.node_id);
        let cluster = self.fetcher.seams().client(connection, &client_id).await;
        cluster.map(SourceView::new).map_err(|error| error.to_string())
    }

    pub(super) fn own_cluster(&self) -> Result<Arc<Cluster>, String> {
        self.client.cluster().map_err(|failure| format!("no broker here answers: {failure}"))
    }

    /// Asks the brokers of this cluster how far their partitions are.
    pub(super) async fn status(&self) -> Result<MirrorStatus, String> {
        let status = self.own_cluster()?.mirror_status().await;
        status
            .map_err(|failure| format!("the brokers here do not tell how far they are: {failure}"))
    }

    /// Has the controller decide, on behalf of a client or else of the driver.
    pub(super) async fn submit(
        &self,
        change: AlterMirrors,
        client: Option<&RequestContext>,
    ) -> Result<(), ControllerRefusal> {
        let command = Command::AlterMirrors(change);
        let reply = match client {
            Some(context) => self.link.submit(command, context, DECISION_WAIT).await,
            None => {
                let deadline = self.clock.monotonic().plus(DECISION_WAIT);
                self.controller.submit(command, Submitter::internal(deadline)).await
            }
        };
        match reply {
            Ok(Reply::Refused(refusal)) => Err(refusal),
            Ok(_) => Ok(()),
            Err(code @ ErrorCode::UnsupportedVersion) => Err(ControllerRefusal::new(
                code,
                "The active controller does not support mirrors: start every node with a release that does.",
            )),
            Err(code) => Err(code.into()),
        }
    }
}
