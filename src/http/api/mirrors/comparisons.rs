//! Compares topics before a promotion. That may take far longer than a request, so it goes on
//! between the requests, and the next one takes the result. Only a request begins the promotion.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::task::JoinSet;

use ottla_client::Cluster;
use ottla_client::mirrors::{CompactedEnds, Missing};
use ottla_types::TopicId;

/// The longest that a request waits for the result.
const PATIENCE: Duration = Duration::from_secs(10);
/// The most keys of a partition that the node remembers: about 20 MB, for each of the few compared at a time.
const MAX_KEYS: usize = 1_000_000;

pub(super) const UNDER_WAY: &str = "topics are being compared with the source";

/// What a result holds for. The ids of the mirrored topics tell one that was mirrored anew.
type Subject = (Vec<TopicId>, CompactedEnds);

/// The one comparison of this node. It ends with the node.
#[derive(Default)]
pub(crate) struct Comparisons(Mutex<Last>);

#[derive(Default)]
struct Last {
    subject: Subject,
    /// Empty once the result is taken.
    task: JoinSet<Vec<Missing>>,
}

impl Comparisons {
    /// Says what keeps `subject` from being known as equal, which may be [`UNDER_WAY`].
    pub(super) async fn missing(&self, cluster: Arc<Cluster>, subject: Subject) -> Vec<Missing> {
        let comparison = compare(cluster, subject.1.clone());
        self.result(subject, comparison).await
    }

    async fn result(
        &self,
        subject: Subject,
        comparison: impl Future<Output = Vec<Missing>> + Send + 'static,
    ) -> Vec<Missing> {
        let result = async {
            let mut last = self.0.lock().await;
            if last.subject != subject {
                // Not aborted: two callers with different topics would never get a result.
                last.task.join_next().await;
                last.subject = subject;
            }
            if last.task.is_empty() {
                last.task.spawn(comparison);
            }
            last.task.join_next().await
        };
        match tokio::time::timeout(PATIENCE, result).await {
            Ok(Some(Ok(missing))) => missing,
            Ok(_) => vec![failure("the comparison with the source has failed")],
            Err(_) => vec![Missing { sentence: UNDER_WAY.to_owned(), is_lasting: false }],
        }
    }
}

async fn compare(cluster: Arc<Cluster>, ends: CompactedEnds) -> Vec<Missing> {
    let missing = cluster.compare_compacted(&ends, MAX_KEYS, &no_progress).await;
    missing.into_iter().map(|it| if it.is_lasting { it } else { failure(&it.sentence) }).collect()
}

fn no_progress(_: &str) {}

/// It is lasting, or a caller that repeats its request would have the topics read for ever.
fn failure(reason: &str) -> Missing {
    let sentence = format!("{reason}; try again, or run 'ottla mirror promote'");
    Missing { sentence, is_lasting: true }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::{Offset, TopicPartition};

    #[tokio::test(start_paused = true)]
    async fn long_comparison_outlives_requests_and_counts_only_for_its_own_ends() {
        let comparisons = Comparisons::default();
        for (end, takes_s, found, expected) in [
            (1, 15, "first", UNDER_WAY),
            (1, 0, "not begun", "first"),
            (1, 25, "old", UNDER_WAY),
            (2, 0, "not begun", UNDER_WAY),
            (2, 0, "new", "new"),
        ] {
            let ends = CompactedEnds::from([(TopicPartition::new("t", 0), Some(Offset(end)))]);
            let comparison = async move {
                tokio::time::sleep(Duration::from_secs(takes_s)).await;
                vec![Missing { sentence: found.to_owned(), is_lasting: true }]
            };
            assert_eq!(
                comparisons.result((Vec::new(), ends), comparison).await[0].sentence,
                expected
            );
        }
    }
}
