//! Follows a source's topics: new ones, more partitions, other settings.

use std::collections::BTreeMap;

use crate::driver::parts::MirrorDriver;
use crate::driver::settings::{SettingsLeft, translate, when_unknown};
use crate::driver::source_view::{Listing, SourceView, topics_from};
use crate::driver::words::sentence;
use ottla_client::ClientFailure;
use ottla_controller::machine::{AlterMirrors, FollowedTopic, NewMirroredTopic};
use ottla_metadata::{Image, Mirror, MirrorPhase};
use ottla_types::{ErrorCode, TopicName};

/// The source's topics that a mirror's patterns include, by what there is here.
#[derive(Debug, Default)]
pub(super) struct Matching {
    /// The mirror has them.
    pub mirrored: Vec<TopicName>,
    pub new: Vec<TopicName>,
    /// Another topic has the name here.
    pub taken: Vec<TopicName>,
}

/// What a look at the source's topics has found.
#[derive(Debug, Default)]
pub(super) struct TopicFindings {
    pub problems: Vec<String>,
    pub left: SettingsLeft,
}

/// False once every topic that the mirror's patterns can match is promoted or left out.
pub(super) fn takes_more_topics(mirror: &Mirror) -> bool {
    !mirror.topics.included.is_subset(&mirror.topics.excluded)
}

impl Matching {
    pub fn of(image: &Image, mirror: &Mirror, listing: &Listing) -> Self {
        let mut matching = Self::default();
        let is_wanted =
            |name: &&TopicName| !listing.is_internal(name) && mirror.topics.matches(name);
        for name in listing.topics.keys().filter(is_wanted) {
            let source = image.topic(name).map(|topic| image.mirrors.topics.get(&topic.id));
            let list = match source {
                None => &mut matching.new,
                Some(Some(it)) if it.source_cluster_id == mirror.cluster_id => {
                    &mut matching.mirrored
                }
                Some(_) => &mut matching.taken,
            };
            list.push(name.clone());
        }
        matching
    }

    /// Says which names are taken, if any are.
    pub fn conflict(&self) -> Option<String> {
        sentence(
            "topics of the source cannot be mirrored, because other topics have their names here",
            &self.taken,
            "; delete them here, or leave them out with 'ottla mirror start --exclude-topic'",
        )
    }
}

impl TopicFindings {
    /// Says why the source does not tell the settings of some topics.
    fn add_refusals(&mut self, refusals: Vec<(TopicName, ClientFailure)>) {
        let mut by_reason: BTreeMap<String, Vec<TopicName>> = BTreeMap::new();
        for (topic, failure) in refusals {
            let reason = match failure.code() {
                // It was deleted a moment ago.
                Some(ErrorCode::UnknownTopicOrPartition) => continue,
                Some(ErrorCode::TopicAuthorizationFailed) => {
                    "the source's user lacks DESCRIBE_CONFIGS on topics".to_owned()
                }
                _ => format!("the source does not tell the settings of topics ({failure})"),
            };
            by_reason.entry(reason).or_default().push(topic);
        }
        let sentences =
            by_reason.iter().filter_map(|(reason, topics)| sentence(reason, topics, ""));
        self.problems.extend(sentences);
    }
}

impl MirrorDriver {
    /// The replication factor of a mirror's new topics.
    pub(super) fn factor_of(&self, mirror: &Mirror) -> usize {
        let factor = mirror.replication_factor;
        usize::try_from(factor.unwrap_or(self.live.current().default_replication_factor))
            .unwrap_or(0)
    }

    /// Describes the topics to create for `names`. Leaves out those that the source does not describe.
    pub(super) async fn new_topics(
        &self,
        (source, mirror, listing): (&SourceView, &Mirror, &Listing),
        names: &[TopicName],
        findings: &mut TopicFindings,
    ) -> Result<Vec<NewMirroredTopic>, String> {
        let mut settings = source.settings(names).await?;
        let (config, factor) = (self.live.current(), self.factor_of(mirror));
        let (mut topics, mut refusals) = (Vec::new(), Vec::new());
        for name in names {
            let Some(original) = listing.topics.get(name).filter(|it| it.partitions > 0) else {
                continue;
            };
            let configs = match settings.as_mut().map(|all| all.remove(name)) {
                Some(Some(Ok(settings))) => {
                    let translated = translate(&settings, &config.topic_defaults, factor);
                    findings.left.add(name, &translated);
                    translated.configs()
                }
                Some(Some(Err(failure))) => {
                    refusals.push((name.clone(), failure));
                    continue;
                }
                Some(None) => continue,
                None => when_unknown(),
            };
            let (name, partitions) = (name.clone(), original.partitions);
            topics.push(NewMirroredTopic {
                name,
                source_topic_id: original.id,
                partitions,
                configs,
            });
        }
        findings.add_refusals(refusals);
        Ok(topics)
    }

    /// Brings the topics here in line with the source's.
    ///
    /// # Errors
    /// The source does not answer. What goes wrong with single topics is among the findings.
    pub(super) async fn follow_topics(
        &self,
        source: &SourceView,
        mirror: &Mirror,
        listing: &Listing,
    ) -> Result<TopicFindings, String> {
        let image = self.metadata.image();
        let matching = Matching::of(&image, mirror, listing);
        let mut findings = TopicFindings::default();
        findings.problems.extend(matching.conflict());
        let new = self.new_topics((source, mirror, listing), &matching.new, &mut findings).await?;
        let add = |topics| AlterMirrors::AddTopics {
            source_cluster_id: mirror.cluster_id.clone(),
            topics,
        };
        self.submit_each(new, add, &mut findings).await;
        let changed = self.changed_topics(&image, (source, mirror, listing), &mut findings).await?;
        self.submit_each(changed, |topics| AlterMirrors::Follow { topics }, &mut findings).await;
        Ok(findings)
    }

    async fn changed_topics(
        &self,
        image: &Image,
        (source, mirror, listing): (&SourceView, &Mirror, &Listing),
        findings: &mut TopicFindings,
    ) -> Result<Vec<FollowedTopic>, String> {
        let mut followed = topics_from(image, &mirror.cluster_id);
        followed.retain(|(_, it)| {
            it.phase == MirrorPhase::Mirroring && listing.original_of(it).is_some()
        });
        let names: Vec<TopicName> =
            followed.iter().map(|(_, it)| it.source_topic.clone()).collect();
        let mut settings = source.settings(&names).await?.unwrap_or_default();
        let config = self.live.current();
        let (mut changed, mut refusals) = (Vec::new(), Vec::new());
        for (topic, mirrored) in followed {
            let mut configs = BTreeMap::new();
            match settings.remove(&mirrored.source_topic) {
                Some(Ok(settings)) => {
                    let translated =
                        translate(&settings, &config.topic_defaults, topic.replication_factor());
                    findings.left.add(&topic.name, &translated);
                    configs = translated.changes(&topic.configs);
                }
                Some(Err(failure)) => refusals.push((topic.name.clone(), failure)),
                None => {}
            }
            let partitions = listing.original_of(mirrored).map_or(0, |it| it.partitions);
            let has_more = usize::try_from(partitions).is_ok_and(|it| it > topic.partitions.len());
            if has_more || !configs.is_empty() {
                changed.push(FollowedTopic { topic_id: topic.id, partitions, configs });
            }
        }
        findings.add_refusals(refusals);
        Ok(changed)
    }

    /// Submits all topics in one command. If that is refused, one by one: no topic holds up the others.
    async fn submit_each<T: Clone>(
        &self,
        topics: Vec<T>,
        command: impl Fn(Vec<T>) -> AlterMirrors,
        findings: &mut TopicFindings,
    ) {
        if topics.is_empty() || self.submit(command(topics.clone()), None).await.is_ok() {
            return;
        }
        let mut reasons = Vec::new();
        for topic in topics {
            let Err(refusal) = self.submit(command(vec![topic]), None).await else { continue };
            if !reasons.contains(&refusal.message) {
                reasons.push(refusal.message);
            }
            if matches!(refusal.code, ErrorCode::NotController | ErrorCode::RequestTimedOut) {
                break;
            }
        }
        findings.problems.extend(sentence("topics here cannot follow the source's", reasons, ""));
    }
}

/// True if the source has topics or partitions that are not here.
pub(super) fn has_grown(image: &Image, mirror: &Mirror, listing: &Listing) -> bool {
    let has_more_partitions =
        topics_from(image, &mirror.cluster_id).into_iter().any(|(topic, mirrored)| {
            let partitions = listing.original_of(mirrored).map_or(0, |it| it.partitions);
            mirrored.is_read_only()
                && usize::try_from(partitions).is_ok_and(|it| it > topic.partitions.len())
        });
    has_more_partitions || !Matching::of(image, mirror, listing).new.is_empty()
}

/// The source's topics of which this cluster has no copy, whatever the patterns say.
pub(super) fn unmirrored(image: &Image, source: &str, listing: &Listing) -> Vec<TopicName> {
    let is_here = |name: &TopicName| {
        let mirrored = image.topic(name).and_then(|it| image.mirrors.topics.get(&it.id));
        mirrored
            .is_some_and(|it| it.source_cluster_id == source && listing.original_of(it).is_some())
    };
    listing.topics.keys().filter(|it| !listing.is_internal(it) && !is_here(it)).cloned().collect()
}
