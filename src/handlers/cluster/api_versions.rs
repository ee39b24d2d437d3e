//! ApiVersions (key 18), versions 0-5: the APIs of this listener, as in the dispatch table.
//!
//! A request of an unknown version is answered in version 0 with UNSUPPORTED_VERSION and the table,
//! so that the client can choose a lower one (KIP-511). The service does that before it decodes the
//! request.
//!
//! Nodes also say in it for whom they use the connection: see [`Requester`].

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_metadata::MetadataSource;
use ottla_metadata::features::{OWN, shown};
use ottla_net::client::SOFTWARE_NAME;
use ottla_net::requester::Requester;
use ottla_net::server::ClientSoftware;
use ottla_protocol::ApiKey;
use ottla_protocol::messages::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use ottla_types::{ErrorCode, NodeId};

/// The first version in which a feature's lowest level may be 0. Kafka's clients of 3.3 to 3.7 cannot
/// read such a feature, so older versions leave it out (KAFKA-17011).
const LOWEST_LEVEL_MAY_BE_0: i16 = 4;

pub struct ApiVersions {
    /// The served APIs, in the order of their keys.
    pub served: Vec<(ApiKey, RangeInclusive<i16>)>,
    pub node_id: NodeId,
    /// Has the finalised features.
    pub metadata: Arc<dyn MetadataSource>,
    /// Returns the metadata's age if it may be out of date.
    pub old: OldMetadata,
}

pub(crate) type OldMetadata = Box<dyn Fn() -> Option<Duration> + Send + Sync>;

impl Handler for ApiVersions {
    type Request = ApiVersionsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ApiVersionsRequest>,
    ) -> Outcome<ApiVersionsResponse> {
        let ApiVersionsRequest { client_software_name, client_software_version, .. } =
            &call.request;
        let mut response = self.response(call.version);
        if call.version >= 3 {
            // A client that asks again names the same software.
            let _ = call.context.client_software.set(ClientSoftware {
                name: client_software_name.to_string(),
                version: client_software_version.to_string(),
            });
        }
        let is_legal = is_software(client_software_name) && is_software(client_software_version);
        if call.version >= 3 && !is_legal {
            response = ApiVersionsResponse {
                error_code: ErrorCode::InvalidRequest.code(),
                ..Default::default()
            };
        }
        response.serves_standbys = *call.request.client_software_name == *SOFTWARE_NAME;
        if self.is_elsewhere(&call.request) {
            response = ApiVersionsResponse {
                error_code: ErrorCode::RebootstrapRequired.code(),
                ..Default::default()
            };
        }
        let Ok(claim) = Requester::claimed_by(&call.request) else {
            return Outcome::Close("the address of a forwarded user is no IP address".to_owned());
        };
        // The service checks the claim. This only tells a node early, and in words, that it will fail.
        let is_refused = matches!(claim, Some(Requester::User { .. }))
            && call.rights.is_some_and(|rights| !rights.is_node(&call.context));
        if is_refused {
            let (principal, peer) = (&call.context.principal, call.context.peer);
            tracing::warn!(
                "{principal:?} at {peer} may not act for other users; if it is a node, add it to super.users"
            );
            response.error_code = ErrorCode::ClusterAuthorizationFailed.code();
        }
        if claim.is_some_and(|claim| *call.context.requester.get_or_init(|| claim.clone()) != claim)
        {
            return Outcome::Close("a connection cannot change its user".to_owned());
        }
        Outcome::Now(response)
    }
}

impl ApiVersions {
    /// True if the client has reached another cluster or node than it meant to (KIP-1242): an
    /// address may have changed hands.
    fn is_elsewhere(&self, request: &ApiVersionsRequest) -> bool {
        let image = self.metadata.image();
        let cluster = request.cluster_id.as_deref();
        let is_other = |meant: &str| image.cluster_id.as_deref().is_some_and(|own| own != meant);
        cluster.is_some_and(is_other) || (request.node_id >= 0 && request.node_id != self.node_id.0)
    }

    /// Returns all APIs that are served here, and the features that clients of `version` can read.
    pub fn response(&self, version: i16) -> ApiVersionsResponse {
        let api_keys = self.served.iter().map(|(api, versions)| ApiVersion {
            api_key: *api as i16,
            min_version: *versions.start(),
            max_version: *versions.end(),
        });
        let image = self.metadata.image();
        let finalized = image.feature_levels().map(|(name, level)| FinalizedFeatureKey {
            name: name.into(),
            max_version_level: level,
            min_version_level: level,
        });
        // Kafka's tests and people's scripts compare the list, so a feature of Ottla's own shows once it is on.
        let readable = shown()
            .into_iter()
            .filter(|feature| {
                !OWN.contains(&feature.name.as_str()) || image.feature_level(&feature.name) > 0
            })
            .filter(|feature| feature.min > 0 || version >= LOWEST_LEVEL_MAY_BE_0);
        let supported = readable.map(|feature| SupportedFeatureKey {
            name: feature.name.into(),
            min_version: feature.min,
            max_version: feature.max,
        });
        ApiVersionsResponse {
            error_code: ErrorCode::None.code(),
            api_keys: api_keys.collect(),
            supported_features: supported.collect(),
            finalized_features_epoch: i64::try_from(image.version()).unwrap_or(i64::MAX),
            finalized_features: finalized.collect(),
            metadata_age_ms: (self.old)()
                .map_or(-1, |age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX)),
            ..Default::default()
        }
    }
}

/// KIP-511: letters, digits, `.` and `-`, beginning and ending with a letter or digit.
fn is_software(name: &str) -> bool {
    let bytes = name.as_bytes();
    let ends = [bytes.first(), bytes.last()];
    ends.iter().all(|end| end.is_some_and(u8::is_ascii_alphanumeric))
        && bytes.iter().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-'))
}

#[cfg(test)]
mod tests {
    use super::is_software;

    #[test]
    fn software_names_follow_kip_511() {
        for name in ["apache-kafka-java", "librdkafka", "4.1.0", "a", "v2.3-rc1"] {
            assert!(is_software(name), "{name}");
        }
        for name in ["", "-a", "a-", "a b", ".1", "naïve"] {
            assert!(!is_software(name), "{name}");
        }
    }
}
