//! Which topics may be tiered, and the feature that comes with the first.

use std::collections::BTreeMap;

use crate::machine::draft::Draft;
use crate::machine::features::lacking_node;
use crate::machine::{ControllerRefusal, Situation};
use ottla_metadata::features::{REMOTE_VERSION, has_remote_store};
use ottla_metadata::topic_name::{self, REMOTE_LOG_METADATA, SCHEMAS};
use ottla_metadata::{ConfigResource, MetadataRecord};
use ottla_topic_config::{is_tiered, validate_tiering};
use ottla_types::ErrorCode;

type Configs = BTreeMap<String, String>;

/// Checks a topic's change from `now`, which is empty for a new topic, to `next`.
pub(super) fn check(
    situation: &Situation<'_>,
    topic: &str,
    now: &Configs,
    next: &Configs,
) -> Result<(), ControllerRefusal> {
    let allowed = match (is_tiered(now), is_tiered(next)) {
        (false, false) => return Ok(()),
        (false, true) => may_begin(situation, topic),
        (true, _) => Ok(()),
    };
    allowed
        .and_then(|()| validate_tiering(now, next, &broker_defaults(situation)))
        .map_err(|message| ControllerRefusal::new(ErrorCode::InvalidConfig, message))
}

fn may_begin(situation: &Situation<'_>, topic: &str) -> Result<(), String> {
    let image = situation.image;
    // Any broker may come to hold a replica, and each may have to delete objects as a coordinator.
    if let Some(broker) = image.brokers.values().find(|it| !has_remote_store(&it.features)) {
        return Err(format!(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured \
             with remote log storage. Start every broker with ottla.remote.storage.url: broker {} \
             has no store.",
            broker.node_id
        ));
    }
    if topic_name::is_internal(topic) || [SCHEMAS, REMOTE_LOG_METADATA].contains(&topic) {
        return Err(format!("Remote log storage is unsupported for the internal topic {topic}."));
    }
    let is_on = image.feature_level(REMOTE_VERSION) > 0;
    match lacking_node(situation, REMOTE_VERSION, 1).filter(|_| !is_on) {
        Some(why) => Err(format!("Tiered topics need {REMOTE_VERSION} on every node. {why}.")),
        None => Ok(()),
    }
}

/// The defaults of topics as this node has them: its file, then what was set for all brokers, then
/// what was set for itself.
fn broker_defaults(situation: &Situation<'_>) -> Configs {
    let mut defaults = situation.options.broker_defaults.clone();
    let own = ConfigResource::Broker(situation.options.node_id);
    for resource in [ConfigResource::DefaultBroker, own] {
        let set = situation.image.config(&resource).into_iter().flat_map(|set| set.iter());
        defaults.extend(set.map(|(key, value)| (key.clone(), value.clone())));
    }
    defaults
}

/// Switches the feature on, unless it is on. It goes before the records of a tiered topic.
pub(super) fn store_level(situation: &Situation<'_>, draft: &mut Draft) {
    if situation.image.feature_level(REMOTE_VERSION) == 0 {
        draft.push(MetadataRecord::Feature { name: REMOTE_VERSION.to_owned(), level: 1 });
    }
}
