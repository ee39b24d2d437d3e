//! The feature levels of the cluster (KIP-584). A level is raised only if every node supports it: a
//! node that does not would stop at the new records and messages.

use crate::controller::machine::draft::Draft;
use crate::controller::machine::{
    ControllerRefusal, Decision, FeatureUpdate, FeatureUpdateKind, Reply, Situation,
};
use crate::metadata::features::{self, METADATA_VERSION, level_name, range};
use crate::metadata::{FeatureRange, MetadataRecord};
use crate::types::ErrorCode;

/// Sets levels, all or none, as Kafka does.
pub(super) fn update(
    situation: &Situation<'_>,
    updates: Vec<FeatureUpdate>,
    validate_only: bool,
) -> Decision {
    let mut draft = Draft::default();
    for update in updates {
        let level = situation.image.feature_level(&update.name);
        if let Err(reason) = check(situation, &update, level) {
            let message = format!(
                "The update failed for all features since the following feature had an error: {reason}"
            );
            let refusal = ControllerRefusal::new(ErrorCode::InvalidUpdateVersion, message);
            return Draft::default().reply(Reply::Refused(refusal));
        }
        if update.level != level && !validate_only {
            draft.push(MetadataRecord::Feature { name: update.name, level: update.level });
        }
    }
    draft.reply(Reply::Done)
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
    if let Some(why) = lacks(&features::supported(), name, *level) {
        // This is the only one of these sentences that Kafka ends with a full stop.
        let stop = if why.ends_with("feature") { "." } else { "" };
        return invalid(format!("Local controller {node} {why}{stop}"));
    }
    if *level == now {
        return Ok(());
    }
    for broker in situation.image.brokers.values() {
        if let Some(why) = lacks(&broker.features, name, *level) {
            return invalid(format!("Broker {} {why}: {MEND}", broker.node_id));
        }
    }
    for (member, known) in &situation.liveness.members {
        let Some(known) = known else {
            return invalid(format!(
                "Controller {member} has not answered yet, so it is not known what it supports: start it first"
            ));
        };
        if let Some(why) = lacks(known, name, *level) {
            return invalid(format!("Controller {member} {why}: {MEND}"));
        }
    }
    if *level > now {
        return Ok(());
    }
    let lost = if name == METADATA_VERSION { situation.image.lost_at(*level) } else { None };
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
