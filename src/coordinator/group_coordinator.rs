//! The handlers' interface to the groups that this broker coordinates: a typed method for each request.
//!
//! A request is decided at once when its method is called. The returned future waits for the response
//! and may be dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;

use super::group::command::{
    Assigned, ChangelogEnds, Client, Command, Describable, Effect, GroupRequest, GroupResponse,
    ListFilter, RequireStable, ShareCommand, StreamsCommand, StreamsHeartbeatOutcome,
};
use super::group::ids::GroupId;
use super::group::share::job::{JobOutcome, StateJob};
use super::group::{GroupConfig, GroupMachine, GroupsSnapshot, lag};
use super::shard::{Perform, RequestId, ShardOptions, ShardSeams, Submission};
use super::shards::{Coordinator, all_responses};
use ottla_metadata::topic_name;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
};
use ottla_protocol::messages::consumer_group_describe::ConsumerGroupDescribedGroup;
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use ottla_protocol::messages::delete_groups::DeletableGroupResult;
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
};
use ottla_protocol::messages::describe_groups::DescribedGroup;
use ottla_protocol::messages::describe_share_group_offsets::DescribeShareGroupOffsetsRequestTopic;
use ottla_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use ottla_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};
use ottla_protocol::messages::list_groups::ListedGroup;
use ottla_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitResponse};
use ottla_protocol::messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};
use ottla_protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchResponseGroup};
use ottla_protocol::messages::share_group_describe::ShareGroupDescribedGroup;
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use ottla_protocol::messages::streams_group_describe::DescribedStreamsGroup;
use ottla_protocol::messages::streams_group_heartbeat::StreamsGroupHeartbeatRequest;
use ottla_protocol::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest, StreamsGroupTopologyDescriptionUpdateResponse,
};
use ottla_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use ottla_protocol::{Estimate, Str};
use ottla_record::TransactionEnd;
use ottla_replication::Replicas;
use ottla_types::{
    ErrorCode, Offset, PartitionId, ProducerIdAndEpoch, Random, TopicName, TopicPartition,
};

/// The most committed offsets that are copied while commits wait. It takes well below a millisecond.
const PORTION: usize = 1_000;

/// The sender of a request, and the request's version.
#[derive(Debug, Clone)]
pub struct GroupCaller {
    pub client: Client,
    pub version: i16,
    /// Only the consumer protocol asks it, for subscriptions by regular expression.
    pub describable: Describable,
}

/// The groups of a broker at one moment, for metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupsOverview {
    /// The number of groups in each state, by Kafka's names.
    pub states: BTreeMap<&'static str, usize>,
    /// The same for the share groups among them.
    pub share_states: BTreeMap<&'static str, usize>,
    pub committed: Vec<CommittedOffset>,
}

/// A committed offset of one group for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    pub group: GroupId,
    pub partition: TopicPartition,
    /// The next offset that the group reads.
    pub offset: Offset,
    /// The number of records that the group has yet to read; none if the end of the partition is
    /// unknown.
    pub lag: Option<i64>,
}

/// The groups that this broker coordinates.
pub struct GroupCoordinator {
    coordinator: Arc<Coordinator<GroupMachine>>,
    random: Arc<dyn Random>,
    /// The ends of partitions without a replica on this broker, as last reported by their leaders.
    remote_ends: Mutex<BTreeMap<TopicPartition, Offset>>,
    /// Their starts, where share groups read them.
    remote_starts: Mutex<BTreeMap<TopicPartition, Offset>>,
}

impl std::fmt::Debug for GroupCoordinator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GroupCoordinator").finish_non_exhaustive()
    }
}

/// Defines a method for each request. Its future returns the response, or the coordinator's refusal.
macro_rules! request_methods {
    ($($(#[$doc:meta])* $name:ident: $request:ty => $response:ty, $command:expr, $variant:ident;)*) => {
        $($(#[$doc])*
        pub fn $name(
            &self,
            caller: GroupCaller,
            request: $request,
        ) -> impl Future<Output = Result<$response, ErrorCode>> + Send + use<> {
            let group = request.group_id.clone();
            let make = self.request_maker(caller, request);
            let submitted = self.submit(&group, |id| $command(make(id)).into());
            async move {
                match submitted.await? {
                    GroupResponse::$variant(response) => Ok(response),
                    other => Err(unexpected_response(&other)),
                }
            }
        })*
    };
}

impl GroupCoordinator {
    /// Coordinates the groups in those partitions of `__consumer_offsets` that this node leads.
    /// Rebalances are passed to `perform`. Does nothing before [`GroupCoordinator::start`].
    pub fn new(
        replicas: Arc<Replicas>,
        seams: ShardSeams,
        options: ShardOptions,
        config: GroupConfig,
        random: Arc<dyn Random>,
        perform: impl Fn(Effect) + Send + Sync + 'static,
    ) -> Arc<Self> {
        let config = Arc::new(config);
        let new_machine = move |_, _| GroupMachine::new(Arc::clone(&config));
        let perform: Perform<GroupMachine> = Arc::new(perform);
        let topic = TopicName::new(topic_name::CONSUMER_OFFSETS);
        let coordinator = Coordinator::new(topic, replicas, seams, options, new_machine, perform);
        Arc::new(Self {
            coordinator,
            random,
            remote_ends: Mutex::default(),
            remote_starts: Mutex::default(),
        })
    }

    /// Starts to follow the replicas' roles.
    pub fn start(&self) {
        self.coordinator.start();
    }

    /// Closes all groups. Waiting requests get NOT_COORDINATOR.
    pub async fn stop(&self) {
        self.coordinator.stop().await;
    }

    /// The shards, for requests that wait while one is taken over.
    pub fn shards(&self) -> &Arc<Coordinator<GroupMachine>> {
        &self.coordinator
    }

    /// The partition of `__consumer_offsets` for `group`; none before the topic exists.
    pub fn partition_for(&self, group: &str) -> Option<PartitionId> {
        self.coordinator.partition_for(group)
    }

    /// The present state of all groups. A failover may still undo changes that are not committed.
    pub fn overview(&self) -> GroupsOverview {
        let mut overview = GroupsOverview::default();
        self.coordinator.look_at_all(|machine| {
            for state in machine.states() {
                *overview.states.entry(state).or_default() += 1;
            }
            for state in machine.share_states() {
                *overview.share_states.entry(state).or_default() += 1;
            }
        });
        self.each_portion(|portion| {
            let committed = portion.into_iter().map(|((group, partition), offset)| {
                CommittedOffset { group, partition, offset, lag: None }
            });
            overview.committed.extend(committed);
        });
        let remote_ends = self.remote_ends.lock();
        for committed in &mut overview.committed {
            let local = self.local_end(&committed.partition);
            let end = local.or_else(|| remote_ends.get(&committed.partition).copied());
            committed.lag = end.map(|end| lag(committed.offset, end));
        }
        overview
    }

    /// Passes on all committed offsets, a portion at a time: commits wait while a machine is looked at.
    /// There may be millions, so this does not belong on an async worker.
    fn each_portion(&self, mut take: impl FnMut(Vec<((GroupId, TopicPartition), Offset)>)) {
        for shard in self.coordinator.all_shards() {
            let mut last = None;
            loop {
                let portion = shard.look(|machine| {
                    let rest = machine.committed_offsets(last.as_ref()).take(PORTION);
                    let rest =
                        rest.map(|(group, partition, at)| ((group.clone(), partition.clone()), at));
                    Vec::from_iter(rest)
                });
                let portion = portion.unwrap_or_default();
                let Some((end, _)) = portion.last() else { break };
                last = Some(end.clone());
                take(portion);
            }
        }
    }

    /// The end of a partition: by this broker's replica, or else by what its leader last reported.
    pub fn known_end(&self, partition: &TopicPartition) -> Option<Offset> {
        self.local_end(partition).or_else(|| self.remote_ends.lock().get(partition).copied())
    }

    /// The same for its start.
    pub fn known_start(&self, partition: &TopicPartition) -> Option<Offset> {
        match self.coordinator.replicas().partition(partition) {
            Ok(replica) => Some(replica.log().log_start_offset()),
            Err(_) => self.remote_starts.lock().get(partition).copied(),
        }
    }

    pub fn note_remote_starts(&self, reported: BTreeMap<TopicPartition, Offset>) {
        *self.remote_starts.lock() = reported;
    }

    /// The end of a partition of which this broker has a replica.
    pub fn local_end(&self, partition: &TopicPartition) -> Option<Offset> {
        let replica = self.coordinator.replicas().partition(partition).ok()?;
        Some(replica.log().high_watermark())
    }

    /// The partitions with committed offsets whose ends this broker does not know itself.
    pub fn remote_partitions(&self) -> BTreeSet<TopicPartition> {
        let mut partitions = BTreeSet::new();
        self.each_portion(|portion| {
            partitions.extend(portion.into_iter().map(|((_, partition), _)| partition));
        });
        partitions.retain(|partition| self.local_end(partition).is_none());
        partitions
    }

    /// Stores the ends of partitions that their leaders reported. Partitions in `requested` without a
    /// new report keep their last end; others are dropped.
    pub fn note_remote_ends(
        &self,
        requested: &BTreeSet<TopicPartition>,
        reported: BTreeMap<TopicPartition, Offset>,
    ) {
        let mut remote_ends = self.remote_ends.lock();
        remote_ends.retain(|partition, _| requested.contains(partition));
        remote_ends.extend(reported);
    }

    request_methods! {
        /// Answered when the group's new generation begins.
        join: JoinGroupRequest => JoinGroupResponse, Command::Join, Join;
        /// Answered when the leader has sent the assignment.
        sync: SyncGroupRequest => SyncGroupResponse, Command::Sync, Sync;
        heartbeat: HeartbeatRequest => HeartbeatResponse, Command::Heartbeat, Heartbeat;
        /// In requests below version 3, `members` holds the one member.
        leave: LeaveGroupRequest => LeaveGroupResponse, Command::Leave, Leave;
        /// The heartbeat of the consumer protocol.
        consumer_heartbeat: ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse,
            Command::ConsumerHeartbeat, ConsumerHeartbeat;
        /// The topics must exist, each with name and id.
        commit_offsets: OffsetCommitRequest => OffsetCommitResponse,
            Command::CommitOffsets, OffsetsCommitted;
        /// The topics must exist.
        delete_offsets: OffsetDeleteRequest => OffsetDeleteResponse,
            Command::DeleteOffsets, OffsetsDeleted;
        share_heartbeat: ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse,
            ShareCommand::Heartbeat, ShareHeartbeat;
        /// Answered when the new start offsets are durable.
        alter_share_offsets: AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse,
            ShareCommand::AlterOffsets, ShareOffsetsAltered;
        /// Answered when the durable state is gone.
        delete_share_offsets: DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse,
            ShareCommand::DeleteOffsets, ShareOffsetsDeleted;
        /// The caller creates the internal topics that are missing.
        streams_heartbeat: StreamsGroupHeartbeatRequest => Box<StreamsHeartbeatOutcome>,
            StreamsCommand::Heartbeat, StreamsHeartbeat;
        update_topology_description: StreamsGroupTopologyDescriptionUpdateRequest
            => StreamsGroupTopologyDescriptionUpdateResponse,
            StreamsCommand::UpdateDescription, DescriptionUpdated;
    }

    pub fn fetch_offsets(
        &self,
        caller: GroupCaller,
        request: OffsetFetchRequestGroup,
        stable: RequireStable,
    ) -> impl Future<Output = Result<OffsetFetchResponseGroup, ErrorCode>> + Send + use<> {
        let group = request.group_id.clone();
        let make = self.request_maker(caller, request);
        let make = |id| Command::FetchOffsets(make(id), stable);
        let submitted = self.submit(&group, make);
        async move {
            match submitted.await? {
                GroupResponse::OffsetsFetched(response) => Ok(response),
                other => Err(unexpected_response(&other)),
            }
        }
    }

    /// Commits offsets in the transaction of `producer`. `may_commit` is called at the moment of the
    /// decision: the transaction may have ended since it was verified.
    pub fn commit_in_transaction<C: FnOnce() -> bool>(
        &self,
        caller: GroupCaller,
        body: OffsetCommitRequest,
        producer: ProducerIdAndEpoch,
        may_commit: C,
    ) -> impl Future<Output = Result<OffsetCommitResponse, ErrorCode>> + Send + use<C> {
        let group = body.group_id.clone();
        let make = self.request_maker(caller, body);
        let submitted = self.submit(&group, |id| match may_commit() {
            true => Command::CommitInTransaction(make(id), producer),
            false => Command::Refuse(id, ErrorCode::CoordinatorLoadInProgress),
        });
        async move {
            match submitted.await? {
                GroupResponse::OffsetsCommitted(response) => Ok(response),
                GroupResponse::Refused(error) => Err(error),
                other => Err(unexpected_response(&other)),
            }
        }
    }

    /// Ends a producer's transaction in one partition of `__consumer_offsets`: the offsets that it
    /// has committed count from now on, or are dropped.
    pub fn end_transaction(
        &self,
        partition: PartitionId,
        end: TransactionEnd,
    ) -> impl Future<Output = Result<(), ErrorCode>> + Send + use<> {
        let submitted =
            self.coordinator.submit_to(partition, |id| Command::EndTransaction(id, end));
        async move { submitted.await.map(|_| ()) }
    }

    /// Lists all groups that this broker coordinates.
    pub fn list(
        &self,
        caller: &GroupCaller,
        filter: &ListFilter,
    ) -> impl Future<Output = Result<Vec<ListedGroup>, ErrorCode>> + Send + use<> {
        let make = |id| Command::List(self.request_maker(caller.clone(), filter.clone())(id));
        let submitted = self.coordinator.submit_to_all(make);
        async move {
            let mut groups = Vec::new();
            for response in all_responses(submitted).await? {
                match response {
                    GroupResponse::Listed(listed) => groups.extend(listed),
                    other => return Err(unexpected_response(&other)),
                }
            }
            Ok(groups)
        }
    }

    /// Describes groups. A group that cannot be described has an error of its own.
    pub fn describe(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
    ) -> impl Future<Output = Vec<DescribedGroup>> + Send + use<> {
        let version = caller.version;
        let refused = |group_id, error: ErrorCode| DescribedGroup {
            error_code: error.code(),
            group_id,
            ..Default::default()
        };
        self.describe_with(
            caller,
            groups,
            move |it: &GroupsSnapshot| it.describe_classic(version),
            refused,
        )
    }

    /// Describes groups of the consumer protocol.
    pub fn consumer_describe(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
    ) -> impl Future<Output = Vec<ConsumerGroupDescribedGroup>> + Send + use<> {
        let refused = |group_id, error: ErrorCode| ConsumerGroupDescribedGroup {
            error_code: error.code(),
            group_id,
            ..Default::default()
        };
        self.describe_with(caller, groups, |it: &GroupsSnapshot| it.describe_consumers(), refused)
    }

    /// Describes share groups.
    pub fn share_describe(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
    ) -> impl Future<Output = Vec<ShareGroupDescribedGroup>> + Send + use<> {
        let refused = |group_id, error: ErrorCode| ShareGroupDescribedGroup {
            error_code: error.code(),
            group_id,
            ..Default::default()
        };
        self.describe_with(caller, groups, |it: &GroupsSnapshot| it.describe_shares(), refused)
    }

    /// Describes streams groups, `with_description` also the graphs of their topologies.
    pub fn streams_describe(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
        with_description: bool,
    ) -> impl Future<Output = Vec<DescribedStreamsGroup>> + Send + use<> {
        let describe = move |it: &GroupsSnapshot| it.describe_streams(with_description);
        let refused = |group_id, error: ErrorCode| DescribedStreamsGroup {
            error_code: error.code(),
            group_id,
            ..Default::default()
        };
        self.describe_with(caller, groups, describe, refused)
    }

    /// Takes the groups out of their shards, and has `describe` describe them outside of any lock.
    fn describe_with<T, D, R>(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
        describe: D,
        refused: R,
    ) -> impl Future<Output = Vec<T>> + use<T, D, R>
    where
        D: Fn(&GroupsSnapshot) -> Vec<T>,
        R: Fn(Str, ErrorCode) -> T,
    {
        let submitted = self.by_partition(caller, groups, Command::Describe);
        let take = move |response| match response {
            GroupResponse::Described(snapshot) => Ok(describe(&snapshot)),
            other => Err(unexpected_response(&other)),
        };
        collect_results(submitted, take, refused)
    }

    /// The partitions for which a share group has offsets. Other groups and unknown ones have none.
    pub async fn share_partitions(
        &self,
        caller: GroupCaller,
        group: &Str,
    ) -> Result<Vec<DescribeShareGroupOffsetsRequestTopic>, ErrorCode> {
        let make = self.request_maker(caller, vec![group.clone()]);
        match self.submit(group, |id| Command::Describe(make(id))).await? {
            GroupResponse::Described(snapshot) => Ok(snapshot.share_partitions()),
            other => Err(unexpected_response(&other)),
        }
    }

    /// The number of [`GroupCoordinator::share_partitions`], for an estimate.
    pub fn share_partition_count(&self, group: &str) -> usize {
        self.look_at(group, |machine| machine.share_partition_count(group))
    }

    /// True while a share group on this broker waits for the end of `job`.
    pub fn awaits(&self, job: &Arc<StateJob>) -> bool {
        self.look_at(&job.group, |machine| machine.awaits(job))
    }

    /// Tells a share group that its job has ended.
    pub async fn job_ended(&self, outcome: JobOutcome) -> Result<(), ErrorCode> {
        let group = outcome.job.group.clone();
        let submitted = self.submit(&group, |id| ShareCommand::JobEnded(id, outcome).into());
        submitted.await.map(|_| ())
    }

    /// Gives a streams group the result of its assignor.
    pub async fn tasks_assigned(&self, assigned: Assigned) -> Result<(), ErrorCode> {
        let group = assigned.group_id.clone();
        self.submit(&group, |id| StreamsCommand::Assigned(id, assigned).into()).await.map(|_| ())
    }

    /// Tells a streams group where its changelogs end.
    pub async fn changelogs_measured(
        &self,
        caller: GroupCaller,
        ends: ChangelogEnds,
    ) -> Result<(), ErrorCode> {
        let group = ends.group_id.clone();
        let make = self.request_maker(caller, ends);
        let submitted =
            self.submit(&group, |id| StreamsCommand::ChangelogsMeasured(make(id)).into());
        submitted.await.map(|_| ())
    }

    /// What `look` finds in the machine of `group`; the default if that is not on this broker.
    fn look_at<T: Default>(&self, group: &str, look: impl FnOnce(&GroupMachine) -> T) -> T {
        let mut found = T::default();
        self.coordinator.look_at(group, |machine| found = look(machine));
        found
    }

    /// Adds the approximate size of [`GroupCoordinator::list`].
    pub fn estimate_list(&self, size: &mut Estimate) {
        self.coordinator.look_at_all(|machine| machine.estimate_list(size));
    }

    /// Adds the approximate size of a group's description.
    pub fn estimate_description(&self, group: &str, size: &mut Estimate) {
        self.coordinator.look_at(group, |machine| machine.estimate_description(group, size));
    }

    /// Adds the approximate size of a group's offsets: of these partitions, or of all.
    pub fn estimate_offsets(
        &self,
        group: &str,
        partitions: Option<impl Iterator<Item = TopicPartition>>,
        size: &mut Estimate,
    ) {
        self.coordinator
            .look_at(group, |machine| machine.estimate_offsets(group, partitions, size));
    }

    /// Deletes groups. Each share group waits by itself for its durable state to be deleted.
    pub fn delete(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
    ) -> impl Future<Output = Vec<DeletableGroupResult>> + Send + use<> {
        let is_shared = |id: &Str| self.look_at(id, |machine| machine.is_share_group(id));
        let (shared, others): (Vec<Str>, Vec<Str>) = groups.into_iter().partition(is_shared);
        let mut submitted = self.by_partition(caller, others, Command::Delete);
        for group in shared {
            let make = self.request_maker(caller.clone(), group.clone());
            let submission = self.submit(&group, |id| ShareCommand::Delete(make(id)).into());
            submitted.push((vec![group], submission));
        }
        let take = |response| match response {
            GroupResponse::Deleted(results) => Ok(results),
            other => Err(unexpected_response(&other)),
        };
        let refused = |group_id, error: ErrorCode| DeletableGroupResult {
            group_id,
            error_code: error.code(),
            ..DeletableGroupResult::default()
        };
        collect_results(submitted, take, refused)
    }

    fn submit(
        &self,
        group: &str,
        make: impl FnOnce(RequestId) -> Command,
    ) -> Submission<GroupMachine> {
        match check_group_id(group) {
            Ok(()) => self.coordinator.submit(group, make),
            Err(error) => Submission::refused(error),
        }
    }

    fn request_maker<R>(
        &self,
        caller: GroupCaller,
        body: R,
    ) -> impl FnOnce(RequestId) -> GroupRequest<R> + use<R> {
        let fresh = self.random.uuid();
        let GroupCaller { client, version, describable } = caller;
        move |request_id| GroupRequest { request_id, client, version, fresh, describable, body }
    }

    /// Asks the coordinator of each group, with one command per partition.
    fn by_partition(
        &self,
        caller: &GroupCaller,
        groups: Vec<Str>,
        command: fn(GroupRequest<Vec<Str>>) -> Command,
    ) -> Vec<(Vec<Str>, Submission<GroupMachine>)> {
        let mut sorted: BTreeMap<Option<PartitionId>, Vec<Str>> = BTreeMap::new();
        for group in groups {
            sorted.entry(self.partition_for(&group)).or_default().push(group);
        }
        let submit = |(partition, groups): (Option<PartitionId>, Vec<Str>)| {
            let make = self.request_maker(caller.clone(), groups.clone());
            let submitted = match partition {
                Some(partition) => self.coordinator.submit_to(partition, |id| command(make(id))),
                None => Submission::refused(ErrorCode::CoordinatorLoadInProgress),
            };
            (groups, submitted)
        };
        sorted.into_iter().map(submit).collect()
    }
}

/// Refuses group ids that are too long for a record's key. Compact strings allow them, but after a
/// failover the shortened id would give the offsets to another group.
fn check_group_id(group: &str) -> Result<(), ErrorCode> {
    match group.len() > i16::MAX as usize {
        true => Err(ErrorCode::InvalidGroupId),
        false => Ok(()),
    }
}

/// Collects one result for each requested group.
async fn collect_results<T>(
    submitted: Vec<(Vec<Str>, Submission<GroupMachine>)>,
    take: impl Fn(GroupResponse) -> Result<Vec<T>, ErrorCode>,
    refused: impl Fn(Str, ErrorCode) -> T,
) -> Vec<T> {
    let responses = submitted.into_iter().map(|(groups, it)| async move { (groups, it.await) });
    let mut results = Vec::new();
    for (groups, response) in join_all(responses).await {
        match response.and_then(&take) {
            Ok(some) => results.extend(some),
            Err(error) => results.extend(groups.into_iter().map(|group| refused(group, error))),
        }
    }
    results
}

fn unexpected_response(response: &GroupResponse) -> ErrorCode {
    tracing::error!(answer = ?response, "a group's coordinator answered something else");
    ErrorCode::UnknownServerError
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_id_too_long_for_a_record_key_is_invalid_group_id() {
        for (length, expected) in [
            (0, Ok(())),
            (32_767, Ok(())),
            (32_768, Err(ErrorCode::InvalidGroupId)),
            (100_000, Err(ErrorCode::InvalidGroupId)),
        ] {
            assert_eq!(check_group_id(&"g".repeat(length)), expected, "{length}");
        }
    }
}
