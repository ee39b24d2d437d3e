//! The driver's loops. A broker that is not the driver, or has no source to follow, only watches the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use crate::driver::parts::{MirrorDriver, driver_of};
use crate::driver::sealing::{Followed, seals};
use crate::driver::source_view::SourceView;
use crate::driver::topics::{has_grown, takes_more_topics, unmirrored};
use crate::driver::{differences, left_behind};
use ottla_controller::await_image;
use ottla_metadata::{Image, Mirror, SourceConnection};
use ottla_node::gate::Gate;
use ottla_types::Monotonic;

/// The shortest and the longest pause between two rounds. In between, the driver rests four times as long
/// as it has worked, so that a large source does not keep it busy.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(15));
/// The time between two looks at the settings of all topics.
pub(super) const SETTINGS_INTERVAL: Duration = Duration::from_secs(5);
/// The time between two looks at what does not come along.
const LEFT_BEHIND_INTERVAL: Duration = Duration::from_secs(60);

/// What the last look at the topics' settings has found.
#[derive(Default)]
struct LastLook {
    next: Monotonic,
    problems: Vec<String>,
}

impl MirrorDriver {
    /// Runs until the node stops, once `gate` is open: then the metadata are recent.
    pub async fn run(self: Arc<Self>, gate: Gate) {
        gate.opened().await;
        loop {
            let sources = self.sources_in(&self.metadata.image());
            self.findings.lock().retain(|id, _| sources.contains_key(id));
            let loops: Vec<_> = sources
                .clone()
                .into_iter()
                .map(|(id, connection)| self.drive(id, connection))
                .collect();
            if !self.until(join_all(loops), |image| self.sources_in(image) != sources).await {
                return;
            }
        }
    }

    /// The sources that this broker has to follow.
    fn sources_in(&self, image: &Image) -> BTreeMap<String, SourceConnection> {
        if image.mirrors.sources.is_empty() || driver_of(image) != Some(self.node_id) {
            return BTreeMap::new();
        }
        image
            .mirrors
            .sources
            .iter()
            .map(|(id, mirror)| (id.clone(), mirror.connection.clone()))
            .collect()
    }

    /// Does `work`, and returns once the metadata say that it `is_outdated`; false if the node stops.
    async fn until(&self, work: impl Future, is_outdated: impl Fn(&Image) -> bool) -> bool {
        let outdated = async { await_image(&*self.metadata, is_outdated).await.is_some() };
        let work = async {
            work.await;
            std::future::pending().await
        };
        tokio::select! {
            biased;
            goes_on = outdated => goes_on,
            goes_on = work => goes_on,
        }
    }

    async fn drive(&self, cluster_id: String, connection: SourceConnection) {
        let view = self.view_of(&connection).await;
        let source = Followed { cluster_id, view, groups: Default::default() };
        tokio::join!(biased; self.complete_promotions(&source), self.follow(&source), self.take_stock(&source), self.watch_promoted(&source), self.stand_by(&source));
    }

    async fn complete_promotions(&self, source: &Followed) {
        loop {
            let under_way = seals(&self.metadata.image(), &source.cluster_id);
            let work: Vec<_> =
                under_way.clone().into_iter().map(|seal| self.complete(source, seal)).collect();
            if !self
                .until(join_all(work), |image| seals(image, &source.cluster_id) != under_way)
                .await
            {
                return;
            }
        }
    }

    /// Follows topics and groups, round after round.
    async fn follow(&self, source: &Followed) {
        let mut look = LastLook::default();
        loop {
            let began = self.clock.monotonic();
            let Some(mirror) =
                self.metadata.image().mirrors.sources.get(&source.cluster_id).cloned()
            else {
                return;
            };
            let failure = match &source.view {
                Ok(view) => self.round(view, source, &mirror, &mut look).await.err(),
                Err(reason) => Some(reason.clone()),
            };
            let pause = match failure {
                None => (self.clock.monotonic().since(began) * 4).clamp(PAUSES.0, PAUSES.1),
                Some(_) => PAUSES.0,
            };
            // Once everything is promoted, people switch the source off.
            let is_needed = is_needed(&self.metadata.image(), &source.cluster_id)
                || (failure.is_none() && takes_more_topics(&mirror));
            let problems = failure.into_iter().chain(look.problems.clone()).filter(|_| is_needed);
            self.report(&source.cluster_id, problems.collect());
            tokio::time::sleep(pause).await;
        }
    }

    async fn round(
        &self,
        view: &SourceView,
        source: &Followed,
        mirror: &Mirror,
        look: &mut LastLook,
    ) -> Result<(), String> {
        let id = &source.cluster_id;
        let listing = view.list(id).await?;
        let unmirrored = unmirrored(&self.metadata.image(), id, &listing);
        self.note(id, |findings| findings.unmirrored = Some(unmirrored));
        // A topic that cannot be added is not tried again in every round.
        let has_news =
            look.problems.is_empty() && has_grown(&self.metadata.image(), mirror, &listing);
        if has_news || look.next <= self.clock.monotonic() {
            let found = self.follow_topics(view, mirror, &listing).await?;
            self.note(id, |findings| findings.settings_left = found.left.sentences());
            *look = LastLook {
                next: self.clock.monotonic().plus(SETTINGS_INTERVAL),
                problems: found.problems,
            };
        }
        let mut groups = source.groups.lock().await;
        let copied = self.copy_groups((view, mirror), &mut groups, None).await;
        let now = self.clock.monotonic();
        self.note(id, |findings| {
            (findings.groups, findings.contact) = (groups.describe(now), Some(now))
        });
        copied
    }

    /// Notes the problems for the status, and logs those that are new.
    fn report(&self, source: &str, problems: Vec<String>) {
        self.note(source, |findings| {
            for problem in problems.iter().filter(|problem| !findings.problems.contains(problem)) {
                tracing::warn!(source, "the mirror does not follow its source: {problem}");
            }
            findings.problems = problems;
        });
    }

    /// Looks whether the source goes on after a promotion. What it has shown last stays if it is switched off.
    async fn watch_promoted(&self, source: &Followed) {
        let (Ok(view), id) = (&source.view, &source.cluster_id) else { return };
        loop {
            let (began, image) = (self.clock.monotonic(), self.metadata.image());
            let has_promoted = image.mirrors.topics_of(id).any(|(_, it)| !it.is_read_only());
            if !has_promoted {
                self.note(id, |findings| findings.after_promotion.clear());
            } else if let Some(mirror) = image.mirrors.sources.get(id)
                && let Ok(listing) = view.list(id).await
                && let Ok(found) =
                    differences::after_promotion(&image, (view, &**mirror, &listing)).await
            {
                self.note(id, |findings| findings.after_promotion = found);
            }
            let pause = (self.clock.monotonic().since(began) * 4).clamp(PAUSES.0, PAUSES.1);
            tokio::time::sleep(pause).await;
        }
    }

    /// Looks now and then at what does not come along.
    async fn take_stock(&self, source: &Followed) {
        let (Ok(view), id) = (&source.view, &source.cluster_id) else { return };
        loop {
            if let Ok(listing) = view.list(id).await {
                let config = self.live.current();
                let is_standby = self.metadata.image().mirrors.is_standby_of(id);
                let left = left_behind::of_cluster(view, &listing, &config, is_standby).await;
                self.note(id, |findings| findings.others_left = left);
            }
            tokio::time::sleep(LEFT_BEHIND_INTERVAL).await;
        }
    }
}

/// True while records are to come from a source.
fn is_needed(image: &Image, source: &str) -> bool {
    let mut topics = image.mirrors.topics_of(source).peekable();
    topics.peek().is_none() || topics.any(|(_, topic)| topic.is_read_only())
}
