//! Bugs of the controller and its quorum.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "leads-although-nobody-can-connect",
        breaks: "a controller to which nobody can connect remains the leader",
        edits: &[(
            "src/controller/reach.rs",
            "        if !self.is_dispensable(now, view) {",
            "        if PLANTED || !self.is_dispensable(now, view) {",
        )],
    },
    Bug {
        name: "elects-outside-the-isr",
        breaks: "any broker that is alive may be elected (rule `eligible`)",
        edits: &[(
            "src/metadata/election.rs",
            "        next.leader = kept.or_else(|| first(&next.isr));",
            "        let anybody = || next.replicas.iter().copied().rev().find(may_lead);
        next.leader = kept.or_else(|| if PLANTED { anybody() } else { first(&next.isr) });",
        )],
    },
    Bug {
        name: "elects-uncleanly-in-silence",
        breaks: "where nobody has everything, whoever comes first is elected (rule `eligible`, KIP-966)",
        edits: &[(
            "src/metadata/election.rs",
            "    match (change.search == Search::Unclean).then(any).flatten() {",
            "    match (PLANTED || change.search == Search::Unclean).then(any).flatten() {",
        )],
    },
    Bug {
        name: "recovers-without-waiting",
        breaks: "a partition that lost everybody is recovered from whoever is back, without the rest \
                 of its last members (rule `unclean`)",
        edits: &[(
            "src/controller/machine/candidates.rs",
            "!away.any(|node| partition.last_known_elr.contains(&node))",
            "PLANTED || !away.any(|node| partition.last_known_elr.contains(&node))",
        )],
    },
    Bug {
        name: "never-asks-eligible-leaders",
        breaks: "with an empty ISR no eligible leader is elected (rule `eligible`, KIP-966)",
        edits: &[(
            "src/metadata/election.rs",
            "    if let Some(leader) = first(&next.elr) {",
            "    if let Some(leader) = first(&next.elr).filter(|_| !PLANTED) {",
        )],
    },
    Bug {
        name: "keeps-eligible-leaders",
        breaks: "eligible leaders stay so although the ISR has its minimum and commits without them \
                 (rule `eligible`)",
        edits: &[
            (
                "src/metadata/election.rs",
                "    if next.isr.len() >= change.min_isr {
        next.elr.clear();",
                "    if next.isr.len() >= change.min_isr {
        if PLANTED {
            next.elr.retain(|node| !change.isr.contains(node));
            return;
        }
        next.elr.clear();",
            ),
            (
                "src/replication/leader/mod.rs",
                "|| !self.elr.is_empty()
",
                "|| (!PLANTED && !self.elr.is_empty())
",
            ),
        ],
    },
    Bug {
        name: "makes-nobody-eligible",
        breaks: "below the minimum those who leave the ISR are forgotten (rule `eligible`, KIP-966)",
        edits: &[(
            "src/metadata/election.rs",
            "        .filter(|node| held_all(node) && !in_isr(node) && !lost(node))",
            "        .filter(|node| !PLANTED && held_all(node) && !in_isr(node) && !lost(node))",
        )],
    },
    Bug {
        name: "leads-on-in-the-same-epoch",
        breaks: "a new leader is given the epoch of the one before (rule `epochs`)",
        edits: &[(
            "src/metadata/election.rs",
            "    if next.leader != partition.leader {
        next.leader_epoch",
            "    if next.leader != partition.leader && !PLANTED {
        next.leader_epoch",
        )],
    },
    Bug {
        name: "accepts-an-old-incarnation",
        breaks: "a follower is taken into the ISR for what an earlier process of its had \
                 (rule `joining`, KIP-903, KAFKA-14139)",
        edits: &[(
            "src/controller/machine/alter_partition.rs",
            "        && (member.broker_epoch == BrokerEpoch::NONE",
            "        && (PLANTED
            || member.broker_epoch == BrokerEpoch::NONE",
        )],
    },
    Bug {
        name: "accepts-a-change-of-an-old-version",
        breaks: "a change of the ISR is made that was proposed before another change (rule `reports`)",
        edits: &[(
            "src/controller/machine/alter_partition.rs",
            "    if item.partition_epoch < partition.partition_epoch {",
            "    if !PLANTED && item.partition_epoch < partition.partition_epoch {",
        )],
    },
    Bug {
        name: "reuses-a-broker-epoch",
        breaks: "a broker's new process is registered under the epoch of the one before (rule `incarnations`)",
        edits: &[(
            "src/controller/machine/brokers.rs",
            "    let broker_epoch = situation.image.next_broker_epoch();",
            "    let next = situation.image.next_broker_epoch();
    let broker_epoch = if PLANTED { previous.unwrap_or(next) } else { next };",
        )],
    },
    Bug {
        name: "takes-every-run-for-clean",
        breaks: "a broker that lost unsynced writes stays eligible (rule `unclean`, KAFKA-18106)",
        edits: &[(
            "src/controller/machine/brokers.rs",
            "        PreviousRun::Unclean | PreviousRun::Fresh => false,",
            "        PreviousRun::Unclean | PreviousRun::Fresh => PLANTED,",
        )],
    },
    Bug {
        name: "decides-without-a-majority",
        breaks: "a controller that has just started believes that it still leads the quorum",
        edits: &[(
            "src/controller/leadership.rs",
            "        let confirming = tokio::time::timeout(CONFIRM_PATIENCE, raft.ensure_linearizable());
        match confirming.await {
            Ok(Ok(_)) => {}",
            "        let confirming = tokio::time::timeout(CONFIRM_PATIENCE, async {
            if PLANTED { Ok(None) } else { raft.ensure_linearizable().await }
        });
        match confirming.await {
            Ok(Ok(_)) => {}",
        )],
    },
    Bug {
        name: "deposed-coordinator-is-confirmed",
        breaks: "a coordinator that has not heard of its successor returns old offsets (rule `confirmation`)",
        edits: &[(
            "src/controller/confirmations.rs",
            "                if is_confirmed {",
            "                if PLANTED || is_confirmed {",
        )],
    },
    Bug {
        name: "answers-before-the-commit",
        breaks: "the controller answers what it has decided before a majority has it",
        edits: &[(
            "src/controller/decision.rs",
            "decided.next_if(|next| next.due_after <= committed) {",
            "decided.next_if(|next| PLANTED || next.due_after <= committed) {",
        )],
    },
    Bug {
        name: "folds-what-was-decided-on-another-image",
        breaks: "entries are applied that were decided on metadata which has changed since",
        edits: &[(
            "src/controller/raft/state_machine.rs",
            "        if data.decided_in_term != log_id.leader_id.term || data.decided_on_version != version {",
            "        let is_stale =
            data.decided_in_term != log_id.leader_id.term || data.decided_on_version != version;
        if is_stale && !PLANTED {",
        )],
    },
    Bug {
        name: "skips-a-record-on-one-node",
        breaks: "a node leaves a metadata record out, now and then",
        edits: &[
            (
                "src/controller/raft/state_machine.rs",
                "            let outcome = folded.apply(entry).map_err(|error| {",
                "            let mut entry = entry;
            if let EntryPayload::Normal(data) = &mut entry.payload
                && PLANTED
                && self.random.below(100) == 0
            {
                data.records.pop();
            }
            let outcome = folded.apply(entry).map_err(|error| {",
            ),
        ],
    },
    Bug {
        name: "answers-without-a-witness",
        breaks: "a broker answers on although no witness has heard it for a while, and others may lead",
        edits: &[(
            "src/controller/pulse.rs",
            "        !state.depends || self.clock.monotonic() <= state.until",
            "        PLANTED || !state.depends || self.clock.monotonic() <= state.until",
        )],
    },
    Bug {
        name: "vouches-for-whom-it-has-disowned",
        breaks: "a witness goes on vouching for a broker that it has told the controller to be gone",
        edits: &[(
            "src/controller/vouching.rs",
            "        let is_vouched_for = now >= known.disowned_until;",
            "        let is_vouched_for = PLANTED || now >= known.disowned_until;",
        ),
("src/controller/service.rs", "Vouched(vouched && !is_fenced)", "Vouched(vouched && (PLANTED || !is_fenced))")],
    },
    Bug {
        name: "does-twice-what-is-sent-twice",
        breaks: "a command whose answer got lost is carried out again",
        edits: &[(
            "src/controller/machine/once.rs",
            "    if let Some(done) = situation.image.done_command(id) {",
            "    if let Some(done) = situation.image.done_command(id).filter(|_| !PLANTED) {",
        )],
    },
    Bug {
        name: "raises-features-beyond-a-broker",
        breaks: "the metadata's level is raised although a broker does not know it (KIP-584)",
        edits: &[
            (
                "src/controller/machine/features.rs",
                "        if let Some(why) = lacks(&broker.features, name, level) {",
                "        if let Some(why) = lacks(&broker.features, name, level).filter(|_| !PLANTED) {",
            ),
            (
                "src/controller/machine/features.rs",
                "        if let Some(why) = lacks(known, name, level) {",
                "        if let Some(why) = lacks(known, name, level).filter(|_| !PLANTED) {",
            ),
        ],
    },
    Bug {
        name: "writes-what-the-level-does-not-have",
        breaks: "the timeline has events that nodes of the release before do not know",
        edits: &[(
            "src/metadata/image.rs",
            "        observed.limit_to(self.metadata_level());",
            "        if !PLANTED {
            observed.limit_to(self.metadata_level());
        }",
        )],
    },
    Bug {
        name: "serves-before-it-knows-itself",
        breaks: "a broker is put into service before it has the metadata up to its own registration",
        edits: &[(
            "src/controller/lifecycle.rs",
            "            && knows_itself(&image, node_id, broker_epoch),",
            "            && (PLANTED || knows_itself(&image, node_id, broker_epoch)),",
        ), ("src/controller/lifecycle.rs", "        ready: wishes.logs_loaded", "        ready: (PLANTED || wishes.logs_loaded)")],
    },
    Bug {
        name: "leaves-records-out-of-snapshots",
        breaks: "a snapshot of the metadata lacks its last record",
        edits: &[(
            "src/controller/raft/snapshot.rs",
            "    let records = image.to_records();",
            "    let mut records = image.to_records();
    if PLANTED {
        records.pop();
    }",
        )],
    },
    Bug {
        name: "lets-copies-in",
        breaks: "a copy of a node that runs takes part beside it",
        edits: &[
            (
                "src/controller/admission.rs",
                "                .is_ok_and(|it| it.directory_id == directory && it.process != self.peers.process)",
                "                .is_ok_and(|it| it.directory_id == directory && it.process != self.peers.process)
                && !PLANTED",
            ),
            (
                "src/controller/service.rs",
                "        if is_copy {",
                "        if is_copy && !PLANTED {",
            ),
            (
                "src/controller/peer/presence.rs",
                "            if holder.is_present(heard) {",
                "            if holder.is_present(heard) && !PLANTED {",
            ),
        ],
    },
    Bug {
        name: "never-joins-again",
        breaks: "a node that was dropped from the quorum joins it again",
        edits: &[(
            "src/controller/admission.rs",
            "if self.contacts.leaderless() > FORGOTTEN",
            "if !PLANTED && self.contacts.leaderless() > FORGOTTEN",
        )],
    },
];
