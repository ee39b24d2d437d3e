//! The known and the suspected damage of a log. Known damage is neither served to readers nor
//! replicated. Both are reported, so that they are mended.

use std::ops::Range;
use std::sync::Arc;

use crate::error::ReadError;
use crate::integrity::finding::Finding;
use crate::integrity::rot_kept;
use crate::partition_log::Log;
use crate::segment::base_offset_of;
use ottla_record::batches;
use ottla_storage::is_short_of_files;
use ottla_types::Offset;

impl Log {
    /// The known damage, by offset.
    pub fn damage(&self) -> Arc<Vec<Finding>> {
        self.rot.found.load_full()
    }

    /// True if a segment is known to be damaged, or a repair is half done.
    pub(crate) fn needs_repair(&self) -> bool {
        self.removed_tombstones().is_mixed
            || self.damage().iter().any(|it| self.has_segment(it.segment))
    }

    /// The segments with known damage, and those that a reader could not read, by base offset.
    pub fn segments_to_mend(&self) -> Vec<Offset> {
        let mut bases = self.rot.suspects.lock().clone();
        bases.extend(self.rot.found.load().iter().map(|finding| finding.segment));
        bases.retain(|base| self.has_segment(*base));
        // Retention may have removed the damaged segment in the middle of its repair.
        if bases.is_empty() && self.removed_tombstones().is_mixed {
            bases.insert(self.first_base_offset());
        }
        bases.into_iter().collect()
    }

    /// True if the log has a segment with this base offset. Findings about a removed segment say
    /// nothing about its successor.
    pub(crate) fn has_segment(&self, base: Offset) -> bool {
        let segments = self.segments.load();
        segments.binary_search_by_key(&base, |segment| segment.base_offset()).is_ok()
    }

    /// Reports an error that a reader met. If it is due to a segment, that is verified and mended.
    pub fn suspect(&self, error: &ReadError) {
        let path = match error {
            // A lack of open files says nothing about the segment.
            ReadError::Io { source, .. } if is_short_of_files(source) => return,
            ReadError::Corrupt { path, .. } | ReadError::Io { path, .. } => path,
            ReadError::OutOfRange { .. }
            | ReadError::Damaged { .. }
            | ReadError::WouldBlock
            | ReadError::Loading { .. }
            | ReadError::Remote(_) => return,
        };
        let name = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
        let Some(base) = base_offset_of(&name) else { return };
        if self.has_segment(base) && self.rot.suspects.lock().insert(base) {
            tracing::error!(log = %self.topic_partition, %error, "a reader has found corrupt data");
            self.shared.report_damage();
        }
    }

    /// Reports that the records read at `offset` are not what was written, as far as a reader can
    /// tell.
    pub fn suspect_at(&self, offset: Offset, reason: &str) {
        let segments = self.segments.load();
        let after = segments.partition_point(|segment| segment.base_offset() <= offset);
        if let Some(segment) = after.checked_sub(1).and_then(|index| segments.get(index)) {
            self.suspect(&segment.corrupt(0, format!("read from offset {offset}: {reason}")));
        }
    }

    /// Notes the result of a verification of the segment `base`: `findings` and nothing else.
    pub(crate) fn note_damage(&self, base: Offset, findings: &[Finding]) {
        let has_news = {
            // Two verifications may end at the same time.
            let mut suspects = self.rot.suspects.lock();
            suspects.remove(&base);
            self.replace_findings(base, findings)
        };
        if has_news {
            self.shared.report_damage();
        }
    }

    /// Returns true if there is damage that was not known before.
    fn replace_findings(&self, base: Offset, findings: &[Finding]) -> bool {
        let known = self.damage();
        let is_of_it = |finding: &&Finding| finding.segment == base;
        if known.iter().filter(is_of_it).eq(findings) {
            return false;
        }
        let is_new = |finding: &&Finding| !known.contains(finding);
        for finding in findings.iter().filter(is_new) {
            let Finding { segment, position, from, to, reason, .. } = finding;
            tracing::error!(
                log = %self.topic_partition, %segment, position, %from, %to, reason,
                "a segment is corrupt: what lies there is not served"
            );
        }
        let is_other = |known: &&Finding| known.segment != base && self.has_segment(known.segment);
        let mut all: Vec<Finding> = known.iter().filter(is_other).cloned().collect();
        all.extend_from_slice(findings);
        all.sort_by_key(|finding| (finding.from, finding.segment));
        self.rot.found.store(Arc::new(all));
        rot_kept::keep(self, base, findings);
        findings.iter().any(|finding| is_new(&finding))
    }

    /// Returns the offset up to which a reader may read from `from` on, at most `limit`. Fails if
    /// `from` itself is damaged, or lies in a compacted part whose repair has not ended.
    pub(crate) fn undamaged_limit(&self, from: Offset, limit: Offset) -> Result<Offset, ReadError> {
        let removed = self.removed_tombstones();
        if removed.is_mixed && from < removed.end {
            let reason = "the repair of this compacted log has not ended".to_owned();
            return Err(ReadError::Damaged { from, to: removed.end, reason });
        }
        let found = self.rot.found.load();
        if found.is_empty() {
            return Ok(limit);
        }
        let met =
            found.iter().find(|finding| from < finding.to && self.has_segment(finding.segment));
        match met {
            Some(finding) if finding.from <= from => {
                let Finding { from, to, reason, .. } = finding.clone();
                Err(ReadError::Damaged { from, to, reason })
            }
            Some(finding) => Ok(limit.min(finding.from)),
            None => Ok(limit),
        }
    }

    /// Fails if damage is known within `offsets`.
    pub(crate) fn check_undamaged(&self, offsets: Range<Offset>) -> Result<(), ReadError> {
        let undamaged = self.undamaged_limit(offsets.start, offsets.end)?;
        if undamaged < offsets.end {
            self.undamaged_limit(undamaged, offsets.end)?;
        }
        Ok(())
    }

    /// Fails if `records`, read at `from`, are not what was written: a replica must not be sent
    /// records that it could not keep. Only sealed segments are checked, as their bytes may be old;
    /// the newest records have just been verified by the append.
    pub fn check_before_replication(
        &self,
        from: Offset,
        records: &bytes::Bytes,
    ) -> Result<(), ReadError> {
        let segments = self.segments.load();
        let after = segments.partition_point(|segment| segment.base_offset() <= from);
        let Some(segment) = after.checked_sub(1).and_then(|index| segments.get(index)) else {
            return Ok(());
        };
        if after == segments.len() {
            return Ok(());
        }
        for batch in batches(records) {
            let sound = batch.and_then(|batch| batch.verify_crc().map(|()| batch));
            let error = match sound {
                Ok(batch) => match self.epoch_at(batch.header.base_offset) {
                    Some(epoch) if epoch != batch.header.partition_leader_epoch => {
                        format!(
                            "a batch bears leader epoch {}",
                            batch.header.partition_leader_epoch
                        )
                    }
                    Some(_) | None => continue,
                },
                Err(error) => error.to_string(),
            };
            return Err(segment.corrupt(0, format!("read from offset {from}: {error}")));
        }
        Ok(())
    }
}
