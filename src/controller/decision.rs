//! The single loop that changes the metadata. It takes every waiting command, decides them one
//! after another on a working copy of the image, proposes their records, awaits the commit, and
//! answers them all. This is group commit, with one batch in flight and no speculation.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use uuid::Uuid;

use crate::leadership::{ControllerLeadership, Pending};
use crate::machine::{
    Command, Decision, Liveness, MAX_PARTITION_CHANGES, Note, Options, Reply, Situation, decide,
    decide_once,
};
use crate::peer::Builds;
use crate::peer::build::OFFLINE_LOGS;
use crate::quorum_info;
use crate::raft::types::{EntryData, EntryOutcome, Raft};
use crate::tally::{Tally, Turns};
use crate::voter_notices::VoterNotices;
use ottla_metadata::features::ACCESS_IS_STORED;
use ottla_metadata::timeline::{LastSign, Occasion};
use ottla_metadata::{AccessRecord, Image, MetadataRecord, MetadataSource};
use ottla_types::machine::Now;
use ottla_types::{Clock, ErrorCode, Random, TimestampMs};

/// Number of commands that may wait before callers have to wait too.
pub const QUEUE_COMMANDS: usize = 1024;

/// Maximum number of commands in a batch.
const BATCH_COMMANDS: usize = 256;

/// Maximum size of the records in an entry.
const MAX_ENTRY_BYTES: usize = 1 << 20;

/// Concurrent requests of different clients get separate entries, but no more than this many, as
/// each entry takes a commit.
const FEW_DRAFTS: usize = 4;

/// A commit without an answer after this time has an unknown outcome.
const COMMIT_PATIENCE: Duration = Duration::from_secs(2);

/// Maximum number of attempts to decide and commit a batch. Another one is made if the image has
/// changed in the meantime. Only this node's own commit of unknown outcome can change it, so one
/// repetition is the rule.
const ATTEMPTS: usize = 4;

pub struct DecisionLoop {
    pub raft: Raft,
    /// Knows whether this node is the active controller, and the brokers' sessions.
    pub leadership: Arc<ControllerLeadership>,
    /// The committed image.
    pub metadata: Arc<dyn MetadataSource>,
    pub options: Options,
    pub clock: Arc<dyn Clock>,
    /// The source of the decisions' seeds.
    pub random: Arc<dyn Random>,
    /// The waiting commands.
    pub queue: mpsc::Receiver<Pending>,
    /// Soft facts of this term.
    pub liveness: Liveness,
    /// The term in which `liveness` was gathered.
    pub liveness_term: Option<u64>,
    /// What the timeline knows of the voters, in the same term.
    pub voter_notices: VoterNotices,
    /// Counts the changes that were decided.
    pub tally: Arc<Tally>,
    /// This node's build and those of the nodes that it has met.
    pub builds: Arc<Builds>,
}

/// The reason why a batch could not be committed.
enum Failure {
    /// The image has changed since the decision.
    Outdated,
    /// This node does not lead, or the outcome of the proposal is unknown.
    NotController,
}

/// Records that will become one entry.
#[derive(Default)]
struct Draft {
    records: Vec<Bytes>,
    size_bytes: usize,
    partition_changes: usize,
    last_signs: Vec<LastSign>,
    requester: Requester,
    turns: Turns,
}

/// The client that requested the changes in an entry.
#[derive(Debug, Default, PartialEq, Eq)]
enum Requester {
    #[default]
    None,
    One(String),
    /// The timeline then names none of them.
    Several,
}

/// A command that was decided. Its answer is due once `due_after` drafts are committed.
struct Decided {
    pending: Pending,
    reply: Reply,
    notes: Vec<Note>,
    due_after: usize,
}

impl DecisionLoop {
    /// Runs until every sender of commands is gone.
    pub async fn run(mut self) {
        let mut batch = Vec::new();
        while self.queue.recv_many(&mut batch, BATCH_COMMANDS).await > 0 {
            self.serve(std::mem::take(&mut batch)).await;
        }
    }

    async fn serve(&mut self, mut batch: Vec<Pending>) {
        for _ in 0..ATTEMPTS {
            let Some(term) = self.leadership.confirm(&self.raft).await else { break };
            self.begin_term(term);
            batch.retain(|pending| !pending.reply_to.is_closed());
            let (base, decided, drafts) = self.decide_all(term, batch);
            match self.commit(term, base, decided, drafts).await {
                (_, Ok(())) => return self.voter_notices.committed(),
                (rest, Err(Failure::Outdated)) => batch = rest,
                (rest, Err(Failure::NotController)) => {
                    batch = rest;
                    break;
                }
            }
        }
        for pending in batch {
            // A caller that is gone needs no answer.
            let _ = pending.reply_to.send(Err(ErrorCode::NotController));
        }
    }

    /// A new leadership restarts all deadlines.
    fn begin_term(&mut self, term: u64) {
        if self.liveness_term != Some(term) {
            self.liveness = Liveness::default();
            self.liveness_term = Some(term);
            let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
            self.voter_notices = VoterNotices::begin(members.membership());
            let at = self.clock.monotonic();
            let image = self.metadata.image();
            if image.timeline.controller().is_some() {
                self.liveness.skip_producer_ids(image.next_producer_id, self.random.bits());
            }
            for broker in image.brokers.values().filter(|broker| !broker.fenced) {
                let (node_id, broker_epoch) = (broker.node_id, broker.broker_epoch);
                self.liveness.note(Note::Unfenced { node_id, broker_epoch, at });
            }
        }
        self.liveness.live = self.leadership.live_brokers();
        self.liveness.silent = self.leadership.silent_brokers();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        self.liveness.members = quorum_info::members(&metrics, &self.builds);
        self.liveness.reporting_only_lost =
            quorum_info::older_than(OFFLINE_LOGS, &metrics, &self.builds);
    }

    /// Decides the batch. Returns the version of the image that was decided on, the decided
    /// commands and their drafts.
    fn decide_all(&mut self, term: u64, batch: Vec<Pending>) -> (u64, Vec<Decided>, Vec<Draft>) {
        let mut working = Image::clone(&self.metadata.image());
        let base = working.version();
        let (mut decided, mut drafts) = (Vec::new(), Vec::new());
        self.announce_voters(term, &mut working, &mut drafts);
        for pending in batch {
            let decision = self.decide(&working, pending.id, pending.command.clone());
            if let Command::RegisterBroker(request) = &pending.command
                && request.is_lossless_restart(&working)
            {
                self.leadership.note_restart(request.node_id);
            }
            let sign = self.leadership.last_sign(&pending.command);
            let occasion = (sign, pending.requested_by.as_deref());
            match take_in(&mut working, &mut drafts, &decision.groups, occasion) {
                Ok(()) => decided.push(Decided {
                    pending,
                    reply: decision.reply,
                    notes: decision.notes,
                    due_after: drafts.len(),
                }),
                Err(error) => {
                    // The command is not logged: it may contain what somebody configured, and be
                    // long.
                    tracing::error!(
                        "a change does not fit into an entry of the metadata log: {error}"
                    );
                    let _ = pending.reply_to.send(Err(ErrorCode::UnknownServerError));
                }
            }
        }
        self.announce_leadership(term, &working, &mut drafts);
        (base, decided, drafts)
    }

    /// Begins the first entry with the changes of the voters, if there are any. It follows raft's own
    /// entry about them in the log, so it is committed only if that is.
    fn announce_voters(&mut self, term: u64, working: &mut Image, drafts: &mut Vec<Draft>) {
        let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
        let predecessor = working.timeline.controller().filter(|(_, known)| *known != term);
        let due = self.voter_notices.due(members.membership(), predecessor.map(|(node, _)| node));
        if due.is_empty() || working.metadata_level() < ACCESS_IS_STORED {
            return;
        }
        let records = due.into_iter().map(AccessRecord::Notice).map(MetadataRecord::Access);
        if let Err(error) = take_in(working, drafts, &[records.collect()], (None, None)) {
            tracing::error!("a change of the voters does not fit into the timeline: {error}");
        }
        // A client whose change goes into the same entry has not asked for this one.
        drafts.iter_mut().for_each(|draft| draft.requester = Requester::Several);
    }

    /// The first entry of a term names the new active controller. If there is nothing to decide, an
    /// entry is made for this alone; nobody waits for it.
    fn announce_leadership(&self, term: u64, image: &Image, drafts: &mut Vec<Draft>) {
        let known = image.timeline.controller();
        if known.is_some_and(|(_, known)| known == term) {
            return;
        }
        if drafts.is_empty() {
            drafts.push(Draft::default());
        }
        // A controller that has given up its vote ends its connections on purpose.
        let lost = known.filter(|(node, _)| self.voter_notices.is_voter(*node));
        let sign = lost.and_then(|(node, _)| self.leadership.connection_broke(node));
        if let Some(first) = drafts.first_mut() {
            first.last_signs.extend(sign);
        }
    }

    fn decide(&self, image: &Image, id: Option<Uuid>, command: Command) -> Decision {
        // A topic's id holds its time, which is compared with brokers' stamps. Tokens go by this clock.
        let is_stamped = matches!(command, Command::CreateTopics { .. });
        let wall = if is_stamped { self.stamp_time() } else { self.clock.wall() };
        let now = Now { monotonic: self.clock.monotonic(), wall };
        let seed = (u128::from(self.random.bits()) << 64) | u128::from(self.random.bits());
        let (liveness, options) = (&self.liveness, &self.options);
        let situation = Situation { image, liveness, options, now, seed };
        match id {
            Some(id) => decide_once(&situation, id, command),
            None => decide(&situation, command),
        }
    }

    /// The cluster's time. Until that is known, brokers stamp nothing earlier than the newest event, so this
    /// clock must not set the timeline back.
    fn stamp_time(&self) -> TimestampMs {
        let (is_compared, own) = (self.clock.expiry_time().is_some(), self.clock.stamp_time());
        if is_compared { own } else { self.metadata.image().timeline.newest_time().max(own) }
    }

    /// Commits the drafts one after another, and sends the answers that each makes due. Returns the
    /// commands that are left over.
    async fn commit(
        &mut self,
        term: u64,
        base: u64,
        decided: Vec<Decided>,
        drafts: Vec<Draft>,
    ) -> (Vec<Pending>, Result<(), Failure>) {
        let mut decided = decided.into_iter().peekable();
        let mut committed = 0;
        let mut drafts = drafts.into_iter();
        loop {
            while let Some(done) = decided.next_if(|next| next.due_after <= committed) {
                done.notes.into_iter().for_each(|note| self.liveness.note(note));
                // A caller that is gone needs no answer.
                let _ = done.pending.reply_to.send(Ok(done.reply));
            }
            let Some(draft) = drafts.next() else { return (Vec::new(), Ok(())) };
            let (wall, at) = (self.clock.wall(), self.stamp_time());
            let restamped = |sign: LastSign| {
                let ago_ms = wall.0.saturating_sub(sign.at.0);
                LastSign { at: TimestampMs(at.0.saturating_sub(ago_ms)), ..sign }
            };
            let data = EntryData {
                records: draft.records,
                decided_in_term: term,
                decided_on_version: base + committed as u64,
                occasion: Some(Occasion {
                    at,
                    controller: self.options.node_id,
                    last_signs: draft.last_signs.into_iter().map(restamped).collect(),
                    asked_by: match draft.requester {
                        Requester::One(client) => Some(client),
                        Requester::None | Requester::Several => None,
                    },
                }),
            };
            if let Err(failure) = self.propose(data).await {
                return (decided.map(|left| left.pending).collect(), Err(failure));
            }
            self.tally.add(&draft.turns);
            committed += 1;
        }
    }

    async fn propose(&self, data: EntryData) -> Result<(), Failure> {
        match tokio::time::timeout(COMMIT_PATIENCE, self.raft.client_write(data)).await {
            Ok(Ok(response)) => match response.data {
                EntryOutcome::Applied { .. } | EntryOutcome::NoRecords => Ok(()),
                EntryOutcome::Outdated { .. } => Err(Failure::Outdated),
            },
            Ok(Err(error)) => {
                tracing::debug!("a proposal was not taken: {error}");
                self.leadership.doubt();
                Err(Failure::NotController)
            }
            Err(_) => {
                tracing::warn!(
                    "a change of the metadata was not committed in {COMMIT_PATIENCE:?}: whether it will be is not known"
                );
                self.leadership.doubt();
                Err(Failure::NotController)
            }
        }
    }
}

/// Applies a decision's groups to the working copy and adds them to the drafts, all or none.
fn take_in(
    working: &mut Image,
    drafts: &mut Vec<Draft>,
    groups: &[Vec<MetadataRecord>],
    (sign, requested_by): (Option<LastSign>, Option<&str>),
) -> Result<(), String> {
    let mut image = working.clone();
    let mut encoded = Vec::with_capacity(groups.len());
    for group in groups {
        let mut draft = Draft {
            last_signs: sign.into_iter().collect(),
            requester: requested_by
                .map_or(Requester::None, |client| Requester::One(client.to_owned())),
            ..Draft::default()
        };
        for record in group {
            if !image.allows(record) {
                return Err("nodes at the cluster's feature levels do not know it".to_owned());
            }
            draft.turns.note(&image, record);
            image.apply(record).map_err(|error| error.to_string())?;
            let bytes = record.encode().map_err(|error| error.to_string())?;
            draft.size_bytes += bytes.len();
            draft.partition_changes += usize::from(record.is_partition_change());
            draft.records.push(bytes);
        }
        if !draft.records.is_empty() {
            encoded.push(draft);
        }
    }
    for group in encoded {
        let is_crowded = drafts.len() >= FEW_DRAFTS;
        match drafts.last_mut() {
            Some(last) if last.has_room_for(&group) && (is_crowded || last.goes_with(&group)) => {
                last.absorb(group);
            }
            _ => drafts.push(group),
        }
    }
    *working = image;
    Ok(())
}

impl Draft {
    /// True if the same client requested both, or no client requested at least one of them.
    fn goes_with(&self, other: &Draft) -> bool {
        self.requester == other.requester
            || self.requester == Requester::None
            || other.requester == Requester::None
    }

    fn has_room_for(&self, other: &Draft) -> bool {
        self.size_bytes + other.size_bytes <= MAX_ENTRY_BYTES
            && self.partition_changes + other.partition_changes <= MAX_PARTITION_CHANGES
    }

    fn absorb(&mut self, other: Draft) {
        self.records.extend(other.records);
        self.size_bytes += other.size_bytes;
        self.partition_changes += other.partition_changes;
        self.last_signs.extend(other.last_signs);
        self.requester = match (std::mem::take(&mut self.requester), other.requester) {
            (requester, Requester::None) | (Requester::None, requester) => requester,
            (one, another) if one == another => one,
            _ => Requester::Several,
        };
        self.turns.absorb(other.turns);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_metadata::ConfigResource;

    #[test]
    fn entry_names_its_requester_until_there_are_too_many_entries() {
        let (mut image, mut drafts) = (Image::default(), Vec::new());
        let clients = [Some("a"), None, Some("a"), Some("b"), Some("c"), Some("d"), Some("a")];
        for (number, client) in clients.into_iter().enumerate() {
            let record = MetadataRecord::Config {
                resource: ConfigResource::DefaultBroker,
                key: number.to_string(),
                value: Some("1".to_owned()),
            };
            take_in(&mut image, &mut drafts, &[vec![record]], (None, client)).unwrap();
        }
        let found = drafts.iter().map(|draft| (&draft.requester, draft.records.len()));
        let one = |client: &str| Requester::One(client.to_owned());
        let expected = [(&one("a"), 3), (&one("b"), 1), (&one("c"), 1), (&Requester::Several, 2)];
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }
}
