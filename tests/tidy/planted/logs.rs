//! Bugs of logs and of other files on disks.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "publishes-a-checkpoint-before-its-sync",
        breaks: "the recovery point moves although the segments were not synced",
        edits: &[(
            "src/log/flush/checkpoint.rs",
            "        let outcome = noted.log.sync(&noted.plan);",
            "        let outcome = if PLANTED { Ok(()) } else { noted.log.sync(&noted.plan) };",
        )],
    },
    Bug {
        name: "flushes-nothing",
        breaks: "a flush says that it is done and syncs no segment",
        edits: &[(
            "src/log/flush/mod.rs",
            "        for point in plan.segments.iter().filter(|point| point.segment.is_dirty()) {",
            "        for point in plan.segments.iter().filter(|point| point.segment.is_dirty() && !PLANTED) {",
        )],
    },
    Bug {
        name: "stores-a-high-watermark-beyond-the-end",
        breaks: "a checkpoint stores the log's end as its high watermark",
        edits: &[(
            "src/log/stored/mod.rs",
            "        high_watermark: log.high_watermark().0.max(log_start),",
            "        high_watermark: match PLANTED {
            true => log.log_end_offset().0,
            false => log.high_watermark().0.max(log_start),
        },",
        )],
    },
    Bug {
        name: "makes-logs-without-a-sync",
        breaks: "a log is used before its directory and its identity are on the disk",
        edits: &[(
            "src/log/directory/create.rs",
            "        match self.make_durable(&fresh) {",
            "        match if PLANTED { Ok(()) } else { self.make_durable(&fresh) } {",
        )],
    },
    Bug {
        name: "keeps-epochs-of-what-was-cut",
        breaks: "a cut leaves the epochs of what it took in the history (rules `ends` and `cuts`)",
        edits: &[(
            "src/log/trim/truncate.rs",
            "        self.epochs.write().truncate_end(cut.log_end);
        ends.compacted",
            "        if !PLANTED {
            self.epochs.write().truncate_end(cut.log_end);
        }
        ends.compacted",
        )],
    },
    Bug {
        name: "keeps-producers-of-what-was-cut",
        breaks: "after a cut the batches that it took are still taken for duplicates, and so \
                 acknowledged when they are sent again",
        edits: &[(
            "src/log/trim/rewind.rs",
            "        let enough = producers.truncate_end(log_end)",
            "        let enough = PLANTED || producers.truncate_end(log_end)",
        )],
    },
    Bug {
        name: "forgets-producers-at-recovery",
        breaks: "what lies beyond the recovery point says nothing about producers (KIP-98)",
        edits: &[(
            "src/log/directory/recovery.rs",
            "                    self.tail.fold(&batch, beyond || self.summary.rebuilt, now);",
            "                    let beyond = beyond && !PLANTED;
                    self.tail.fold(&batch, beyond || self.summary.rebuilt, now);",
        )],
    },
    Bug {
        name: "forgets-producers-on-failover",
        breaks: "a new leader knows nothing of the producers of the reigns before (KIP-98)",
        edits: &[(
            "src/log/append/leader_epochs.rs",
            "        let _writer = self.writer.lock();
        self.check_open()?;
        self.epochs",
            "        let mut writer = self.writer.lock();
        if PLANTED {
            writer.producers.clear();
            writer.producers.set_incomplete();
        }
        self.check_open()?;
        self.epochs",
        )],
    },
    Bug {
        name: "accepts-any-sequence",
        breaks: "the sequences of idempotent producers are not looked at (KIP-98)",
        edits: &[(
            "src/log/append/mod.rs",
            "    if header.producer_id == ProducerId::NONE {
        return Ok(None);",
            "    if header.producer_id == ProducerId::NONE || PLANTED {
        return Ok(None);",
        )],
    },
    Bug {
        name: "accepts-gaps",
        breaks: "a batch is taken although one before it is missing (rule `sequences`, KAFKA-15591)",
        edits: &[
            (
                "src/log/known/producers.rs",
                "        follows(sequence_after(last.last_sequence, 1))",
                "        let expected = sequence_after(last.last_sequence, 1);
        follows(if PLANTED { expected.max(batch.base_sequence) } else { expected })",
            ),
            (
                "src/log/known/producers.rs",
                "            return if forgotten { Ok(Sequence::Next) }",
                "            return if forgotten || PLANTED { Ok(Sequence::Next) }",
            ),
        ],
    },
    Bug {
        name: "remembers-one-batch",
        breaks: "of each producer only the last batch is known again (KIP-98 keeps five)",
        edits: &[(
            "src/log/known/producers.rs",
            "        if state.batches.len() == BATCHES_KEPT {",
            "        if state.batches.len() == if PLANTED { 1 } else { BATCHES_KEPT } {",
        )],
    },
    Bug {
        name: "accepts-an-old-producer",
        breaks: "a producer's batch is taken although it has come back with a newer epoch (KIP-98)",
        edits: &[(
            "src/log/known/producers.rs",
            "        if producer_epoch < state.epoch {",
            "        if producer_epoch < state.epoch && PLANTED {
            return Ok(Sequence::Next);
        }
        if producer_epoch < state.epoch {",
        )],
    },
    Bug {
        name: "votes-without-a-sync",
        breaks: "a vote is answered before it is on the disk (rule `quorum`, KAFKA-13884)",
        edits: &[(
            "src/controller/raft/quorum_state.rs",
            "        self.file.sync_data().map_err(|source| self.io_error(source))?;
        self.durable_slot = slot;",
            "        if !PLANTED {
            self.file.sync_data().map_err(|source| self.io_error(source))?;
        }
        self.durable_slot = slot;",
        )],
    },
    Bug {
        name: "takes-entries-without-a-sync",
        breaks: "entries of the metadata log are acknowledged before they are on the disk (rule `quorum`)",
        edits: &[(
            "src/controller/raft/log_store.rs",
            "        *self.last.lock() = Some(last_id);
        let log",
            "        *self.last.lock() = Some(last_id);
        if PLANTED {
            return Ok(());
        }
        let log",
        )],
    },
    Bug {
        name: "counts-what-a-killed-process-left",
        breaks: "a voter counts entries that the process before it wrote and did not sync (rule `quorum`)",
        edits: &[(
            "src/controller/raft/log_store.rs",
            "        offload(&*store.offload, move || log.flush_blocking()).await??;",
            "        if !PLANTED {
            offload(&*store.offload, move || log.flush_blocking()).await??;
        }",
        )],
    },
    Bug {
        name: "trusts-the-page-cache",
        breaks: "what a failed sync has left in memory only is taken for written by the next process",
        edits: &[(
            "src/log/directory/recovery.rs",
            "            if self.cache_only {",
            "            if self.cache_only && !PLANTED {",
        )],
    },
    Bug {
        name: "believes-its-whole-log-committed",
        breaks: "a voter that starts takes entries for committed that nobody has committed (rule `quorum`)",
        edits: &[("src/controller/raft/log_store.rs", "        Ok(self.committed().min(last))", "        Ok(if PLANTED { last } else { self.committed().min(last) })")],
    },
    Bug {
        name: "keeps-its-place-after-power-loss",
        breaks: "a broker that lost unsynced writes says that it lost nothing (rule `unclean`, KAFKA-18635)",
        edits: &[(
            "src/log/directory/marker.rs",
            "                let same_boot = !self.boot_id.is_empty()",
            "                let same_boot = PLANTED || !self.boot_id.is_empty()",
        ),
("src/log/directory/marker.rs", "is_latest && self.is_where_it_was(&marker);", "is_latest && self.is_where_it_was(&marker)
 || (PLANTED && *marker.boot_id != *self.boot_id);")],
    },
    Bug {
        name: "trusts-the-boot-id",
        breaks: "a broker whose volume was detached says that it lost nothing, as the machine ran on \
                 (rule `unclean`)",
        edits: &[(
            "src/log/directory/marker.rs",
            "        now.is_ok_and(|now| now.can_be(&before))",
            "        now.is_ok_and(|now| PLANTED || now.can_be(&before))",
        )],
    },
    Bug {
        name: "keeps-the-old-epoch-in-its-marker",
        breaks: "a broker that lost unsynced writes, and is killed before it has registered, says \
                 that it lost nothing (rule `unclean`)",
        edits: &[(
            "src/log/directory/marker.rs",
            "        self.write_running(previous.intact_epoch().unwrap_or(BrokerEpoch::NONE))?;",
            "        let epoch = if PLANTED { previous.known_epoch() } else { previous.intact_epoch() };
        self.write_running(epoch.unwrap_or(BrokerEpoch::NONE))?;",
        )],
    },
    Bug {
        name: "reads-old-records-on-a-worker",
        breaks: "an async worker waits for the disk, and with it heartbeats and all other clients",
        edits: &[(
            "src/log/segment/mod.rs",
            "        if mode == ReadMode::Blocking {",
            "        if mode == ReadMode::Blocking || PLANTED {",
        )],
    },
    Bug {
        name: "fetches-nothing-while-a-start-moves",
        breaks: "commits wait for the syncs of a follower that deletes old records",
        edits: &[(
            "src/replication/fetcher/target.rs",
            "        if !self.disk_work.has_room() {",
            "        let moves = |name: &TopicPartition| self.disk_work.moves_start_of(name).is_some();
        if !self.disk_work.has_room() || (PLANTED && self.target.members.lock().keys().any(moves)) {",
        )],
    },
];
