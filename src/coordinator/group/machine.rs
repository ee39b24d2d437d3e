//! The decisions of one partition of `__consumer_offsets`: each command goes to its module.

use crate::group::command::{Command, Effect, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::record::GroupRecord;
use crate::group::state::{Group, GroupMachine, Note};
use crate::group::{admin, classic, consumer, offsets, share, streams};
use crate::shard::RequestId;
use ottla_types::machine::{Decision, Machine, Now};

/// The most groups that one tick handles. The next tick, with the others, follows at once.
const GROUPS_PER_TICK: usize = 64;

impl GroupMachine {
    fn tick(&self, draft: &mut Draft<'_>) {
        let now = draft.now.monotonic;
        let due = self.deadlines.iter().take_while(|(at, _)| *at <= now);
        for (_, id) in due.take(GROUPS_PER_TICK) {
            if draft.room() == 0 {
                break;
            }
            match self.groups.get(id).map(|group| &**group) {
                Some(Group::Classic(group)) => classic::expire(draft, id, group),
                Some(Group::Consumer(group)) => consumer::expire(draft, id, group),
                Some(Group::Share(group)) => share::expire(draft, id, group),
                Some(Group::Streams(group)) => streams::expire(draft, id, group),
                None => {}
            }
        }
        if self.expiry_due.is_some_and(|due| due <= now) {
            offsets::expire(draft);
        }
    }

    fn loaded(&self, draft: &mut Draft<'_>) {
        for (id, group) in &self.groups {
            match &**group {
                Group::Classic(group) => classic::loaded(draft, id, group),
                Group::Consumer(group) => consumer::loaded(draft, id, group),
                Group::Share(group) => share::loaded(draft, id, group),
                Group::Streams(group) => streams::loaded(draft, id, group),
            }
        }
        offsets::loaded(draft);
    }

    /// Adds a simple group if an id has offsets but no group. A group that changes its protocol is
    /// removed first and then replaced; until then its offsets still need a group.
    fn keep_for_offsets(&mut self, id: &GroupId) {
        let has_offsets =
            self.offsets.of(id).next().is_some() || self.pending.of(id).next().is_some();
        if !self.groups.contains_key(id) && has_offsets {
            offsets::ensure_group(&mut self.groups, id);
        }
    }
}

impl Machine for GroupMachine {
    type Command = Command;
    type Record = GroupRecord;
    type Note = Note;
    type Reply = (RequestId, GroupResponse);
    type Effect = Effect;

    fn decide(
        &self,
        now: Now,
        command: Command,
    ) -> Decision<GroupRecord, Note, (RequestId, GroupResponse), Effect> {
        let mut draft = Draft::new(self, now);
        let is_consumer = |id: &str| {
            self.groups.get(id).is_some_and(|group| matches!(&**group, Group::Consumer(_)))
        };
        match command {
            Command::Tick => self.tick(&mut draft),
            Command::Loaded => self.loaded(&mut draft),
            Command::MetadataChanged(image) => consumer::metadata_changed(&mut draft, image),
            Command::Join(request) if is_consumer(&request.body.group_id) => {
                consumer::classic_join(&mut draft, request);
            }
            Command::Join(request) => {
                streams::yield_to_classic(&mut draft, &request);
                classic::join(&mut draft, request);
            }
            Command::Sync(request) if is_consumer(&request.body.group_id) => {
                consumer::classic_sync(&mut draft, request);
            }
            Command::Sync(request) => classic::sync(&mut draft, request),
            Command::Heartbeat(request) if is_consumer(&request.body.group_id) => {
                consumer::classic_heartbeat(&mut draft, request);
            }
            Command::Heartbeat(request) => classic::heartbeat(&mut draft, request),
            Command::Leave(request) if is_consumer(&request.body.group_id) => {
                consumer::classic_leave(&mut draft, request);
            }
            Command::Leave(request) => classic::leave(&mut draft, request),
            Command::ConsumerHeartbeat(request) => consumer::heartbeat(&mut draft, request),
            Command::CommitOffsets(request) => offsets::commit(&mut draft, request, None),
            Command::CommitInTransaction(request, producer) => {
                offsets::commit(&mut draft, request, Some(producer));
            }
            Command::Refuse(request_id, error) => {
                draft.reply(request_id, GroupResponse::Refused(error))
            }
            Command::EndTransaction(request_id, end) => {
                draft.record(GroupRecord::TransactionEnded(end));
                draft.reply(request_id, GroupResponse::TransactionEnded);
            }
            Command::FetchOffsets(request, stable) => offsets::fetch(&mut draft, request, stable),
            Command::DeleteOffsets(request) => offsets::delete(&mut draft, request),
            Command::List(request) => admin::list(&mut draft, request),
            Command::Describe(request) => draft
                .reply(request.request_id, GroupResponse::Described(self.snapshot(request.body))),
            Command::Delete(request) => admin::delete(&mut draft, request),
            Command::Share(command) => share::decide(&mut draft, command),
            Command::Streams(command) => streams::decide(&mut draft, command),
        }
        draft.finish()
    }

    fn apply(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::Offset { group, partition, value, producer } => {
                if value.is_some() {
                    offsets::ensure_group(&mut self.groups, group);
                }
                match producer {
                    Some(producer) => self.pending.add(producer.id, group, partition, value),
                    None => {
                        self.pending.replace(group, partition);
                        self.offsets.apply(group, partition, value.as_ref());
                    }
                }
            }
            GroupRecord::TransactionEnded(end) => {
                for (group, partition, value) in
                    self.pending.end(end.producer.id, end.marker.committed)
                {
                    offsets::ensure_group(&mut self.groups, &group);
                    self.offsets.apply(&group, &partition, Some(&value));
                }
            }
            GroupRecord::Foreign { group, exists } => self.foreign.apply(group, *exists),
            GroupRecord::Classic { group, value } => {
                classic::apply(&mut self.groups, group, value.as_ref());
                self.keep_for_offsets(group);
                self.index(group);
            }
            GroupRecord::Share { group, record } => {
                share::apply(&mut self.groups, &mut self.deleted_share_epoch, group, record);
                self.keep_for_offsets(group);
                self.index(group);
            }
            GroupRecord::DeletedShareEpoch(epoch) => self.deleted_share_epoch.raise_to(*epoch),
            GroupRecord::Streams { group, record } => {
                streams::apply(&mut self.groups, group, record);
                self.keep_for_offsets(group);
                self.index(group);
            }
            GroupRecord::Consumer { group, .. }
            | GroupRecord::Member { group, .. }
            | GroupRecord::TargetEpoch { group, .. }
            | GroupRecord::Target { group, .. }
            | GroupRecord::Current { group, .. }
            | GroupRecord::Regex { group, .. } => {
                consumer::apply(&mut self.groups, record);
                self.keep_for_offsets(group);
                self.index(group);
            }
        }
    }

    fn note(&mut self, note: Note) {
        match note {
            Note::Image(image) => {
                if consumer::names_differ(&self.image, &image) {
                    self.names_version = image.version();
                }
                self.image = image;
            }
            Note::Group(id, group) => {
                match group {
                    Some(group) => self.groups.insert(id.clone(), group),
                    None => self.groups.remove(&id),
                };
                self.index(&id);
            }
            Note::ExpiryDue(at) => self.expiry_due = Some(at),
            Note::Sweep(sweep) => self.sweep = sweep,
        }
    }
}
