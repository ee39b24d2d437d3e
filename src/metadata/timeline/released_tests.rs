//! Tests that nodes of the last release without bursts can share a cluster with today's: each reads
//! the other's snapshots.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use bytes::Bytes;

use super::tests::{NOON, World, creation, partition, stored_and_read};
use super::*;
use crate::{Image, MetadataRecord};
use ottla_protocol::{Message, Reader, Str};

/// The metadata in a snapshot of that release, one record a line.
const SNAPSHOT: &str = include_str!("released.hex");

// The stored forms of that release. Never change them.
ottla_protocol::message! {
    pub message ReleasedHeader (flexible 0) {
        image_version: i64 [0..];
        offset: i64 [0..];
        next_broker_epoch: i64 [0..];
        controller: i32 [0.., tag 0] = -1;
        controller_term: i64 [0.., tag 1] = -1;
        events: Vec<ReleasedEvent> [0.., tag 2];
    }

    pub struct ReleasedEvent {
        id: i64 [0..];
        at_ms: i64 [0..];
        kind: i8 [0..];
        cause: i16 [0..] = -1;
        cause_node: i32 [0..] = -1;
        since_ms: i64 [0.., tag 0] = -1;
        asked_by: Option<Str> [0.., tag 16];
        topic: Option<Str> [0.., tag 1];
        partition: i32 [0.., tag 2] = -1;
        topics: i32 [0.., tag 3];
        partitions: i32 [0.., tag 4];
        from_nodes: Vec<i32> [0.., tag 5];
        to_nodes: Vec<i32> [0.., tag 6];
        isr: Vec<i32> [0.., tag 7];
        from_number: i64 [0.., tag 8] = -1;
        to_number: i64 [0.., tag 9] = -1;
        node_id: i32 [0.., tag 15] = -1;
        resource_type: i8 [0.., tag 10];
        resource_name: Option<Str> [0.., tag 11];
        key: Option<Str> [0.., tag 12];
        from_value: Option<Str> [0.., tag 13];
        to_value: Option<Str> [0.., tag 14];
    }
}

fn bytes(hex: &str) -> Bytes {
    let digits = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(digits).collect()
}

#[test]
fn snapshot_of_the_previous_release_loads_and_takes_new_events() {
    let records = SNAPSHOT.lines().map(|line| MetadataRecord::decode(bytes(line)).unwrap());
    let mut image = Image::from_records(&records.collect::<Vec<_>>()).unwrap();
    let sentences: Vec<String> = image.timeline.after(0).map(|event| event.to_string()).collect();
    let by = "by adminclient-1 at 10.0.0.5";
    for sentence in [
        format!("topic-13: created with 2 partitions, 3 replicas each, {by}"),
        format!("topic topic-03: retention.ms default → 5, {by}"),
        format!("topic-13: deleted, with 2 partitions, {by}"),
        "13 partitions of 13 topics: leaders 1 → 2, because broker 1's connection broke at 12:03:04.120 \
         and did not come back in 410 ms; 0.41 s without a leader"
            .to_owned(),
    ] {
        assert!(sentences.contains(&sentence), "no '{sentence}' in {sentences:#?}");
    }
    // New events continue the old ones, and are stored in today's form.
    let occasion = World::new().occasion;
    let id = image.timeline.newest_first().next().unwrap().id;
    image.apply_decided(&creation("next", 1), image.offset().plus(1), &occasion, 9).unwrap();
    assert_eq!(image.timeline.newest_first().next().unwrap().id, id + 2);
    assert_eq!(stored_and_read(&image), image);
}

#[test]
fn previous_release_reads_todays_snapshots() {
    let mut world = World::new();
    let names: Vec<String> = (0..30).map(|topic| format!("t-{topic}")).collect();
    world.occasion.asked_by = Some("admin at 10.0.0.5".to_owned());
    names.iter().for_each(|name| world.fold(creation(name, 2)));
    let dead = Cause::ProcessDied(NodeId(1));
    world.fold(names.iter().map(|name| partition(name, 0, 2, &[2, 3], 1, dead)));
    let events: Vec<_> = world.image.timeline.after(0).cloned().collect();
    assert!(events.iter().any(|event| event.collapsed_burst().is_some()));
    assert!(events.iter().any(|event| !event.touched.is_empty()));

    let mut reader = Reader::new(world.image.to_records().remove(0).encode().unwrap());
    let frame = [(); 3].map(|()| reader.unsigned_varint().unwrap());
    assert_eq!(frame, [1, 1, 0]);
    let read = ReleasedHeader::decode(&mut reader, 0).unwrap();
    assert_eq!(reader.remaining(), 0);
    assert_eq!((read.controller, read.controller_term), (1, 1));
    assert_eq!(read.events.len(), events.len());
    for (read, event) in read.events.iter().zip(events) {
        let current = event.to_facts();
        assert_eq!((read.id, read.at_ms, read.kind), (event.id, NOON, current.kind));
        assert_eq!((&read.topic, read.partitions), (&current.topic, current.partitions));
        // That release stops at an unknown kind or cause.
        assert!((1..=13).contains(&read.kind) && (-1..=16).contains(&read.cause), "{read:?}");
    }
}
