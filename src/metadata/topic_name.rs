//! The rules for topic names, which are Kafka's, and errors in Kafka's words.

/// The longest name. The directory `<name>-<partition>` must fit a file name.
pub const MAX_LENGTH: usize = 249;

/// The metadata log. No topic may have this name.
pub const CLUSTER_METADATA: &str = "__cluster_metadata";

/// Checks that a topic may have this name.
pub fn validate(name: &str) -> Result<(), String> {
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    let fault = if name.is_empty() {
        "the empty string is not allowed".to_owned()
    } else if name == "." || name == ".." {
        format!("'{name}' is not allowed")
    } else if name.len() > MAX_LENGTH {
        format!("the length of '{name}' is longer than the max allowed length {MAX_LENGTH}")
    } else if !name.chars().all(legal) {
        format!(
            "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
        )
    } else {
        return Ok(());
    };
    Err(format!("Topic name is invalid: {fault}"))
}

/// True if both names give the same metric name: they differ only in `.` and `_`.
pub fn collide(one: &str, other: &str) -> bool {
    let unified = |byte: u8| if byte == b'.' { b'_' } else { byte };
    one.len() == other.len() && one.bytes().map(unified).eq(other.bytes().map(unified))
}

/// True if the name can collide with another.
pub fn may_collide(name: &str) -> bool {
    name.contains(['.', '_'])
}

/// The topic that stores groups and committed offsets.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";

/// The topic that stores transactions.
pub const TRANSACTION_STATE: &str = "__transaction_state";

/// The topic that stores how far share groups are with each partition.
pub const SHARE_GROUP_STATE: &str = "__share_group_state";

/// The topic that lists the objects in remote storage. A topic of this name may also be somebody else's, so
/// only `Topic::is_internal` can tell.
pub const REMOTE_LOG_METADATA: &str = "__remote_log_metadata";

pub use ottla_protocol::own::{AUDIT, GROUP_HISTORY, SCHEMAS};

/// True for a topic that the list of all topics leaves out, because Kafka has no such topic and its
/// tools count them. Requests by name find it.
pub fn is_unlisted(name: &str) -> bool {
    matches!(name, AUDIT | GROUP_HISTORY)
}

/// True if only the brokers use the topic. Clients see it marked as internal.
pub fn is_internal(name: &str) -> bool {
    matches!(name, AUDIT | CONSUMER_OFFSETS | GROUP_HISTORY | TRANSACTION_STATE | SHARE_GROUP_STATE)
}

/// True for the names that brokers need for their own topics. No other cluster's records may come into those.
pub fn is_reserved(name: &str) -> bool {
    is_internal(name) || matches!(name, CLUSTER_METADATA | REMOTE_LOG_METADATA)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn topic_names_are_validated_as_in_kafka() {
        let long = "x".repeat(250);
        for (name, fault) in [
            ("", Some("the empty string is not allowed")),
            (".", Some("'.' is not allowed")),
            ("..", Some("'..' is not allowed")),
            ("a b", Some("'a b' contains one or more characters")),
            ("straße", Some("contains one or more characters")),
            (long.as_str(), Some("is longer than the max allowed length 249")),
            (&long[..249], None),
            ("Orders.v1_a-b", None),
            ("...", None),
        ] {
            match (validate(name), fault) {
                (Ok(()), None) => {}
                (Err(message), Some(fault)) => assert!(message.contains(fault), "{message}"),
                (got, _) => panic!("{name}: {got:?}"),
            }
        }
    }

    #[test]
    fn topic_names_collide_on_dots_and_underscores() {
        assert!(collide("a.b", "a_b") && !collide("a.b", "a-b"));
    }
}
