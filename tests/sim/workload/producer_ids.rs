//! A client that asks for one producer id after the other. No id may be given out twice: the second
//! producer's batches would be taken for repetitions of the first one's, and dropped.

use std::ops::Range;
use std::time::Duration;

use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_types::ErrorCode;
use parking_lot::Mutex;

use super::Surroundings;

/// The pause between two requests.
const PAUSE: Duration = Duration::from_millis(50);

/// The time after which another broker is asked.
const PATIENCE: Duration = Duration::from_millis(300);

/// The ids that were given out, each range with the name of its giver.
#[derive(Debug, Default)]
pub struct ProducerIds(Mutex<Vec<(Range<i64>, String)>>);

impl ProducerIds {
    /// Notes that `giver` has given out `ids`.
    ///
    /// # Errors
    /// One of them was given out before.
    pub fn add(&self, ids: Range<i64>, giver: &str) -> Result<(), String> {
        let mut given = self.0.lock();
        let before = given.iter().find(|(old, _)| old.start < ids.end && ids.start < old.end);
        if let Some((old, other)) = before {
            let id = old.start.max(ids.start);
            return Err(format!("{giver} gives out producer id {id}, as {other} has done before"));
        }
        given.push((ids, giver.to_owned()));
        Ok(())
    }
}

/// Asks until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let mut client = around.client("newcomer");
    while around.trace.now() < until {
        let (address, request) = (client.any(), InitProducerIdRequest::default());
        match tokio::time::timeout(PATIENCE, client.ask(&address, &request)).await {
            Ok(Ok(answer)) if answer.error_code == ErrorCode::None.code() => {
                around.recorder.answered();
                let id = answer.producer_id;
                around.producer_ids.add(id..id + 1, &address.host)?;
            }
            Ok(Ok(_)) => {}
            Ok(Err(_)) | Err(_) => client.hang_up(&address),
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
