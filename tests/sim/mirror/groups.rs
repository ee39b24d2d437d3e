//! Watches the source's groups in the cluster under test, and begins to use two of them there. Their
//! offsets are never ahead of the records, and those of a group in use are never overwritten.

use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::consumer_protocol::{ConsumerProtocolSubscription, encode_versioned};
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchResponsePartition, OffsetFetchResponseTopic,
};
use ottla_protocol::messages::sync_group::SyncGroupRequest;
use ottla_types::Offset;

use super::scene::Scene;
use super::source::activity::{COMMITTING_GROUP, GROUPS, JOINED_GROUP, MOVED_GROUPS};
use super::source::{self, GroupOffsets, PartitionName};
use crate::client::Client;
use crate::workload::{Surroundings, TOPIC};

const NAME: &str = "groups";

/// The pause between two groups.
const PAUSE: Duration = Duration::from_millis(60);

/// The two groups are first used before this time, in milliseconds.
const USED_BY_MS: u64 = 6_000;

/// The offset that is committed here, and its partition. The source never has it.
const OWN_COMMIT: (PartitionName, Offset) = ((TOPIC, 0), Offset(1_000_000));

struct Watcher {
    scene: Arc<Scene>,
    client: Client,
    has_committed: bool,
    has_joined: bool,
    /// The offsets of the joined group at the first look after the join.
    joined_with: Option<GroupOffsets>,
}

/// Goes on for ever.
pub async fn run(around: Surroundings, scene: Arc<Scene>) -> turmoil::Result {
    let used_at = Duration::from_millis(around.random(NAME).below(USED_BY_MS));
    scene.until(|scene| !scene.progress.lock().copies.is_empty()).await;
    let client = around.client(NAME);
    let mut watcher =
        Watcher { scene, client, has_committed: false, has_joined: false, joined_with: None };
    for group in GROUPS.into_iter().cycle() {
        tokio::time::sleep(PAUSE).await;
        let Some(coordinator) = watcher.coordinator(group).await else { continue };
        if around.trace.now() >= used_at {
            watcher.begin_to_use(group, &coordinator).await;
        }
        let floors = watcher.floors(group);
        let Some(topics) = watcher.fetch(group, &coordinator).await else { continue };
        around.recorder.answered();
        watcher.judge(group, &topics, &floors).map_err(|what| format!("group {group} {what}"))?;
    }
    Ok(())
}

/// Says which offset of the source's has yet to arrive.
pub fn have_arrived(scene: &Scene) -> Result<(), String> {
    let (source, fetched) = (scene.source.lock(), scene.fetched_offsets.lock());
    for group in MOVED_GROUPS {
        for (name, offset) in source.groups.get(group).into_iter().flatten() {
            let end = scene.progress.lock().end(*name).filter(|_| !source.has_diverged(*name));
            let due = end.map(|end| end.min(*offset));
            let found = fetched.get(group).and_then(|offsets| offsets.get(name)).copied();
            if due.is_some() && found != due {
                return Err(format!("group {group} is at {found:?} of {name:?}, not at {due:?}"));
            }
        }
    }
    Ok(())
}

impl Watcher {
    /// Returns the offsets that plain promotions have promised so far.
    fn floors(&self, group: &str) -> GroupOffsets {
        let (progress, source) = (self.scene.progress.lock(), self.scene.source.lock());
        let mut floors = GroupOffsets::new();
        for (topic, sealing) in progress.sealings.iter().filter(|(_, it)| !it.is_forced) {
            let offsets = sealing.groups.get(group).filter(|_| MOVED_GROUPS.contains(&group));
            for (name, offset) in offsets.into_iter().flatten() {
                let is_promised = name.0 == *topic && !source.has_diverged(*name);
                let end = progress.end(*name).filter(|_| is_promised);
                floors.extend(end.map(|end| (*name, end.min(*offset))));
            }
        }
        floors
    }

    fn judge(
        &mut self,
        group: &'static str,
        topics: &[OffsetFetchResponseTopic],
        floors: &GroupOffsets,
    ) -> Result<(), String> {
        let mut offsets = GroupOffsets::new();
        for topic in topics {
            for fetched in &topic.partitions {
                let index = usize::try_from(fetched.partition_index).unwrap();
                let name = (source::topic_name(&topic.name).unwrap(), index);
                let offset = Offset(fetched.committed_offset);
                offsets.insert(name, offset);
                if (name, offset) != OWN_COMMIT {
                    self.judge_copied(group, name, fetched)?;
                }
            }
        }
        if let Some((name, floor)) = floors.iter().find(|(it, floor)| offsets.get(it) < Some(floor))
        {
            return Err(format!("was at {floor} of {name:?} before the promotion: {offsets:?}"));
        }
        let own = offsets.get(&OWN_COMMIT.0);
        if group == COMMITTING_GROUP && self.has_committed && own != Some(&OWN_COMMIT.1) {
            return Err(format!("has committed here, and that is overwritten by {own:?}"));
        }
        if group == JOINED_GROUP && self.has_joined {
            let before = self.joined_with.get_or_insert_with(|| offsets.clone());
            // A partition without an offset gets the source's once the member is gone.
            if before.iter().any(|(name, offset)| offsets.get(name) != Some(offset)) {
                return Err(format!(
                    "has had a member at {before:?}, and was moved to {offsets:?}"
                ));
            }
        }
        self.scene.fetched_offsets.lock().insert(group, offsets);
        Ok(())
    }

    fn judge_copied(
        &self,
        group: &str,
        name: PartitionName,
        fetched: &OffsetFetchResponsePartition,
    ) -> Result<(), String> {
        let offset = Offset(fetched.committed_offset);
        let source = self.scene.source.lock();
        let at_source = source.groups.get(group).and_then(|offsets| offsets.get(&name)).copied();
        if Some(offset) > at_source {
            return Err(format!("is at {offset} of {name:?}, and at {at_source:?} at the source"));
        }
        let progress = self.scene.progress.lock();
        let end = progress.copies.get(&name).map_or(Offset::ZERO, |copy| copy.committed);
        if offset > end {
            return Err(format!("is at {offset} of {name:?}, whose mirrored records end at {end}"));
        }
        match (fetched.committed_leader_epoch, fetched.metadata.as_deref()) {
            (-1, Some(source::MACHINE)) => Ok(()),
            other => Err(format!("has the leader epoch and metadata {other:?} in {name:?}")),
        }
    }

    async fn begin_to_use(&mut self, group: &str, coordinator: &HostPort) {
        if group == COMMITTING_GROUP && !self.has_committed {
            self.has_committed = self.commit(coordinator).await == Some(0);
        }
        if group == JOINED_GROUP && !self.has_joined {
            self.has_joined = self.join(coordinator).await == Some(0);
        }
    }

    /// Commits as a consumer without a subscription does. Returns the error code.
    async fn commit(&mut self, coordinator: &HostPort) -> Option<i16> {
        let committed_offset = OWN_COMMIT.1.0;
        let partitions =
            vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
        let topic =
            OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() };
        let request = OffsetCommitRequest {
            group_id: COMMITTING_GROUP.into(),
            topics: vec![topic],
            ..Default::default()
        };
        let response = self.client.ask_at(coordinator, 8, &request).await.ok()?;
        Some(response.topics.first()?.partitions.first()?.error_code)
    }

    /// Becomes a member, whose session soon runs out. Returns the error code.
    async fn join(&mut self, coordinator: &HostPort) -> Option<i16> {
        let subscription =
            ConsumerProtocolSubscription { topics: vec![TOPIC.into()], ..Default::default() };
        let metadata = encode_versioned(&subscription, 1).ok()?;
        let request = JoinGroupRequest {
            group_id: JOINED_GROUP.into(),
            session_timeout_ms: 500,
            rebalance_timeout_ms: 500,
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata }],
            ..Default::default()
        };
        // Later versions first ask for a member id.
        let joined = self.client.ask_at(coordinator, 3, &request).await.ok()?;
        let request = SyncGroupRequest {
            group_id: JOINED_GROUP.into(),
            generation_id: joined.generation_id,
            member_id: joined.member_id,
            ..Default::default()
        };
        Some(self.client.ask_at(coordinator, 3, &request).await.ok()?.error_code)
    }

    async fn fetch(
        &mut self,
        group: &str,
        coordinator: &HostPort,
    ) -> Option<Vec<OffsetFetchResponseTopic>> {
        let request =
            OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
        let response = self.client.ask_at(coordinator, 7, &request).await.ok()?;
        (response.error_code == 0).then_some(response.topics)
    }

    async fn coordinator(&mut self, group: &str) -> Option<HostPort> {
        let request =
            FindCoordinatorRequest { coordinator_keys: vec![group.into()], ..Default::default() };
        let found = self.client.ask(&self.client.any(), &request).await.ok()?.coordinators.pop()?;
        let port = u16::try_from(found.port).ok()?;
        (found.error_code == 0).then(|| HostPort::new(found.host.to_string(), port))
    }
}
