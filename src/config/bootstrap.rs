//! The keys that say what a new cluster begins with: its id, users and topics.

use super::review::Review;
use ottla_metadata::topic_name;
use ottla_security::sasl::scram_user::{Backslash, ScramUser};
use ottla_topic_config as topic_config;

const CLUSTER_ID: &str = "cluster.id";
const USERS: &str = "ottla.bootstrap.scram.users";
const TOPICS: &str = "ottla.bootstrap.topics";

/// Every response with metadata carries the id.
const MAX_CLUSTER_ID_BYTES: usize = 255;
/// The controller creates no more at once.
const MAX_PARTITIONS: i32 = 10_000;

/// What a new cluster begins with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootstrapConfig {
    /// `cluster.id`
    pub cluster_id: Option<String>,
    /// `ottla.bootstrap.scram.users`
    pub users: Vec<ScramUser>,
    /// `ottla.bootstrap.topics`
    pub topics: Vec<BootstrapTopic>,
}

/// A topic that is created at a start, unless it exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootstrapTopic {
    pub name: String,
    pub partitions: i32,
    pub replicas: i16,
    pub cleanup_policy: Option<String>,
}

/// Checks that a new cluster can have this id.
///
/// # Errors
/// The reason why not.
pub fn check_cluster_id(id: &str) -> Result<(), String> {
    // `meta.properties` has the id on one line, and spaces around it are lost there.
    if id.len() > MAX_CLUSTER_ID_BYTES || id.contains(char::is_control) || id.trim() != id {
        return Err(format!(
            "a cluster's id is printable text of at most {MAX_CLUSTER_ID_BYTES} bytes; \
             `ottla storage random-uuid` prints one"
        ));
    }
    Ok(())
}

pub(super) fn read(review: &mut Review<'_>) -> BootstrapConfig {
    let values = review.values;
    let cluster_id = values.explicit(CLUSTER_ID);
    if let Some(Err(why)) = cluster_id.map(check_cluster_id) {
        review.unreadable(CLUSTER_ID, [format!("{CLUSTER_ID}: {why}")]);
    }
    let users = ScramUser::read_all(values.get(USERS).unwrap_or_default(), Backslash::Escapes);
    let users = users.unwrap_or_else(|why| {
        review.unreadable(USERS, [format!("{USERS}: {why}")]);
        Vec::new()
    });
    let mut topics: Vec<BootstrapTopic> = Vec::new();
    for item in items(&values.list(TOPICS)) {
        match topic(&item) {
            Ok(topic) if topics.contains(&topic) => {}
            Ok(topic) if topics.iter().any(|other| other.name == topic.name) => {
                review.wrong(&[TOPICS], format!("{TOPICS} has {} twice: remove one", topic.name));
            }
            Ok(topic) => topics.push(topic),
            Err(why) => review.wrong(&[TOPICS], format!("{TOPICS}: '{item}': {why}")),
        }
    }
    BootstrapConfig { cluster_id: cluster_id.map(str::to_owned), users, topics }
}

/// Joins what the comma of the policy `compact,delete` has split.
fn items(parts: &[&str]) -> Vec<String> {
    let mut items: Vec<String> = Vec::new();
    for part in parts {
        let is_policy = matches!(*part, "compact" | "delete");
        match items.last_mut().filter(|last| is_policy && last.matches(':').count() == 3) {
            Some(last) => *last = format!("{last},{part}"),
            None => items.push((*part).to_owned()),
        }
    }
    items
}

fn topic(item: &str) -> Result<BootstrapTopic, String> {
    let parts: Vec<&str> = item.split(':').map(str::trim).collect();
    let (name, partitions, replicas, policy) = match parts[..] {
        [name, partitions, replicas] | [name, partitions, replicas, ""] => {
            (name, partitions, replicas, None)
        }
        [name, partitions, replicas, policy] => (name, partitions, replicas, Some(policy)),
        _ => {
            return Err("write name:partitions:replicas, as orders:3:1 or users:1:1:compact".into());
        }
    };
    topic_name::validate(name)?;
    if topic_name::is_internal(name) || name == topic_name::CLUSTER_METADATA {
        return Err("the cluster creates this topic by itself: remove it".into());
    }
    let partitions = partitions.parse().ok().filter(|count| (1..=MAX_PARTITIONS).contains(count));
    let partitions = partitions
        .ok_or_else(|| format!("the partitions must be a number from 1 to {MAX_PARTITIONS}"))?;
    let replicas = replicas.parse::<i16>().ok().filter(|count| *count > 0);
    let replicas =
        replicas.ok_or_else(|| format!("the replicas must be a number from 1 to {}", i16::MAX))?;
    if policy.is_some() {
        topic_config::validate([("cleanup.policy", policy)])?;
    }
    let cleanup_policy = policy.map(str::to_owned);
    Ok(BootstrapTopic { name: name.to_owned(), partitions, replicas, cleanup_policy })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn bootstrap_keys_are_read() {
        let text = "cluster.id=my cluster, ü\n\
                    ottla.bootstrap.scram.users=SCRAM-SHA-256=[name=ada,password=\"hush,\"]\n\
                    ottla.bootstrap.topics=a:3:2, b:1:1:compact,delete,c:1:1:compact,a:3:2,\n";
        let config = Review::of(text, read).unwrap();
        assert_eq!(config.cluster_id.as_deref(), Some("my cluster, ü"));
        assert_eq!(config.users[0].name, "ada");
        assert!(!format!("{config:?}").contains("hush"));
        let topics = config.topics.iter();
        let topics: Vec<_> = topics
            .map(|it| (it.name.as_str(), it.partitions, it.replicas, it.cleanup_policy.as_deref()))
            .collect();
        let both = Some("compact,delete");
        assert_eq!(topics, [("a", 3, 2, None), ("b", 1, 1, both), ("c", 1, 1, Some("compact"))]);
    }

    #[test]
    fn bad_bootstrap_values_are_faults() {
        for (key, value, says) in [
            (CLUSTER_ID, "a\\nb", "printable text"),
            (CLUSTER_ID, &"x".repeat(256), "at most 255 bytes"),
            (USERS, "SCRAM-SHA-256=[password=hush]", "user 1: You must supply 'name'"),
            (TOPICS, "orders", "'orders': write name:partitions:replicas"),
            (TOPICS, "a b:1:1", "Topic name is invalid"),
            (TOPICS, "a:0:1", "partitions must be"),
            (TOPICS, "a:1:x", "replicas must be"),
            (TOPICS, "a:1:1:compat", "cleanup.policy"),
            (TOPICS, "a:1:1,a:2:1", "has a twice"),
            (TOPICS, "__consumer_offsets:1:1", "by itself"),
        ] {
            let error = Review::of(&format!("{key}={value}"), read).unwrap_err().to_string();
            assert!(error.starts_with(key) && error.contains(says), "{value}: {error}");
            assert!(!error.contains("hush"), "{error}");
        }
    }
}
