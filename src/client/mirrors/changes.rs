//! Starts a mirror, promotes its topics, stops it. Each call may be repeated.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::mirrors::{VERSION, strings};
use ottla_net::client::ClientError;
use ottla_protocol::codec::Str;
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, AlterMirrorsResponse, COMPARE, DivergentTail, MirrorEntry, PROMOTE, START,
    START_STANDBY, STOP, USERS,
};
use ottla_types::TopicName;

/// The broker asks the source several things in turn, perhaps over a slow link.
const PATIENCE: Duration = Duration::from_secs(120);

/// What to mirror, and from where. It has secrets, so it cannot be printed.
#[derive(Clone, Default)]
pub struct MirrorStart {
    /// The source's brokers: `HOST:PORT,HOST:PORT`.
    pub bootstrap_servers: String,
    /// A client's settings for the source, by Kafka's names.
    pub properties: BTreeMap<String, String>,
    /// The contents of the files that the settings name.
    pub files: BTreeMap<String, Vec<u8>>,
    /// Names in which `*` stands for any characters, as in the next three.
    pub topics: Vec<String>,
    pub excluded_topics: Vec<String>,
    /// Empty for no groups.
    pub groups: Vec<String>,
    pub excluded_groups: Vec<String>,
    /// None for this cluster's default.
    pub replication_factor: Option<i16>,
    pub is_dry_run: bool,
}

/// A mirror that was started, or could be.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StartedMirror {
    pub source_cluster_id: String,
    /// The source's topics that match, by name.
    pub topics: Vec<StartedTopic>,
    /// The source's groups that match.
    pub groups: Vec<String>,
    pub warnings: Vec<String>,
    /// What the source has and this cluster does not get, a sentence each.
    pub not_taken_along: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartedTopic {
    pub name: TopicName,
    pub partitions: i32,
    /// False if it was mirrored before.
    pub is_new: bool,
    /// The settings that a new one gets, as `key=value`.
    pub configs: Vec<String>,
}

/// What to promote.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Promotion {
    /// A source's cluster id or addresses; none for all sources.
    pub source: Option<String>,
    /// Names in which `*` stands for any characters. Empty for all; the mirror then takes no new topics.
    pub topics: Vec<String>,
    /// True to go ahead without what is missing.
    pub is_forced: bool,
    pub is_dry_run: bool,
}

/// How far a promotion is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PromotionProgress {
    /// Something is missing, and nothing has changed.
    Waiting = 0,
    /// It would begin, but this is a dry run.
    Ready = 1,
    /// The brokers complete it by themselves, or go back to mirroring if the source moves.
    Sealing = 2,
    /// The metadata has it. Leaders may learn of it a moment later.
    Promoted = 3,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PromotionReport {
    pub progress: PromotionProgress,
    /// The topics that were asked for, promoted ones too.
    pub topics: Vec<TopicName>,
    /// What it waits for. If it is forced: what it leaves behind or aborts, told by the call that
    /// begins it, and by a dry run.
    pub missing: Vec<Missing>,
    /// Told by each call that looks at the source; not while it is under way or done.
    pub warnings: Vec<String>,
}

/// Something that a promotion lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    pub sentence: String,
    /// True if waiting does not help.
    pub is_lasting: bool,
}

impl Cluster {
    /// Starts a mirror. If its source is mirrored already, replaces the connection and adds the patterns.
    ///
    /// # Errors
    /// A refusal has the whole explanation as its message. Nothing has changed then.
    pub async fn start_mirror(&self, start: &MirrorStart) -> Result<StartedMirror, ClientFailure> {
        Ok(self.start_as(START, start, false).await?.0)
    }

    /// Does the same, and the ACLs, quotas, users and settings of groups follow the source until a promotion.
    pub async fn start_standby(&self, start: &MirrorStart) -> Result<StartedMirror, ClientFailure> {
        Ok(self.start_as(START_STANDBY, start, false).await?.0)
    }

    /// The credentials of this cluster's users, as records of its metadata.
    pub async fn users_for_standby(&self) -> Result<Vec<MirrorEntry>, ClientFailure> {
        let request = AlterMirrorsRequest { action: USERS, ..Default::default() };
        let response = self.any().await?.call_at(VERSION, &request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        Ok(response.users)
    }

    pub(super) async fn start_as(
        &self,
        action: i8,
        start: &MirrorStart,
        is_forced: bool,
    ) -> Result<(StartedMirror, Vec<DivergentTail>), ClientFailure> {
        let entry = |name: &String, value: &[u8]| MirrorEntry {
            name: name.into(),
            value: Bytes::copy_from_slice(value),
        };
        let request = AlterMirrorsRequest {
            action,
            validate_only: start.is_dry_run,
            source: Some((&start.bootstrap_servers).into()),
            properties: start
                .properties
                .iter()
                .map(|(key, it)| entry(key, it.as_bytes()))
                .collect(),
            files: start.files.iter().map(|(name, bytes)| entry(name, bytes)).collect(),
            topics: on_wire(&start.topics),
            excluded_topics: on_wire(&start.excluded_topics),
            groups: on_wire(&start.groups),
            excluded_groups: on_wire(&start.excluded_groups),
            replication_factor: start.replication_factor.unwrap_or(-1),
            is_forced,
            ..Default::default()
        };
        let response = self.alter_mirrors(&request).await?;
        let topics = response.topics.iter().map(|topic| StartedTopic {
            name: TopicName::new(&topic.name),
            partitions: topic.partitions,
            is_new: topic.is_new,
            configs: strings(&topic.configs),
        });
        let started = StartedMirror {
            source_cluster_id: response.source_cluster_id.to_string(),
            topics: topics.collect(),
            groups: strings(&response.groups),
            warnings: strings(&response.warnings),
            not_taken_along: strings(&response.not_taken_along),
        };
        Ok((started, response.tails))
    }

    /// Begins a promotion if everything is ready for it, and tells how far it is. Call it again until it
    /// is done.
    ///
    /// # Errors
    /// There is no such source or topic.
    pub async fn promote_mirrored(
        &self,
        promotion: &Promotion,
    ) -> Result<PromotionReport, ClientFailure> {
        let request = AlterMirrorsRequest {
            action: PROMOTE,
            validate_only: promotion.is_dry_run,
            source: promotion.source.as_ref().map(Into::into),
            topics: on_wire(&promotion.topics),
            is_forced: promotion.is_forced,
            ..Default::default()
        };
        let response = self.alter_mirrors(&request).await?;
        Ok(PromotionReport {
            progress: match response.progress {
                0 => PromotionProgress::Waiting,
                1 => PromotionProgress::Ready,
                2 => PromotionProgress::Sealing,
                3 => PromotionProgress::Promoted,
                _ => return Err(ClientFailure::Unsupported("a known state of a promotion")),
            },
            topics: response.topics.iter().map(|topic| TopicName::new(&topic.name)).collect(),
            missing: missing_in(&response),
            warnings: strings(&response.warnings),
        })
    }

    /// Forgets a source, named by its cluster id or its addresses, or the only one. Returns its cluster id.
    ///
    /// # Errors
    /// There is no such source, or it has topics that are not promoted.
    pub async fn stop_mirror(&self, source: Option<&str>) -> Result<String, ClientFailure> {
        let source = source.map(Into::into);
        let request = AlterMirrorsRequest { action: STOP, source, ..Default::default() };
        Ok(self.alter_mirrors(&request).await?.source_cluster_id.to_string())
    }

    /// Says which topics and partitions only the sources have, among those that match `topics` or among all.
    ///
    /// # Errors
    /// A source does not answer, or no broker knows the request.
    pub async fn compare_mirrored_topics(
        &self,
        topics: &[String],
    ) -> Result<Vec<Missing>, ClientFailure> {
        let request =
            AlterMirrorsRequest { action: COMPARE, topics: on_wire(topics), ..Default::default() };
        let mut failure = ClientFailure::Unsupported("a comparison of topics: it is of 0.3.0");
        let brokers = self.retry("the brokers", || self.live_brokers()).await?;
        for address in brokers.values() {
            let outcome = match self.dial_for(address, PATIENCE).await {
                Ok(broker) => broker.call_at(VERSION, &request).await.map_err(ClientFailure::from),
                Err(other) => Err(other),
            };
            match outcome {
                // During an upgrade another broker may know it.
                Ok(response) if is_unknown_action(&response) => {}
                Ok(response) => {
                    ClientFailure::check(response.error_code, response.error_message.as_deref())?;
                    return Ok(missing_in(&response));
                }
                Err(other) => failure = other,
            }
        }
        Err(failure)
    }

    pub(super) async fn alter_mirrors(
        &self,
        request: &AlterMirrorsRequest,
    ) -> Result<AlterMirrorsResponse, ClientFailure> {
        // A broker that closes the connection at the request has died, or does not know it. One that has
        // died does not get as far a second time.
        for _ in 0..2 {
            let address = self.any().await?.address().clone();
            let broker = self.dial_for(&address, PATIENCE).await?;
            let response = match broker.call_at(VERSION, request).await {
                Err(ClientError::Closed { .. }) => continue,
                outcome => outcome?,
            };
            if is_unknown_action(&response) {
                return Err(ClientFailure::Unsupported("this command: upgrade every node"));
            }
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            return Ok(response);
        }
        Err(ClientFailure::Unsupported(NEEDED))
    }
}

/// What a broker lacks that closes the connection at these requests.
pub(super) const NEEDED: &str = "mirrors: it is Kafka, or an Ottla of 0.2.0 or before";

/// True if the broker is of an earlier release. Its error code is that of any invalid request.
fn is_unknown_action(response: &AlterMirrorsResponse) -> bool {
    let message = response.error_message.as_deref();
    message.is_some_and(|it| it.starts_with("this broker does not know the action"))
}

fn missing_in(response: &AlterMirrorsResponse) -> Vec<Missing> {
    let missing = response.missing.iter().map(|missing| Missing {
        sentence: missing.sentence.to_string(),
        is_lasting: missing.is_lasting,
    });
    missing.collect()
}

fn on_wire(list: &[String]) -> Vec<Str> {
    list.iter().map(Into::into).collect()
}
