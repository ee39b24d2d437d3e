//! AlterMirrors (key 10007), version 0, Ottla's own and not advertised: starts or reverses a mirror, promotes its
//! topics, or stops it. A promotion that has begun goes on even if nobody asks for it any more.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::machine::ControllerRefusal;
use ottla_mirror::MirrorDriver;
use ottla_net::server::RequestContext;
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, AlterMirrorsResponse, COMPARE, PROMOTE, REVERSE, REVERSE_STANDBY, START,
    START_STANDBY, STOP, TRUNCATE, USERS,
};
use ottla_tiering::Tiering;
use ottla_types::ErrorCode;

pub(crate) struct AlterMirrors {
    pub driver: Arc<MirrorDriver>,
    pub tiering: Option<Arc<Tiering>>,
}

impl AlterMirrors {
    /// A response without tails tells the client that the reversal is finished. So it is once no restore can undo it.
    async fn reverse(
        &self,
        request: &AlterMirrorsRequest,
        context: &RequestContext,
    ) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        let response = self.driver.start(request, context).await?;
        if let Some(tiering) = &self.tiering
            && !request.validate_only
            && response.tails.is_empty()
        {
            let written = tiering.await_truncations_in_manifest().await;
            written.map_err(|reason| ControllerRefusal::new(ErrorCode::InvalidRequest, reason))?;
        }
        Ok(response)
    }
}

impl Handler for AlterMirrors {
    type Request = AlterMirrorsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterMirrorsRequest>,
    ) -> Outcome<AlterMirrorsResponse> {
        let Call { request, context, .. } = call;
        // In turn, so that one client opens no more than one set of connections to a source.
        Outcome::in_turn(async move {
            let outcome = match request.action {
                START | START_STANDBY => self.driver.start(&request, &context).await,
                REVERSE | REVERSE_STANDBY => self.reverse(&request, &context).await,
                TRUNCATE => self.driver.truncate(&request, &context).await,
                USERS => self.driver.users(),
                PROMOTE => self.driver.promote(&request, &context).await,
                STOP => self.driver.stop(&request, &context).await,
                COMPARE => self.driver.compare(&request).await,
                other => {
                    let message =
                        format!("this broker does not know the action {other} on mirrors");
                    Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message))
                }
            };
            outcome.unwrap_or_else(|refusal| {
                let (error_code, error_message) = code_and_message(Err(refusal));
                AlterMirrorsResponse { error_code, error_message, ..Default::default() }
            })
        })
    }
}
