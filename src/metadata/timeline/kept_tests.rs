//! Tests which events are kept when there are many, how bursts are shown, and the events of one
//! topic.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use super::tests::{NOON, World, broker, config, creation, partition, stored_and_read, topic_id};
use super::*;
use crate::{ConfigResource, Image, MetadataRecord};

const CLIENT: &str = "admin at 10.0.0.5";

/// The most events that are ever kept.
const BOUND: usize = 12_500;

impl World {
    /// Applies records that a client asked for, so many seconds after noon.
    fn ask(&mut self, client: &str, seconds: i64, records: Vec<MetadataRecord>) {
        self.occasion.asked_by = Some(client.to_owned());
        self.occasion.at = TimestampMs(NOON + seconds * 1000);
        self.fold(records);
        self.occasion.asked_by = None;
    }

    fn sentences(&self, topic: Option<&str>, in_bursts: bool) -> Vec<String> {
        let query =
            TimelineQuery { before: None, after: None, topic, in_bursts, limit: usize::MAX };
        let mut events = self.image.events(&query).events;
        events.reverse();
        events.iter().map(|event| event.sentence(in_bursts)).collect()
    }
}

fn removal(topic: &str) -> Vec<MetadataRecord> {
    vec![MetadataRecord::TopicRemoved { topic_id: topic_id(topic) }]
}

/// A cluster with one event of each kind that matters, and their sentences.
fn eventful() -> (World, Vec<String>) {
    let mut world = World::new();
    for topic in ["orders", "gone"] {
        world.ask(CLIENT, 0, creation(topic, 1));
    }
    world.term = 2;
    let dead = Cause::ProcessDied(NodeId(1));
    world.fold([partition("orders", 0, 2, &[2, 3], 1, dead), broker(1, true, dead)]);
    world.ask(CLIENT, 1, removal("gone"));
    let topic = ConfigResource::Topic("orders".into());
    world.ask(CLIENT, 2, vec![config(topic, "retention.ms", Some("5"))]);
    for value in 0..11 {
        let (group, value) = (ConfigResource::Group("g".to_owned()), value.to_string());
        world.ask("other at 10.0.0.6", 3, vec![config(group, "k", Some(&value))]);
    }
    let matters = [
        "controller: 1 elected again, in term 2",
        "broker 1: out of service",
        "orders-0: leader 1 → 2",
        "gone: deleted",
        "topic orders: retention.ms default → 5",
        "11 changes of configurations, within 0 ms: k of group g, by other",
    ];
    (world, matters.map(str::to_owned).to_vec())
}

/// A change that happens again and again.
type Routine = fn(&mut World, i64);

#[test]
fn thousands_of_routine_events_do_not_evict_important_ones() {
    let routines: [(&str, Routine); 6] = [
        ("topics of one client", |world, round| {
            world.ask(CLIENT, 10 + round / 50, creation(&format!("t-{round}"), 1));
        }),
        ("topics made by hand", |world, round| {
            world.ask(CLIENT, 10 + round * 60, creation(&format!("t-{round}"), 1));
        }),
        ("topics that come and go", |world, round| {
            world.ask(CLIENT, 60 + round, creation("test", 1));
            world.ask(CLIENT, 60 + round, removal("test"));
        }),
        ("a follower that falls behind", |world, round| {
            if round == 0 {
                world.fold(creation("busy", 1));
            }
            let isr: &[i32] = if round % 2 == 0 { &[1, 2] } else { &[1, 2, 3] };
            let epoch = i32::try_from(round).unwrap() + 1;
            let cause = Cause::IsrReported(NodeId(1));
            world.fold([super::tests::partition_at("busy", 0, 1, isr, (0, epoch), cause)]);
        }),
        ("a broker that comes and goes", |world, round| {
            world.fold([broker(3, round % 2 == 0, Cause::SessionExpired(NodeId(3)))]);
        }),
        ("configurations", |world, round| {
            let value = Some(round.to_string());
            let group = ConfigResource::Group("g".to_owned());
            world.ask(CLIENT, 100 + round * 20, vec![config(group, "k", value.as_deref())]);
        }),
    ];
    for (name, routine) in routines {
        let (mut world, matters) = eventful();
        for round in 0..4_000 {
            routine(&mut world, round);
        }
        let events = world.sentences(None, false).len();
        assert!(events <= BOUND, "{name}: {events} events");
        let kept = world.sentences(None, true);
        for sentence in matters {
            assert!(kept.iter().any(|it| it.starts_with(&sentence)), "{name}: no '{sentence}'");
        }
    }
}

#[test]
fn node_restored_from_a_snapshot_evicts_the_same_events() {
    let (mut world, _) = eventful();
    let mut other = World::new();
    for round in 0..5_000 {
        if round == 1_000 {
            other.image = stored_and_read(&world.image);
            (other.term, other.occasion) = (world.term, world.occasion.clone());
        }
        for world in [&mut world, &mut other] {
            if round >= 1_000 || world.term == 2 {
                world.ask(CLIENT, 10 + round / 20, creation(&format!("t-{round}"), 1));
            }
        }
    }
    assert_eq!(other.image, world.image);
}

#[test]
fn burst_of_one_client_is_collapsed_into_one_event() {
    let mut world = World::new();
    for round in 0..2_000 {
        world.ask(CLIENT, round / 100, creation(&format!("t-{round}"), 2));
        if round < 3 {
            world.ask("other at 10.0.0.6", 0, creation(&format!("u-{round}"), 1));
        }
    }
    for round in 0..12 {
        world.ask(CLIENT, 60, removal(&format!("t-{round}")));
    }
    for round in 0..20 {
        let (group, value) = (ConfigResource::Group(format!("g-{}", round % 4)), round.to_string());
        world.ask(CLIENT, 80, vec![config(ConfigResource::DefaultBroker, "k", Some(&value))]);
        world.ask("other at 10.0.0.6", 80, vec![config(group, "k", Some(&value))]);
    }
    world.ask(CLIENT, 100, creation("late", 1));
    assert_eq!(
        world.sentences(None, true)[4..],
        [
            "u-0: created with 1 partition, 3 replicas each, by other at 10.0.0.6",
            "u-1: created with 1 partition, 3 replicas each, by other at 10.0.0.6",
            "u-2: created with 1 partition, 3 replicas each, by other at 10.0.0.6",
            "2000 topics created, with 4000 partitions, within 19.0 s: t-0, t-1, t-2 and 1997 more, \
             by admin at 10.0.0.5",
            "12 topics deleted, with 24 partitions, within 0 ms: t-0, t-1, t-2 and 9 more, \
             by admin at 10.0.0.5",
            "20 changes of configurations, within 0 ms: k of default broker, by admin at 10.0.0.5",
            "20 changes of configurations, within 0 ms: k of group g-0, k of group g-1, k of group g-2 \
             and others, by other at 10.0.0.6",
            "late: created with 1 partition, 3 replicas each, by admin at 10.0.0.5",
        ]
    );
    let one = "created with 2 partitions, 3 replicas each, by admin at 10.0.0.5";
    assert_eq!(world.sentences(Some("t-1234"), true), [format!("t-1234: {one}")]);
    let all = world.sentences(None, false);
    assert_eq!(all.iter().filter(|sentence| sentence.contains(one)).count(), 2_000);
}

#[test]
fn paging_before_and_after_counts_a_burst_as_one_event() {
    let mut world = World::new();
    for round in 0..30 {
        world.ask(CLIENT, 0, creation(&format!("t-{round}"), 1));
    }
    let ids = |before, after, limit| {
        let query = TimelineQuery { before, after, topic: None, in_bursts: true, limit };
        let TimelinePage { events, has_more } = world.image.events(&query);
        (events.iter().map(|event| event.id).collect::<Vec<_>>(), has_more)
    };
    assert_eq!(ids(None, None, 2), (vec![34, 4], true));
    assert_eq!(ids(Some(4), None, 9), (vec![3, 2, 1], false));
    assert_eq!(ids(None, Some(20), 9), (vec![34], false));
}

/// A cluster in which broker 1 died and lost 12 topics. It led 2 partitions of `orders`, and one of
/// each other topic.
fn failover() -> World {
    let mut world = World::new();
    let names: Vec<String> = (0..11).map(|topic| format!("t{topic:02}")).collect();
    for name in names.iter().map(String::as_str).chain(["orders"]) {
        world.ask(CLIENT, 0, creation(name, 3));
    }
    let dead = Cause::ProcessDied(NodeId(1));
    world.occasion.last_signs = vec![LastSign { node_id: NodeId(1), at: TimestampMs(NOON - 410) }];
    world.occasion.at = TimestampMs(NOON);
    let others = names.iter().map(|name| partition(name, 0, 2, &[2, 3], 1, dead));
    let moved =
        [(0, 2), (2, 3)].map(|(at, leader)| partition("orders", at, leader, &[2, 3], 1, dead));
    world.apply(others.chain(moved));
    world
}

const BROKE: &str =
    "because broker 1's connection broke at 12:03:04.120 and did not come back in 410 ms";

#[test]
fn topic_query_narrows_an_event_about_many_topics() {
    let world = failover();
    let all = world.sentences(None, false);
    let many =
        format!("13 partitions of 12 topics: leaders 1 → 2, 3, {BROKE}; 0.41 s without a leader");
    assert_eq!(all[all.len() - 2], many);
    assert_eq!(
        world.sentences(Some("orders"), false)[1..],
        [
            format!("orders, 2 partitions: leaders 1 → 2, 3, {BROKE}; 0.41 s without a leader"),
            format!("orders, 2 partitions: broker 1 left the ISR, {BROKE}"),
        ]
    );
    assert_eq!(
        world.sentences(Some("t03"), false)[1],
        format!("t03-0: leader 1 → 2, {BROKE}; 0.41 s without a leader")
    );
    assert_eq!(world.sentences(Some("nosuch"), false), [""; 0]);
}

#[test]
fn current_leaders_of_a_topic_come_with_time_and_cause() {
    let mut world = failover();
    let date = TimestampMs(NOON).date();
    let created = format!("since {date} 12:03:04.530, when the topic was created");
    assert_eq!(
        world.image.leaders_now("orders"),
        [
            format!("orders-0: leader 2 now, since {date} 12:03:04.530, {BROKE}; in sync: 2, 3"),
            format!("orders-1: leader 1 now, {created}; in sync: 1, 2, 3"),
            format!("orders-2: leader 3 now, since {date} 12:03:04.530, {BROKE}; in sync: 2, 3"),
        ]
    );
    world.fold([partition("orders", 1, -1, &[], 1, Cause::SessionExpired(NodeId(1)))]);
    let led = &world.image.leaders_now("orders")[1];
    assert!(led.starts_with(&format!("orders-1: no leader now, since {date}")), "{led}");

    world.fold(creation("wide", 40));
    assert_eq!(
        world.image.leaders_now("wide"),
        [format!("wide, partitions 0-39: leader 1 now, {created}")]
    );
    // The leaders are still known if the timeline is empty.
    let mut image = Image::clone(&world.image);
    image.timeline = Timeline::default();
    assert_eq!(image.leaders_now("wide"), ["wide, partitions 0-39: leader 1 now"]);
    assert_eq!(image.leaders_now("nosuch"), [""; 0]);
}

#[test]
fn deleted_topic_name_is_known_from_the_timeline() {
    let mut world = World::new();
    world.fold(creation("orders", 1));
    assert!(!world.image.had_another("orders"));
    world.fold(removal("orders"));
    assert!(world.image.had_another("orders") && !world.image.had_another("drafts"));
}

#[test]
fn event_without_partition_list_matches_every_topic_that_existed_then() {
    let mut world = failover();
    world.ask(CLIENT, 9, creation("younger", 1));
    world.ask(CLIENT, 9, removal("t03"));
    let events: Vec<i64> = world.image.timeline.after(0).map(|event| event.id).collect();
    for id in events {
        world.image.timeline.change(id, |event| event.touched = Vec::new());
    }
    for (topic, events, existence) in [
        ("orders", 3, Existence::Exists),
        ("t03", 4, Existence::WasDeleted),
        ("younger", 1, Existence::Exists),
        ("nosuch", 0, Existence::Unheard),
    ] {
        assert_eq!(world.sentences(Some(topic), false).len(), events, "{topic}");
        assert_eq!(world.image.existence(topic), existence, "{topic}");
    }
}

#[test]
fn partition_lists_of_old_events_are_dropped_to_bound_the_snapshot() {
    let mut world = World::new();
    let name = |topic: usize| format!("{topic:0>200}");
    (0..1_000).for_each(|topic| world.fold(creation(&name(topic), 1)));
    let stored = |world: &World| {
        let header = world.image.to_records().remove(0);
        header.encode().unwrap().len()
    };
    let before = stored(&world);
    for epoch in 1..=20 {
        let dead = Cause::ProcessDied(NodeId(1 + epoch % 2));
        let to = 1 + epoch % 2;
        world.fold((0..1_000).map(|topic| partition(&name(topic), 0, to, &[1, 2, 3], epoch, dead)));
    }
    assert!(stored(&world) < before + (1 << 20) + 100_000, "{}", stored(&world));
    let story = world.sentences(Some(&name(7)), false);
    assert!(story[1].starts_with("1000 partitions of 1000 topics: leaders"), "{}", story[1]);
    assert!(story[20].starts_with(&format!("{}-0: leader ", name(7))), "{}", story[20]);
}
