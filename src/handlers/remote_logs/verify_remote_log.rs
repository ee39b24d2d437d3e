//! VerifyRemoteLog (key 10014), version 0, Ottla's own and not advertised: a partition's leader reads one of
//! its objects from the store, past the cache, and compares every checksum.

use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::dispatch::{Call, Handler, Outcome};
use crate::parts::Parts;
use ottla_config::LiveConfig;
use ottla_protocol::own::verify_remote_log::{VerifyRemoteLogRequest, VerifyRemoteLogResponse};
use ottla_remote_store::StoreError;
use ottla_replication::{Pace, Replicas};
use ottla_tiering::Tiering;
use ottla_tiering::reader::ObjectError;
use ottla_tiering::verify::verify_object;
use ottla_types::remote::RemoteSegment;
use ottla_types::{Clock, ErrorCode, Offset, TopicIdPartition, TopicPartition};

/// The most objects that are verified at a time.
const MAX_OBJECTS: usize = 2;
/// The most segments that are looked at for the requested one. Only those of several leaders overlap.
const MAX_OVERLAPPING: usize = 64;

pub(crate) struct VerifyRemoteLog {
    replicas: Arc<Replicas>,
    tiering: Option<Arc<Tiering>>,
    live: LiveConfig,
    clock: Arc<dyn Clock>,
    turns: Semaphore,
    /// Keeps to the rate of the fetch quota, but takes nothing from the consumers' share.
    pace: Pace,
}

/// The reason why nothing can be said about an object.
struct Unverified(ErrorCode, Option<String>);

impl From<ErrorCode> for Unverified {
    fn from(code: ErrorCode) -> Unverified {
        Unverified(code, None)
    }
}

impl Handler for VerifyRemoteLog {
    type Request = VerifyRemoteLogRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<VerifyRemoteLogRequest>,
    ) -> Outcome<VerifyRemoteLogResponse> {
        Outcome::later(async move {
            let _turn = self.turns.acquire().await;
            match self.verify(&call.request).await {
                Ok(finding) => VerifyRemoteLogResponse {
                    finding: finding.map(Into::into),
                    ..Default::default()
                },
                Err(Unverified(code, message)) => VerifyRemoteLogResponse {
                    error_code: code.code(),
                    error_message: message.map(Into::into),
                    ..Default::default()
                },
            }
        })
    }
}

impl VerifyRemoteLog {
    pub fn new(parts: &Parts, replicas: Arc<Replicas>, tiering: Option<Arc<Tiering>>) -> Self {
        let (live, clock) = (parts.live.clone(), Arc::clone(&parts.clock));
        let turns = Semaphore::new(MAX_OBJECTS);
        VerifyRemoteLog { replicas, tiering, live, clock, turns, pace: Pace::default() }
    }

    /// Waits until the earlier objects are paid for.
    async fn await_quota(&self, size_bytes: u64) {
        let rate = || self.live.current().remote.fetch_bytes_per_second;
        while let Some(wait) = self.pace.wait(rate(), self.clock.monotonic()) {
            tokio::time::sleep(wait).await;
        }
        let size_bytes = usize::try_from(size_bytes).unwrap_or(usize::MAX);
        self.pace.pass(size_bytes, rate(), self.clock.monotonic());
    }

    /// Returns what is wrong with the object.
    async fn verify(&self, request: &VerifyRemoteLogRequest) -> Result<Option<String>, Unverified> {
        let Some(tiering) = &self.tiering else {
            let message = "this broker has no remote storage".to_owned();
            return Err(Unverified(ErrorCode::InvalidRequest, Some(message)));
        };
        let (partition, segment) = self.find(tiering, request)?;
        self.await_quota(segment.size_bytes()).await;
        let offload = tiering.cache().offload();
        let outcome = verify_object(tiering.bucket(), offload, partition, &segment).await;
        // An object that retention has deleted meanwhile is not missing.
        self.find(tiering, request)?;
        let what = match outcome {
            Ok(()) => return Ok(None),
            Err(ObjectError::Damaged(what)) => format!("is damaged: {what}"),
            Err(ObjectError::Store(StoreError::NotFound)) => "is missing".to_owned(),
            Err(ObjectError::Store(error)) => {
                return Err(Unverified(ErrorCode::KafkaStorageError, Some(error.to_string())));
            }
        };
        Ok(Some(format!("the object {} {what}", segment.key(partition))))
    }

    fn find(
        &self,
        tiering: &Tiering,
        request: &VerifyRemoteLogRequest,
    ) -> Result<(TopicIdPartition, Arc<RemoteSegment>), ErrorCode> {
        let name = TopicPartition::new(&*request.topic, request.partition);
        let partition = self.replicas.partition(&name)?;
        let (leader_epoch, log) = (partition.leading_epoch()?, partition.log());
        if !log.config().remote.is_enabled {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let view = tiering.view(&name).filter(|view| view.leader_epoch() == leader_epoch);
        let view = view.ok_or(ErrorCode::LeaderNotAvailable)?;
        let from = Offset(request.start_offset).max(log.log_start_offset());
        let mut near = view.segments_from(from, MAX_OVERLAPPING).into_iter();
        let found = near.find(|it| it.segment.id.0 == request.segment_id);
        Ok((view.partition(), found.ok_or(ErrorCode::OffsetOutOfRange)?.segment))
    }
}
