//! A change to one group. Durable changes are made only through records, so that replaying them
//! gives the same group.

use std::sync::Arc;

use crate::group::command::Effect;
use crate::group::draft::Draft;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::{Rebalance, RebalanceCause};
use crate::group::record::{GroupRecord, StreamsRecord};
use crate::group::refusal::GroupRefusal;
use crate::group::state::Group;
use crate::group::streams::member::{Current, Member};
use crate::group::streams::state::{Inputs, PendingRebalance, StreamsGroup};
use ottla_metadata::Image;
use ottla_metadata::streams_settings::{StreamsDefaults, StreamsSettings};
use ottla_types::ErrorCode;
use ottla_types::machine::Now;

/// A change to one group. If it is dropped, nothing has changed.
pub(super) struct Edit<'a> {
    pub id: GroupId,
    pub group: StreamsGroup,
    pub image: &'a Image,
    pub defaults: &'a StreamsDefaults,
    pub settings: StreamsSettings,
    pub now: Now,
    pub effects: Vec<Effect>,
    records: Vec<GroupRecord>,
}

impl<'a> Edit<'a> {
    pub fn new(draft: &Draft<'a>, id: &str, group: StreamsGroup) -> Self {
        let (image, defaults) = (draft.image(), &draft.config().streams);
        Self {
            id: GroupId::from(id),
            group,
            image,
            defaults,
            settings: defaults.for_group(image, id),
            now: draft.now,
            effects: Vec::new(),
            records: Vec::new(),
        }
    }

    /// Begins to change the streams group with this id.
    pub fn open(draft: &Draft<'a>, id: &str) -> Result<Self, GroupRefusal> {
        let message = match draft.group(id).map(|group| &**group) {
            Some(Group::Streams(group)) => return Ok(Self::new(draft, id, group.clone())),
            Some(_) => format!("Group {id} is not a streams group."),
            None => format!("Streams group {id} not found."),
        };
        Err(GroupRefusal::new(ErrorCode::GroupIdNotFound, message))
    }

    /// As [`Self::open`], for a member that joins. It makes a new group, also in the place of an
    /// empty classic one. The offsets belong to the id, so they stay.
    pub fn open_or_create(draft: &Draft<'a>, id: &str) -> Result<Self, GroupRefusal> {
        match draft.group(id).map(|group| &**group) {
            None => Ok(Self::new(draft, id, StreamsGroup::default())),
            Some(Group::Classic(classic)) if classic.is_empty() => {
                let mut edit = Self::new(draft, id, StreamsGroup::default());
                edit.records.push(GroupRecord::Classic { group: edit.id.clone(), value: None });
                Ok(edit)
            }
            Some(_) => Self::open(draft, id),
        }
    }

    /// Adds the change to the decision.
    pub fn finish(self, draft: &mut Draft<'_>) {
        for record in self.records {
            draft.record(record);
        }
        for effect in self.effects {
            draft.effect(effect);
        }
        draft.put(&self.id, Some(Group::Streams(self.group)));
    }

    /// Applies a record to the group, and keeps it for the log.
    pub fn record(&mut self, record: StreamsRecord) {
        self.group.fold(&record);
        self.records.push(GroupRecord::Streams { group: self.id.clone(), record });
    }

    /// The member with all changes so far; a blank one if there is none.
    pub fn member(&self, id: &str) -> Member {
        self.group.members.get(id).cloned().unwrap_or_default()
    }

    pub fn set_current(&mut self, id: &MemberId, current: &Current) {
        self.record(StreamsRecord::Current(id.clone(), Some(current.to_stored())));
    }

    pub fn raise_epoch(&mut self, inputs: &Inputs) {
        let epoch = self.group.epoch.saturating_add(1);
        self.record(StreamsRecord::Epoch(Some(inputs.to_stored(epoch))));
    }

    /// Removes a member. Kafka replays its tombstones in this order only.
    pub fn remove_member(&mut self, id: &MemberId) {
        self.record(StreamsRecord::Current(id.clone(), None));
        self.record(StreamsRecord::Target(id.clone(), None));
        self.record(StreamsRecord::Member(id.clone(), None));
    }

    /// Remembers why the epoch rises, unless an earlier cause is pending.
    pub fn because(&mut self, cause: RebalanceCause, member: Option<&MemberId>, reason: &str) {
        if self.group.soft.pending.is_some() {
            return;
        }
        let metadata = member.map(|id| self.member(id).metadata).unwrap_or_default();
        let rebalance = Rebalance {
            group: self.id.clone(),
            at: self.now.wall,
            took_ms: 0,
            generation: 0,
            cause,
            member: member.cloned(),
            client_id: metadata.client_id.to_string(),
            client_host: metadata.client_host.to_string(),
            reason: reason.to_owned(),
            members: 0,
            moved: Vec::new(),
        };
        self.group.soft.pending =
            Some(Arc::new(PendingRebalance { rebalance, departed: Vec::new() }));
    }

    /// Restarts a member's session timeout.
    pub fn heard(&mut self, id: &MemberId) {
        let session = Some(self.now.monotonic.plus(self.settings.session_timeout));
        self.group.set_timers(id, |timers| timers.session = session);
    }
}
