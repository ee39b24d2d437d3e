//! Subscriptions by regular expression, which the broker matches against topic names.
//!
//! Kafka matches them in the background and rebalances once the result is there. Here they are
//! matched in the same decision. Kafka's limits apply to how often each is matched again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use regex::{Regex, RegexBuilder};

use crate::group::consumer::edit::Edit;
use crate::group::record::GroupRecord;
use crate::group::refusal::GroupRefusal;
use crate::group::stored::ConsumerGroupRegularExpressionValue;
use ottla_metadata::Image;
use ottla_protocol::Str;
use ottla_types::ErrorCode;

/// The shortest time between two matches of an expression. New topics may go unnoticed for so
/// long.
const MIN_REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// The largest compiled expression, in bytes.
const MAX_COMPILED_BYTES: usize = 1 << 20;

/// Handles a member's new expression, after its metadata were recorded. Returns true if the member
/// subscribes to other topics now.
///
/// # Errors
/// `new` is not a valid regular expression.
pub(super) fn update(
    edit: &mut Edit<'_>,
    old: Option<&str>,
    new: Option<&str>,
) -> Result<bool, GroupRefusal> {
    if let Some(new) = new.filter(|new| !edit.group.regexes.contains_key(*new)) {
        let compiled = compile(new)?;
        resolve(edit, new, &compiled);
    }
    let topics = |regex: Option<&str>| {
        let resolved = regex.and_then(|regex| edit.group.regexes.get(regex));
        resolved.map(|resolved| resolved.topics.clone()).unwrap_or_default()
    };
    let changed = topics(old) != topics(new);
    if let Some(old) = old {
        drop_unused(edit, old);
    }
    Ok(changed)
}

/// Removes an expression that no member subscribes by any more.
pub(super) fn drop_unused(edit: &mut Edit<'_>, regex: &str) {
    if edit.group.regexes.contains_key(regex) && !edit.group.has_subscriber(regex) {
        edit.group.soft.regexes_refreshed.remove(regex);
        let (group, regex) = (edit.id.clone(), regex.to_owned());
        edit.record(GroupRecord::Regex { group, regex, value: None });
    }
}

/// Matches a member's expression again if topics were created or deleted, or if its last match is long ago. Returns true
/// if the result has changed. Other expressions wait for their own members, whose ACLs may differ.
pub(super) fn refresh(edit: &mut Edit<'_>, regex: &Arc<str>) -> bool {
    let now = edit.now.monotonic;
    if let Some((at, version)) = edit.group.soft.regexes_refreshed.get(regex) {
        let age = now.since(*at);
        let has_news = *version != edit.names_version && age > MIN_REFRESH_INTERVAL;
        if !has_news && age <= edit.config.regex_refresh_interval {
            return false;
        }
    }
    edit.group.soft.regexes_refreshed.insert(Arc::clone(regex), (now, edit.names_version));
    compile(regex).is_ok_and(|compiled| resolve(edit, regex, &compiled))
}

/// Records the topics that an expression matches. Returns false if they are known already.
fn resolve(edit: &mut Edit<'_>, regex: &str, compiled: &Regex) -> bool {
    let mut topics = matching(compiled, edit.image);
    // As in Kafka, by the ACLs of the member whose heartbeat it is.
    topics.retain(|topic| edit.describable.contains(topic));
    let known = edit.group.regexes.get(regex);
    if known.is_some_and(|known| known.topics.iter().map(|name| &**name).eq(topics.iter().copied()))
    {
        return false;
    }
    let value = ConsumerGroupRegularExpressionValue {
        topics: topics.into_iter().map(Str::from).collect(),
        version: edit.image.version().cast_signed(),
        timestamp: edit.now.wall.0,
    };
    let (group, regex) = (edit.id.clone(), regex.to_owned());
    edit.record(GroupRecord::Regex { group, regex, value: Some(value) });
    true
}

/// The topics whose whole names match, except internal ones.
fn matching<'a>(compiled: &Regex, image: &'a Image) -> BTreeSet<&'a str> {
    let names = image.topics.values().filter(|it| !it.is_internal()).map(|it| it.name.as_str());
    names.filter(|name| compiled.is_match(name)).collect()
}

/// Compiles an expression that has to match whole names.
fn compile(regex: &str) -> Result<Regex, GroupRefusal> {
    let invalid = |error: regex::Error| {
        let message =
            format!("SubscribedTopicRegex `{regex}` is not a valid regular expression: {error}.");
        GroupRefusal::new(ErrorCode::InvalidRegularExpression, message)
    };
    // Compile it alone first: an unbalanced `)` must not close the group that is put around it.
    let limited = |regex: &str| RegexBuilder::new(regex).size_limit(MAX_COMPILED_BYTES).build();
    limited(regex).map_err(invalid)?;
    limited(&format!(r"\A(?:{regex})\z")).map_err(invalid)
}
