//! A broker's link to the active controller, wherever that runs.

use std::sync::Arc;
use std::time::Duration;

use crate::audit::{AuditLog, Creations};
use ottla_client::NEEDS_CONTROLLER;
use ottla_controller::contact::LostContact;
use ottla_controller::machine::{Command, ControllerRefusal, NewTopic, Reply};
use ottla_controller::{Controller, QuorumChange, Submitter, await_image};
use ottla_metadata::topic_name::AUDIT;
use ottla_metadata::{Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_protocol::ApiKey;
use ottla_types::{BrokerEpoch, Clock, ErrorCode, Monotonic, NodeId};

/// Commands wait for controllers that restart, but not in a longer outage: a connection's later responses wait behind them.
const LONGEST_OUTAGE: Duration = Duration::from_secs(10);
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// Returns a request's own timeout, within bounds that keep a broken client from waiting for ever.
pub fn timeout(timeout_ms: i32) -> Duration {
    Duration::from_millis(timeout_ms.clamp(0, 300_000).unsigned_abs().into())
}

/// Submits commands on behalf of clients.
pub struct ControllerLink {
    node_id: NodeId,
    controller: Arc<Controller>,
    metadata: Arc<dyn MetadataSource>,
    clock: Arc<dyn Clock>,
    audit: Option<Arc<AuditLog>>,
}

impl ControllerLink {
    /// For the broker `node_id`.
    pub fn new(node_id: NodeId, controller: Arc<Controller>, clock: Arc<dyn Clock>) -> Self {
        let metadata = controller.metadata();
        Self { node_id, controller, metadata, clock, audit: None }
    }

    /// Records there the topics that clients create without CreateTopics.
    #[must_use]
    pub fn with_audit(self, audit: Option<Arc<AuditLog>>) -> Self {
        Self { audit, ..self }
    }

    pub fn audit(&self) -> Option<&Arc<AuditLog>> {
        self.audit.as_ref()
    }

    pub fn node_id(&self) -> NodeId {
        self.node_id
    }

    pub fn now(&self) -> Monotonic {
        self.clock.monotonic()
    }

    /// Returns this broker's epoch as in the metadata; [`BrokerEpoch::NONE`] before it is
    /// registered.
    pub fn broker_epoch(&self) -> BrokerEpoch {
        let image = self.metadata.image();
        image.broker(self.node_id).map_or(BrokerEpoch::NONE, |broker| broker.broker_epoch)
    }

    /// Has the active controller decide `command`, on behalf of the client of `context`. Without a quorum the
    /// reply is a refusal with REQUEST_TIMED_OUT and the reason.
    ///
    /// # Errors
    /// NOT_CONTROLLER or REQUEST_TIMED_OUT if none could be asked within `wait`.
    pub async fn submit(
        &self,
        command: Command,
        context: &RequestContext,
        wait: Duration,
    ) -> Result<Reply, ErrorCode> {
        if let Err(refusal) = self.check_acls(context) {
            return Ok(Reply::Refused(refusal));
        }
        // A client could choose its replicas, or have it before all brokers protect it.
        if matches!(&command, Command::CreateTopics { topics, .. } if topics.iter().any(|it| it.name == AUDIT))
        {
            let message =
                format!("{AUDIT} is the audit log. The brokers create it with the first event.");
            return Ok(Reply::Refused(ControllerRefusal::new(ErrorCode::PolicyViolation, message)));
        }
        let origin = Submitter {
            principal: context.principal.to_string(),
            client_id: context.client_id.clone(),
            client_address: context.peer.to_string(),
            listener: context.listener.to_string(),
            deadline: self.clock.monotonic().plus(wait),
        };
        let result = tokio::select! {
            biased;
            () = self.lasting_outage() => Err(ErrorCode::RequestTimedOut),
            result = self.controller.submit(command, origin) => result,
        };
        result.or_else(|code| {
            let message = format!("{NEEDS_CONTROLLER}, and {}", self.lost_quorum().ok_or(code)?);
            Ok(Reply::Refused(ControllerRefusal::new(code, message)))
        })
    }

    /// Does the same for topics that a request of `api` needs, and records them in the audit log.
    ///
    /// # Errors
    /// As [`Self::submit`].
    pub async fn create_on_first_use(
        &self,
        topics: Vec<NewTopic>,
        (api, context): (ApiKey, &RequestContext),
        wait: Duration,
    ) -> Result<Reply, ErrorCode> {
        let creations =
            self.audit.as_deref().map(|log| Creations::begin(log, &topics, api, context));
        let command = Command::CreateTopics { topics, validate_only: false };
        let reply = self.submit(command, context, wait).await;
        if let Some(creations) = creations {
            creations.finish(&reply).await;
        }
        reply
    }

    /// Does the same for a command of the broker's own.
    ///
    /// # Errors
    /// As [`Self::submit`].
    pub async fn submit_own(&self, command: Command, wait: Duration) -> Result<Reply, ErrorCode> {
        self.controller.submit(command, Submitter::internal(self.now().plus(wait))).await
    }

    /// Waits until this node has all metadata that was committed before the call. False if it gives up.
    pub async fn catch_up(&self) -> bool {
        tokio::select! {
            biased;
            () = self.lasting_outage() => false,
            is_current = self.controller.catch_up(LONGEST_OUTAGE) => is_current,
        }
    }

    fn check_acls(&self, context: &RequestContext) -> Result<(), ControllerRefusal> {
        if !context.has_old_acls {
            return Ok(());
        }
        let reason = match self.controller.lost_contact() {
            Some(lost) => lost.to_string(),
            None => "this node has not got the current ACLs from one in time".to_owned(),
        };
        let message = format!("{NEEDS_CONTROLLER}, and {reason}");
        Err(ControllerRefusal::new(ErrorCode::RequestTimedOut, message))
    }

    async fn lasting_outage(&self) {
        while self.lost_quorum().is_none_or(|lost| lost.age < LONGEST_OUTAGE) {
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }

    fn lost_quorum(&self) -> Option<LostContact> {
        self.controller.lost_contact().filter(LostContact::lacks_majority)
    }

    /// Has the quorum's leader change the voters or forget a member.
    ///
    /// # Errors
    /// The leader refuses, or could not be asked within `wait`.
    pub async fn change_quorum(
        &self,
        change: QuorumChange,
        context: &RequestContext,
        wait: Duration,
    ) -> Result<(), ControllerRefusal> {
        self.check_acls(context)?;
        self.controller.change_quorum(change, self.clock.monotonic().plus(wait)).await
    }

    /// A voter that is known to run 0.3.0 or earlier.
    pub fn old_voter(&self) -> Option<NodeId> {
        self.controller.old_voter(false)
    }

    /// The number of registered brokers that may get replicas. Some may be down at the moment.
    pub fn uncordoned_brokers(&self) -> usize {
        self.metadata.image().brokers.values().filter(|broker| !broker.is_cordoned()).count()
    }

    /// Waits at most `wait` until this node has applied metadata for which `is_there` is true: a
    /// client that was told of a change must find it here.
    pub async fn await_image(&self, wait: Duration, is_there: impl Fn(&Image) -> bool + Send) {
        // The caller need not know whether it came in time: the change is made either way.
        let _ = tokio::time::timeout(wait, await_image(&*self.metadata, is_there)).await;
    }
}
