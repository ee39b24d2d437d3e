//! UpdateFeatures (key 57), versions 0-2: all features get their new levels, or none does. Up to
//! version 1 the answer has a result for each feature, which is the same for all.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::machine::{
    Command, ControllerRefusal, FeatureUpdate, FeatureUpdateKind, Reply,
};
use ottla_metadata::Image;
use ottla_node::controller_link::{ControllerLink, timeout};
use ottla_protocol::messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use ottla_types::ErrorCode;

pub(crate) struct UpdateFeatures {
    pub link: Arc<ControllerLink>,
}

impl Handler for UpdateFeatures {
    type Request = UpdateFeaturesRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<UpdateFeaturesRequest>,
    ) -> Outcome<UpdateFeaturesResponse> {
        let Call { context, version, request, .. } = call;
        Outcome::later(async move {
            let wait = timeout(request.timeout_ms);
            let updates: Result<Vec<_>, _> =
                request.feature_updates.iter().map(|update| read(version, update)).collect();
            let result = match updates {
                Err(refusal) => Err(refusal),
                Ok(updates) => {
                    let validate_only = request.validate_only;
                    let command = Command::UpdateFeatures { updates, validate_only };
                    match self.link.submit(command, &context, wait).await {
                        Ok(Reply::Done) => {
                            if !validate_only {
                                self.link.await_image(wait, |image| is_done(&request, image)).await;
                            }
                            Ok(())
                        }
                        Ok(Reply::Refused(refusal)) => Err(refusal),
                        Ok(_) => Err(ErrorCode::UnknownServerError.into()),
                        Err(ErrorCode::UnsupportedVersion) => Err(ControllerRefusal::new(
                            ErrorCode::UnsupportedVersion,
                            "The active controller runs a release that cannot change features: upgrade it first.",
                        )),
                        Err(error) => Err(error.into()),
                    }
                }
            };
            response(&request, result)
        })
    }
}

fn read(version: i16, update: &FeatureUpdateKey) -> Result<FeatureUpdate, ControllerRefusal> {
    let kind = match (version, update.allow_downgrade, update.upgrade_type) {
        (0, false, _) | (1.., _, 1) => FeatureUpdateKind::Upgrade,
        (0, true, _) | (1.., _, 2) => FeatureUpdateKind::SafeDowngrade,
        (1.., _, 3) => FeatureUpdateKind::UnsafeDowngrade,
        (.., other) => {
            let message = format!("{other} is no type of upgrade: there are 1, 2 and 3");
            return Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message));
        }
    };
    let (name, level) = (update.feature.to_string(), update.max_version_level.max(0));
    Ok(FeatureUpdate { name, level, kind })
}

fn is_done(request: &UpdateFeaturesRequest, image: &Image) -> bool {
    request
        .feature_updates
        .iter()
        .all(|update| image.feature_level(&update.feature) == update.max_version_level.max(0))
}

fn response(
    request: &UpdateFeaturesRequest,
    result: Result<(), ControllerRefusal>,
) -> UpdateFeaturesResponse {
    let (error_code, error_message) = code_and_message(result);
    let results = request.feature_updates.iter().map(|update| UpdatableFeatureResult {
        feature: update.feature.clone(),
        error_code,
        error_message: error_message.clone(),
    });
    UpdateFeaturesResponse {
        throttle_time_ms: 0,
        error_code,
        results: results.collect(),
        error_message,
    }
}
