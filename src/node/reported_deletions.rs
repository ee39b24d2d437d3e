//! Keeps a deleted topic from coming back at once where topics are created on first use. The first
//! client that asks for it is told that it is gone, as by Kafka: clients check their deletions this
//! way.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use ottla_metadata::Image;
use ottla_types::TopicName;

/// The deletions that were reported to a client, by the ids of their events.
#[derive(Debug, Default)]
pub(crate) struct ReportedDeletions {
    reported: Mutex<BTreeSet<i64>>,
}

impl ReportedDeletions {
    /// Removes from `missing` the topics whose deletion no client was told of yet, and counts them
    /// as reported.
    pub fn leave_out_unreported(&self, image: &Image, missing: &mut Vec<TopicName>) {
        let requested: BTreeSet<&TopicName> = missing.iter().collect();
        let mut last: BTreeMap<TopicName, i64> = BTreeMap::new();
        for (event, topic) in image.timeline.deletions() {
            if requested.contains(topic) {
                last.entry(topic.clone()).or_insert(event);
            }
        }
        let oldest = image.timeline.after(i64::MIN).next().map_or(i64::MAX, |event| event.id);
        let mut reported = self.reported.lock();
        // Events that are not kept any more cannot come up again.
        reported.retain(|id| *id >= oldest);
        missing.retain(|topic| !last.get(topic).is_some_and(|deletion| reported.insert(*deletion)));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_metadata::MetadataRecord;
    use ottla_metadata::timeline::Occasion;
    use ottla_types::{NodeId, Offset, TimestampMs, TopicId};

    fn decide(image: &mut Image, offset: i64, record: MetadataRecord) {
        let at = TimestampMs(offset);
        let occasion =
            Occasion { at, controller: NodeId(1), last_signs: Vec::new(), asked_by: None };
        image.apply_decided(&[record], Offset(offset), &occasion, 1).unwrap();
    }

    #[test]
    fn each_topic_deletion_holds_off_auto_creation_once() {
        let (mut image, deletions) = (Image::default(), ReportedDeletions::default());
        let (name, other) = (TopicName::new("orders"), TopicName::new("other"));
        let missing = |image: &Image| {
            let mut missing = vec![name.clone(), other.clone()];
            deletions.leave_out_unreported(image, &mut missing);
            missing
        };
        assert_eq!(missing(&image), [name.clone(), other.clone()], "neither was ever there");
        for round in 0..2 {
            let topic_id = TopicId(uuid::Uuid::from_u128(round + 1));
            let offset = i64::try_from(round * 2).unwrap();
            decide(&mut image, offset, MetadataRecord::Topic { name: name.clone(), topic_id });
            decide(&mut image, offset + 1, MetadataRecord::TopicRemoved { topic_id });
            assert_eq!(missing(&image), std::slice::from_ref(&other), "the first to ask is told");
            assert_eq!(missing(&image), [name.clone(), other.clone()], "the next creates it");
        }
    }
}
