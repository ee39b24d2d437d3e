//! How the subject of a schema follows from its topic and its record, by Confluent's names.

/// A rule for subjects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SubjectStrategy {
    /// `<topic>-value`: all records of a topic have one schema that evolves.
    #[default]
    Topic,
    /// The record's name: its schema is the same in all topics.
    Record,
    /// `<topic>-<record's name>`: a topic may have records of several kinds.
    TopicRecord,
}

impl SubjectStrategy {
    /// The names in configurations: classes of Confluent's serializers.
    pub const NAMES: &[&str] = &[
        "io.confluent.kafka.serializers.subject.TopicNameStrategy",
        "io.confluent.kafka.serializers.subject.RecordNameStrategy",
        "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
    ];

    /// The strategy with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        let strategies = [Self::Topic, Self::Record, Self::TopicRecord];
        Self::NAMES.iter().zip(strategies).find(|(known, _)| **known == name).map(|it| it.1)
    }

    /// The subject for a part of a topic's records, `key` or `value`. None if it needs the name of
    /// the record, and that has none.
    #[must_use]
    pub fn subject(
        self,
        topic: &str,
        part: &str,
        record_name: impl FnOnce() -> Option<String>,
    ) -> Option<String> {
        match self {
            Self::Topic => Some(format!("{topic}-{part}")),
            Self::Record => record_name(),
            Self::TopicRecord => record_name().map(|name| format!("{topic}-{name}")),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn each_subject_name_strategy_derives_its_subject() {
        let subjects = |record_name: Option<&str>| {
            let names = SubjectStrategy::NAMES.iter();
            let strategies = names.map(|name| SubjectStrategy::from_name(name).unwrap());
            let name = || record_name.map(str::to_owned);
            strategies.map(|it| it.subject("orders", "value", name)).collect::<Vec<_>>()
        };
        let some = |text: &str| Some(text.to_owned());
        let named = [some("orders-value"), some("shop.Order"), some("orders-shop.Order")];
        assert_eq!(subjects(Some("shop.Order")), named);
        assert_eq!(subjects(None), [some("orders-value"), None, None]);
        assert_eq!(SubjectStrategy::from_name("TopicNameStrategy"), None);
    }
}
