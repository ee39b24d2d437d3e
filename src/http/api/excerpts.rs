//! Finds the match of a search in a message. If it is outside the part of the message that is
//! shown, an excerpt around it is added.

use regex::bytes::{Regex, RegexBuilder};

use crate::api::content::record_at;
use crate::api::message::{Data, Excerpt, Message};
use crate::api::search_params::{Case, SearchParams, SearchPlace};
use crate::node::Node;
use crate::rights::UserRights;
use ottla_types::TopicName;

/// The bytes to show on each side of the match.
const AROUND_BYTES: usize = 120;

/// The text that was searched for, and the part of the message.
pub(super) struct ExcerptFinder {
    /// None if only a JSON path was given.
    text: Option<Regex>,
    place: SearchPlace,
}

impl ExcerptFinder {
    pub fn new(params: &SearchParams) -> ExcerptFinder {
        let has_path = params.json_path.as_deref().is_some_and(|path| !path.is_empty());
        let text = RegexBuilder::new(&regex::escape(&params.query))
            .case_insensitive(params.case != Some(Case::Exact))
            .build();
        ExcerptFinder {
            text: text.ok().filter(|_| !params.query.is_empty()),
            place: match params.place {
                _ if has_path => SearchPlace::Value,
                place => place.unwrap_or(SearchPlace::Any),
            },
        }
    }

    /// Adds an excerpt to the message if the match is not in the part that is shown.
    pub async fn with_excerpt(
        &self,
        node: &Node,
        rights: &UserRights,
        topic: &TopicName,
        found: Message,
    ) -> Message {
        if !found.is_cut() || self.is_match_shown(&found) {
            return found;
        }
        // If it was deleted meanwhile, the message keeps only its beginning.
        let record = record_at(node, rights, topic, (found.partition, found.offset)).await;
        let excerpt = record.ok().flatten().and_then(|record| {
            let headers = record.headers.iter().filter_map(|it| it.value.as_deref());
            let fields = [("key", record.key.as_deref()), ("value", record.value.as_deref())];
            let fields = fields.into_iter().filter_map(|(of, bytes)| Some((of, bytes?)));
            let mut fields = fields.chain(headers.map(|bytes| ("header", bytes)));
            fields.find_map(|(of, bytes)| self.excerpt(of, bytes)).map(Box::new)
        });
        Message { excerpt, ..found }
    }

    fn is_in(&self, of: &'static str) -> bool {
        match self.place {
            SearchPlace::Any => true,
            SearchPlace::Key => of == "key",
            SearchPlace::Value => of == "value",
            SearchPlace::Header => of == "header",
        }
    }

    fn is_match_shown(&self, message: &Message) -> bool {
        let Some(text) = &self.text else { return true };
        let has = |data: &Data| text.is_match(data.content().0.as_bytes());
        let mut headers = message.headers.iter();
        (self.is_in("key") && message.key.as_ref().is_some_and(has))
            || (self.is_in("value") && message.value.as_ref().is_some_and(has))
            || (self.is_in("header")
                && headers.any(|(name, value)| {
                    text.is_match(name.as_bytes()) || value.as_ref().is_some_and(has)
                }))
    }

    fn excerpt(&self, of: &'static str, bytes: &[u8]) -> Option<Excerpt> {
        let found = self.text.as_ref().filter(|_| self.is_in(of))?.find(bytes)?;
        let is_inside = |at: usize| bytes.get(at).is_some_and(|byte| byte & 0xc0 == 0x80);
        let mut start = found.start().saturating_sub(AROUND_BYTES);
        let mut end = found.end().saturating_add(AROUND_BYTES).min(bytes.len());
        // Do not split characters.
        while start < found.start() && is_inside(start) {
            start += 1;
        }
        while end > found.end() && is_inside(end) {
            end -= 1;
        }
        let text = String::from_utf8_lossy(&bytes[start..end]).into_owned();
        Some(Excerpt { of, at_bytes: start, text })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn excerpt_around_a_match_is_cut_between_characters() {
        let finder = |query: &str, place| {
            ExcerptFinder::new(&SearchParams { query: query.into(), place, ..Default::default() })
        };
        let long = format!("{}Needle{}", "é".repeat(100), "ü".repeat(100));
        let around = format!("{}Needle{}", "é".repeat(60), "ü".repeat(60));
        for (query, place, of, text, expected) in [
            ("needle", None, "value", long.as_str(), Some((80, around.as_str()))),
            ("needle", Some(SearchPlace::Key), "value", &long, None),
            ("needle", None, "value", "xNEEDLE", Some((0, "xNEEDLE"))),
            ("thread", None, "value", &long, None),
            ("", None, "value", &long, None),
        ] {
            let found = finder(query, place).excerpt(of, text.as_bytes());
            let found = found.as_ref().map(|it| (it.at_bytes, it.text.as_str()));
            assert_eq!(found, expected, "{query}");
        }
    }
}
