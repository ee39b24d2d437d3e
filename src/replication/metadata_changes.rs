//! Creates, changes and gives up this node's replicas as the metadata says, in its order.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt;

use super::context::Brokers;
use super::fetcher::Fetchers;
use super::partition::{Partition, Registration};
use super::replicas::{Hosted, Replicas};
use super::throttle::ThrottledReplicas;
use ottla_metadata::{Image, LocalReplica, Topic, broker_delta};
use ottla_types::{PartitionId, TopicName, TopicPartition, watch};

/// The number of replicas that change their roles at a time. They share the syncs of the directory
/// and of the catalog.
const ROLE_CHANGES_AT_A_TIME: usize = 1_024;

/// The pause between two attempts to create logs for which there was no room.
const MAKE_AGAIN: Duration = Duration::from_secs(1);

impl Replicas {
    pub(super) async fn follow_metadata(self: Arc<Self>, fetchers: Arc<Fetchers>) {
        let mut versions = self.metadata.subscribe();
        let mut known = Arc::new(Image::default());
        loop {
            versions.borrow_and_update();
            let image = self.metadata.image();
            *self.applying.lock() = Some(self.context.clock.monotonic());
            self.apply(&known, &image, &fetchers).await;
            *self.applying.lock() = None;
            self.applied.send_replace(image.version());
            known = image;
            if self.until_newer(&mut versions, &known, &fetchers).await.is_err() {
                return futures::future::pending().await;
            }
        }
    }

    /// Waits for newer metadata. Meanwhile it tries again to create the logs that could not be
    /// created.
    async fn until_newer(
        &self,
        versions: &mut watch::Receiver<u64>,
        image: &Arc<Image>,
        fetchers: &Fetchers,
    ) -> Result<(), watch::Closed> {
        loop {
            let unmade = self.unmade();
            let again = async {
                match unmade.is_empty() {
                    true => futures::future::pending().await,
                    false => tokio::time::sleep(MAKE_AGAIN).await,
                }
            };
            tokio::select! {
                biased;
                changed = versions.changed() => return changed,
                () = again => {}
            }
            let all = broker_delta(&Image::default(), image, self.context.node);
            for replica in all.leaders.into_iter().chain(all.followers) {
                if unmade.contains(&replica.topic_partition) {
                    self.change(image, replica, fetchers).await;
                }
            }
        }
    }

    fn unmade(&self) -> BTreeSet<TopicPartition> {
        // So a change of the metadata costs no look at every replica.
        if !self.may_have_unmade.swap(false, Ordering::AcqRel) {
            return BTreeSet::new();
        }
        let hosted = self.hosted.read();
        let unmade = hosted.iter().filter(|(_, hosted)| matches!(hosted, Hosted::Unmade));
        let unmade: BTreeSet<_> = unmade.map(|(name, _)| name.clone()).collect();
        self.may_have_unmade.fetch_or(!unmade.is_empty(), Ordering::AcqRel);
        unmade
    }

    async fn apply(&self, known: &Image, image: &Arc<Image>, fetchers: &Fetchers) {
        let _assigning = self.assigning.lock().await;
        let delta = broker_delta(known, image, self.context.node);
        if delta.brokers_changed {
            self.context.brokers.store(Arc::new(Brokers::of(image)));
        }
        self.give_up(&delta.removed).await;
        // Settings come before the roles. A leader that learns of a smaller ISR and of a higher
        // minimum at once must not acknowledge by the new ISR before it knows the new minimum.
        if delta.broker_configs_changed {
            image.topics.keys().for_each(|topic| self.configure(image, topic));
        } else {
            let moved = image.balancing.topics_moved_since(&known.balancing, image);
            let changed = delta.topic_configs_changed.iter().chain(&moved);
            changed.for_each(|topic| self.configure(image, topic));
        }
        // So does a mirror's phase: a new leader must not append what the sealing has ruled out.
        self.follow_mirrors(image, &delta.mirrors_changed).await;
        let replicas = delta.leaders.into_iter().chain(delta.followers);
        let changes = replicas.map(|replica| self.change(image, replica, fetchers));
        futures::stream::iter(changes)
            .buffer_unordered(ROLE_CHANGES_AT_A_TIME)
            .for_each(|()| std::future::ready(()))
            .await;
        if delta.brokers_changed {
            self.note_offline_replicas(known, image);
            fetchers.brokers_changed();
            self.online().iter().for_each(|partition| partition.reconsider());
        }
    }

    async fn change(&self, image: &Image, replica: LocalReplica, fetchers: &Fetchers) {
        let hosted = self.host(image, &replica).await;
        let lies_in = hosted.as_ref().map(|partition| partition.log().directory_id());
        self.misplaced.note(self.context.node, &replica, lies_in);
        let Some(partition) = hosted else { return };
        self.forget_earlier_places(image, &partition).await;
        self.settle_salvage(image, &replica, &partition).await;
        self.trust_if_in_sync(&replica, &partition).await;
        partition.apply(Registration::of(image, &replica.partition)).await;
        let index = replica.topic_partition.partition;
        if let Some(end) = image.mirrors.mirrored_end(replica.topic_id, index) {
            partition.reach_mirrored_end(end).await;
        }
        if let Some(leader) = partition.followed_leader() {
            fetchers.add(leader, partition);
        }
    }

    async fn follow_mirrors(&self, image: &Image, topics: &[TopicName]) {
        let partitions: Vec<Arc<Partition>> = topics
            .iter()
            .filter_map(|topic| image.topic(topic))
            .flat_map(|topic| self.online_of(topic))
            .collect();
        let changes = partitions
            .into_iter()
            .map(|partition| async move { partition.follow_mirror(&image.mirrors).await });
        futures::stream::iter(changes)
            .buffer_unordered(ROLE_CHANGES_AT_A_TIME)
            .for_each(|()| std::future::ready(()))
            .await;
    }

    /// Updates which replicas are offline, if directories of brokers have come or gone.
    fn note_offline_replicas(&self, known: &Image, image: &Image) {
        let has_changed = image.brokers.values().any(|broker| {
            let before = known.broker(broker.node_id);
            before.is_some_and(|before| before.directories != broker.directories)
        });
        for partition in self.online().into_iter().filter(|_| has_changed) {
            if let Some(registered) = image.partition(partition.topic_partition()) {
                partition.set_offline_replicas(image.offline_replicas(registered).collect());
            }
        }
    }

    fn configure(&self, image: &Image, topic: &TopicName) {
        let Some(topic) = image.topic(topic) else { return };
        let config = self.context.host.topic_config(image, topic);
        let throttled = ThrottledReplicas::of(image, topic, self.context.node);
        for partition in self.online_of(topic) {
            partition.configure(&config, &throttled);
        }
    }

    /// The replicas of a topic that this node serves.
    fn online_of(&self, topic: &Topic) -> Vec<Arc<Partition>> {
        let hosted = self.hosted.read();
        let online = |index: &PartitionId| match hosted
            .get(&TopicPartition { topic: topic.name.clone(), partition: *index })?
        {
            Hosted::Online(partition) => Some(Arc::clone(partition)),
            Hosted::Offline | Hosted::Unmade => None,
        };
        topic.partitions.keys().filter_map(online).collect()
    }
}
