//! The group, as the committed records of `__consumer_offsets` have it. Their order is the only one on which
//! all coordinators agree, so owners and commits are judged by it.

use std::collections::BTreeMap;

use ottla_coordinator::group::decode_record;
use ottla_coordinator::group::record::{GroupRecord, StreamsRecord};
use ottla_coordinator::group::stored::OffsetCommitValue;
use ottla_coordinator::group::stored_streams::StoredTaskIds;
use ottla_log::Log;
use ottla_record::batches;
use ottla_types::{Offset, TimestampMs};

use super::plan::GROUP;
use super::topology::{self, Role, Task, Tasks};

/// The epoch of a static member that has left, and is to come back.
pub const AWAY: i32 = -2;

#[derive(Debug, Default)]
pub struct Ledger {
    pub group: Group,
    /// All offsets that were committed, in their order.
    pub offsets: BTreeMap<Task, Vec<i64>>,
    /// The end of the records that were read.
    pub end: Offset,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Group {
    /// None while it is no streams group.
    pub epoch: Option<i32>,
    pub target_epoch: i32,
    pub members: BTreeMap<String, Member>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Member {
    pub process: String,
    pub epoch: i32,
    /// The epoch with which it came into the group.
    pub first_epoch: i32,
    pub target: Tasks,
    pub assigned: Tasks,
    /// What it has yet to release.
    pub revoking: Tasks,
}

/// The group's records of one batch, which are those of whole decisions.
pub struct Batch {
    pub base: Offset,
    pub next: Offset,
    pub delete_horizon: Option<TimestampMs>,
    pub records: Vec<GroupRecord>,
}

impl Member {
    /// The tasks that it may have at the moment.
    pub fn held(&self) -> impl Iterator<Item = (Task, Role)> {
        self.assigned.iter().chain(&self.revoking).map(|(task, role)| (*task, *role))
    }

    pub fn owns(&self, task: Task) -> bool {
        self.held().any(|held| held == (task, Role::Active))
    }
}

impl Group {
    /// Returns the member that is to run the task.
    pub fn destination(&self, task: Task) -> Option<(&String, &Member)> {
        self.members.iter().find(|(_, member)| member.target.get(&task) == Some(&Role::Active))
    }

    /// Each task has at most one owner, and no process has a task twice.
    fn check_owners(&self) -> Result<(), String> {
        let all = self.members.iter();
        let held: Vec<_> =
            all.flat_map(|(id, it)| it.held().map(move |held| (id, it, held))).collect();
        for (id, member, (task, role)) in &held {
            let is_rival = |(other_id, other, (other_task, other_role)): &&(_, &Member, _)| {
                let are_owners = (*role, *other_role) == (Role::Active, Role::Active);
                other_id != id
                    && other_task == task
                    && (are_owners || other.process == member.process)
            };
            if let Some((other, _, (_, other_role))) = held.iter().find(is_rival) {
                return Err(format!(
                    "{id} has {task:?} as {role:?}, and {other} as {other_role:?}"
                ));
            }
        }
        Ok(())
    }

    fn apply(&mut self, record: StreamsRecord) {
        let stored = |lists: [&[StoredTaskIds]; 3]| {
            topology::from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions))
        };
        match record {
            StreamsRecord::Epoch(value) => self.epoch = value.map(|value| value.epoch),
            StreamsRecord::TargetEpoch(value) => {
                self.target_epoch = value.map_or(0, |value| value.assignment_epoch);
            }
            StreamsRecord::Member(id, Some(value)) => {
                self.member(&id).process = value.process_id.to_string();
            }
            StreamsRecord::Member(id, None) => _ = self.members.remove(&*id),
            StreamsRecord::Target(id, Some(it)) => {
                self.member(&id).target =
                    topology::from_ids([&it.active_tasks, &it.standby_tasks, &it.warmup_tasks]);
            }
            StreamsRecord::Current(id, Some(it)) => {
                let member = self.member(&id);
                member.epoch = it.member_epoch;
                if member.first_epoch <= 0 {
                    member.first_epoch = it.member_epoch;
                }
                member.assigned = stored([&it.active_tasks, &it.standby_tasks, &it.warmup_tasks]);
                member.revoking = stored([
                    &it.active_tasks_pending_revocation,
                    &it.standby_tasks_pending_revocation,
                    &it.warmup_tasks_pending_revocation,
                ]);
            }
            StreamsRecord::Target(id, None) => {
                self.members.get_mut(&*id).into_iter().for_each(|member| member.target.clear());
            }
            // The member's own tombstone comes with it.
            StreamsRecord::Current(_, None) | StreamsRecord::Topology(_) => {}
        }
    }

    fn member(&mut self, id: &str) -> &mut Member {
        self.members.entry(id.to_owned()).or_default()
    }
}

impl Ledger {
    /// Takes in the batch that begins at its end.
    ///
    /// # Errors
    /// A task has two owners, a zombie's commit is stored, or an offset is deleted.
    pub fn apply(&mut self, batch: Batch) -> Result<(), String> {
        self.end = batch.next;
        for record in batch.records {
            match record {
                GroupRecord::Streams { record, .. } => self.group.apply(record),
                GroupRecord::Offset { partition, value, .. } => {
                    let value = value.ok_or(format!("the offset of {partition} is deleted"))?;
                    let task = Task::reading(partition.topic.as_str(), partition.partition.0);
                    self.check_commit(task, &value)?;
                    self.offsets.entry(task).or_default().push(value.offset);
                }
                _ => {}
            }
        }
        self.group.check_owners()
    }

    /// A thread signs its commits with its member id and epoch. As in Kafka, the present epoch is good for any task.
    fn check_commit(&self, task: Task, value: &OffsetCommitValue) -> Result<(), String> {
        let Some((id, epoch)) = value.metadata.split_once(' ') else { return Ok(()) };
        match self.group.members.get(id) {
            Some(member) if member.owns(task) || member.epoch.to_string() == epoch => Ok(()),
            member => Err(format!(
                "the commit of a zombie is stored: {task:?} by {id} in epoch {epoch}, which is {member:?}"
            )),
        }
    }
}

/// Returns the committed batches from `from` on, as far as this disk gives them.
pub fn read(log: &Log, mut from: Offset) -> Vec<Batch> {
    let (mut all, end) = (Vec::new(), log.high_watermark());
    while from < end {
        let Ok(slice) = log.read(from, end, 1 << 20, true) else { break };
        for batch in batches(&slice.records) {
            let Ok(batch) = batch else { return all };
            let Ok(records) = batch.verify_crc().and_then(|()| batch.records()) else { return all };
            // Markers are those of other clients' transactions.
            let decoded =
                records.into_iter().filter(|_| !batch.header.is_control()).filter_map(|record| {
                    decode_record(record.key.unwrap_or_default(), record.value).unwrap()
                });
            let records = decoded.filter(is_of_the_group).collect();
            all.push(Batch {
                base: batch.header.base_offset,
                next: batch.header.next_offset(),
                delete_horizon: batch.header.delete_horizon(),
                records,
            });
        }
        from = slice.next_offset.max(from.plus(1));
    }
    all
}

fn is_of_the_group(record: &GroupRecord) -> bool {
    match record {
        GroupRecord::Offset { group, .. }
        | GroupRecord::Classic { group, .. }
        | GroupRecord::Streams { group, .. } => &**group == GROUP,
        _ => false,
    }
}
