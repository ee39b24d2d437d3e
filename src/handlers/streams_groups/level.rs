//! Stores `streams.version` at the first use of streams groups, which keeps out nodes that would not
//! understand their records.
//!
//! Streams groups need nothing of a controller. So they do not wait for one that is old or away, and the
//! level follows with a later heartbeat.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_controller::machine::{Command, FeatureUpdate, FeatureUpdateKind, Reply};
use ottla_metadata::features::STREAMS_VERSION;
use ottla_metadata::{Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_node::controller_link::ControllerLink;
use ottla_types::Monotonic;

/// The longest time for which one attempt holds up a heartbeat.
const PATIENCE: Duration = Duration::from_secs(1);

/// The least time from one attempt to the next.
const PAUSE: Duration = Duration::from_secs(5);

/// Has the controller store the level, until it is stored.
pub(crate) struct StreamsLevel {
    link: Arc<ControllerLink>,
    metadata: Arc<dyn MetadataSource>,
    /// None unless this broker has made an attempt, and has yet to see the level stored.
    next_attempt: Mutex<Option<Monotonic>>,
}

impl StreamsLevel {
    pub fn new(link: Arc<ControllerLink>, metadata: Arc<dyn MetadataSource>) -> Self {
        Self { link, metadata, next_attempt: Mutex::new(None) }
    }

    /// True if the caller is to call [`Self::store`]. Others then get false for a while.
    pub fn is_due(&self) -> bool {
        let (image, now, mut next) =
            (self.metadata.image(), self.link.now(), self.next_attempt.lock());
        if unstored(&image).is_none() {
            if image.streams_version() > 0 && next.take().is_some() {
                tracing::info!(
                    "{STREAMS_VERSION} is stored: nodes without streams groups are refused"
                );
            }
            return false;
        }
        let is_due = next.is_none_or(|next| now >= next);
        if is_due {
            *next = Some(now.plus(PAUSE));
        }
        is_due
    }

    /// Makes one attempt, on behalf of the member of `context`.
    pub async fn store(&self, context: &RequestContext) {
        let Some(level) = unstored(&self.metadata.image()) else { return };
        let (name, kind) = (STREAMS_VERSION.to_owned(), FeatureUpdateKind::Upgrade);
        let updates = vec![FeatureUpdate { name, level, kind }];
        let command = Command::UpdateFeatures { updates, validate_only: false };
        match self.link.submit(command, context, PATIENCE).await {
            Ok(Reply::Done) => self.link.await_image(PATIENCE, |it| unstored(it).is_none()).await,
            other => tracing::debug!("{STREAMS_VERSION} is not stored yet: {other:?}"),
        }
    }
}

/// The level, if streams groups are on and nothing says so yet.
fn unstored(image: &Image) -> Option<i16> {
    if image.features.contains_key(STREAMS_VERSION) {
        return None;
    }
    Some(image.streams_version()).filter(|level| *level > 0)
}
