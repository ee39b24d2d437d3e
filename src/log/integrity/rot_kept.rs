//! Keeps known damage in the catalog, so that damaged records are not served after a restart
//! either. Each damaged segment has one small value under a separate key, which opening a log does
//! not read. It is durable with the next checkpoint.
//!
//! ```text
//! rot <topic id, 16 bytes> <partition, 4 bytes> <base offset>
//! ```

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::directory::LogDirectory;
use crate::integrity::finding::Finding;
use crate::partition_log::Log;
use crate::stored::format::{DamagedPart, DamagedSegment, from_bytes, to_bytes};
use ottla_types::Offset;

const PREFIX: &[u8] = b"rot";
/// The most parts of one segment that are stored separately; more become one.
const MAX_PARTS: usize = 16;
/// Characters that are kept of a reason.
const MAX_REASON_CHARS: usize = 48;

fn key(log: &Log, base: Offset) -> Vec<u8> {
    let mut key = PREFIX.to_vec();
    key.extend_from_slice(log.topic_id().0.as_bytes());
    key.extend_from_slice(&log.topic_partition().partition.0.to_be_bytes());
    key.extend_from_slice(&base.0.to_be_bytes());
    key
}

/// Stores the findings about one segment; an empty list means that it is sound.
pub(crate) fn keep(log: &Log, base: Offset, findings: &[Finding]) {
    let kept = log.shared.gate.lazily(|batch| match findings {
        // The log was deleted or has moved away, and another one may come to lie here.
        _ if log.is_closed.load(Ordering::Acquire) => {}
        [] => batch.delete(key(log, base)),
        findings => {
            let segment = DamagedSegment { parts: parts(findings) };
            batch.put(key(log, base), to_bytes(&segment));
        }
    });
    if let Err(error) = kept {
        tracing::warn!(log = %log.topic_partition(), %error, "cannot store what is corrupt: the next start has to find it again");
    }
}

fn parts(findings: &[Finding]) -> Vec<DamagedPart> {
    let bytes = |position: u64| i64::try_from(position).unwrap_or(i64::MAX);
    let part = |first: &Finding, last: &Finding| DamagedPart {
        position: bytes(first.position),
        end: bytes(last.end),
        from_offset: first.from.0,
        to_offset: last.to.0,
        reason: first.reason.chars().take(MAX_REASON_CHARS).collect::<String>().as_str().into(),
    };
    match findings {
        [first, .., last] if findings.len() > MAX_PARTS => vec![part(first, last)],
        findings => findings.iter().map(|finding| part(finding, finding)).collect(),
    }
}

impl LogDirectory {
    /// Tells the logs about the damage that was found before they were opened. Deletes entries of
    /// logs and segments that are gone.
    pub(crate) fn recall_damage(&self) {
        let entries = match self.shared.gate.catalog().scan_prefix(PREFIX) {
            Ok(entries) => entries,
            Err(error) => {
                tracing::warn!(%error, "cannot read which corruption was known before this start");
                return;
            }
        };
        if entries.is_empty() {
            return;
        }
        let logs = self.logs();
        for (name, value) in entries {
            let owner = logs.iter().find_map(|log| {
                let base = base_of(log, &name)?;
                log.has_segment(base).then(|| (Arc::clone(log), base))
            });
            let known = from_bytes::<DamagedSegment>(&value).ok().zip(owner);
            let Some((segment, (log, base))) = known else {
                // If this fails, the next opening tries again.
                let _ = self.shared.gate.lazily(|batch| batch.delete(name));
                continue;
            };
            let findings: Vec<Finding> =
                segment.parts.into_iter().map(|part| finding(base, part)).collect();
            log.note_damage(base, &findings);
        }
    }
}

/// Returns the base offset in a key, if the key belongs to `log`.
fn base_of(log: &Log, name: &[u8]) -> Option<Offset> {
    let (_, base) = name.split_last_chunk::<8>()?;
    let base = Offset(i64::from_be_bytes(*base));
    (key(log, base) == name).then_some(base)
}

fn finding(segment: Offset, part: DamagedPart) -> Finding {
    Finding {
        segment,
        position: u64::try_from(part.position).unwrap_or(0),
        end: u64::try_from(part.end).unwrap_or(0),
        from: Offset(part.from_offset),
        to: Offset(part.to_offset),
        reason: part.reason.to_string(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_storage::MAX_VALUE_BYTES;

    fn found(count: i64) -> Vec<Finding> {
        let one = |index: i64| Finding {
            segment: Offset(7),
            position: index as u64 * 10,
            end: index as u64 * 10 + 5,
            from: Offset(index * 2),
            to: Offset(index * 2 + 1),
            reason: "é".repeat(500),
        };
        (0..count).map(one).collect()
    }

    #[test]
    fn stored_damage_findings_fit_one_value_and_cover_all_damage() {
        for count in [1, 16, 17, 5_000] {
            let findings = found(count);
            let bytes = to_bytes(&DamagedSegment { parts: parts(&findings) });
            assert!(bytes.len() <= MAX_VALUE_BYTES, "{count}: {} bytes", bytes.len());
            let back: Vec<Finding> = from_bytes::<DamagedSegment>(&bytes)
                .unwrap()
                .parts
                .into_iter()
                .map(|part| finding(Offset(7), part))
                .collect();
            for finding in &findings {
                let is_covered = |kept: &Finding| {
                    kept.from <= finding.from
                        && kept.to >= finding.to
                        && kept.position <= finding.position
                        && kept.end >= finding.end
                };
                assert!(back.iter().any(is_covered), "{count}: {finding:?}");
            }
        }
    }

    /// Bytes that a broker has written stay readable.
    #[test]
    fn golden_stored_damage_findings_stay_readable() {
        let segment = DamagedSegment {
            parts: vec![DamagedPart {
                position: 1,
                end: 2,
                from_offset: 3,
                to_offset: 4,
                reason: "bad".into(),
            }],
        };
        #[rustfmt::skip]
        let bytes: &[u8] = &[
            0, 0,                       // the format's version
            2,                          // one part
            0, 0, 0, 0, 0, 0, 0, 1,     // position
            0, 0, 0, 0, 0, 0, 0, 2,     // end
            0, 0, 0, 0, 0, 0, 0, 3,     // from
            0, 0, 0, 0, 0, 0, 0, 4,     // to
            4, b'b', b'a', b'd',        // reason
            0,                          // no tags in the part
            0,                          // no tags
        ];
        assert_eq!(to_bytes(&segment), bytes);
        assert_eq!(from_bytes::<DamagedSegment>(bytes).unwrap(), segment);
    }
}
