//! Holds back responses that only the present leader or coordinator may give. While it is in doubt
//! whether this broker still is that, they wait. If it is not, the connection is closed, and the
//! client asks who leads now.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use crate::dispatch::DispatchRow;
use crate::parts::BrokerWork;
use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_net::server::{Begins, Handled, ServiceResponse};
use ottla_replication::Replicas;
use ottla_types::Monotonic;

/// The pause between two checks while it is in doubt.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The time that the other brokers get for a response that was made long after the session had expired.
const CONFIRMATION_WAIT: Duration = Duration::from_millis(500);

struct Leadership {
    broker: Arc<BrokerLifecycle>,
    replicas: Arc<Replicas>,
}

/// Returns the same rows, answered only while no other broker can answer in this one's place.
pub(super) fn while_leading(work: &BrokerWork<'_>, rows: Vec<DispatchRow>) -> Vec<DispatchRow> {
    let (broker, replicas) = (Arc::clone(work.lifecycle), Arc::clone(work.replicas));
    let leadership = Arc::new(Leadership { broker, replicas });
    rows.into_iter().map(|row| checking_leadership(row, &leadership)).collect()
}

fn checking_leadership(mut row: DispatchRow, leadership: &Arc<Leadership>) -> DispatchRow {
    let (run, leadership) = (row.run, Arc::clone(leadership));
    row.run = Arc::new(move |context, header, body, bounds| {
        let received_at = leadership.broker.now();
        let (handled, leadership) = (run(context, header, body, bounds), Arc::clone(&leadership));
        async move {
            match handled.await {
                Handled::Now(answer) if leadership.is_certain(received_at) => Handled::Now(answer),
                Handled::Now(answer) => Handled::Later(
                    leadership.once_confirmed(answer, received_at).boxed(),
                    Begins::Soon,
                ),
                Handled::Later(answer, begins) => Handled::Later(
                    async move { leadership.once_confirmed(answer.await, received_at).await }
                        .boxed(),
                    begins,
                ),
            }
        }
        .boxed()
    });
    row
}

impl Leadership {
    fn is_certain(&self, received_at: Monotonic) -> bool {
        self.broker.may_answer(received_at) == Some(true)
    }

    async fn once_confirmed(
        self: Arc<Self>,
        answer: ServiceResponse,
        received_at: Monotonic,
    ) -> ServiceResponse {
        // Boxed, or every request would allocate the room for it.
        if self.is_certain(received_at) || Box::pin(self.is_confirmed(received_at)).await {
            return answer;
        }
        ServiceResponse::Close(
            "another broker may have taken this one's place meanwhile".to_owned(),
        )
    }

    /// Waits for the controller and the witnesses, or for the other brokers in their place (rule `outage`).
    async fn is_confirmed(&self, received_at: Monotonic) -> bool {
        let (broker, began) = (&self.broker, self.broker.now());
        let by_controller = async {
            while !broker.was_fenced_since(received_at) {
                match broker.may_answer(received_at) {
                    Some(true) => return true,
                    Some(false) if broker.now().since(began) >= CONFIRMATION_WAIT => break,
                    Some(false) | None => tokio::time::sleep(POLL_INTERVAL).await,
                }
            }
            false
        };
        tokio::select! {
            biased;
            verdict = by_controller => verdict,
            () = self.replicas.until_confirmed_by_brokers() => !broker.was_fenced_since(received_at),
        }
    }
}
