//! Changes of mirrors, in words. They are stored as events that nodes of 0.2.0 know, so
//! [`MIRROR_NOTICE`] is stored data, and must stay as it is.

use std::collections::BTreeSet;

use crate::timeline::FEW;
use crate::{Image, Mirror, MirrorRecord, NamePatterns};
use ottla_types::text::first_of;
use ottla_types::{TopicId, TopicName};

/// The beginning of every sentence about a mirror, also of the nodes' notices.
pub const MIRROR_NOTICE: &str = "mirror: ";

/// Describes a change that is not yet made to `before`. New topics have [`new_topics`].
pub(super) fn change(before: &Image, record: &MirrorRecord) -> Option<String> {
    let named = |ids: &[TopicId]| {
        topics(&ids.iter().filter_map(|id| before.topic_name(*id).cloned()).collect())
    };
    let change = match record {
        MirrorRecord::Source(mirror) => source(before, mirror),
        MirrorRecord::SourceRemoved { cluster_id } => {
            format!("stopped, nothing is copied from cluster {cluster_id} any more")
        }
        MirrorRecord::Topic { .. } => return None,
        MirrorRecord::Sealed { topics, is_forced: false, .. } => {
            format!("the promotion of {} has begun", named(topics))
        }
        MirrorRecord::Sealed { topics, is_forced: true, .. } => {
            format!("the promotion of {} is forced, without waiting for the source", named(topics))
        }
        MirrorRecord::Resumed { topics, reason } => {
            format!(
                "the promotion of {} is given up, and mirroring goes on: {reason}",
                named(topics)
            )
        }
        MirrorRecord::Promoted { topics } => {
            let ids: Vec<TopicId> = topics.iter().map(|(id, _)| *id).collect();
            format!("promoted, producers may write to {}", named(&ids))
        }
        MirrorRecord::Standby { cluster_id, kinds } => {
            let names = Vec::from_iter(kinds.iter().map(|it| it.name())).join(", ");
            format!("standby of cluster {cluster_id}, with its {names}")
        }
        MirrorRecord::Reversed { topic_id, truncations, .. } => {
            let known = before.mirrors.truncations(*topic_id);
            let new =
                truncations.iter().filter(|(at, it)| known.and_then(|all| all.get(at)) != Some(it));
            let new = Vec::from_iter(
                new.map(|(at, it)| format!("partition {at} to offset {}", it.offset)),
            );
            match new.is_empty() {
                true => format!("{} is reversed, and read-only", named(&[*topic_id])),
                false => format!("{} is truncated: {}", named(&[*topic_id]), first_of(new, FEW)),
            }
        }
    };
    Some(format!("{MIRROR_NOTICE}{change}"))
}

/// The sentence for all topics that one entry begins to mirror from a source.
pub(super) fn new_topics(cluster_id: &str, names: &BTreeSet<TopicName>) -> String {
    format!("{MIRROR_NOTICE}cluster {cluster_id} is the source of {}", topics(names))
}

fn source(before: &Image, mirror: &Mirror) -> String {
    let Mirror { cluster_id, connection, topics, groups, .. } = mirror;
    let verb = match before.mirrors.sources.get(cluster_id) {
        None => "started",
        Some(known) if known.connection == *connection => "changed",
        Some(_) => "changed, with new settings for the connection",
    };
    let (servers, topics, groups) =
        (&connection.bootstrap_servers, patterns(topics), patterns(groups));
    format!("{verb}, from cluster {cluster_id} at {servers}; topics: {topics}; groups: {groups}")
}

fn patterns(patterns: &NamePatterns) -> String {
    let NamePatterns { included, excluded } = patterns;
    match (included.is_empty(), excluded.is_empty()) {
        (true, _) => "none".to_owned(),
        (false, true) => first_of(included, FEW),
        (false, false) => {
            format!("{} without {}", first_of(included, FEW), first_of(excluded, FEW))
        }
    }
}

fn topics(names: &BTreeSet<TopicName>) -> String {
    match names.len() {
        1 => format!("topic {}", first_of(names, 1)),
        count => format!("{count} topics ({})", first_of(names, 3)),
    }
}
