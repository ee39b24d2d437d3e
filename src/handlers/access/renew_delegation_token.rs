//! RenewDelegationToken (key 39), versions 1 and 2.

use std::sync::Arc;
use std::time::Duration;

use super::tokens::Tokens;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::messages::renew_delegation_token::{
    RenewDelegationTokenRequest, RenewDelegationTokenResponse,
};

pub(crate) struct RenewDelegationToken(pub Arc<Tokens>);

impl Handler for RenewDelegationToken {
    type Request = RenewDelegationTokenRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<RenewDelegationTokenRequest>,
    ) -> Outcome<RenewDelegationTokenResponse> {
        Outcome::later(async move {
            let most = self.0.delegation.as_ref().map_or(Duration::MAX, |it| it.config.lasts);
            let requested_ms =
                u64::try_from(call.request.renew_period_ms).ok().filter(|ms| *ms > 0);
            let lasts = requested_ms.map_or(most, |ms| Duration::from_millis(ms).min(most));
            let changed = self.0.change(&call.request.hmac, Some(lasts), &call.context).await;
            RenewDelegationTokenResponse {
                error_code: changed.err().map_or(0, |code| code.code()),
                expiry_timestamp_ms: changed.unwrap_or(-1),
                throttle_time_ms: 0,
            }
        })
    }
}
