//! A dead letter: where its record came from, what that held, and what is sent back.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;

use crate::consumed::ConsumedRecord;
use ottla_record::delay::is_delay_header;
use ottla_record::{Header, Record, Search};
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_types::share::dead_letter::{DELIVERY_COUNT, GROUP, MESSAGE, OFFSET, PARTITION, TOPIC};
use ottla_types::{Offset, PartitionId, TimestampMs, TopicName, TopicPartition};

/// The header in which a record says how often it was sent back.
pub const REDRIVE_COUNT: &str = "ottla.redrive.count";
/// The topic that remembers which letters were sent back has the name of theirs, with this at its end.
pub const LEDGER_SUFFIX: &str = ".ottla-redriven";
const MAX_TOPIC_BYTES: usize = 249;
/// No log gets this far. Headers can say anything, and sums of offsets must not overflow.
const MAX_OFFSET: i64 = 1 << 62;

/// The place of a letter in its topic. It is written `partition:offset`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LetterId {
    pub partition: PartitionId,
    pub offset: Offset,
}

impl fmt::Display for LetterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.partition, self.offset)
    }
}

impl FromStr for LetterId {
    type Err = String;

    fn from_str(text: &str) -> Result<LetterId, String> {
        let id = text.split_once(':').and_then(|(partition, offset)| id_of(partition, offset));
        id.ok_or_else(|| {
            "a dead letter is named by its partition and offset, such as 0:17".to_owned()
        })
    }
}

fn id_of(partition: &str, offset: &str) -> Option<LetterId> {
    Some(LetterId {
        partition: PartitionId(partition.parse().ok().filter(|it| *it >= 0)?),
        offset: Offset(offset.parse().ok().filter(|it| (0..MAX_OFFSET).contains(it))?),
    })
}

/// What Kafka's headers say about the record that died.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    pub source: TopicPartition,
    pub offset: Offset,
    /// The share group that gave it up.
    pub group: String,
    pub delivery_count: Option<i16>,
    pub reason: Option<String>,
}

impl Origin {
    /// Takes the letter's own headers out of `headers`. They are the last of their names: the record may
    /// have been a dead letter before.
    fn take(headers: &mut Vec<Header>) -> Option<Origin> {
        let mut take = |name: &str| {
            let at = headers.iter().rposition(|header| header.key == name.as_bytes())?;
            Some(String::from_utf8_lossy(&headers.remove(at).value?).into_owned())
        };
        let topic = take(TOPIC).filter(|name| (1..=MAX_TOPIC_BYTES).contains(&name.len()))?;
        let LetterId { partition, offset } = id_of(&take(PARTITION)?, &take(OFFSET)?)?;
        Some(Origin {
            source: TopicPartition { topic: TopicName::new(&topic), partition },
            offset,
            group: take(GROUP)?,
            delivery_count: take(DELIVERY_COUNT).and_then(|count| count.parse().ok()),
            reason: take(MESSAGE),
        })
    }
}

/// What a record holds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Content {
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<Header>,
}

impl Content {
    /// Copies the bytes: a slice would keep its whole batch in memory.
    pub(super) fn of(record: &ConsumedRecord) -> Content {
        let copy = |bytes: &Option<Bytes>| bytes.as_deref().map(Bytes::copy_from_slice);
        let header =
            |it: &Header| Header { key: Bytes::copy_from_slice(&it.key), value: copy(&it.value) };
        Content {
            key: copy(&record.key),
            value: copy(&record.value),
            headers: record.headers.iter().map(header).collect(),
        }
    }

    /// The total length of key, value and headers.
    pub fn size_bytes(&self) -> usize {
        let length = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
        let headers = self.headers.iter().map(|it| it.key.len() + length(&it.value));
        length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }

    /// How often this record was sent back before.
    pub fn redrive_count(&self) -> u32 {
        let count = Header::last_value(&self.headers, REDRIVE_COUNT);
        count.and_then(|count| std::str::from_utf8(count).ok()?.parse().ok()).unwrap_or(0)
    }

    fn set(&mut self, header: Header) {
        self.headers.retain(|it| it.key != header.key);
        self.headers.push(header);
    }
}

/// The reason why a letter cannot be shown in full, or is not sent back.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("it is no dead letter: its headers __dlq.errors.* do not say where it came from")]
    NoOrigin,
    #[error("its source is the dead-letter topic itself, so it would go round in a loop")]
    OwnSource,
    #[error("its source '{0}' is an internal topic")]
    Internal(TopicName),
    #[error("its source {0} does not exist any more")]
    NoSource(TopicPartition),
    #[error("its source {0} has no leader now; try again later")]
    Leaderless(TopicPartition),
    #[error("that requires the permission {right} on its source topic '{topic}'")]
    Forbidden { right: &'static str, topic: TopicName },
    #[error(
        "it has only headers, and the original at offset {1} of {0} is gone; with \
         errors.deadletterqueue.copy.record.enable=true a group's dead letters keep a copy"
    )]
    Gone(TopicPartition, Offset),
    #[error(
        "it has only headers, and the record at offset {1} of {0} may be another: its topic was \
         created anew, or it is newer than the dead letter; it can be redriven with a value that you give"
    )]
    Replaced(TopicPartition, Offset),
    #[error(
        "its record has failed again after redrive number {0}; fix the cause, then raise the limit"
    )]
    TooOften(u32),
    #[error("it was redriven before")]
    Redriven,
    #[error(
        "another dead letter of the same record comes first, and the record goes back only once"
    )]
    Duplicate,
    /// By its source, or for a doubt about its original.
    #[error("{0}")]
    Refused(String),
}

/// A record of a dead-letter topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Letter {
    pub id: LetterId,
    pub written_at: TimestampMs,
    /// None if somebody else than a broker wrote this record.
    pub origin: Option<Origin>,
    /// The record that died, without the letter's own headers.
    pub content: Result<Content, Obstacle>,
    /// False if the letter has only headers, so that the content is that of the original.
    pub is_copy: bool,
    /// True if this letter was sent back.
    pub is_redriven: bool,
}

impl Letter {
    /// Reads a letter. If it has only headers, its original counts as gone until it is found.
    pub(super) fn of(record: &ConsumedRecord) -> Letter {
        let mut content = Content::of(record);
        let mut others = content.headers.clone();
        let origin = Origin::take(&mut others);
        if origin.is_some() {
            content.headers = others;
        }
        let content = match &origin {
            Some(origin) if content == Content::default() => {
                Err(Obstacle::Gone(origin.source.clone(), origin.offset))
            }
            _ => Ok(content),
        };
        Letter {
            id: LetterId { partition: record.partition, offset: record.offset },
            written_at: record.timestamp,
            origin,
            is_copy: content.is_ok(),
            content,
            is_redriven: false,
        }
    }

    /// True if `search` finds the record that died. The letter's own headers do not count: every letter
    /// would be found by a word in the name of its topic.
    pub(super) fn is_found_by(&self, search: &Search) -> bool {
        self.content.clone().is_ok_and(|Content { key, value, headers }| {
            let (offset, timestamp) = (self.id.offset, self.written_at);
            search.matches(&Record { offset, timestamp, key, value, headers })
        })
    }

    /// True if the record to send back has something that was read from the source topic.
    pub(super) fn takes_from_source(&self, edit: &Edit) -> bool {
        !self.is_copy && self.content.is_ok() && !edit.replaces_all()
    }

    /// Returns the record to send back, which counts one redrive more. No edit can lower that count.
    /// The record has had its delay, so it gets only one that the edit gives it.
    pub(super) fn outgoing(&self, edit: &Edit, max_redrives: u32) -> Result<Content, Obstacle> {
        let mut content = match &self.content {
            Ok(content) => content.clone(),
            // Who gives a value needs no original.
            Err(Obstacle::Gone(..) | Obstacle::Replaced(..)) if edit.value.is_some() => {
                Content::default()
            }
            Err(obstacle) => return Err(obstacle.clone()),
        };
        let count = content.redrive_count();
        if count >= max_redrives {
            return Err(Obstacle::TooOften(count));
        }
        let mut served = content.headers.clone();
        served.retain(|header| is_delay_header(&header.key) && !edit.set_headers.contains(header));
        edit.apply(&mut content);
        // Not before the edit: one that replaces all headers repeats those that were shown.
        content.headers.retain(|header| !served.contains(header));
        let value = Some((count + 1).to_string().into());
        content.set(Header { key: REDRIVE_COUNT.into(), value });
        Ok(content)
    }

    /// Encodes the key and the value of `content`, if they were edited and `topic` has a schema for them.
    pub(super) fn encoded(
        &self,
        mut content: Content,
        topic: &TopicName,
        schemas: &mut Reader,
        typed: Typed,
    ) -> Result<Content, Obstacle> {
        let original = self.content.as_ref().ok();
        for (part, is_typed, field, before, header) in [
            (
                "key",
                typed.key,
                &mut content.key,
                original.and_then(|it| it.key.as_deref()),
                KEY_HEADER,
            ),
            (
                "value",
                typed.value,
                &mut content.value,
                original.and_then(|it| it.value.as_deref()),
                VALUE_HEADER,
            ),
        ] {
            let Some(text) = field.as_deref().filter(|text| is_typed && Some(*text) != before)
            else {
                continue;
            };
            let header = Header::last_value(&content.headers, header).map(|value| &**value);
            match schemas.replacement(&format!("{topic}-{part}"), before, text, header) {
                Ok(encoded) => *field = encoded.map(Bytes::from).or(field.take()),
                Err(fault) => return Err(Obstacle::Refused(format!("the new {part}: {fault}"))),
            }
        }
        Ok(content)
    }
}

/// The parts of an edit that a person has typed. The others are bytes to send as they are.
#[derive(Debug, Clone, Copy, Default)]
pub struct Typed {
    pub key: bool,
    pub value: bool,
}

/// Changes of a record before it is sent back. What is not named stays.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Edit {
    pub key: Option<Option<Bytes>>,
    pub value: Option<Option<Bytes>>,
    /// Replaces all headers.
    pub headers: Option<Vec<Header>>,
    pub removed_headers: Vec<String>,
    /// Each replaces the headers of its name.
    pub set_headers: Vec<Header>,
}

impl Edit {
    /// True if nothing of the record stays.
    pub(super) fn replaces_all(&self) -> bool {
        self.key.is_some() && self.value.is_some() && self.headers.is_some()
    }

    fn apply(&self, content: &mut Content) {
        if let Some(key) = &self.key {
            content.key.clone_from(key);
        }
        if let Some(value) = &self.value {
            content.value.clone_from(value);
        }
        if let Some(headers) = &self.headers {
            content.headers.clone_from(headers);
        }
        let is_removed = |key: &Bytes| self.removed_headers.iter().any(|it| key == it.as_bytes());
        content.headers.retain(|header| !is_removed(&header.key));
        for header in &self.set_headers {
            content.set(header.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::consumed::TimestampKind;
    use ottla_record::SearchQuery;
    use ottla_types::LeaderEpoch;

    const OWN: &str = "@topic=orders @partition=2 @offset=7 @group=a:b @delivery.count=5";

    /// Reads `name=value` pairs; `@` stands for Kafka's prefix.
    fn headers(text: &str) -> Vec<Header> {
        let header = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap();
            let key = name.replace('@', "__dlq.errors.").into();
            Header { key, value: Some(value.to_owned().into()) }
        };
        text.split_whitespace().map(header).collect()
    }

    fn letter(value: Option<&'static str>, named: &str) -> Letter {
        Letter::of(&ConsumedRecord {
            topic: "dlq.orders".into(),
            partition: PartitionId(0),
            offset: Offset(3),
            leader_epoch: LeaderEpoch(0),
            timestamp: TimestampMs(1),
            timestamp_kind: TimestampKind::CreateTime,
            key: None,
            value: value.map(Bytes::from),
            headers: headers(named),
        })
    }

    fn content(value: Option<&'static str>, named: &str) -> Content {
        Content { key: None, value: value.map(Bytes::from), headers: headers(named) }
    }

    fn gone() -> Obstacle {
        Obstacle::Gone(TopicPartition::new("orders", 2), Offset(7))
    }

    #[test]
    fn given_value_takes_nothing_from_a_source_whose_original_is_gone() {
        let edit = Edit { value: Some(Some("mine".into())), ..Edit::default() };
        let mut letter = letter(None, OWN);
        assert!(!letter.takes_from_source(&edit));
        letter.content = Ok(content(Some("read"), ""));
        assert!(letter.takes_from_source(&edit), "the key and the headers");
    }

    #[test]
    fn letter_is_split_into_origin_and_content() {
        let forged = OWN.replace("=7", "=9223372036854775807");
        for (value, named, offset, expected) in [
            (None, OWN.to_owned(), Some(7), Err(gone())),
            (Some(""), OWN.to_owned(), Some(7), Ok(content(Some(""), ""))),
            (None, format!("trace=1 {OWN}"), Some(7), Ok(content(None, "trace=1"))),
            // The record was a dead letter before.
            (Some("v"), format!("@offset=1 {OWN}"), Some(7), Ok(content(Some("v"), "@offset=1"))),
            (Some("v"), "@topic=t".to_owned(), None, Ok(content(Some("v"), "@topic=t"))),
            (None, forged.clone(), None, Ok(content(None, &forged))),
        ] {
            let letter = letter(value, &named);
            assert_eq!(letter.origin.map(|origin| origin.offset.0), offset, "{named}");
            assert_eq!(letter.content, expected, "{named}");
        }
    }

    #[test]
    fn outgoing_record_is_edited_and_counts_its_redrives() {
        let none = Edit::default;
        let value = || Edit { value: Some(Some("new".into())), ..none() };
        let reset = || Edit { set_headers: headers("ottla.redrive.count=0"), ..none() };
        let swap =
            Edit { removed_headers: vec!["a".into()], set_headers: headers("b=9"), ..none() };
        let cleared = Edit { headers: Some(Vec::new()), ..none() };
        for (was, named, edit, expected) in [
            (Some("v"), "a=1", none(), Ok(("v", "a=1 ottla.redrive.count=1"))),
            (Some("v"), "a=1 b=2 b=3", swap, Ok(("v", "b=9 ottla.redrive.count=1"))),
            (Some("v"), "ottla.redrive.count=x", value(), Ok(("new", "ottla.redrive.count=1"))),
            (Some("v"), "ottla.redrive.count=2", reset(), Ok(("v", "ottla.redrive.count=3"))),
            (Some("v"), "a=1 ottla.redrive.count=2", cleared, Ok(("v", "ottla.redrive.count=3"))),
            (Some("v"), "ottla.redrive.count=3", reset(), Err(Obstacle::TooOften(3))),
            (None, "", none(), Err(gone())),
            (None, "", value(), Ok(("new", "ottla.redrive.count=1"))),
        ] {
            let outgoing = letter(was, &format!("{named} {OWN}")).outgoing(&edit, 3);
            let expected = expected.map(|(value, named)| content(Some(value), named));
            assert_eq!(outgoing, expected, "{named} {edit:?}");
        }
    }

    #[test]
    fn outgoing_record_is_not_delayed_again_unless_the_edit_asks_for_it() {
        let had = "ottla.delay.ms=5 a=1 ottla.deliver.at=7";
        let replacing = |named| Edit { headers: Some(headers(named)), ..Edit::default() };
        let setting = |named| Edit { set_headers: headers(named), ..Edit::default() };
        for (edit, expected) in [
            (Edit::default(), "a=1"),
            (replacing(had), "a=1"),
            (replacing("ottla.delay.ms=9"), "ottla.delay.ms=9"),
            (setting("ottla.delay.ms=5"), "a=1 ottla.delay.ms=5"),
        ] {
            let outgoing = letter(Some("v"), &format!("{had} {OWN}")).outgoing(&edit, 3);
            let expected = content(Some("v"), &format!("{expected} ottla.redrive.count=1"));
            assert_eq!(outgoing, Ok(expected), "{edit:?}");
        }
    }

    #[test]
    fn search_finds_the_record_but_not_the_letters_own_headers() {
        let letter = letter(Some("coffee"), &format!("trace=abc {OWN}"));
        for (text, expected) in [("coffee", true), ("abc", true), ("orders", false)] {
            let query = SearchQuery { text: text.to_owned(), ..Default::default() };
            assert_eq!(letter.is_found_by(&Search::new(&query).unwrap()), expected, "{text}");
        }
    }

    #[test]
    fn letter_id_is_a_partition_and_an_offset() {
        assert_eq!("3:17".parse::<LetterId>().unwrap().to_string(), "3:17");
        for text in ["", "3", "3:", "-1:0", "0:-1", "0:9223372036854775807", "a:b"] {
            assert!(text.parse::<LetterId>().is_err(), "{text}");
        }
    }
}
