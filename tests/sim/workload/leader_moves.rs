//! Moves leaders while all clients go on. A leader that seemed gone for a moment soon leads again,
//! while messages of earlier leader epochs are still on their way.

use std::time::Duration;

use ottla_protocol::messages::elect_leaders::ElectLeadersRequest;

use super::Surroundings;

/// The longest pause between two elections, in milliseconds.
const PAUSE_MS: u64 = 200;

/// Has all preferred leaders elected, again and again until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let (name, preferred) = ("mover", 0);
    let (random, mut client) = (around.random(name), around.client(name));
    while around.trace.now() < until {
        let address = client.any();
        let request = ElectLeadersRequest {
            election_type: preferred,
            topic_partitions: None,
            timeout_ms: 500,
        };
        if client.ask(&address, &request).await.is_ok() {
            around.recorder.answered();
        }
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
    }
    Ok(())
}
