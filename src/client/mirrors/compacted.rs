//! Equal ends do not show that the source has compacted tombstones before they were mirrored. Nor do a
//! topic's settings, which may have been others then. But each such tombstone leaves a gap in the offsets here.
//! So partitions that may have a gap are compared before their promotion, once nothing else is missing.

use std::collections::BTreeMap;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::mirrors::changes::{Missing, Promotion, PromotionProgress, PromotionReport};
use crate::mirrors::status::Phase;
use ottla_types::{Offset, TopicPartition};

/// The partitions of a promotion, any of which the source may have compacted, with their high watermarks here
/// if their leaders tell them. No tombstone is missed while these stay the same.
pub type CompactedEnds = BTreeMap<TopicPartition, Option<Offset>>;

impl Cluster {
    /// Like [`Cluster::promote_mirrored`], but a promotion that is not forced begins only if `compare` finds
    /// nothing missing in its partitions.
    ///
    /// # Errors
    /// There is no such source or topic.
    pub async fn promote_compared<F: Future<Output = Vec<Missing>>>(
        &self,
        promotion: &Promotion,
        compare: impl FnOnce(CompactedEnds) -> F,
    ) -> Result<PromotionReport, ClientFailure> {
        if promotion.is_forced {
            return self.request_promotion(promotion).await;
        }
        let trial = Promotion { is_dry_run: true, ..promotion.clone() };
        let (mut report, ends) = self.ends_if_ready(&trial).await?;
        if !ends.is_empty() {
            report.missing = compare(ends.clone()).await;
            if report.missing.is_empty() {
                // That may have taken hours.
                let (later, later_ends) = self.ends_if_ready(&trial).await?;
                report = later;
                let is_same = later_ends == ends && ends.values().all(Option::is_some);
                if report.progress == PromotionProgress::Ready && !is_same {
                    let sentence = "the topics have changed during their comparison".to_owned();
                    report.missing.push(Missing { sentence, is_lasting: false });
                }
            }
        }
        match report.progress {
            PromotionProgress::Ready if !report.missing.is_empty() => {
                Ok(PromotionReport { progress: PromotionProgress::Waiting, ..report })
            }
            PromotionProgress::Ready if !promotion.is_dry_run => {
                self.request_promotion(promotion).await
            }
            _ => Ok(report),
        }
    }

    /// Compares those of the partitions that may have a gap, and says what keeps them from being known as equal:
    /// a difference is lasting, a failure is not. The other arguments are those of [`Cluster::compare_mirrored`].
    pub async fn compare_compacted(
        &self,
        ends: &CompactedEnds,
        max_keys: usize,
        show_progress: &(dyn Fn(&str) + Sync),
    ) -> Vec<Missing> {
        let partitions: Vec<_> = ends.keys().map(|it| (it.clone(), false)).collect();
        let (outcomes, failures) =
            self.compare_partitions(&partitions, true, max_keys, show_progress).await;
        let differences = outcomes.into_values().flat_map(|outcome| outcome.differences);
        let differences = differences.map(|it| Missing {
            sentence: format!("{it}; to mirror the topic anew, delete it here"),
            is_lasting: true,
        });
        let failures = failures.into_iter().map(|it| Missing {
            sentence: format!("a partition could not be compared: {it}"),
            is_lasting: false,
        });
        differences.chain(failures).collect()
    }

    async fn request_promotion(
        &self,
        promotion: &Promotion,
    ) -> Result<PromotionReport, ClientFailure> {
        self.retry("the promotion", || self.promote_mirrored(promotion)).await
    }

    /// Makes a dry run. The ends are empty unless it is ready.
    async fn ends_if_ready(
        &self,
        trial: &Promotion,
    ) -> Result<(PromotionReport, CompactedEnds), ClientFailure> {
        let (report, mut ends) = (self.request_promotion(trial).await?, CompactedEnds::new());
        if report.progress != PromotionProgress::Ready {
            return Ok((report, ends));
        }
        let status = self.retry("the mirrors", || self.mirror_status()).await?;
        for (name, topic) in &status.topics {
            if topic.phase == Phase::Promoted || !report.topics.contains(name) {
                continue;
            }
            for index in 0..topic.partition_count {
                let partition = TopicPartition::new(name.clone(), index);
                let end = topic.partitions.get(&partition.partition).map(|it| it.high_watermark);
                ends.insert(partition, end);
            }
        }
        Ok((report, ends))
    }
}
