//! Guards answers that only the present leader or coordinator may give. While it is in doubt
//! whether this broker still is that, they wait. If it is not, the connection is closed, and the
//! client asks who leads now.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use crate::broker::handlers::dispatch::DispatchRow;
use crate::controller::lifecycle::BrokerLifecycle;
use crate::net::server::{Answer, Begins, Handled};
use crate::types::Monotonic;

/// The pause between two checks while it is in doubt.
const LOOK: Duration = Duration::from_millis(10);

impl DispatchRow {
    /// The same row, answered only while no other broker can answer in the place of `broker`.
    pub fn in_office(mut self, broker: &Arc<BrokerLifecycle>) -> DispatchRow {
        let (run, broker) = (self.run, Arc::clone(broker));
        self.run = Arc::new(move |context, header, body, bounds| {
            let asked = broker.now();
            let (handled, broker) = (run(context, header, body, bounds), Arc::clone(&broker));
            async move {
                match handled.await {
                    Handled::Now(answer) if broker.may_answer(asked) == Some(true) => {
                        Handled::Now(answer)
                    }
                    Handled::Now(answer) => {
                        Handled::Later(give(answer, asked, broker).boxed(), Begins::Soon)
                    }
                    Handled::Later(answer, begins) => Handled::Later(
                        async move { give(answer.await, asked, broker).await }.boxed(),
                        begins,
                    ),
                }
            }
            .boxed()
        });
        self
    }
}

async fn give(answer: Answer, asked: Monotonic, broker: Arc<BrokerLifecycle>) -> Answer {
    loop {
        match broker.may_answer(asked) {
            Some(true) => return answer,
            Some(false) => {
                let reason = "another broker may have taken this one's place meanwhile";
                return Answer::Close(reason.to_owned());
            }
            None => tokio::time::sleep(LOOK).await,
        }
    }
}
