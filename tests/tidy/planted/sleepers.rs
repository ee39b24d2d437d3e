//! Bugs of delays, back-off and the order of keys in share groups.

use super::Bug;

pub const BUGS: &[Bug] = &[
    // Nothing is early.
    Bug {
        name: "sleeper-wakes-early",
        breaks: "a sleeper wakes up to 50 ms before it is due",
        edits: &[(
            "src/shares/in_flight/sleepers.rs",
            "|next| next.due <= now)",
            "|next| next.due.0 <= now.0 + if PLANTED { 50 } else { 0 })",
        )],
    },
    Bug {
        name: "new-leader-trusts-its-log",
        breaks: "a leader takes the batches that it has got as a follower to have no delays",
        edits: &[(
            "src/log/append/mod.rs",
            "        self.raise_flagged_end(extent.next_offset());",
            "        if !PLANTED {
            self.raise_flagged_end(extent.next_offset());
        }",
        )],
    },
    Bug {
        name: "new-leader-ends-the-back-off",
        breaks: "a leader that loads a record in back-off delivers it at once",
        edits: &[(
            "src/shares/in_flight/sleepers.rs",
            "                false if sleeper.has_time() => Phase::Asleep,",
            "                false if PLANTED && sleeper.delivery_count > 0 => Phase::Awake,
                false if sleeper.has_time() => Phase::Asleep,",
        )],
    },
    Bug {
        name: "no-back-off-after-a-lost-lock",
        breaks: "a sleeper comes again at once if its lock has expired or its session has ended",
        edits: &[(
            "src/shares/in_flight/sleeper_locks.rs",
            "        ended.iter().for_each(|offset| self.release(*offset, rules, now));",
            "        let backoff = if PLANTED { Default::default() } else { rules.backoff };
        let rules = DeliveryRules { backoff, ..rules };
        ended.iter().for_each(|offset| self.release(*offset, rules, now));",
        )],
    },
    // Nothing is lost.
    Bug {
        name: "sleeper-is-stored-after-its-mark",
        breaks: "a new sleeper is stored one write later than the window's mark that it is done",
        edits: &[
            (
                "src/shares/in_flight/sleepers.rs",
                "    has_new_losses: bool,",
                "    has_new_losses: bool,
    put_off: BTreeSet<Offset>,",
            ),
            (
                "src/shares/in_flight/sleepers.rs",
                "                loose.is_stored = true;",
                "                if PLANTED && !loose.is_stored && self.put_off.insert(offset) {
                    self.changed.insert(offset);
                    continue;
                }
                loose.is_stored = true;",
            ),
        ],
    },
    Bug {
        name: "merge-drops-a-sleeper",
        breaks: "the pages that come of a merge lack one sleeper",
        edits: &[(
            "src/shares/in_flight/pages.rs",
            "        sleepers.sort_by_key(Sleeper::position);",
            "        sleepers.truncate(sleepers.len() - usize::from(PLANTED));
        sleepers.sort_by_key(Sleeper::position);",
        )],
    },
    Bug {
        name: "load-drops-a-sleeper",
        breaks: "the first sleeper of a page does not come back into memory",
        edits: &[(
            "src/shares/in_flight/paging.rs",
            "sleepers.into_iter().for_each(",
            "sleepers.into_iter().skip(usize::from(PLANTED)).for_each(",
        )],
    },
    Bug {
        name: "pruning-drops-a-page",
        breaks: "the share coordinator prunes its log up to the first snapshot, past live pages",
        edits: &[(
            "src/coordinator/share/state.rs",
            "self.pages.by_offset.keys().next().copied();",
            "self.pages.by_offset.keys().next().copied().filter(|_| !PLANTED);",
        )],
    },
    Bug {
        name: "relocation-drops-a-page",
        breaks: "a page that is to be written again is removed instead",
        edits: &[(
            "src/coordinator/share/upkeep.rs",
            "            decision.records.push(ShareStateRecord::Page(key, page));",
            "            decision.records.push(match PLANTED {
                true => ShareStateRecord::PageTombstone(key, page.header.id),
                false => ShareStateRecord::Page(key, page),
            });",
        )],
    },
    Bug {
        name: "cancels-what-waits-for-its-key",
        breaks: "a cancellation also ends records that have neither a delay nor a back-off",
        edits: &[(
            "src/shares/in_flight/alteration.rs",
            "        self.sleeper.has_time() && ",
            "        (PLANTED || self.sleeper.has_time()) && ",
        )],
    },
    // No key overtakes itself.
    Bug {
        name: "back-off-frees-the-key",
        breaks: "the later records of a key go on while one is in back-off",
        edits: &[(
            "src/shares/in_flight/sleepers.rs",
            "                true => _ = queue.records.insert(turn, queued),",
            "                true if PLANTED && loose.phase == Phase::Asleep => {}
                true => _ = queue.records.insert(turn, queued),",
        )],
    },
    Bug {
        name: "key-is-freed-before-it-is-stored",
        breaks: "the next record of a key is delivered before the end of the last one is durable",
        edits: &[(
            "src/shares/in_flight/key_order.rs",
            "!first.is_busy && self.unstored == 0",
            "!first.is_busy && (PLANTED || self.unstored == 0)",
        )],
    },
    Bug {
        name: "lowest-offset-goes-first",
        breaks: "a delayed record that wakes passes the later offsets of its key, even one that has failed",
        edits: &[(
            "src/shares/in_flight/sleepers.rs",
            "            let queued = Queued {",
            "            let turn = if PLANTED { Turn(offset.0) } else { turn };
            let queued = Queued {",
        )],
    },
    Bug {
        name: "turn-is-not-waited-for",
        breaks: "a record is delivered before its turn is durable, so the next leader wakes another first",
        edits: &[(
            "src/shares/in_flight/sleepers.rs",
            "        if self.has_had_delayed && ",
            "        if !PLANTED && self.has_had_delayed && ",
        )],
    },
    Bug {
        name: "new-leader-forgets-the-keys",
        breaks: "the sleepers that a leader loads have no keys",
        edits: &[(
            "src/shares/in_flight/sleepers.rs",
            "        for sleeper in stored.loose.iter().copied() {",
            "        for sleeper in stored.loose.iter().copied() {
            let sleeper = if PLANTED { Sleeper { key: None, turn: None, ..sleeper } } else { sleeper };",
        )],
    },
];
