//! The feature levels of the cluster (KIP-584). A level is raised only if every node supports it: a
//! node that does not would stop at the new records and messages.

use crate::machine::draft::Draft;
use crate::machine::{
    ControllerRefusal, Decision, FeatureUpdate, FeatureUpdateKind, Reply, Situation,
};
use ottla_metadata::features::{
    self, HALTS_ARE_STORED, KRAFT_LEVEL, KRAFT_VERSION, METADATA_VERSION, MIRROR_VERSION,
    MIRRORS_NEED, REMOTE_VERSION, SHARE_VERSION, STANDBYS_ARE_STORED, level_name, range,
};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_metadata::{FeatureRange, Image, MetadataRecord};
use ottla_types::{BrokerEpoch, ErrorCode, NodeId};

/// Sets levels, all or none, as Kafka does.
pub(super) fn update(
    situation: &Situation<'_>,
    updates: Vec<FeatureUpdate>,
    validate_only: bool,
) -> Decision {
    let mut draft = Draft::default();
    let image = situation.image;
    for update in &updates {
        let level = image.feature_level(&update.name);
        let checked = check_mirrors(image, update, &updates);
        if let Err(reason) = checked.and_then(|()| check(situation, update, level)) {
            let message = format!(
                "The update failed for all features since the following feature had an error: {reason}"
            );
            let refusal = ControllerRefusal::new(ErrorCode::InvalidUpdateVersion, message);
            return Draft::default().reply(Reply::Refused(refusal));
        }
        if !is_in_force(image, update) && !validate_only {
            if update.name == MIRROR_VERSION
                && update.level == 0
                && !image.mirrors.topics.is_empty()
            {
                let (node_id, broker_epoch) = (NodeId::NONE, BrokerEpoch::NONE);
                let next_producer_id = image.next_producer_id_without_mirrors();
                draft.push(MetadataRecord::ProducerIds { node_id, broker_epoch, next_producer_id });
            }
            draft.push(MetadataRecord::Feature { name: update.name.clone(), level: update.level });
        }
    }
    draft.reply(Reply::Done)
}

/// True if the update changes nothing. The level of a feature that is on until it is stored may still
/// change by itself.
fn is_in_force(image: &Image, update: &FeatureUpdate) -> bool {
    update.level == image.feature_level(&update.name)
        && (features::level_until_stored(&update.name).is_none()
            || image.features.contains_key(&update.name))
}

/// Returns the level of [`SHARE_VERSION`], if share groups are on and nothing says so yet.
fn unstored_share_level(image: &Image) -> Option<i16> {
    let is_stored = image.features.contains_key(SHARE_VERSION);
    Some(image.share_version()).filter(|level| !is_stored && *level > 0)
}

/// Returns the level that share groups rely on, if it has yet to be stored.
pub(super) fn share_level_in_use(image: &Image) -> Option<i16> {
    image.topic(SHARE_GROUP_STATE).and_then(|_| unstored_share_level(image))
}

/// Stores the level of share groups, which keeps out nodes without them. Share groups need nothing of
/// a controller: so they do not wait for one that is old or away, and the level follows with a tick.
pub(super) fn store_share_level(situation: &Situation<'_>, draft: &mut Draft) {
    if let Some(level) = unstored_share_level(situation.image)
        && lacking_node(situation, SHARE_VERSION, level).is_none()
    {
        draft.push(MetadataRecord::Feature { name: SHARE_VERSION.to_owned(), level });
    }
}

/// Returns the feature levels of a new cluster.
pub(super) fn initial(situation: &Situation<'_>) -> Vec<(String, i16)> {
    let first_release = features::of_first_release();
    let members = situation.liveness.members.values();
    let known = members.map(|known| known.as_deref().unwrap_or(&first_release));
    features::initial(known).collect()
}

fn check(situation: &Situation<'_>, update: &FeatureUpdate, now: i16) -> Result<(), String> {
    let FeatureUpdate { name, level, kind } = update;
    let invalid =
        |why: String| Err(format!("Invalid update version {level} for feature {name}. {why}"));
    let node = situation.options.node_id;
    if let Some(why) = lacks(&features::shown(), name, *level) {
        // This is the only one of these sentences that Kafka ends with a full stop.
        let stop = if why.ends_with("feature") { "." } else { "" };
        return invalid(format!("Local controller {node} {why}{stop}"));
    }
    if is_in_force(situation.image, update) {
        return Ok(());
    }
    if name == KRAFT_VERSION {
        return invalid(format!(
            "Can't downgrade the version of this feature. The voters of every quorum can change, which is \
             level {KRAFT_LEVEL}."
        ));
    }
    if let Some(why) = lacking_node(situation, name, *level) {
        return invalid(why);
    }
    if *level >= now {
        return Ok(());
    }
    // No kind of downgrade allows it: a node of an earlier release would delete records that are not copied.
    if name == REMOTE_VERSION
        && let Some(topic) = situation.image.tiered_topics().next()
    {
        return invalid(format!(
            "Topic {} is tiered: delete all tiered topics or switch their tiering off first.",
            topic.name
        ));
    }
    let lost = match name.as_str() {
        METADATA_VERSION => situation.image.lost_at(*level),
        MIRROR_VERSION if *level == 0 && !situation.image.mirrors.topics.is_empty() => Some(
            "where the mirrored records of promoted topics end, which tells this cluster's producers \
             from the source's"
                .to_owned(),
        ),
        MIRROR_VERSION if *level < STANDBYS_ARE_STORED && situation.image.mirrors.has_reversed() => {
            Some("which cluster has promoted the reversed topics last".to_owned())
        }
        _ => None,
    };
    match (kind, lost) {
        (FeatureUpdateKind::Upgrade, _) => invalid(
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or \
             unsafe downgrade."
                .to_owned(),
        ),
        (FeatureUpdateKind::SafeDowngrade, Some(lost)) => Err(format!(
            "Refusing to downgrade {name} from {} to {}, as that would lose {lost}. An unsafe downgrade loses it.",
            level_name(name, now),
            level_name(name, *level),
        )),
        (FeatureUpdateKind::SafeDowngrade | FeatureUpdateKind::UnsafeDowngrade, _) => Ok(()),
    }
}

/// Refuses what would leave mirrors without their feature, or that without its metadata level. No kind of
/// downgrade allows it: topics would become writable in the middle of their source's records. Nor may
/// a halt lose its level.
fn check_mirrors(
    image: &Image,
    update: &FeatureUpdate,
    all: &[FeatureUpdate],
) -> Result<(), String> {
    let wanted = |name: &str| {
        let last = all.iter().rfind(|it| it.name == name && it.level != image.feature_level(name));
        last.map_or_else(|| image.feature_level(name), |it| it.level)
    };
    let FeatureUpdate { name, level, .. } = update;
    let why = if name == MIRROR_VERSION && *level == 0 && !image.mirrors.sources.is_empty() {
        "The cluster has mirrors: end them with `ottla mirror stop` first.".to_owned()
    } else if name == MIRROR_VERSION
        && *level < HALTS_ARE_STORED
        && let Some(topic) = image.mirrors.first_diverged()
    {
        format!(
            "The mirror of topic {} is halted, and 0.3.0 would copy on and delete the records that only this \
             cluster has: delete or promote the halted topics first.",
            topic.source_topic
        )
    } else if name == MIRROR_VERSION && *level < STANDBYS_ARE_STORED && image.mirrors.has_standbys()
    {
        "The cluster is a standby, or has reversed topics: promote them first.".to_owned()
    } else if (name == MIRROR_VERSION || name == METADATA_VERSION)
        && wanted(MIRROR_VERSION) > 0
        && wanted(METADATA_VERSION) < MIRRORS_NEED
    {
        let needed = level_name(METADATA_VERSION, MIRRORS_NEED);
        format!("Below {METADATA_VERSION} {needed}, {MIRROR_VERSION} must be disabled.")
    } else {
        return Ok(());
    };
    Err(format!("Invalid update version {level} for feature {name}. {why}"))
}

/// Names the first node that may not support the level, and the mend.
pub(super) fn lacking_node(situation: &Situation<'_>, name: &str, level: i16) -> Option<String> {
    first_lacking(situation, name, level, |_| true)
}

/// The same, for a level that must not wait for a broker that is down: its last registration speaks for it.
pub(super) fn lacking_node_as_registered(
    situation: &Situation<'_>,
    name: &str,
    level: i16,
) -> Option<String> {
    first_lacking(situation, name, level, |member| situation.image.broker(member).is_none())
}

fn first_lacking(
    situation: &Situation<'_>,
    name: &str,
    level: i16,
    must_answer: impl Fn(NodeId) -> bool,
) -> Option<String> {
    for broker in situation.image.brokers.values() {
        if let Some(why) = lacks(&broker.features, name, level) {
            return Some(format!("Broker {} {why}: {MEND}", broker.node_id));
        }
    }
    for (member, known) in &situation.liveness.members {
        let Some(known) = known else {
            if !must_answer(*member) {
                continue;
            }
            return Some(format!(
                "Controller {member} has not answered yet, so it is not known what it supports: start it first"
            ));
        };
        if let Some(why) = lacks(known, name, level) {
            return Some(format!("Controller {member} {why}: {MEND}"));
        }
    }
    None
}

const MEND: &str = "start it with a release that does";

/// Returns the reason why a node with these features does not support the level, in Kafka's words.
fn lacks(known: &[FeatureRange], name: &str, level: i16) -> Option<String> {
    match range(known, name) {
        (0, 0) => Some("does not support this feature".to_owned()),
        (min, max) if level < min || level > max => {
            Some(format!("only supports versions {min}-{max}"))
        }
        _ => None,
    }
}
