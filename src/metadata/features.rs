//! The features of a cluster (KIP-584): the levels that this build supports, and Kafka's names for
//! them. Anything newer than the last release waits until the whole cluster is at its level.

use std::fmt;

use imbl::OrdMap;

use crate::FeatureRange;

/// The version of the metadata records and of the protocol between nodes.
pub const METADATA_VERSION: &str = "metadata.version";

/// The level of release 0.1.0, supported by every build since: Kafka's 4.3-IV0.
pub const OLDEST_METADATA_LEVEL: i16 = 30;

/// The first level at which the timeline has events about features: Kafka's 4.4-IV0.
pub const FEATURE_EVENTS_ARE_STORED: i16 = 31;

/// The first level that has a cause for full disks: Kafka's 4.4-IV2.
pub const DISK_FULL_CAUSE_IS_STORED: i16 = 33;

/// The first level that has a cause for moved replicas: Kafka's 4.4-IV2.
pub const REASSIGNED_CAUSE_IS_STORED: i16 = 33;

/// The first level with ACLs, credentials and quotas: Kafka's 4.4-IV2.
pub const ACCESS_IS_STORED: i16 = 33;

/// The first level at which log directories can be cordoned: Kafka's 4.4-IV2.
pub const CORDONS_ARE_STORED: i16 = 33;

/// The first level at which clusters balance and heal themselves: Kafka's 4.4-IV2.
pub const BALANCE_IS_STORED: i16 = 33;

/// The newest level: Kafka's 4.4-IV2.
pub const NEWEST_METADATA_LEVEL: i16 = 33;

/// The group protocols. Level 1 has the consumer protocol (KIP-848).
pub const GROUP_VERSION: &str = "group.version";

/// Eligible leaders outside the ISR (KIP-966), from level 1 on.
pub const ELIGIBLE_LEADER_REPLICAS: &str = "eligible.leader.replicas.version";

/// The protocol of transactions. From level 2 on clients have a new epoch for each (KIP-890).
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// Share groups (KIP-932), from level 1 on. Until it is stored, its level is the highest that all
/// brokers support, and the first share group stores it: so queues need no step by anybody, and a cluster
/// without them takes nodes of release 0.2.0.
pub const SHARE_VERSION: &str = "share.version";

/// The first level of [`SHARE_VERSION`] with dead-letter topics (KIP-1191).
pub const DEAD_LETTERS_ARE_ON: i16 = 2;

/// The newest level of [`SHARE_VERSION`].
pub const NEWEST_SHARE_LEVEL: i16 = 2;

/// Streams groups (KIP-1071), at level 1. It is on until it is stored, as [`SHARE_VERSION`] is, and the
/// first streams group stores it.
pub const STREAMS_VERSION: &str = "streams.version";

/// The features that need no step by anybody, with their newest levels. Until one is stored, it is at the
/// highest level that all brokers support.
const ON_UNTIL_STORED: [(&str, i16); 2] =
    [(SHARE_VERSION, NEWEST_SHARE_LEVEL), (STREAMS_VERSION, 1)];

/// Kafka's level for a quorum whose voters can change (KIP-853). Every quorum of Ottla's can, so this is
/// always at [`KRAFT_LEVEL`]. As in Kafka, no record stores it: it keeps no node out.
pub const KRAFT_VERSION: &str = "kraft.version";

/// The level of [`KRAFT_VERSION`].
pub const KRAFT_LEVEL: i16 = 1;

/// Mirrors of other clusters. It is Ottla's own, and off until the first mirror is started: so a cluster
/// without mirrors takes nodes of release 0.2.0.
pub const MIRROR_VERSION: &str = "ottla.mirror.version";

/// The metadata level that [`MIRROR_VERSION`] needs, for the sentences in the timeline.
pub const MIRRORS_NEED: i16 = 33;

/// The first level of [`MIRROR_VERSION`] with stored halts. The first halt sets it, which keeps out nodes of 0.3.0.
pub const HALTS_ARE_STORED: i16 = 2;

/// The first level of [`MIRROR_VERSION`] with standbys and reversed topics.
pub const STANDBYS_ARE_STORED: i16 = 2;

/// Tiered storage. It is Ottla's own, and off until the first topic is tiered: so a cluster without
/// such topics takes nodes of release 0.2.0, which would take records in the store for deleted ones.
pub const REMOTE_VERSION: &str = "ottla.remote.version";

/// The first level of [`REMOTE_VERSION`] with restored partitions. A restore sets it, which keeps out nodes of 0.3.0.
pub const RESTORES_ARE_STORED: i16 = 2;

/// The features that Kafka lacks.
pub const OWN: [&str; 2] = [MIRROR_VERSION, REMOTE_VERSION];

/// No feature of the cluster, and never set. A broker lists it in its registration if it has a store for
/// tiered topics, so that controllers need not be configured for that.
const REMOTE_STORE: &str = "ottla.remote.store";

/// No feature of the cluster either. A broker lists it if it applies the ACLs of a user for whom a node
/// acts. Release 0.3.0 takes such requests for the node's own.
const FORWARDED_USERS: &str = "ottla.forwarded.users";

/// Nor is this one. A broker lists it if it sends and serves ConfirmLeadership, which 0.3.0 does not. The controller
/// keeps [`known_brokers`] as its highest level: 0.3.0 would drop a new field of the registration.
const CONFIRM_LEADERSHIP: &str = "ottla.confirm.leadership";

/// Nor is this one. A broker lists it if it locks records under leases, and serves AcknowledgeReceipts. 0.3.0 does not.
const SHARE_LEASES: &str = "ottla.share.leases";

/// The supported metadata levels, with Kafka's names for them.
const METADATA_LEVELS: [(i16, &str); 4] =
    [(30, "4.3-IV0"), (31, "4.4-IV0"), (32, "4.4-IV1"), (33, "4.4-IV2")];

/// Every feature, with the levels that this build supports.
pub fn supported() -> Vec<FeatureRange> {
    let own = vec![
        feature(MIRROR_VERSION, 0, HALTS_ARE_STORED),
        feature(REMOTE_VERSION, 0, RESTORES_ARE_STORED),
    ];
    [of_kafka(), on_until_stored(), own].concat()
}

/// The features that clients are shown, and may name: [`supported`] and [`KRAFT_VERSION`].
pub fn shown() -> Vec<FeatureRange> {
    [supported(), vec![feature(KRAFT_VERSION, 0, KRAFT_LEVEL)]].concat()
}

/// What a broker with a store for tiered topics adds to the features of its registration.
pub fn of_remote_store() -> FeatureRange {
    feature(REMOTE_STORE, 0, 1)
}

/// True if a broker that has registered with these features has a store for tiered topics.
pub fn has_remote_store(known: &[FeatureRange]) -> bool {
    range(known, REMOTE_STORE).1 > 0
}

/// What a broker with an authorizer adds to the features of its registration.
pub fn of_forwarded_users() -> FeatureRange {
    feature(FORWARDED_USERS, 0, 1)
}

/// True if a broker that has registered with these features authorizes the users for whom nodes act.
pub fn knows_forwarded_users(known: &[FeatureRange]) -> bool {
    range(known, FORWARDED_USERS).1 > 0
}

/// What a broker that knows leases adds to the features of its registration.
pub fn of_share_leases() -> FeatureRange {
    feature(SHARE_LEASES, 0, 1)
}

pub fn knows_share_leases(known: &[FeatureRange]) -> bool {
    range(known, SHARE_LEASES).1 > 0
}

/// What a broker that knows ConfirmLeadership adds to the features of its registration.
pub fn of_confirm_leadership() -> FeatureRange {
    feature(CONFIRM_LEADERSHIP, 0, 1)
}

pub fn knows_confirm_leadership(known: &[FeatureRange]) -> bool {
    known_brokers(known) > 0
}

/// The number of registered brokers that a broker has shown to know (rule `revocation`); 0 for one of 0.3.0.
pub fn known_brokers(known: &[FeatureRange]) -> usize {
    range(known, CONFIRM_LEADERSHIP).1.try_into().unwrap_or(0)
}

/// Returns a broker's features with that number of [`known_brokers`]. Those of 0.3.0 stay as they are.
pub fn with_known_brokers(known: &[FeatureRange], count: usize) -> Vec<FeatureRange> {
    let mut features = known.to_vec();
    if let Some(it) = features.iter_mut().find(|it| it.name == CONFIRM_LEADERSHIP) {
        it.max = count.max(1).try_into().unwrap_or(i16::MAX);
    }
    features
}

/// The levels of [`SHARE_VERSION`] and [`STREAMS_VERSION`].
pub fn on_until_stored() -> Vec<FeatureRange> {
    ON_UNTIL_STORED.map(|(name, newest)| feature(name, 0, newest)).to_vec()
}

/// The newest level of a feature that is on until it is stored; `None` for any other feature.
pub fn level_until_stored(name: &str) -> Option<i16> {
    ON_UNTIL_STORED.iter().find(|(known, _)| *known == name).map(|(_, newest)| *newest)
}

/// The supported features that Kafka has too, but for [`on_until_stored`]. A cluster begins with them in
/// this order: once `metadata.version` is set, any other change is an event.
pub fn of_kafka() -> Vec<FeatureRange> {
    vec![
        feature(ELIGIBLE_LEADER_REPLICAS, 0, 1),
        feature(GROUP_VERSION, 0, 1),
        feature(TRANSACTION_VERSION, 0, 2),
        feature(METADATA_VERSION, OLDEST_METADATA_LEVEL, NEWEST_METADATA_LEVEL),
    ]
}

/// The features of release 0.1.0.
pub fn of_first_release() -> Vec<FeatureRange> {
    vec![
        feature(GROUP_VERSION, 1, 1),
        feature(METADATA_VERSION, OLDEST_METADATA_LEVEL, OLDEST_METADATA_LEVEL),
    ]
}

fn feature(name: &str, min: i16, max: i16) -> FeatureRange {
    FeatureRange { name: name.to_owned(), min, max }
}

/// The level of a feature that was never set: the behaviour of every build before it could be set.
pub fn unset_level(name: &str) -> i16 {
    match name {
        METADATA_VERSION => OLDEST_METADATA_LEVEL,
        GROUP_VERSION | ELIGIBLE_LEADER_REPLICAS => 1,
        _ => 0,
    }
}

/// The features of a new cluster: the highest levels that all its nodes support. A feature that
/// some node does not know stays unset.
pub fn initial<'a>(
    nodes: impl Iterator<Item = &'a [FeatureRange]> + Clone,
) -> impl Iterator<Item = (String, i16)> {
    of_kafka().into_iter().filter_map(move |feature| {
        let known = nodes.clone().map(|ranges| range(ranges, &feature.name).1);
        let level = known.fold(feature.max, i16::min);
        (level >= feature.min.max(1)).then_some((feature.name, level))
    })
}

/// The lowest and the highest level of a feature that a node supports; (0, 0) if it does not know
/// the feature.
pub fn range(known: &[FeatureRange], name: &str) -> (i16, i16) {
    let found = known.iter().find(|feature| feature.name == name);
    found.map_or((0, 0), |feature| (feature.min, feature.max))
}

/// A feature whose level in the cluster a node does not support.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unknown<'a> {
    pub name: &'a str,
    /// The cluster's level.
    pub level: i16,
    /// The lowest level that the node supports.
    pub min: i16,
    /// The highest level that the node supports; 0 if it does not know the feature.
    pub max: i16,
}

/// The first feature that keeps a node out of a cluster with those levels.
pub fn first_unknown<'a>(
    known: &[FeatureRange],
    levels: &'a OrdMap<String, i16>,
) -> Option<Unknown<'a>> {
    levels.iter().find_map(|(name, &level)| {
        let (min, max) = range(known, name);
        // A node that does not know a feature acts as if it had never been set.
        let is_known = if max == 0 {
            level == 0 && unset_level(name) == 0
        } else {
            (min..=max).contains(&level)
        };
        (!is_known).then_some(Unknown { name, level, min, max })
    })
}

/// A level as people read it. Metadata levels have Kafka's names.
pub fn level_name(feature: &str, level: i16) -> String {
    let names = METADATA_LEVELS.iter().find(|(number, _)| *number == level);
    match names {
        Some((_, name)) if feature == METADATA_VERSION => (*name).to_owned(),
        _ => level.to_string(),
    }
}

/// The metadata level with that name of Kafka's (`4.4-IV0`), or the last one of that release
/// (`4.4`).
pub fn metadata_level(name: &str) -> Option<i16> {
    let is_meant = |known: &str| {
        known == name || known.split_once("-IV").is_some_and(|(release, _)| release == name)
    };
    METADATA_LEVELS.iter().rev().find(|(_, known)| is_meant(known)).map(|(number, _)| *number)
}

/// The names that [`metadata_level`] accepts.
pub fn metadata_level_names() -> impl Iterator<Item = &'static str> {
    METADATA_LEVELS.iter().map(|(_, name)| *name)
}

impl fmt::Display for Unknown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Unknown { name, level, min, max } = *self;
        let named = |level| level_name(name, level);
        if max == 0 {
            write!(f, "does not know {name}")?;
        } else if level > max {
            write!(f, "knows {name} only up to {}", named(max))?;
        } else {
            write!(f, "knows {name} only from {} on", named(min))?;
        }
        write!(f, ", and this cluster is at {}", named(level))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_version_levels_have_kafkas_names() {
        for (name, level) in [
            ("4.3", Some(30)),
            ("4.3-IV0", Some(30)),
            ("4.4-IV0", Some(31)),
            ("4.4", Some(33)),
            ("4", None),
            ("", None),
            ("33", None),
        ] {
            assert_eq!(metadata_level(name), level, "{name}");
        }
        assert_eq!(level_name(METADATA_VERSION, 33), "4.4-IV2");
        assert_eq!(level_name(METADATA_VERSION, 99), "99");
        assert_eq!(level_name(GROUP_VERSION, 1), "1");
        let numbers: Vec<i16> = METADATA_LEVELS.iter().map(|(number, _)| *number).collect();
        assert_eq!(numbers, (OLDEST_METADATA_LEVEL..=NEWEST_METADATA_LEVEL).collect::<Vec<_>>());
    }

    /// A cluster may be at any level of an earlier release when its first node is upgraded.
    #[test]
    fn released_feature_levels_stay_supported_and_unchanged() {
        let second_release = vec![
            feature(ELIGIBLE_LEADER_REPLICAS, 0, 1),
            feature(GROUP_VERSION, 0, 1),
            feature(TRANSACTION_VERSION, 0, 2),
            feature(METADATA_VERSION, 30, 33),
        ];
        let third_release = vec![
            feature("share.version", 0, 2),
            feature("streams.version", 0, 1),
            feature("ottla.mirror.version", 0, 1),
            feature("ottla.remote.version", 0, 1),
        ];
        for released in [of_first_release(), second_release, third_release].concat() {
            let (min, max) = range(&supported(), &released.name);
            assert!(min <= released.min && released.max <= max, "{released:?}");
        }
        let levels = [(30, "4.3-IV0"), (31, "4.4-IV0"), (32, "4.4-IV1"), (33, "4.4-IV2")];
        assert_eq!(METADATA_LEVELS[..4], levels);
        let first_levels =
            [FEATURE_EVENTS_ARE_STORED, DISK_FULL_CAUSE_IS_STORED, REASSIGNED_CAUSE_IS_STORED];
        assert_eq!(first_levels, [31, 33, 33]);
        assert_eq!([ACCESS_IS_STORED, CORDONS_ARE_STORED, BALANCE_IS_STORED], [33, 33, 33]);
    }

    #[test]
    fn initial_feature_levels_are_the_highest_that_all_nodes_support() {
        let (new, old) = (supported(), of_first_release());
        let level = |nodes: &[&[FeatureRange]]| {
            initial(nodes.iter().copied()).find(|(name, _)| name == METADATA_VERSION)
        };
        assert_eq!(level(&[]).map(|(_, level)| level), Some(33));
        assert_eq!(level(&[&new, &new]).map(|(_, level)| level), Some(33));
        assert_eq!(level(&[&new, &old]).map(|(_, level)| level), Some(30));
        assert_eq!(level(&[&[]]), None, "a feature that one does not know is off");
    }

    #[test]
    fn unsupported_feature_level_is_named_in_the_message() {
        let levels = OrdMap::from_iter([(METADATA_VERSION.to_owned(), 33_i16)]);
        assert_eq!(first_unknown(&supported(), &levels), None);
        let old = of_first_release();
        let says = first_unknown(&old, &levels).map(|unknown| unknown.to_string());
        let expected = "knows metadata.version only up to 4.3-IV0, and this cluster is at 4.4-IV2";
        assert_eq!(says.as_deref(), Some(expected));
        let says = first_unknown(&[], &levels).map(|unknown| unknown.to_string());
        assert!(says.is_some_and(|says| says.starts_with("does not know metadata.version")));
        let off = OrdMap::from_iter([(ELIGIBLE_LEADER_REPLICAS.to_owned(), 0_i16)]);
        assert_eq!(first_unknown(&supported(), &off), None);
        let says = first_unknown(&old, &off).map(|unknown| unknown.to_string());
        let expected = "does not know eligible.leader.replicas.version, and this cluster is at 0";
        assert_eq!(says.as_deref(), Some(expected), "it would go on with eligible leaders");
        let newer = [FeatureRange { name: METADATA_VERSION.to_owned(), min: 34, max: 40 }];
        let says = first_unknown(&newer, &levels).map(|unknown| unknown.to_string());
        assert!(says.is_some_and(|says| says.contains("only from 34 on")));
    }
}
