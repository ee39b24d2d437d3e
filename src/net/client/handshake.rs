//! Finds out the versions that a broker supports. A broker that does not know our version of
//! ApiVersions answers in version 0 with UNSUPPORTED_VERSION and the versions that it knows; then
//! it is asked again (KIP-511).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::client::{ClientError, Connection};
use ottla_protocol::codec::{DecodeError, Message, Reader, Request};
use ottla_protocol::header::decode_response_header;
use ottla_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ottla_types::ErrorCode;

const API: ottla_protocol::ApiKey = ApiVersionsRequest::API;

/// By this name Ottla's own clients, those of its nodes too, make themselves known.
pub const SOFTWARE_NAME: &str = "ottla";

/// With a later version most brokers would have to be asked twice.
const REQUEST_VERSION: i16 = 4;

/// The first version that names the expected broker.
const EXPECTING_VERSION: i16 = 5;

/// Returns the versions that the broker supports, by API key.
pub async fn versions(
    connection: &Connection,
) -> Result<BTreeMap<i16, RangeInclusive<i16>>, ClientError> {
    let expects = connection.options.expected_broker.is_some();
    let first = if expects { EXPECTING_VERSION } else { REQUEST_VERSION };
    let mut response = request_versions(connection, first).await?;
    if response.error_code == ErrorCode::RebootstrapRequired.code() {
        let reason = "another broker answers there: look at DNS and advertised.listeners";
        let address = connection.address().clone();
        return Err(ClientError::NotAdmitted { address, reason: reason.to_owned() });
    }
    if response.error_code == ErrorCode::UnsupportedVersion.code() {
        let theirs = response.api_keys.iter().find(|row| row.api_key == API.code());
        // Brokers before 2.4 do not list their versions; all of them know version 0.
        let version = theirs.map_or(0, |row| row.max_version.clamp(0, REQUEST_VERSION));
        response = request_versions(connection, version).await?;
    }
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        let reason = "it does not let this node act for a user: add the node's own principal to \
                      super.users there";
        let address = connection.address().clone();
        return Err(ClientError::NotAdmitted { address, reason: reason.to_owned() });
    }
    if response.error_code != ErrorCode::None.code() {
        let name = ErrorCode::from_code(response.error_code).map_or("an error", ErrorCode::name);
        let reason = format!("it refused to tell its versions: {name} ({})", response.error_code);
        return Err(ClientError::Closed { address: connection.address().clone(), reason });
    }
    let rows = response.api_keys.iter();
    Ok(rows.map(|row| (row.api_key, row.min_version..=row.max_version)).collect())
}

/// Tells a broker whose versions are known who opens another connection: it treats Ottla's own
/// clients differently.
pub fn introduce(connection: &Connection) {
    if let Ok(version) = connection.version_of::<ApiVersionsRequest>()
        && let Ok(slot) = Arc::clone(&connection.slots).try_acquire_owned()
    {
        // If this cannot be sent, the next request cannot either, and that one has a caller.
        drop(connection.begin(version.min(REQUEST_VERSION), &first_request(connection), slot));
    }
}

/// The request in which a client of Ottla says what it is.
pub fn introduction() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: SOFTWARE_NAME.into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    }
}

/// Also says for whom the connection is used.
fn first_request(connection: &Connection) -> ApiVersionsRequest {
    let mut request = introduction();
    if let Some((cluster_id, node_id)) = &connection.options.expected_broker {
        (request.cluster_id, request.node_id) = (Some((&**cluster_id).into()), node_id.0);
    }
    if let Some(requester) = &connection.shared.caller.requester {
        requester.claim_in(&mut request);
    }
    request
}

async fn request_versions(
    connection: &Connection,
    version: i16,
) -> Result<ApiVersionsResponse, ClientError> {
    let slot = Arc::clone(&connection.slots).acquire_owned().await;
    let slot = slot.map_err(|_| connection.shared.ended())?;
    let frame = connection.begin(version, &first_request(connection), slot)?.await?;
    read(Reader::new(frame), version).map_err(|error| ClientError::Malformed {
        address: connection.address().clone(),
        reason: format!("an ApiVersions response of version {version}: {error}"),
    })
}

fn read(mut reader: Reader, version: i16) -> Result<ApiVersionsResponse, DecodeError> {
    decode_response_header(API, version, &mut reader)?;
    let error_code = reader.clone().i16()?;
    let refused = error_code == ErrorCode::UnsupportedVersion.code();
    ApiVersionsResponse::decode(&mut reader, if refused { 0 } else { version })
}
