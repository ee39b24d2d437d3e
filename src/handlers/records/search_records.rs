//! SearchRecords (key 10004), version 0, Ottla's own and not advertised: searches a slice of a
//! partition's committed records, on its leader.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_log::ReadError;
use ottla_node::schemas::Schemas;
use ottla_node::search::{Found, SearchFailure, Searches, SliceSpec};
use ottla_protocol::own::search_records::{
    SearchRecordsField, SearchRecordsHeader, SearchRecordsMatch, SearchRecordsRequest,
    SearchRecordsResponse,
};
use ottla_record::{Record, Search, SearchIn, SearchQuery, TimestampType};
use ottla_replication::{Partition, Replicas};
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicPartition};

/// The longest wait for a slice's first records to come from remote storage.
const LOAD_WAIT: Duration = Duration::from_secs(10);

pub(crate) struct SearchRecords {
    pub replicas: Arc<Replicas>,
    pub searches: Searches,
    pub schemas: Arc<Schemas>,
}

/// The reason why nothing was searched.
struct SearchRefusal {
    code: ErrorCode,
    message: Option<String>,
}

impl From<ErrorCode> for SearchRefusal {
    fn from(code: ErrorCode) -> SearchRefusal {
        SearchRefusal { code, message: None }
    }
}

impl Handler for SearchRecords {
    type Request = SearchRecordsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<SearchRecordsRequest>,
    ) -> Outcome<SearchRecordsResponse> {
        Outcome::in_turn(async move {
            self.search(&call.request).await.unwrap_or_else(|refusal| SearchRecordsResponse {
                error_code: refusal.code.code(),
                error_message: refusal.message.as_deref().map(Into::into),
                ..Default::default()
            })
        })
    }
}

impl SearchRecords {
    async fn search(
        &self,
        request: &SearchRecordsRequest,
    ) -> Result<SearchRecordsResponse, SearchRefusal> {
        let invalid = |message: String| SearchRefusal {
            code: ErrorCode::InvalidRequest,
            message: Some(message),
        };
        let search = Search::new(&query(request)?).map_err(|error| invalid(error.to_string()))?;
        let search = self.schemas.search_decoded(search);
        let topic_partition = TopicPartition::new(&*request.topic, request.partition);
        let partition = self.replicas.partition(&topic_partition)?;
        check_leads(&partition)?;
        let log = partition.log();
        let spec = SliceSpec {
            from: Offset(request.from_offset).max(log.log_start_offset()),
            to: Offset(request.to_offset),
            high_watermark: log.high_watermark(),
            max_records: usize::try_from(request.max_matches).unwrap_or(0).max(1),
        };
        let found = self.slice(&partition, search, spec).await?;
        check_leads(&partition)?;
        let is_done = found.next_offset >= spec.to.min(spec.high_watermark);
        let max_bytes = usize::try_from(request.max_field_bytes).unwrap_or(0);
        Ok(response(found, is_done, max_bytes))
    }

    /// Clients take a slice that gets no further for the end, so this waits for remote storage.
    async fn slice(
        &self,
        partition: &Arc<Partition>,
        search: Search,
        spec: SliceSpec,
    ) -> Result<Found, SearchRefusal> {
        let mut overdue = std::pin::pin!(tokio::time::sleep(LOAD_WAIT));
        loop {
            let failure = match self.searches.slice(partition.log(), search.clone(), spec).await {
                Ok(found) => return Ok(found),
                Err(failure) => failure,
            };
            let (code, message) = (failure.error_code(), Some(failure.to_string()));
            let SearchFailure::Unreadable(ReadError::Loading { offset }) = failure else {
                return Err(SearchRefusal { code, message });
            };
            tokio::select! {
                biased;
                () = &mut overdue => {
                    return Err(SearchRefusal { code: ErrorCode::RequestTimedOut, message });
                }
                () = partition.until_loaded(offset) => check_leads(partition)?,
            }
        }
    }
}

/// Only the leader knows what is committed.
fn check_leads(partition: &Partition) -> Result<(), ErrorCode> {
    partition.check_live()?;
    partition.leading_epoch().map(|_| ())
}

fn query(request: &SearchRecordsRequest) -> Result<SearchQuery, ErrorCode> {
    Ok(SearchQuery {
        text: request.text.to_string(),
        ignores_case: request.ignores_case,
        place: match request.place {
            0 => SearchIn::Any,
            1 => SearchIn::Key,
            2 => SearchIn::Value,
            3 => SearchIn::Headers,
            _ => return Err(ErrorCode::InvalidRequest),
        },
        json_path: request.json_path.as_deref().map(str::to_owned),
        from: Some(TimestampMs(request.from_timestamp)).filter(|from| from.0 >= 0),
    })
}

fn response(found: Found, is_done: bool, max_bytes: usize) -> SearchRecordsResponse {
    let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    let matches = found.records.into_iter();
    SearchRecordsResponse {
        next_offset: found.next_offset.0,
        is_done,
        min_timestamp: found.timestamps.map_or(-1, |(min, _)| min.0),
        max_timestamp: found.timestamps.map_or(-1, |(_, max)| max.0),
        scanned_bytes: number(found.scanned_bytes),
        scanned_records: number(found.scanned_records),
        matches: matches.map(|(record, stamps)| to_match(record, stamps, max_bytes)).collect(),
        ..Default::default()
    }
}

fn to_match(record: Record, stamps: TimestampType, max_bytes: usize) -> SearchRecordsMatch {
    let field = |data: Option<Bytes>| SearchRecordsField {
        length: data.as_ref().map_or(0, |data| i32::try_from(data.len()).unwrap_or(i32::MAX)),
        data: data.map(|data| data.slice(..data.len().min(max_bytes))),
    };
    let headers = record.headers.into_iter();
    SearchRecordsMatch {
        offset: record.offset.0,
        timestamp: record.timestamp.0,
        timestamp_type: match stamps {
            TimestampType::CreateTime => 0,
            TimestampType::LogAppendTime => 1,
        },
        key: field(record.key),
        value: field(record.value),
        headers: headers
            .map(|header| SearchRecordsHeader {
                name: header.name().into_owned().into(),
                value: field(header.value),
            })
            .collect(),
    }
}
