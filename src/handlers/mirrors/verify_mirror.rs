//! VerifyMirror (key 10008), version 0, Ottla's own and not advertised: the leader of a mirrored partition
//! compares a stretch of it with the source, or looks for a gap in its offsets.

use std::ops::Range;
use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_mirror::MirrorFetcher;
use ottla_mirror::verify::{Verified, seek_gap, verify};
use ottla_protocol::own::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};
use ottla_types::{Offset, TopicPartition};

/// The most stretches that are compared at a time. Each holds some megabytes of both sides.
const MAX_STRETCHES: usize = 8;

pub(crate) struct VerifyMirror {
    fetcher: Arc<MirrorFetcher>,
    turns: Semaphore,
}

impl VerifyMirror {
    pub fn new(fetcher: Arc<MirrorFetcher>) -> VerifyMirror {
        VerifyMirror { fetcher, turns: Semaphore::new(MAX_STRETCHES) }
    }
}

impl Handler for VerifyMirror {
    type Request = VerifyMirrorRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<VerifyMirrorRequest>,
    ) -> Outcome<VerifyMirrorResponse> {
        let request = call.request;
        Outcome::later(async move {
            let _turn = self.turns.acquire().await;
            let name = TopicPartition::new(&*request.topic, request.partition);
            let to = (request.to_offset >= 0).then_some(Offset(request.to_offset));
            let from = Offset(request.from_offset);
            let result = match request.seeks_gap {
                true => seek_gap(&self.fetcher, &name, from).await.map(gap_response),
                false => verify(&self.fetcher, &name, from, to).await.map(response),
            };
            result.unwrap_or_else(|error| VerifyMirrorResponse {
                error_code: error.error_code().code(),
                error_message: Some(error.to_string().into()),
                ..Default::default()
            })
        })
    }
}

fn gap_response(rest: Option<Range<Offset>>) -> VerifyMirrorResponse {
    let Some(rest) = rest else { return VerifyMirrorResponse::default() };
    VerifyMirrorResponse {
        next_offset: rest.start.0,
        end_offset: rest.end.0,
        is_gapless: true,
        ..Default::default()
    }
}

fn response(verified: Verified) -> VerifyMirrorResponse {
    let Verified { rest, source_end, tally, size_bytes, skipped, deleted_here, keys, difference } =
        verified;
    let hashes = |is_stale: bool| -> Vec<i64> {
        keys.iter().filter(|(_, it)| **it == is_stale).map(|(hash, _)| *hash).collect()
    };
    VerifyMirrorResponse {
        next_offset: rest.start.0,
        end_offset: rest.end.0,
        source_end_offset: source_end.0,
        equal_records: tally.equal,
        bytes: i64::try_from(size_bytes).unwrap_or(i64::MAX),
        only_here: tally.only_here,
        only_at_source: tally.only_at_source,
        skipped_offsets: skipped,
        difference_offset: difference.as_ref().map_or(-1, |it| it.offset.0),
        difference: difference.map(|it| it.what.into()),
        deleted_here,
        stale_keys: hashes(true),
        other_keys: hashes(false),
        ..Default::default()
    }
}
