//! Lists, searches and shows the dead letters of a queue.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::api::message::{MAX_SHOWN_ALONE_BYTES, MAX_SHOWN_BYTES, Message};
use crate::api::search_params::{Case, SearchPlace, search_in};
use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::visible::Visible;
use ottla_client::Cluster;
use ottla_client::consumed::{ConsumedRecord, TimestampKind};
use ottla_client::dead_letters::Permit;
use ottla_client::dead_letters::letter::{Content, Letter, LetterId};
use ottla_client::dead_letters::scan::{Extent, Scan, Selection};
use ottla_client::offset_lookups::Withheld;
use ottla_protocol::ApiKey;
use ottla_record::{Search, SearchQuery};
use ottla_schema::reader::Reader;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicName, TopicPartition};

const DEFAULT_LIMIT: usize = 50;
const MAX_LIMIT: usize = 500;
/// A page ends at about this size, or after this time, even if it has fewer letters than its limit.
const MAX_PAGE_BYTES: usize = 2 << 20;
const PAGE_TIME: Duration = Duration::from_secs(2);
/// The longest wait for what became of the transactions of their originals.
const MARKS_TIME: Duration = Duration::from_secs(1);
/// The most characters shown of the reason in a letter.
const MAX_REASON: usize = 1_000;

/// A filter for the dead letters of a share group.
#[derive(Debug, Default, Deserialize, IntoParams, ToSchema)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct LetterFilter {
    /// Only dead letters whose record contains this text. Case is ignored unless `case` is `exact`.
    query: Option<String>,
    /// The part of the record to search.
    #[serde(rename = "in")]
    #[param(inline)]
    #[schema(inline)]
    place: Option<SearchPlace>,
    #[param(inline)]
    #[schema(inline)]
    case: Option<Case>,
    /// The JSON path of the value's field to search, such as `customer.name`.
    json_path: Option<String>,
    /// Only dead letters from this source topic.
    source: Option<String>,
    /// Only dead letters at or after this timestamp.
    from_ms: Option<i64>,
    /// True to include dead letters that were redriven.
    redriven: Option<bool>,
    /// Only for the list: `next` of the previous response.
    page: Option<String>,
    /// Only for the list: the number of dead letters, 50 by default and at most 500.
    limit: Option<usize>,
}

/// A page of dead letters, partition by partition, the oldest first.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct LetterPage {
    letters: Vec<LetterView>,
    /// The value of `page` for the next request; null at the end. A page may be empty before that.
    next: Option<String>,
    /// The number of offsets that remain in the DLQ topic after this page.
    left_offsets: i64,
    /// The number of dead letters that were not searched, because their original records cannot be read.
    unsearched: u64,
    /// Partitions that have no leader now. Their dead letters are missing.
    unreadable: Vec<i32>,
}

/// A dead letter.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct LetterView {
    /// Its `partition:offset` in the DLQ topic.
    letter: String,
    died_at_ms: i64,
    source: Option<LetterSource>,
    /// False if the dead letter has only headers. Then `message` is the original record.
    is_copy: bool,
    /// True if this dead letter was redriven.
    is_redriven: bool,
    /// How many times its record was redriven before this failure.
    redrives: u32,
    /// The failed record, without the DLQ headers. Partition and offset are those at which it was read. The
    /// timestamp is the dead letter's.
    message: Option<Message>,
    /// Why there is no `message`.
    problem: Option<String>,
}

/// The source of a dead letter, and why its record failed.
#[derive(Debug, Serialize, ToSchema)]
struct LetterSource {
    topic: String,
    partition: i32,
    offset: i64,
    delivery_count: Option<i16>,
    reason: Option<String>,
}

impl LetterFilter {
    pub(super) fn with_redriven(redriven: bool) -> LetterFilter {
        LetterFilter { redriven: Some(redriven), ..LetterFilter::default() }
    }

    /// True if it chooses letters by what they are, and names no page.
    pub(super) fn is_search(&self) -> bool {
        let texts = [&self.query, &self.json_path, &self.source];
        let chooses = texts.iter().any(|it| it.is_some()) || self.from_ms.is_some();
        chooses && self.page.is_none() && self.limit.is_none()
    }

    fn search(&self) -> Result<Option<Search>, ApiError> {
        if self.query.is_none() && self.json_path.is_none() {
            return Ok(None);
        }
        let query = SearchQuery {
            text: self.query.clone().unwrap_or_default(),
            ignores_case: self.case != Some(Case::Exact),
            place: search_in(self.place, self.json_path.as_deref())?,
            json_path: self.json_path.clone(),
            from: None,
        };
        Search::new(&query).map(Some).map_err(|error| ApiError::invalid(error.to_string()))
    }
}

pub(super) fn letter_id(text: &str) -> Result<LetterId, ApiError> {
    text.parse::<LetterId>().map_err(ApiError::invalid)
}

/// Begins a scan of a group's letters, for a user with these rights. Returns them with what the scan needs.
pub(super) async fn scan(
    node: &Node,
    rights: UserRights,
    group: &str,
    (extent, filter): (Extent, &LetterFilter),
) -> Result<(Scan, UserRights), ApiError> {
    let rights =
        rights.with([(Operation::DescribeConfigs, ResourceType::Group, group.to_owned())])?;
    node.within_quota(&rights, ApiKey::Fetch).await?;
    let search = filter.search()?.map(|search| node.schemas.search_decoded(search));
    let cluster = node.client(&rights)?;
    let Some(found) = cluster.dead_letter_topic(group).await? else {
        let message = format!(
            "group '{group}' has no dead-letter topic: its config errors.deadletterqueue.topic.name \
             names one"
        );
        return Err(ApiError::kafka(ErrorCode::ResourceNotFound, message));
    };
    let visible = Visible::of(&rights);
    let rights =
        rights.with(on_topic(Operation::Read, &found.topic)).map_err(|it| visible.error(it))?;
    let permit = rights.rights().cloned().map(|rights| -> Permit {
        Arc::new(move |operation: Operation, topic: &str| rights.current().topic(operation, topic))
    });
    node.known_topic(&rights, found.topic.as_str())?;
    let selection = Selection {
        topic: found.topic,
        extent,
        group: Some(group.to_owned()),
        source: filter.source.as_deref().map(TopicName::new),
        since: filter.from_ms.map(TimestampMs),
        search,
        with_redriven: filter.redriven == Some(true),
    };
    let scan = Scan::begin(&cluster, &node.reading, selection, permit).await?;
    let rights = rights.with(on_topic(Operation::Read, scan.ledger_topic()));
    Ok((scan, rights.map_err(|it| visible.error(it))?))
}

/// Lists or searches the dead letters of a share group.
///
/// If a dead letter has only headers, its original record is read from the source topic.
#[utoipa::path(
    get,
    path = "/api/v1/queues/{id}/letters",
    operation_id = "list_letters",
    tag = "queues",
    params(("id" = String, Path), LetterFilter),
    responses(
        (status = 200, body = LetterPage),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn list(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<String>,
    Params(filter): Params<LetterFilter>,
) -> Result<Json<LetterPage>, ApiError> {
    let limit = filter.limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT);
    let from = filter.page.as_deref().map(letter_id).transpose()?.unwrap_or_default();
    let (mut scan, rights) = scan(&node, rights, &id, (Extent::From(from), &filter)).await?;
    let (mut letters, mut size_bytes, mut schemas) = (Vec::new(), 0, node.schemas.reader());
    let (first, begun) = (scan.position(), node.clock.monotonic());
    while scan.position().is_some() && letters.len() < limit && size_bytes < MAX_PAGE_BYTES {
        if let Some(letter) = scan.step().await? {
            let letter = view(letter, MAX_SHOWN_BYTES, &mut schemas);
            size_bytes += letter.message.as_ref().map_or(0, Message::memory_bytes);
            letters.push(letter);
        }
        // A page that ends where it began would be requested for ever.
        if node.clock.monotonic().since(begun) >= PAGE_TIME && scan.position() != first {
            break;
        }
    }
    mark_transactions(&*node.client(&rights)?, &mut letters).await;
    Ok(Json(LetterPage {
        letters,
        next: scan.position().map(|next| next.to_string()),
        left_offsets: scan.left_offsets(),
        unsearched: scan.unsearched(),
        unreadable: scan.unreadable().iter().map(|it| it.0).collect(),
    }))
}

/// Shows one dead letter, with up to 1 MiB of its key, its value and each header.
#[utoipa::path(
    get,
    path = "/api/v1/queues/{id}/letters/{letter}",
    operation_id = "show_letter",
    tag = "queues",
    params(("id" = String, Path), ("letter" = String, Path, description = "partition:offset")),
    responses(
        (status = 200, body = LetterView),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named((id, letter)): Named<(String, String)>,
) -> Result<Json<LetterView>, ApiError> {
    let (letter, filter) = (letter_id(&letter)?, LetterFilter::default());
    let (scan, rights) = scan(&node, rights, &id, (Extent::One(letter), &filter)).await?;
    let mut letter =
        view(scan.only(letter).await?, MAX_SHOWN_ALONE_BYTES, &mut node.schemas.reader());
    mark_transactions(&*node.client(&rights)?, std::slice::from_mut(&mut letter)).await;
    Ok(Json(letter))
}

/// Marks the letters whose originals are aborted or uncommitted. Their sources may be gone or away, so it does not insist.
async fn mark_transactions(cluster: &Cluster, letters: &mut [LetterView]) {
    let position = |letter: &LetterView| {
        letter
            .source
            .as_ref()
            .map(|it| (TopicPartition::new(&*it.topic, it.partition), Offset(it.offset)))
    };
    let positions: Vec<_> = letters.iter().filter_map(position).collect();
    let withheld = cluster.withheld_now(positions, MARKS_TIME).await;
    for letter in letters {
        let found = position(letter).and_then(|it| *withheld.get(&it)?);
        // A source record is often deleted long before its letter.
        let found = found.filter(|it| *it != Withheld::Unknown);
        if let Some(message) = &mut letter.message {
            message.transaction = found.map(Withheld::name);
        }
    }
}

/// Keeps at most `most` bytes of the key, the value and each header.
fn view(letter: Letter, most: usize, schemas: &mut Reader) -> LetterView {
    let Letter { id, written_at, origin, content, is_copy, is_redriven } = letter;
    let (partition, offset) = match origin.as_ref().filter(|_| !is_copy) {
        Some(origin) => (origin.source.partition, origin.offset),
        None => (id.partition, id.offset),
    };
    let record = |Content { key, value, headers }| ConsumedRecord {
        // A message does not name these two.
        topic: TopicName::new(""),
        leader_epoch: LeaderEpoch::NONE,
        partition,
        offset,
        timestamp: written_at,
        timestamp_kind: TimestampKind::CreateTime,
        key,
        value,
        headers,
    };
    let topic = origin.as_ref().map(|origin| origin.source.topic.to_string()).unwrap_or_default();
    LetterView {
        letter: id.to_string(),
        died_at_ms: written_at.0,
        source: origin.map(|origin| LetterSource {
            topic: origin.source.topic.to_string(),
            partition: origin.source.partition.0,
            offset: origin.offset.0,
            delivery_count: origin.delivery_count,
            reason: origin.reason.map(|reason| reason.chars().take(MAX_REASON).collect()),
        }),
        is_copy,
        is_redriven,
        redrives: content.as_ref().map_or(0, Content::redrive_count),
        problem: content.as_ref().err().map(ToString::to_string),
        message: content
            .ok()
            .map(record)
            .map(|it| Message::of(&it, most).decoded(schemas, &topic, Some(&it))),
    }
}
