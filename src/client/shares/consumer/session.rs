//! A share session with one leader. It has a connection of its own, because it ends with it.
//!
//! Requests are numbered, and must arrive in that order. So each is numbered and sent in one step, also
//! behind a fetch that waits. Ottla then answers that fetch at once; Kafka lets it wait to its end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;

use crate::error::ClientFailure;
use ottla_net::client::Connection;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgementBatch, ShareAcknowledgePartition, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareAcknowledgeTopic,
};
use ottla_protocol::messages::share_fetch::{
    ShareFetchPartition, ShareFetchRequest, ShareFetchResponse, ShareFetchTopic,
    ShareForgottenTopic,
};
use ottla_types::{ErrorCode, TopicId, TopicIdPartition};

const FIRST_EPOCH: i32 = 0;
const FINAL_EPOCH: i32 = -1;
/// From this version on, locks can be renewed and the record limit is exact (KIP-1206, KIP-1222).
const RENEWS_AND_LIMITS: i16 = 2;

/// The acknowledgements of one request.
pub(super) type Batches = BTreeMap<TopicIdPartition, Vec<AcknowledgementBatch>>;

/// What a request says of its acknowledgements as a whole.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct AcknowledgeFlags {
    pub(super) is_renew_ack: bool,
    /// Kafka and Ottla 0.3.0 skip it, and count a delivery.
    pub(super) is_undelivered: bool,
    /// Zero for the member's own records.
    pub(super) lease: Uuid,
    pub(super) is_handed_out: bool,
}

#[derive(Debug)]
pub(super) struct Session {
    group_id: Str,
    member_id: Str,
    /// None once the session is over.
    link: Mutex<Option<Link>>,
    abandoned: Notify,
}

#[derive(Debug)]
struct Link {
    connection: Connection,
    /// That of the next request.
    epoch: i32,
    partitions: BTreeSet<TopicIdPartition>,
    /// True while the last request is a fetch that may be waiting.
    is_waiting: bool,
}

impl Link {
    fn advance(&mut self) {
        self.epoch = self.epoch.checked_add(1).unwrap_or(FIRST_EPOCH + 1);
    }
}

impl Session {
    /// The leader learns of it with its first fetch.
    pub(super) fn new(connection: Connection, group_id: &str, member_id: &str) -> Arc<Self> {
        let link =
            Link { connection, epoch: FIRST_EPOCH, partitions: BTreeSet::new(), is_waiting: false };
        Arc::new(Self {
            group_id: group_id.into(),
            member_id: member_id.into(),
            link: Mutex::new(Some(link)),
            abandoned: Notify::new(),
        })
    }

    pub(super) fn is_over(&self) -> bool {
        self.link.lock().as_ref().is_none_or(|link| link.connection.is_closed())
    }

    /// Sends a fetch for `partitions` at once, with the sizes and the wait of `limits`.
    pub(super) fn fetch(
        self: &Arc<Self>,
        partitions: BTreeSet<TopicIdPartition>,
        limits: ShareFetchRequest,
    ) -> Result<
        impl Future<Output = Result<ShareFetchResponse, ClientFailure>> + Send + use<>,
        ClientFailure,
    > {
        let mut link = self.link.lock();
        let link = link.as_mut().ok_or_else(over)?;
        if limits.share_acquire_mode != 0
            && link.connection.version_of::<ShareFetchRequest>()? < RENEWS_AND_LIMITS
        {
            return Err(ClientFailure::Unsupported("share.acquire.mode=record_limit"));
        }
        let partition =
            |partition_index| ShareFetchPartition { partition_index, ..Default::default() };
        let topics = by_topic(partitions.iter()).map(|(topic_id, all)| ShareFetchTopic {
            topic_id: topic_id.0,
            partitions: all.into_iter().map(partition).collect(),
        });
        let forgotten = by_topic(link.partitions.difference(&partitions))
            .map(|(topic_id, partitions)| ShareForgottenTopic { topic_id: topic_id.0, partitions });
        let request = ShareFetchRequest {
            group_id: Some(self.group_id.clone()),
            member_id: Some(self.member_id.clone()),
            share_session_epoch: link.epoch,
            topics: topics.collect(),
            forgotten_topics_data: forgotten.collect(),
            ..limits
        };
        let response = link.connection.send(&request)?;
        link.advance();
        link.partitions = partitions;
        link.is_waiting = request.max_wait_ms > 0;
        let session = Arc::clone(self);
        Ok(async move {
            let response = tokio::select! {
                biased;
                response = response => response?,
                () = session.abandoned.notified() => return Err(over()),
            };
            if let Some(link) = session.link.lock().as_mut() {
                link.is_waiting = false;
            }
            session.check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        })
    }

    /// Sends acknowledgements at once, whether or not anybody awaits the response.
    pub(super) fn acknowledge(
        self: &Arc<Self>,
        batches: Batches,
        AcknowledgeFlags { is_renew_ack, is_undelivered, lease, is_handed_out }: AcknowledgeFlags,
    ) -> Result<
        impl Future<Output = Result<ShareAcknowledgeResponse, ClientFailure>> + Send + use<>,
        ClientFailure,
    > {
        let mut link = self.link.lock();
        let link = link.as_mut().filter(|link| !link.connection.is_closed()).ok_or_else(over)?;
        if is_renew_ack
            && link.connection.version_of::<ShareAcknowledgeRequest>()? < RENEWS_AND_LIMITS
        {
            return Err(ClientFailure::Unsupported("renewing locks"));
        }
        let request = ShareAcknowledgeRequest {
            is_renew_ack,
            is_undelivered,
            lease,
            is_handed_out,
            ..self.request(link.epoch, batches)
        };
        let response = link.connection.send(&request)?;
        link.advance();
        link.is_waiting = false;
        let session = Arc::clone(self);
        Ok(async move {
            let response = response.await?;
            session.check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        })
    }

    /// Ends the wait of a fetch, if the leader is Ottla.
    pub(super) fn wake(self: &Arc<Self>) {
        let is_waiting = self.link.lock().as_ref().is_some_and(|link| link.is_waiting);
        if is_waiting {
            drop(self.acknowledge(Batches::new(), AcknowledgeFlags::default()));
        }
    }

    /// Ends the session at once. The future is ready once the leader has released its records.
    pub(super) fn finish(&self) -> impl Future<Output = ()> + Send + use<> {
        let link = self.link.lock().take().filter(|link| link.epoch != FIRST_EPOCH);
        let request = self.request(FINAL_EPOCH, Batches::new());
        let response = link.and_then(|link| link.connection.send(&request).ok());
        async move {
            if let Some(response) = response {
                // Otherwise the leader releases them when the connection ends.
                let _ = response.await;
            }
        }
    }

    /// Ends the session, and gives up its fetch.
    pub(super) fn abandon(&self) {
        drop(self.finish());
        self.abandoned.notify_one();
    }

    /// After an error of a whole request nobody knows which epoch the leader expects.
    fn check(&self, code: i16, message: Option<&str>) -> Result<(), ClientFailure> {
        ClientFailure::check(code, message).inspect_err(|_| *self.link.lock() = None)
    }

    fn request(&self, epoch: i32, batches: Batches) -> ShareAcknowledgeRequest {
        let mut topics: BTreeMap<TopicId, Vec<ShareAcknowledgePartition>> = BTreeMap::new();
        for (id, acknowledgement_batches) in batches {
            let partition_index = id.partition.0;
            let partition = ShareAcknowledgePartition { partition_index, acknowledgement_batches };
            topics.entry(id.topic_id).or_default().push(partition);
        }
        let topic =
            |(id, partitions): (TopicId, _)| ShareAcknowledgeTopic { topic_id: id.0, partitions };
        ShareAcknowledgeRequest {
            group_id: Some(self.group_id.clone()),
            member_id: Some(self.member_id.clone()),
            share_session_epoch: epoch,
            topics: topics.into_iter().map(topic).collect(),
            ..Default::default()
        }
    }
}

fn by_topic<'a>(
    partitions: impl Iterator<Item = &'a TopicIdPartition>,
) -> std::collections::btree_map::IntoIter<TopicId, Vec<i32>> {
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for id in partitions {
        topics.entry(id.topic_id).or_default().push(id.partition.0);
    }
    topics.into_iter()
}

pub(super) fn over() -> ClientFailure {
    let message =
        "the session with the partition's leader has ended; its records are delivered again";
    ClientFailure::Refused {
        code: ErrorCode::ShareSessionNotFound,
        message: Some(message.to_owned()),
    }
}
