//! The capabilities of a node's build, and the check whether two nodes can work together.
//!
//! Each version of the RPC between nodes is supported until the second release after the one that
//! introduced it, so that a cluster can always be upgraded node by node from the previous release.
//! A released version never changes. Where today's messages differ, the older ones stay as separate
//! types, as in [`super::version5`], and are converted as they come in.

use std::collections::BTreeMap;

use imbl::OrdMap;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use ottla_metadata::FeatureRange;
use ottla_metadata::features::{self, first_unknown};
use ottla_types::{DirectoryId, NodeId};

/// A version of the RPC between nodes.
#[derive(Debug)]
pub struct Version {
    pub number: u16,
    /// The release that introduced it; none if it is unreleased, and may still change.
    pub release: Option<&'static str>,
    /// The changes that came with it.
    pub brought: &'static str,
}

/// The versions that this build speaks, oldest first. The first one may be removed in the second
/// release after its own.
pub const VERSIONS: &[Version] = &[
    Version {
        number: 5,
        release: Some("0.1.0"),
        brought: "raft, commands, heartbeats, formation; a node accepts this version and no other",
    },
    Version {
        number: 6,
        release: Some("0.2.0"),
        brought: "nodes tell who they are, what they know, and agree on a version; the levels of features \
                  change; the quorum tells each member's release; voters bear witness for brokers; clients' \
                  commands are carried out once",
    },
    Version {
        number: TAKEOVER,
        release: Some("0.3.0"),
        brought: "a cluster begins with Kafka's metadata; mirrors",
    },
    Version {
        number: AGREED_TIME,
        release: None,
        brought: "nodes agree on the time for retention; an only voter compares its log with the members'; \
                  brokers ask for their last registration, and report their logs of offline partitions, \
                  and how much is left of partial ones; the controller confirms coordinators' leader epochs; \
                  brokers open the connections for their metadata, and report how many brokers they know; \
                  leaders report the halts of mirrored partitions; standbys and restores",
    },
];

/// The only version of release 0.1.0, whose nodes say nothing about their build.
pub const FIRST: u16 = 5;

/// The first version in which nodes tell each other of Kafka's metadata.
pub const TAKEOVER: u16 = 7;

/// The first version with commands about mirrors.
pub const MIRRORS: u16 = 7;

/// The first version in which nodes tell the active controller their time.
pub const AGREED_TIME: u16 = 8;

/// The first version in which members tell an only voter where their logs end.
pub const COMPARED_LOGS: u16 = 8;

/// The first version in which brokers ask for their last registration, to recognise old copies of their disks.
pub const OLD_COPIES: u16 = 8;

/// The first version in which brokers report their logs of every offline partition, for an unclean election.
pub const OFFLINE_LOGS: u16 = 8;

/// The first version in which brokers report how much is left of a log whose first segments are lost.
pub const PARTIAL_LOGS: u16 = 8;

/// The first version in which the active controller confirms the leader epochs of coordinators.
pub const CONFIRMED_EPOCHS: u16 = 8;

/// The first version in which brokers open the connections on which controllers send them requests.
pub const REVERSE_CONNECTIONS: u16 = 8;

/// The first version in which brokers report how many brokers they know.
pub const KNOWN_BROKERS: u16 = 8;

/// The first version in which leaders report that mirrored partitions have diverged.
pub const MIRROR_HALTS: u16 = 8;

/// The first version with standbys, reversed mirrors and restores.
pub const DISASTER_RECOVERY: u16 = 8;

/// A node's description of its build, sent to every node that it meets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// Only for messages to people.
    pub release: String,
    /// The oldest version of the RPC between nodes that it speaks.
    pub oldest: u16,
    /// The newest version that it speaks.
    pub newest: u16,
    /// The feature levels that it supports.
    pub features: Vec<FeatureRange>,
}

impl Build {
    /// Returns the description of this build.
    pub fn this() -> Build {
        Build {
            release: env!("CARGO_PKG_VERSION").to_owned(),
            oldest: VERSIONS.first().map_or(FIRST, |version| version.number),
            newest: VERSIONS.last().map_or(FIRST, |version| version.number),
            features: features::supported(),
        }
    }

    /// Returns the description of release 0.1.0.
    pub fn first_release() -> Build {
        Build {
            release: "0.1.0".to_owned(),
            oldest: FIRST,
            newest: FIRST,
            features: features::of_first_release(),
        }
    }

    /// True if nodes of this build describe it when they connect.
    pub fn is_announced(&self) -> bool {
        self.newest > FIRST
    }

    /// Returns the version in which `us`, a node of this build, speaks with `them`.
    ///
    /// # Errors
    /// There is no common version, or `them` does not support the cluster's feature levels. The
    /// error is a sentence for both sides.
    pub fn agree(
        &self,
        us: NodeId,
        (them, theirs): (NodeId, &Build),
        levels: &OrdMap<String, i16>,
    ) -> Result<u16, String> {
        let version = self.newest.min(theirs.newest);
        if version < self.oldest.max(theirs.oldest) {
            let ((old, older), (new, newer)) = match self.newest < theirs.newest {
                true => ((us, self), (them, theirs)),
                false => ((them, theirs), (us, self)),
            };
            return Err(format!(
                "node {old} runs Ottla {}, which is too old to work with node {new}, which runs Ottla {}: they \
                 speak versions {} and {} of the RPC between nodes. Upgrade node {old} to a release in between \
                 first",
                older.release,
                newer.release,
                older.spoken(),
                newer.spoken(),
            ));
        }
        // A node would stop at metadata that it does not know.
        match theirs.first_unknown(levels) {
            Some(unknown) => Err(format!("node {them} {unknown}")),
            None => Ok(version),
        }
    }

    /// Returns a sentence on the first of the cluster's features that the build does not support at
    /// its level.
    pub fn first_unknown(&self, levels: &OrdMap<String, i16>) -> Option<String> {
        let unknown = first_unknown(&self.features, levels)?;
        let release = &self.release;
        Some(format!(
            "runs Ottla {release}, which {unknown}: start it with a release that knows it"
        ))
    }

    fn spoken(&self) -> String {
        match self.newest - self.oldest.min(self.newest) {
            0 => self.newest.to_string(),
            _ => format!("{} to {}", self.oldest, self.newest),
        }
    }
}

/// The builds of the nodes that this one has met, by their metadata directories.
#[derive(Debug)]
pub struct Builds {
    this: Build,
    /// Each node's build, and whether it can be a voter.
    met: Mutex<BTreeMap<DirectoryId, (Build, bool)>>,
}

impl Builds {
    /// Creates the record of a node of that build, which has met no other yet.
    pub fn of(this: Build) -> Builds {
        Builds { this, met: Mutex::default() }
    }

    pub fn this(&self) -> &Build {
        &self.this
    }

    /// Records what a node has reported.
    pub fn note(&self, directory: DirectoryId, build: &Build, is_controller: bool) {
        let mut met = self.met.lock();
        let known = met.get(&directory).map(|(build, role)| (build, *role));
        if known != Some((build, is_controller)) {
            met.insert(directory, (build.clone(), is_controller));
        }
    }

    /// True if the node has said that it can be a voter.
    pub fn is_controller(&self, directory: DirectoryId) -> bool {
        self.met.lock().get(&directory).is_some_and(|(_, is_controller)| *is_controller)
    }

    /// True if the node was met, and asks voters to vouch for it: those of release 0.1.0 do not.
    pub fn asks_witnesses(&self, directory: DirectoryId) -> bool {
        self.met.lock().get(&directory).is_some_and(|(build, _)| build.newest > FIRST)
    }

    /// Returns the node's build as of the last meeting.
    pub fn met(&self, directory: DirectoryId) -> Option<Build> {
        self.met.lock().get(&directory).map(|(build, _)| build.clone())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_metadata::features::METADATA_VERSION;

    fn speaks(oldest: u16, newest: u16) -> Build {
        Build { release: format!("{newest}.0"), oldest, newest, ..Build::this() }
    }

    fn agree(ours: &Build, theirs: &Build, level: i16) -> Result<u16, String> {
        let levels = OrdMap::from_iter([(METADATA_VERSION.to_owned(), level)]);
        ours.agree(NodeId(1), (NodeId(2), theirs), &levels)
    }

    #[test]
    fn two_nodes_speak_the_newest_version_that_both_know() {
        for (ours, theirs, agreed) in [
            (Build::this(), Build::this(), 8),
            (Build::this(), speaks(5, 7), 7),
            (Build::this(), speaks(5, 6), 6),
            (Build::this(), Build::first_release(), 5),
            (Build::first_release(), Build::this(), 5),
            (speaks(5, 6), speaks(6, 9), 6),
            (speaks(7, 9), speaks(5, 8), 8),
        ] {
            assert_eq!(agree(&ours, &theirs, 30), Ok(agreed), "{ours:?} {theirs:?}");
        }
    }

    #[test]
    fn version_mismatch_names_the_older_node_on_both_sides() {
        let (old, new) = (speaks(5, 6), speaks(7, 9));
        let error = agree(&old, &new, 30).unwrap_err();
        assert!(error.starts_with("node 1 runs Ottla 6.0, which is too old"), "{error}");
        assert!(error.contains("versions 5 to 6 and 7 to 9"), "{error}");
        let error = agree(&new, &old, 30).unwrap_err();
        assert!(error.starts_with("node 2 runs Ottla 6.0, which is too old"), "{error}");
        let error = agree(&Build::this(), &Build::first_release(), 33).unwrap_err();
        assert!(
            error.starts_with("node 2 runs Ottla 0.1.0, which knows metadata.version only"),
            "{error}"
        );
    }

    #[test]
    fn versions_follow_each_other_and_only_the_last_may_be_unreleased() {
        for pair in VERSIONS.windows(2) {
            assert_eq!(pair[0].number + 1, pair[1].number);
            assert!(pair[0].release.is_some() && !pair[0].brought.is_empty());
        }
        // Version 5 may be removed two releases after 0.1.0, and this line with it.
        assert_eq!(VERSIONS[0].number, FIRST);
    }
}
