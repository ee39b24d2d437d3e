//! Request and response headers. In a flexible version both have tagged fields (version 2 of the
//! request header, version 1 of the response header). The exception is the response to ApiVersions:
//! a client that does not know the version has to be able to read it.

use bytes::Bytes;

use crate::codec::{
    DecodeError, EncodeError, Field, Form, Message, Part, Reader, Request, Str, Writer,
    read_tagged_fields,
};
use crate::{ApiKey, messages};

/// The header of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestHeader {
    /// The API; the client may send any number.
    pub api_key: i16,
    /// The API's version; the client may send any number.
    pub api_version: i16,
    /// Returned in the response.
    pub correlation_id: i32,
    /// The client's name for itself.
    pub client_id: Option<Str>,
}

/// The header's strings have two-byte lengths in all versions.
const PLAIN: Form = Form { version: 0, flexible: false };

/// Reads a request's header. For an unknown API it reads only the fields that all headers share; an
/// unknown later version has the latest known format.
///
/// # Errors
/// The bytes are not a header.
pub fn decode_request_header(reader: &mut Reader) -> Result<RequestHeader, DecodeError> {
    let api_key = reader.i16()?;
    let api_version = reader.i16()?;
    let correlation_id = reader.i32()?;
    let client_id = Field::read(reader, PLAIN)?;
    if ApiKey::from_i16(api_key).is_some_and(|api| api_version >= api.first_flexible()) {
        read_tagged_fields(reader, |_, _| Ok(false))?;
    }
    Ok(RequestHeader { api_key, api_version, correlation_id, client_id })
}

/// Returns a whole request frame: length, header, body.
///
/// # Errors
/// The request does not fit its version.
pub fn encode_request<R: Request>(
    version: i16,
    correlation_id: i32,
    client_id: Option<&str>,
    request: &R,
) -> Result<Vec<Part>, EncodeError> {
    let mut writer = Writer::new();
    R::API.code().write(&mut writer, PLAIN)?;
    version.write(&mut writer, PLAIN)?;
    correlation_id.write(&mut writer, PLAIN)?;
    client_id.map(Str::from).write(&mut writer, PLAIN)?;
    if version >= R::API.first_flexible() {
        writer.unsigned_varint(0);
    }
    request.encode(&mut writer, version)?;
    let length = i32::try_from(writer.len()).map_err(|_| EncodeError::TooLong(writer.len()))?;
    let mut parts = vec![Bytes::copy_from_slice(&length.to_be_bytes()).into()];
    parts.extend(writer.into_parts());
    Ok(parts)
}

/// Appends a response's header.
pub fn encode_response_header(api: ApiKey, version: i16, correlation_id: i32, writer: &mut Writer) {
    writer.put(&correlation_id.to_be_bytes());
    if is_response_header_flexible(api, version) {
        writer.unsigned_varint(0);
    }
}

/// Reads a response's header and returns the correlation id.
pub fn decode_response_header(
    api: ApiKey,
    version: i16,
    reader: &mut Reader,
) -> Result<i32, DecodeError> {
    let correlation_id = reader.i32()?;
    if is_response_header_flexible(api, version) {
        read_tagged_fields(reader, |_, _| Ok(false))?;
    }
    Ok(correlation_id)
}

fn is_response_header_flexible(api: ApiKey, version: i16) -> bool {
    api != ApiKey::ApiVersions && version >= api.first_flexible()
}

/// The response to an ApiVersions request of an unknown version: it has version 0, error 35, and
/// the supported versions from `response` (KIP-511).
///
/// # Errors
/// The response does not fit version 0.
pub fn encode_unsupported_api_versions(
    correlation_id: i32,
    mut response: messages::api_versions::ApiVersionsResponse,
) -> Result<Vec<Part>, EncodeError> {
    response.error_code = UNSUPPORTED_VERSION;
    let mut writer = Writer::new();
    encode_response_header(ApiKey::ApiVersions, 0, correlation_id, &mut writer);
    response.encode(&mut writer, 0)?;
    Ok(writer.into_parts())
}

const UNSUPPORTED_VERSION: i16 = 35;
