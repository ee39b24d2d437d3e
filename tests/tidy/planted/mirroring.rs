//! Bugs in mirroring another cluster, and in the promotion.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "mirrors-a-batch-twice",
        breaks: "rule mirrors: a new leader appends the batch that it has fetched to compare",
        edits: &[
            (
                "src/mirror/fetcher/led.rs",
                "            Step::Compare => self.compare(&fetched, round).await,",
                "            Step::Compare => {
                self.compare(&fetched, round).await;
                let epoch = self.led.partition.log().epoch_at(self.offset());
                if PLANTED && epoch < Some(self.led.leader_epoch) {
                    return Some(SourceRecords {
                        fetch_offset: self.log_end,
                        records: fetched.records,
                        log_start: fetched.log_start,
                        high_watermark: fetched.high_watermark,
                    });
                }
            }",
            ),
            (
                "src/log/append/mirrored.rs",
                "        let known = batches.partition_point(",
                "        let mut batches = batches;
        let shift = batches.first().map_or(0, |first| log_end.since(first.header.base_offset));
        if PLANTED && shift > 0 {
            for batch in &mut batches {
                batch.header.base_offset = batch.header.base_offset.plus(shift);
            }
        }
        let known = batches.partition_point(",
            ),
        ],
    },
    Bug {
        name: "new-leader-forgets-a-halt",
        breaks: "rule mirrors: a new leader goes on, once the source has deleted the records that differed",
        edits: &[(
            "src/mirror/fetcher/led.rs",
            "                Progress::diverged_earlier(reason)",
            "                if PLANTED { Progress::default() } else { Progress::diverged_earlier(reason) }",
        )],
    },
    Bug {
        name: "follows-a-truncated-source",
        breaks: "rule mirrors: the mirror goes on, although the source has other records at its end",
        edits: &[(
            "src/mirror/fetcher/led.rs",
            "            Ok(Err(difference)) => {",
            "            Ok(Err(_)) if PLANTED => progress.copy_from(end, self.led.now()),
            Ok(Err(difference)) => {",
        )],
    },
    Bug {
        name: "remembers-the-sources-producers",
        breaks: "rule promotion: a new producer meets the state of the source's with the same id",
        edits: &[(
            "src/log/known/producers.rs",
            "        if !self.has_passed_mirrored(offset) {",
            "        if PLANTED || !self.has_passed_mirrored(offset) {",
        )],
    },
];
