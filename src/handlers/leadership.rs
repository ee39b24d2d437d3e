//! Holds back responses that only the present leader or coordinator may give. While it is in doubt
//! whether this broker still is that, they wait. If it is not, the connection is closed, and the
//! client asks who leads now.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use crate::dispatch::DispatchRow;
use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_net::server::{Begins, Handled, ServiceResponse};
use ottla_types::Monotonic;

/// The pause between two checks while it is in doubt.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns the same rows, answered only while no other broker can answer in the place of `broker`.
pub(super) fn while_leading(
    broker: &Arc<BrokerLifecycle>,
    rows: Vec<DispatchRow>,
) -> Vec<DispatchRow> {
    rows.into_iter().map(|row| checking_leadership(row, broker)).collect()
}

fn checking_leadership(mut row: DispatchRow, broker: &Arc<BrokerLifecycle>) -> DispatchRow {
    let (run, broker) = (row.run, Arc::clone(broker));
    row.run = Arc::new(move |context, header, body, bounds| {
        let received_at = broker.now();
        let (handled, broker) = (run(context, header, body, bounds), Arc::clone(&broker));
        async move {
            match handled.await {
                Handled::Now(answer) if broker.may_answer(received_at) == Some(true) => {
                    Handled::Now(answer)
                }
                Handled::Now(answer) => Handled::Later(
                    once_confirmed(answer, received_at, broker).boxed(),
                    Begins::Soon,
                ),
                Handled::Later(answer, begins) => Handled::Later(
                    async move { once_confirmed(answer.await, received_at, broker).await }.boxed(),
                    begins,
                ),
            }
        }
        .boxed()
    });
    row
}

async fn once_confirmed(
    answer: ServiceResponse,
    received_at: Monotonic,
    broker: Arc<BrokerLifecycle>,
) -> ServiceResponse {
    loop {
        match broker.may_answer(received_at) {
            Some(true) => return answer,
            Some(false) => {
                let reason = "another broker may have taken this one's place meanwhile";
                return ServiceResponse::Close(reason.to_owned());
            }
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
