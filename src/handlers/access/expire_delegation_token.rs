//! ExpireDelegationToken (key 40), versions 1 and 2.

use std::sync::Arc;
use std::time::Duration;

use super::tokens::Tokens;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::messages::expire_delegation_token::{
    ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
};

pub(crate) struct ExpireDelegationToken(pub Arc<Tokens>);

impl Handler for ExpireDelegationToken {
    type Request = ExpireDelegationTokenRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ExpireDelegationTokenRequest>,
    ) -> Outcome<ExpireDelegationTokenResponse> {
        Outcome::later(async move {
            let lasts = u64::try_from(call.request.expiry_time_period_ms).ok();
            let lasts = lasts.map(Duration::from_millis);
            let changed = self.0.change(&call.request.hmac, lasts, &call.context).await;
            ExpireDelegationTokenResponse {
                error_code: changed.err().map_or(0, |code| code.code()),
                expiry_timestamp_ms: changed.unwrap_or(-1),
                throttle_time_ms: 0,
            }
        })
    }
}
