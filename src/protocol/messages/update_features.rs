//! UpdateFeatures (key 57), versions 0-2 (KIP-584, KIP-778).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Changes the levels of features.
    pub request UpdateFeaturesRequest: ApiKey::UpdateFeatures, (0..=2, flexible 0) => UpdateFeaturesResponse {
        timeout_ms: i32 [0..] = 60_000;
        feature_updates: Vec<FeatureUpdateKey> [0..];
        /// True to only validate the request, without changing anything.
        validate_only: bool [1..];
    }

    /// One feature.
    pub struct FeatureUpdateKey {
        feature: Str [0..];
        /// The new level; below 1: the feature is switched off.
        max_version_level: i16 [0..];
        /// Version 0's form of `upgrade_type`.
        allow_downgrade: bool [0..=0; ignorable];
        /// 1: upgrades only, 2: lossless downgrades, 3: downgrades that may lose data.
        upgrade_type: i8 [1..] = 1;
    }

    /// Either all features were changed, or none.
    pub message UpdateFeaturesResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        results: Vec<UpdatableFeatureResult> [0..=1; ignorable];
    }

    /// One feature's result.
    pub struct UpdatableFeatureResult {
        feature: Str [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
