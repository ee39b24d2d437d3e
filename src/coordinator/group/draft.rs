//! A decision that is being made. It leaves the machine unchanged, but later steps see its changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::command::{Effect, GroupResponse};
use crate::group::ids::GroupId;
use crate::group::offsets::sweep::Sweep;
use crate::group::record::GroupRecord;
use crate::group::state::{Group, GroupMachine, Note};
use crate::group::{GroupConfig, MemberTimes};
use crate::shard::RequestId;
use ottla_metadata::{ConfigResource, Image};
use ottla_types::machine::{Decision, Now};

/// The most bytes of records in a decision about many groups. They are one batch, and if a
/// partition of `__consumer_offsets` refused it, it would refuse it forever.
const BYTES_PER_DECISION: usize = 256 * 1024;

/// A decision that is being made. To change a group, clone it (cheap: the large parts are shared),
/// change the clone, record the durable changes, and [`Draft::put`] it back.
pub(super) struct Draft<'a> {
    /// The machine, without the changes of this decision.
    pub machine: &'a GroupMachine,
    pub now: Now,
    groups: BTreeMap<GroupId, Option<Arc<Group>>>,
    /// The groups whose foreign record this decision deletes.
    replaced: BTreeSet<GroupId>,
    /// The approximate size of the records, without the values of consumer groups.
    bytes: usize,
    decision: Decision<GroupRecord, Note, (RequestId, GroupResponse), Effect>,
}

impl<'a> Draft<'a> {
    pub fn new(machine: &'a GroupMachine, now: Now) -> Self {
        let (groups, decision) = (BTreeMap::new(), Decision::default());
        Self { machine, now, groups, replaced: BTreeSet::new(), bytes: 0, decision }
    }

    pub fn config(&self) -> &'a GroupConfig {
        &self.machine.config
    }

    /// The timeouts for the members of one consumer group.
    pub fn member_times(&self, id: &GroupId) -> MemberTimes {
        let own = self.image().config(&ConfigResource::Group(id.to_string()));
        let interval = self.config().live_assignment_interval(self.image());
        self.config().member_times(own.map(|own| &**own), interval)
    }

    /// Stores the progress of the search for expired offsets, and the time at which it continues.
    pub fn put_sweep(&mut self, sweep: Sweep) {
        let due = match sweep.deleted.is_empty() {
            true => sweep.check_due,
            false => self.now.monotonic,
        };
        self.note(Note::Sweep(sweep));
        self.note(Note::ExpiryDue(due));
    }

    pub fn image(&self) -> &'a Image {
        &self.machine.image
    }

    /// A group with the changes of this decision so far.
    pub fn group(&self, id: &str) -> Option<&Arc<Group>> {
        match self.groups.get(id) {
            Some(changed) => changed.as_ref(),
            None => self.machine.groups.get(id),
        }
    }

    /// Stores a changed group; `None` removes it. Durable changes must be recorded too.
    pub fn put(&mut self, id: &GroupId, group: Option<Group>) {
        self.groups.insert(id.clone(), group.map(Arc::new));
    }

    /// Adds a record to the decision.
    pub fn record(&mut self, record: GroupRecord) {
        if let Some(id) = record.part_of()
            && self.machine.foreign.has(id)
            && self.replaced.insert(id.clone())
        {
            self.record(GroupRecord::Foreign { group: id.clone(), exists: false });
        }
        self.bytes += record.size_bytes();
        self.decision.records.push(record);
    }

    /// The bytes that are left for a decision about many groups. At 0, the remaining work is for
    /// the next decision.
    pub fn room(&self) -> usize {
        BYTES_PER_DECISION.saturating_sub(self.bytes)
    }

    /// Adds a change that is not durable and not a group.
    pub fn note(&mut self, note: Note) {
        self.decision.notes.push(note);
    }

    /// Answers a request: the current one or a parked one.
    pub fn reply(&mut self, request_id: RequestId, response: GroupResponse) {
        self.decision.replies.push((request_id, response));
    }

    /// Requests an action from the shell.
    pub fn effect(&mut self, effect: Effect) {
        self.decision.effects.push(effect);
    }

    pub fn finish(mut self) -> Decision<GroupRecord, Note, (RequestId, GroupResponse), Effect> {
        let groups = self.groups.into_iter();
        self.decision.notes.extend(groups.map(|(id, group)| Note::Group(id, group)));
        self.decision
    }
}
