//! The selection of topics by a regular expression on the command line.

use anyhow::Context;
use regex::Regex;

/// A list of topics in Kafka's notation: regular expressions that must match the whole name,
/// separated by commas or bars, optionally in quotes.
#[derive(Debug, Clone)]
pub struct TopicFilter(Regex);

impl TopicFilter {
    pub fn new(text: &str) -> anyhow::Result<Self> {
        let expression =
            text.trim().replace(',', "|").replace(' ', "").trim_matches(['"', '\'']).to_owned();
        Regex::new(&format!("^(?:{expression})$"))
            .map(Self)
            .with_context(|| format!("'{text}' is not a regular expression"))
    }

    pub fn matches(&self, topic: &str) -> bool {
        self.0.is_match(topic)
    }
}

/// True if the filter `text` can only match the topic of that name. A dot matches any character.
pub(super) fn is_plain_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || "_-".contains(it))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn topic_regex_must_match_the_whole_name() {
        for (filter, topic, matches) in [
            ("orders", "orders", true),
            ("orders", "orders2", false),
            ("or.*", "orders", true),
            ("orders,payments", "payments", true),
            ("orders | payments", "payments", true),
            ("\"orders\"", "orders", true),
            (".*", "anything", true),
            ("order.s", "order-s", true),
        ] {
            assert_eq!(
                TopicFilter::new(filter).unwrap().matches(topic),
                matches,
                "{filter} {topic}"
            );
        }
        assert!(TopicFilter::new("*").is_err());
        assert_eq!(["eu_orders-2", "eu.orders", "a,b"].map(is_plain_name), [true, false, false]);
    }
}
