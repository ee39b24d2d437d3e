//! Each broker sends ConfirmLeadership to every other one, a few times in a session. Without a controller the responses
//! let it go on as leader (rule `outage`). At all times the requests show who reaches whom.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};

use super::confirmations::{Confirmation, LedPartitions};
use super::options::Session;
use super::replicas::Replicas;
use ottla_metadata::features::knows_confirm_leadership;
use ottla_metadata::{BrokerRegistration, Image};
use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_protocol::own::confirm_leadership::{
    ConfirmLeadershipRequest, ConfirmLeadershipResponse, LedPartition,
};
use ottla_types::{
    BrokerEpoch, ExponentialBackoff, LeaderEpoch, Monotonic, NodeId, Offset, PartitionId, TopicId,
    TopicIdPartition,
};

/// The pause after a failed request. A broker that starts is not ready before the next one.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(20, 500);

/// The longest pause between two requests. The receiver judges by it, and may have another session timeout.
const INTERVAL: Duration = Duration::from_millis(500);

/// A broker that has not connected for this long cannot. It is more than one attempt at an old address takes.
const SHUT_OUT: Duration = Duration::from_secs(3);

/// If only one broker cannot connect to this one, the fault may be at either end.
const ENOUGH_SHUT_OUT: usize = 2;

/// A connection to another broker, with the last list of partitions that came on it.
struct Poll {
    connection: Connection,
    listed: Option<(Offset, Arc<LedPartitions>)>,
    /// This broker's metadata offset at that time. The checksum of the ACLs comes only with a list.
    compared_with: Offset,
}

impl Replicas {
    /// Answers from the newest metadata. No replica here can lead by metadata that is not in it.
    pub fn confirm_leadership(
        &self,
        request: &ConfirmLeadershipRequest,
    ) -> ConfirmLeadershipResponse {
        let (image, sender) = (self.image(), NodeId(request.broker_id));
        let registered = image.broker(sender);
        if registered.is_some() {
            self.context.confirmations.note_heard(sender, self.context.clock.monotonic());
        }
        let led = image
            .partitions()
            .filter(|(.., it)| it.leader == Some(sender) && it.is_replica(self.node_id()));
        let led = led.map(|(topic, index, partition)| LedPartition {
            topic_id: topic.id.0,
            partition: index.0,
            leader_epoch: partition.leader_epoch.0,
        });
        let lists = request.include_partitions && request.known_offset != image.offset().0;
        ConfirmLeadershipResponse {
            incarnation_id: image
                .broker(self.node_id())
                .filter(|_| !self.context.host.is_stopping())
                .map(|it| it.incarnation.0)
                .unwrap_or_default(),
            metadata_offset: image.offset().0,
            is_fenced: registered
                .is_none_or(|it| it.fenced || it.broker_epoch.0 != request.broker_epoch),
            partitions: lists.then(|| led.collect()),
            access_checksum: if lists { image.access.checksum().into() } else { 0 },
            ..Default::default()
        }
    }

    /// Returns once the other brokers stand in for the controller and the witnesses: all of them have said since this call
    /// that this one is not fenced. One is enough when the session has expired, as each partition then asks its own replicas.
    pub async fn until_confirmed_by_brokers(&self) {
        let (confirmations, others) = (&self.context.confirmations, self.other_unfenced_brokers());
        let ticket = confirmations.request(&others);
        let is_confirmed = || {
            let needed = match self.context.host.session() {
                Session::Live | Session::Overdue => others.len(),
                Session::Expired => others.len().min(1),
                Session::Ended => return false,
            };
            confirmations.count(&others, |it| it.ticket >= ticket) >= Some(needed)
        };
        confirmations.until(is_confirmed).await;
    }

    /// True if the session has expired, and this broker is neither alone nor in a minority.
    pub fn serves_without_controller(&self) -> bool {
        let (now, others) = (self.context.clock.monotonic(), self.other_unfenced_brokers());
        let confirming = self.context.confirmations.count(&others, |it| now <= it.expires);
        self.context.host.session() == Session::Expired
            && confirming >= Some(others.len().min(1))
            && !self.context.is_outnumbered()
    }

    /// True if this broker serves nothing, because the cluster has probably gone on without it.
    pub fn is_cut_off(&self) -> bool {
        !self.context.host.is_live()
            && (self.context.confirmations.has_missed() || self.context.is_outnumbered())
    }

    /// Says what this broker does not serve without a session, and why. It names no topic.
    pub fn reason_to_stop(&self) -> Option<String> {
        let (now, confirmations) = (self.context.clock.monotonic(), &self.context.confirmations);
        if self.context.host.session() != Session::Expired {
            return None;
        }
        if confirmations.has_missed() {
            return Some(
                "another broker has newer metadata, without which this one serves nothing"
                    .to_owned(),
            );
        }
        if confirmations.lacks_majority(now) {
            return Some(format!(
                "with ACLs or users it serves nothing unless it reaches a controller, or most of the {} registered brokers",
                self.image().brokers.len()
            ));
        }
        let mut silent = self.other_unfenced_brokers();
        silent.retain(|node| confirmations.count(&[*node], |it| now <= it.expires) == Some(0));
        let silent: Vec<String> = silent.iter().map(|node| format!("broker {node}")).collect();
        let stopped = self.online().iter().filter(|it| it.is_unconfirmed_leader()).count();
        (stopped > 0 && !silent.is_empty()).then(|| {
            format!(
                "{stopped} of the partitions led here wait for a controller, or for {}",
                silent.join(" and ")
            )
        })
    }

    /// The brokers in service that were there before this process, and have not connected to it yet.
    pub fn brokers_yet_to_connect(&self) -> Vec<NodeId> {
        let image = self.image();
        let own_epoch = self.own_epoch(&image);
        let earlier =
            self.polled(&image).filter(|it| it.is_active() && it.broker_epoch < own_epoch);
        earlier
            .map(|it| it.node_id)
            .filter(|it| !self.context.confirmations.has_heard(*it))
            .collect()
    }

    /// True if this broker reaches others, and none has reached it for some seconds.
    pub fn is_unreachable(&self, listening_since: Monotonic) -> bool {
        let span = SHUT_OUT.max(self.context.host.session_timeout());
        self.context
            .confirmations
            .count_shut_out(listening_since..self.context.clock.monotonic(), span)
            >= ENOUGH_SHUT_OUT
    }

    fn other_unfenced_brokers(&self) -> Vec<NodeId> {
        let image = self.image();
        let others = image.brokers.values().filter(|it| !it.fenced && it.node_id != self.node_id());
        others.map(|it| it.node_id).collect()
    }

    /// The other brokers that the controller counts when it revokes access; none if there is nothing to revoke.
    fn brokers_of_revocations(&self, image: &Image) -> Vec<NodeId> {
        let is_secured = self.context.host.has_authorizer() || image.access.has_logins();
        image.brokers.keys().copied().filter(|it| is_secured && *it != self.node_id()).collect()
    }

    fn own_epoch(&self, image: &Image) -> BrokerEpoch {
        image.broker(self.node_id()).map_or(BrokerEpoch::NONE, |it| it.broker_epoch)
    }

    /// The brokers that this one polls, and that poll it.
    fn polled<'a>(
        &self,
        image: &'a Image,
    ) -> impl Iterator<Item = &'a BrokerRegistration> + use<'a> {
        let node = self.node_id();
        let polls = image.broker(node).is_some_and(|it| knows_confirm_leadership(&it.features));
        let others = image.brokers.values().filter(move |it| polls && it.node_id != node);
        others.map(|it| &**it).filter(|it| knows_confirm_leadership(&it.features))
    }

    pub(super) async fn poll_brokers(self: Arc<Self>) {
        let mut versions = self.metadata.subscribe();
        let (mut nodes, mut polls) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            versions.borrow_and_update();
            let image = self.image();
            self.context.confirmations.note_own_metadata(
                image.offset(),
                self.other_unfenced_brokers(),
                self.brokers_of_revocations(&image),
            );
            let new = self.polled(&image).map(|it| it.node_id).filter(|it| nodes.insert(*it));
            polls.extend(new.map(|node| self.poll_broker(node)));
            drop(image);
            tokio::select! {
                biased;
                Some(gone) = polls.next() => { nodes.remove(&gone); }
                Ok(()) = versions.changed() => {}
                else => return std::future::pending().await,
            }
        }
    }

    /// Returns the node once it is polled no more.
    async fn poll_broker(&self, node: NodeId) -> NodeId {
        let (host, hurry) = (&self.context.host, self.context.confirmations.hurry(node));
        let (mut poll, mut backoff, mut is_awaited) = (None, BACKOFF, false);
        while self.polled(&self.image()).any(|it| it.node_id == node) {
            // The first lists have to be there before the session expires.
            let is_needed = matches!(host.session(), Session::Overdue | Session::Expired);
            match self.poll_once(node, poll.take(), is_awaited || is_needed).await {
                Ok(kept) => {
                    (poll, backoff) = (Some(kept), BACKOFF);
                    let pause =
                        INTERVAL.min(host.session_timeout() / if is_needed { 8 } else { 4 });
                    is_awaited = timeout(pause, hurry.notified()).await.is_ok();
                }
                Err(error) => {
                    tracing::debug!(%node, error, "a broker does not confirm this one");
                    sleep(backoff.next_pause()).await;
                }
            }
        }
        node
    }

    async fn poll_once(
        &self,
        node: NodeId,
        poll: Option<Poll>,
        lists: bool,
    ) -> Result<Poll, String> {
        let (confirmations, clock) = (&self.context.confirmations, &self.context.clock);
        let session = self.context.host.session_timeout();
        let mut poll = match poll {
            Some(poll) => poll,
            None => Poll {
                connection: self.connect_to_poll(node, session).await?,
                listed: None,
                compared_with: Offset::UNKNOWN,
            },
        };
        poll.listed.take_if(|_| poll.compared_with != self.image().offset());
        let request = ConfirmLeadershipRequest {
            broker_id: self.node_id().0,
            broker_epoch: self.own_epoch(&self.image()).0,
            include_partitions: lists,
            known_offset: poll.listed.as_ref().map_or(-1, |(offset, _)| offset.0),
        };
        let (ticket, expires) = (confirmations.last_ticket(), clock.monotonic().plus(session));
        let response = poll.connection.call_at(0, &request).await.map_err(|it| it.to_string())?;
        if response.error_code != 0 {
            return Err(format!("it responds with error {}", response.error_code));
        }
        let (image, offset) = (self.image(), Offset(response.metadata_offset));
        self.compare_metadata(node, &image, &response);
        if let Some(partitions) = &response.partitions {
            poll.listed = Some((offset, Arc::new(partitions.iter().map(led_partition).collect())));
            poll.compared_with = image.offset();
        }
        // A later process has registered with a controller that this broker has not heard.
        let is_known =
            image.broker(node).is_some_and(|it| it.incarnation.0 == response.incarnation_id);
        let listed =
            poll.listed.clone().filter(|(at, _)| *at == offset && is_known && !response.is_fenced);
        let confirmation =
            listed.map(|(_, partitions)| Confirmation { ticket, expires, partitions });
        confirmations.responded(node, confirmation, (clock.monotonic(), INTERVAL * 2));
        Ok(poll)
    }

    /// Newer metadata that fences this broker or changes access ends its service without a controller.
    fn compare_metadata(&self, node: NodeId, image: &Image, theirs: &ConfirmLeadershipResponse) {
        let what = if theirs.metadata_offset <= image.offset().0 {
            return;
        } else if theirs.is_fenced {
            "fences this broker"
        } else if theirs.partitions.is_some()
            && theirs.access_checksum != i64::from(image.access.checksum())
        {
            "changes ACLs, users or tokens"
        } else {
            return;
        };
        let is_news = self.context.confirmations.note_missed(Offset(theirs.metadata_offset));
        if is_news && matches!(self.context.host.session(), Session::Overdue | Session::Expired) {
            ottla_types::reached!(
                "replication: another broker has metadata that this one must not miss"
            );
            tracing::warn!(
                "broker {node} has newer metadata that {what}: this broker serves nothing without a controller"
            );
        }
    }

    async fn connect_to_poll(&self, node: NodeId, session: Duration) -> Result<Connection, String> {
        let address = self.peers.address_of(node).ok_or("it has no inter-broker listener")?;
        let options = ClientOptions {
            client_id: format!("broker-{}-confirmations", self.node_id()),
            connect_timeout: session,
            // A stalled connection is replaced before its last confirmation expires.
            request_timeout: session / 2,
            expected_broker: self.image().cluster_id.clone().zip(Some(node)),
            ..ClientOptions::default()
        };
        let connected = Connection::connect(self.peers.network(), &address, options).await;
        if matches!(connected, Err(ClientError::Refused { .. })) {
            self.context.confirmations.note_refused(node, self.context.clock.monotonic());
        }
        connected.map_err(|it| it.to_string())
    }
}

fn led_partition(led: &LedPartition) -> (TopicIdPartition, LeaderEpoch) {
    let (topic_id, partition) = (TopicId(led.topic_id), PartitionId(led.partition));
    (TopicIdPartition { topic_id, partition }, LeaderEpoch(led.leader_epoch))
}
