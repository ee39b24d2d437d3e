//! Finds the match of a search in a message. If it is outside the part of the message that is
//! shown, an excerpt around it is added.

use crate::api::message::{Data, Excerpt, Message};
use crate::api::search_params::{SearchParams, SearchPlace};
use crate::error::ApiError;
use ottla_client::consumed::ConsumedRecord;
use ottla_record::{Header, Search};
use ottla_schema::Notation;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;

/// The bytes to show on each side of the match.
const AROUND_BYTES: usize = 120;

/// The text that was searched for, and the part of the message.
pub(super) struct ExcerptFinder {
    search: Search,
    /// 0 if only a JSON path was given.
    text_bytes: usize,
    place: SearchPlace,
}

impl ExcerptFinder {
    pub fn new(params: &SearchParams) -> Result<ExcerptFinder, ApiError> {
        let has_path = params.json_path.as_deref().is_some_and(|path| !path.is_empty());
        Ok(ExcerptFinder {
            search: params.compile()?,
            text_bytes: params.query.len(),
            place: match params.place {
                _ if has_path => SearchPlace::Value,
                place => place.unwrap_or(SearchPlace::Any),
            },
        })
    }

    /// The text around the match. Of a field with a schema, that is a part of its readable form.
    pub fn excerpt_of(&self, record: &ConsumedRecord, schemas: &mut Reader) -> Option<Excerpt> {
        let fields = [("key", &record.key, KEY_HEADER), ("value", &record.value, VALUE_HEADER)];
        let in_field = fields.into_iter().find_map(|(of, field, header)| {
            let (field, header) = (field.as_deref()?, Header::last_value(&record.headers, header));
            let decoded = schemas.decode_in(Notation::Readable, field, header.map(|it| &**it));
            self.excerpt(of, decoded.as_ref().map_or(field, |it| it.json.as_bytes()))
        });
        in_field.or_else(|| {
            record.headers.iter().find_map(|it| self.excerpt("header", it.value.as_deref()?))
        })
    }

    fn is_in(&self, of: &'static str) -> bool {
        match self.place {
            SearchPlace::Any => true,
            SearchPlace::Key => of == "key",
            SearchPlace::Value => of == "value",
            SearchPlace::Header => of == "header",
        }
    }

    pub fn is_match_shown(&self, message: &Message) -> bool {
        if self.text_bytes == 0 {
            return true;
        }
        let is_in = |text: &str| self.search.position(text.as_bytes()).is_some();
        let has = |data: &Data| is_in(data.readable().unwrap_or(data.content().0));
        let mut headers = message.headers.iter();
        (self.is_in("key") && message.key.as_ref().is_some_and(has))
            || (self.is_in("value") && message.value.as_ref().is_some_and(has))
            || (self.is_in("header")
                && headers.any(|(name, value)| is_in(name) || value.as_ref().is_some_and(has)))
    }

    fn excerpt(&self, of: &'static str, bytes: &[u8]) -> Option<Excerpt> {
        let at = self.search.position(bytes).filter(|_| self.text_bytes > 0 && self.is_in(of))?;
        let is_inside = |at: usize| bytes.get(at).is_some_and(|byte| byte & 0xc0 == 0x80);
        let mut start = at.saturating_sub(AROUND_BYTES);
        let mut end = (at + self.text_bytes + AROUND_BYTES).min(bytes.len());
        // Do not split characters.
        while start < at && is_inside(start) {
            start += 1;
        }
        while end > at && is_inside(end) {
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
            let json_path = query.is_empty().then(|| "a".to_owned());
            ExcerptFinder::new(&SearchParams {
                query: query.into(),
                place,
                json_path,
                ..Default::default()
            })
            .unwrap()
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
