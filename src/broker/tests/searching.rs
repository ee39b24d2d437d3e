//! Tests that a search finds nothing twice and misses nothing, between slices and between strokes.

use std::sync::Arc;

use super::world::log_directory;
use ottla_log::{AppendOrigin, Log};
use ottla_node::search::{Scan, Searches, SliceSpec};
use ottla_record::{BatchBuilder, Search, SearchQuery};
use ottla_storage::{InlineOffload, MemoryCatalog, MemoryDisk};
use ottla_topic_config::TopicConfig;
use ottla_types::clock::ManualClock;
use ottla_types::{LeaderEpoch, Offset, TimestampMs, TopicId, TopicPartition};

const RECORDS: i64 = 90;
const BATCH_RECORDS: i64 = 5;

struct World {
    clock: Arc<ManualClock>,
    log: Arc<Log>,
}

impl World {
    /// Makes a log of several segments, each of which takes a read of its own.
    fn new() -> World {
        let clock = Arc::new(ManualClock::at(TimestampMs(1)));
        let directory = log_directory(&MemoryDisk::new(), &MemoryCatalog::new(), &clock);
        let config = TopicConfig { segment_bytes: 1_000, ..TopicConfig::default() };
        let id = TopicId(uuid::Uuid::from_u128(1));
        let log = directory.create(&TopicPartition::new("orders", 0), id, config).unwrap();
        for first in (0..RECORDS / BATCH_RECORDS).map(|batch| batch * BATCH_RECORDS) {
            let mut builder = BatchBuilder::new(Offset::ZERO);
            for number in first..first + BATCH_RECORDS {
                let value = if number % 3 == 0 { "tea, green" } else { "coffee, ground" };
                builder.push(TimestampMs(1), None, Some(value.as_bytes()), &[]).unwrap();
            }
            let batch = builder.build().unwrap();
            log.append_as_leader(batch, LeaderEpoch(0), AppendOrigin::Client).unwrap();
        }
        World { clock, log }
    }

    /// Returns all matches, slice by slice. Each slice takes one stroke, or as many as possible.
    async fn found(&self, mut spec: SliceSpec, is_in_strokes: bool) -> Vec<i64> {
        let query = SearchQuery { text: "tea".to_owned(), ..SearchQuery::default() };
        let search = Search::new(&query).unwrap();
        let searches = Searches::new(Arc::new(InlineOffload), Arc::clone(&self.clock) as _);
        let mut offsets = Vec::new();
        while spec.from < spec.to {
            let found = if is_in_strokes {
                let mut scan = Scan::new(Arc::clone(&self.log), search.clone(), spec);
                while !scan.is_over() {
                    scan.go_on(|| true).unwrap();
                }
                scan.into_found()
            } else {
                searches.slice(Arc::clone(&self.log), search.clone(), spec).await.unwrap()
            };
            assert!(found.next_offset > spec.from, "it goes on from {:?}", spec.from);
            assert!(found.records.len() <= spec.max_records);
            offsets.extend(found.records.iter().map(|(record, _)| record.offset.0));
            spec.from = found.next_offset;
        }
        offsets
    }
}

#[tokio::test(start_paused = true)]
async fn a_search_finds_everything_once_wherever_it_is_interrupted() {
    let world = World::new();
    for (from, to) in [(0, RECORDS), (3, 4), (7, 61), (89, RECORDS)] {
        let expected: Vec<i64> = (from..to).filter(|number| number % 3 == 0).collect();
        for max_records in [1, 2, 7, 1_000] {
            let spec = SliceSpec {
                from: Offset(from),
                to: Offset(to),
                high_watermark: Offset(RECORDS),
                max_records,
            };
            for is_in_strokes in [false, true] {
                let found = world.found(spec, is_in_strokes).await;
                assert_eq!(found, expected, "{spec:?}, in strokes: {is_in_strokes}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn search_ends_at_the_high_watermark() {
    let world = World::new();
    let high_watermark = Offset(30);
    let search =
        Search::new(&SearchQuery { text: "tea".to_owned(), ..Default::default() }).unwrap();
    let spec =
        SliceSpec { from: Offset(28), to: Offset(RECORDS), high_watermark, max_records: 100 };
    let mut scan = Scan::new(Arc::clone(&world.log), search, spec);
    scan.go_on(|| false).unwrap();
    assert!(scan.is_over());
    assert_eq!(scan.into_found().next_offset, high_watermark);
}
