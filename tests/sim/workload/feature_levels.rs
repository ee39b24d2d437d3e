//! Raises the level of the metadata whenever all nodes are said to know it, and lowers it again. So
//! nodes of the previous release join, are shut out, and may come back.

use std::time::Duration;

use ottla_metadata::features::{METADATA_VERSION, NEWEST_METADATA_LEVEL, OLDEST_METADATA_LEVEL};
use ottla_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::Surroundings;

/// The longest pause between two attempts, in milliseconds.
const PAUSE_MS: u64 = 600;

/// Lowers the level even if metadata is lost by it.
const UNSAFE_DOWNGRADE: i8 = 3;

/// Raises and lowers the level, again and again until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let name = "raiser";
    let (random, mut client) = (around.random(name), around.client(name));
    while around.trace.now() < until {
        let address = client.any();
        let (level, upgrade_type) = match random.below(3) {
            0 => (OLDEST_METADATA_LEVEL, UNSAFE_DOWNGRADE),
            _ => (NEWEST_METADATA_LEVEL, 1),
        };
        let update = FeatureUpdateKey {
            feature: METADATA_VERSION.into(),
            max_version_level: level,
            upgrade_type,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest {
            timeout_ms: 500,
            feature_updates: vec![update],
            ..Default::default()
        };
        if let Ok(answer) = client.ask(&address, &request).await {
            around.recorder.answered();
            if answer.error_code == 0 {
                around.trace.note(name, format_args!("set {METADATA_VERSION} to {level}"));
            }
        }
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
    }
    Ok(())
}
