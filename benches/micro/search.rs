//! Looking through a cached log for a text that is rare, and for one that is nowhere, in one thread:
//! `./scripts/bench.sh search`. Prints MB/s of uncompressed records; the goal is at least 300.
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

mod data_directory;

use std::sync::Arc;
use std::time::Instant;

use ottla_log::AppendOrigin;
use ottla_node::search::{Scan, SliceSpec};
use ottla_record::{BatchBuilder, Compression, Search, SearchQuery};
use ottla_storage::InlineOffload;
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, TimestampMs, TopicId, TopicPartition};

const TOTAL_BYTES: usize = 256 << 20;
const BATCH_RECORDS: usize = 64;
const ROUNDS: usize = 7;

/// An order of about a kibibyte.
fn order(number: usize) -> String {
    let items = (0..12).map(|item| {
        format!(r#"{{"sku":"{:08x}","name":"Coffee, ground","price":{}.99}}"#, number ^ item, item)
    });
    let items: Vec<String> = items.collect();
    format!(r#"{{"order":{number},"customer":"c-{number}","items":[{}]}}"#, items.join(","))
}

fn main() {
    for codec in [Compression::None, Compression::Lz4, Compression::Zstd] {
        let directory = tempfile::tempdir().unwrap();
        let logs = data_directory::open(&directory.path().join("logs"), Arc::new(InlineOffload), 1);
        let partition = TopicPartition::new("bench", 0);
        let id = TopicId(uuid::Uuid::from_u128(1));
        let log = logs.create(&partition, id, TopicConfig::default()).unwrap();
        let (mut number, mut bytes) = (0, 0);
        while bytes < TOTAL_BYTES {
            let mut builder = BatchBuilder::new(Offset::ZERO).compression(codec);
            for _ in 0..BATCH_RECORDS {
                let value = order(number);
                bytes += value.len();
                number += 1;
                builder.push(TimestampMs(1), None, Some(value.as_bytes()), &[]).unwrap();
            }
            let batch = builder.build().unwrap();
            log.append_as_leader(batch, LeaderEpoch(0), AppendOrigin::Client).unwrap();
        }
        let end = log.log_end_offset();
        let spec =
            SliceSpec { from: Offset::ZERO, to: end, high_watermark: end, max_records: usize::MAX };
        for (what, text, ignores_case, json_path) in [
            ("nowhere", "espresso", false, None),
            ("nowhere, any case", "espresso", true, None),
            ("one in 1,000", "000\",\"items", true, None),
            ("one by JSON path", "c-77777", true, Some("customer".to_owned())),
        ] {
            let query = SearchQuery {
                text: text.to_owned(),
                ignores_case,
                json_path,
                ..Default::default()
            };
            let search = Search::new(&query).unwrap();
            let mut seconds: Vec<f64> = Vec::new();
            let mut found = 0;
            for _ in 0..ROUNDS {
                let start = Instant::now();
                let mut scan = Scan::new(Arc::clone(&log), search.clone(), spec);
                scan.go_on(|| false).unwrap();
                found = scan.into_found().records.len();
                seconds.push(start.elapsed().as_secs_f64());
            }
            seconds.sort_by(f64::total_cmp);
            let rate = bytes as f64 / 1e6 / seconds[ROUNDS / 2];
            println!("{:>6}, {what}: {rate:.0} MB/s, {found} found", codec.name());
        }
    }
}
