//! SaslHandshake (key 17), versions 0-1, and SaslAuthenticate (key 36), versions 0-2, from clients that
//! need not authenticate. Listeners with SASL answer them in `net::secure`, before any handler.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::messages::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};
use ottla_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ottla_types::ErrorCode;

/// Says that the listener has no mechanisms.
pub(crate) struct SaslHandshake;

impl Handler for SaslHandshake {
    type Request = SaslHandshakeRequest;

    async fn handle(
        self: Arc<Self>,
        _: Call<SaslHandshakeRequest>,
    ) -> Outcome<SaslHandshakeResponse> {
        let error_code = ErrorCode::IllegalSaslState.code();
        Outcome::Now(SaslHandshakeResponse { error_code, mechanisms: Vec::new() })
    }
}

/// Says that nobody signs in here.
pub(crate) struct SaslAuthenticate;

impl Handler for SaslAuthenticate {
    type Request = SaslAuthenticateRequest;

    async fn handle(
        self: Arc<Self>,
        _: Call<SaslAuthenticateRequest>,
    ) -> Outcome<SaslAuthenticateResponse> {
        let message = "SaslAuthenticate request received after successful authentication";
        Outcome::Now(SaslAuthenticateResponse {
            error_code: ErrorCode::IllegalSaslState.code(),
            error_message: Some(message.into()),
            ..SaslAuthenticateResponse::default()
        })
    }
}
