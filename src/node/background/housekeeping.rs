//! Deletes segments that are past their retention, at regular intervals.

use std::sync::Arc;
use std::time::Duration;

use ottla_config::{BrokerConfig, LiveConfig};
use ottla_replication::Replicas;
use ottla_types::Clock;

/// Longer pauses are cut to this, which is as good as never.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(365 * 24 * 3600);

/// Runs until the node stops. The first round begins after `log.initial.task.delay.ms`.
pub async fn run(replicas: Arc<Replicas>, clock: Arc<dyn Clock>, live: LiveConfig) {
    pause(&live, |config| config.initial_task_delay).await;
    let mut was_live = true;
    loop {
        let is_live = replicas.is_live();
        if std::mem::replace(&mut was_live, is_live) && !is_live {
            tracing::info!("retention and compaction wait until the broker has a controller again");
        }
        apply_retention(&replicas, &*clock).await;
        pause(&live, |config| config.retention_check_interval).await;
    }
}

/// Sleeps for the configured time. If that changes, the present pause does too.
async fn pause(live: &LiveConfig, length: impl Fn(&BrokerConfig) -> Duration) {
    let mut changes = live.subscribe();
    let first = length(&live.current()).min(LONGEST_PAUSE);
    let pause = tokio::time::sleep(first);
    tokio::pin!(pause);
    let begin = pause.deadline() - first;
    loop {
        tokio::select! {
            biased;
            () = &mut pause => return,
            Ok(()) = changes.changed() => {
                pause.as_mut().reset(begin + length(&live.current()).min(LONGEST_PAUSE));
            }
        }
    }
}

async fn apply_retention(replicas: &Replicas, clock: &dyn Clock) {
    for partition in replicas.online() {
        let name = partition.topic_partition();
        // While the time is unknown nothing is old, but the limits of size hold.
        match partition.apply_retention(clock.expiry_time().unwrap_or_default()).await {
            Ok(0) => {}
            Ok(removed) => tracing::info!(log = %name, removed, "old segments removed"),
            Err(_) if partition.log().is_closing() => {}
            Err(error) => tracing::warn!(log = %name, %error, "old segments could not be removed"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::testing::CONFIG;
    use ottla_metadata::{ConfigResource, Image, MetadataRecord};

    fn config(interval_ms: u64) -> Arc<BrokerConfig> {
        let interval = ("log.retention.check.interval.ms".to_owned(), interval_ms.to_string());
        Arc::new(BrokerConfig::load(CONFIG, &[interval], |_| None).unwrap())
    }

    fn image_with_interval(interval_ms: &str) -> Image {
        let mut image = Image::default();
        let record = MetadataRecord::Config {
            resource: ConfigResource::DefaultBroker,
            key: "log.retention.check.interval.ms".to_owned(),
            value: Some(interval_ms.to_owned()),
        };
        let offset = image.offset().plus(1);
        image.apply_entry([&record], offset).unwrap();
        image
    }

    #[tokio::test(start_paused = true)]
    async fn shorter_retention_check_interval_applies_to_the_running_pause() {
        let live = LiveConfig::new(config(600_000));
        let whole = tokio::time::sleep(Duration::from_secs(7));
        let end = whole.deadline();
        let pausing = pause(&live, |config| config.retention_check_interval);
        let changing = async {
            tokio::time::sleep(Duration::from_secs(5)).await;
            live.at(&image_with_interval("7000"));
        };
        tokio::join!(pausing, changing);
        let now = tokio::time::sleep(Duration::ZERO).deadline();
        assert_eq!(now - end, Duration::ZERO);
    }
}
