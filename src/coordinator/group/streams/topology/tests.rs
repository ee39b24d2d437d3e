//! Tables of topologies. The details and counts are those that Kafka 4.4 gives, unless a test says
//! otherwise.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::group::streams::topology::{Configured, Topology};
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsCopartitionGroup, StreamsKeyValue, StreamsStatus, StreamsSubtopology, StreamsTopicInfo,
    StreamsTopology,
};
use ottla_types::ErrorCode;

/// Subtopologies 0, 1, ... are separated by `;`. In each, `a` is a source topic, `<r` and `>r` read
/// and write a repartition topic, `<r:4` fixes its count, `+c` is a changelog, and `a&r` a join.
fn parse(text: &str) -> Vec<StreamsSubtopology> {
    text.split_terminator(';').enumerate().map(|(id, words)| subtopology(id, words)).collect()
}

fn subtopology(id: usize, words: &str) -> StreamsSubtopology {
    let mut it = StreamsSubtopology { subtopology_id: id.to_string().into(), ..Default::default() };
    for word in words.split_whitespace() {
        match word.split_at(1) {
            ("<", topic) => it.repartition_source_topics.push(internal(topic)),
            (">", topic) => it.repartition_sink_topics.push(topic.into()),
            ("+", topic) => it.state_changelog_topics.push(internal(topic)),
            _ if word.contains('&') => it.copartition_groups.push(join(&it, word)),
            _ => it.source_topics.push(word.into()),
        }
    }
    it
}

fn internal(text: &str) -> StreamsTopicInfo {
    let (name, count) = text.split_once(':').unwrap_or((text, "0"));
    StreamsTopicInfo { name: name.into(), partitions: count.parse().unwrap(), ..Default::default() }
}

fn join(of: &StreamsSubtopology, word: &str) -> StreamsCopartitionGroup {
    let indices = |names: Vec<&Str>| {
        let joined = (0..).zip(names).filter(|(_, name)| word.split('&').any(|it| **name == it));
        joined.map(|(index, _)| index).collect()
    };
    let repartitioned = of.repartition_source_topics.iter().map(|it| &it.name);
    StreamsCopartitionGroup {
        source_topics: indices(of.source_topics.iter().collect()),
        source_topic_regex: Vec::new(),
        repartition_source_topics: indices(repartitioned.collect()),
    }
}

/// `topics` are those that exist, as `a:2 b:4`.
fn configure(topology: &Topology, topics: &str) -> Configured {
    let topics: Vec<_> = topics.split_whitespace().map(internal).collect();
    topology.configure_with(&|name| Some(topics.iter().find(|it| it.name == name)?.partitions))
}

fn topology(text: &str) -> Topology {
    Topology::new(0, &parse(text))
}

fn to_create(configured: &Configured) -> String {
    let topics = configured.topics_to_create.iter();
    topics.map(|it| format!("{}:{}", it.name, it.num_partitions)).collect::<Vec<_>>().join(" ")
}

fn check(subtopologies: Vec<StreamsSubtopology>) -> Result<(), (ErrorCode, String)> {
    Topology::check(&StreamsTopology { epoch: 0, subtopologies })
}

fn config(key: &str, value: &str) -> StreamsKeyValue {
    StreamsKeyValue { key: key.into(), value: value.into() }
}

#[test]
fn internal_topics_get_their_counts_and_then_there_are_tasks() {
    let table: [(&str, &str, &str, &[i32]); 12] = [
        ("", "", "", &[]),
        ("a b", "a:2 b:5", "", &[5]),
        ("a b +c", "a:2 b:5", "c:5", &[5]),
        ("a +a", "a:3", "", &[3]),
        ("a >r; <r >s; <s +c", "a:3", "c:3 r:3 s:3", &[3, 3, 3]),
        ("<s +c; <r >s; a >r", "a:3", "c:3 r:3 s:3", &[3, 3, 3]),
        ("a >r; <r:7 >s; <s", "a:3", "r:7 s:7", &[3, 7, 7]),
        ("a >r <r +c", "a:2", "c:2 r:2", &[2]),
        // Joins: with a source topic, among repartition topics, with a fixed one.
        ("a >r; b <r b&r +c", "a:8 b:2", "c:2 r:2", &[8, 2]),
        ("a >r; b >s; <r <s r&s +c", "a:8 b:2", "c:8 r:8 s:8", &[8, 2, 8]),
        ("a >r; b >s; <r <s:3 r&s", "a:8 b:2", "r:3 s:3", &[8, 2, 3]),
        // What is written after a join keeps the count from before it.
        ("a >r; b <r b&r >s; <s", "a:8 b:2", "r:2 s:8", &[8, 2, 8]),
    ];
    for (text, sources, created, tasks) in table {
        assert_eq!(check(parse(text)), Ok(()), "{text}");
        let first = configure(&topology(text), sources);
        assert_eq!(to_create(&first), created, "{text}");
        assert!(created.is_empty() || first.tasks.is_empty(), "{text}");
        let ready = configure(&topology(text), &format!("{sources} {created}"));
        assert_eq!((&ready.problem, to_create(&ready).as_str()), (&None, ""), "{text}");
        assert_eq!(ready.tasks.values().map(|it| it.count).collect::<Vec<_>>(), tasks, "{text}");
        let stateful: Vec<bool> = text.split_terminator(';').map(|it| it.contains('+')).collect();
        assert_eq!(ready.tasks.values().map(|it| it.is_stateful).collect::<Vec<_>>(), stateful);
    }
}

#[test]
fn counts_depend_on_the_order_of_subtopologies_as_in_kafka() {
    let created = |text: &str| to_create(&configure(&topology(text), "a:8 b:2"));
    assert_eq!(created("a >r; b <r >s; <s"), "r:8 s:8");
    assert_eq!(created("b <r >s; a >r; <s"), "r:8 s:2");
    // Kafka visits subtopology 11 before subtopology 1.
    assert_eq!(created(&format!("<s; b <r >s; {} a >r", "b;".repeat(9))), "r:8 s:8");
}

#[test]
fn a_fixed_count_outside_a_join_decides_it_only_if_that_works() {
    let outside = topology("a >r >s >t; <r <s r&s; <t:3");
    assert_eq!(to_create(&configure(&outside, "a:8")), "r:3 s:3 t:3");
    // Kafka refuses these two. The first has the topics of a classic group.
    assert_eq!(configure(&outside, "a:8 r:8 s:8 t:3").problem, None);
    let two = topology("a >r >s >t; <r <s:5 r&s; <t:3");
    assert_eq!(to_create(&configure(&two, "a:8")), "r:5 s:5 t:3");
}

#[test]
fn a_problem_has_kafkas_status_and_names_the_topic_for_people() {
    let (missing, wrong) =
        (StreamsStatus::MISSING_SOURCE_TOPICS, StreamsStatus::INCORRECTLY_PARTITIONED_TOPICS);
    let differ = "Following topics do not have the same number of partitions:";
    let exists = "has different number of partitions: expected 4, found 2";
    #[rustfmt::skip]
    let table = [
        ("a b +c", "a:1", missing, "Source topics b are missing.".to_owned(), "topic b does not exist. Create"),
        ("e d; c b a", "", missing, "Source topics a, b, c and 2 additional topics are missing.".to_owned(), "a, b, c, d, e do"),
        ("a +c", "a:1", StreamsStatus::MISSING_INTERNAL_TOPICS, "Internal topics are missing: c".to_owned(), "yet: c."),
        ("a b a&b +c", "a:2 b:4", wrong, format!("{differ} [{{a=2, b=4}}]"), "a has 2, b has 4. Give each 4"),
        ("a >r >s; <r:2 <s:3 r&s", "a:1", wrong, format!("{differ} [{{r=2, s=3}}]"), "r has 2, s has 3"),
        ("a >r; b <r:3 b&r", "a:1 b:4", wrong, "Number of partitions [3] of repartition topic [r] doesn't match number of partitions [4] of the source topic.".to_owned(), "r is joined with b"),
        ("a +c +d", "a:4 c:2", wrong, format!("Existing topic c {exists}"), "c has 2 partitions, but the topics before it call for 4"),
        ("a >r; <r +c", "a:4 r:2 c:4", wrong, format!("Existing topic r {exists}"), "reset it"),
        ("a b +b", "a:4 b:2", wrong, format!("Existing topic b {exists}"), "Add partitions"),
    ];
    for (text, topics, status, detail, words) in table {
        let configured = configure(&topology(text), topics);
        let creates = status == StreamsStatus::MISSING_INTERNAL_TOPICS;
        assert_eq!(configured.topics_to_create.len(), usize::from(creates), "{text}");
        assert!(configured.tasks.is_empty(), "{text}");
        let problem = configured.problem.unwrap();
        assert_eq!((problem.status_code, problem.detail), (status, detail), "{text}");
        assert!(problem.sentence.contains(words), "{}", problem.sentence);
    }
}

#[test]
fn too_many_tasks_are_a_problem_before_any_topic_is_created() {
    let created = configure(&topology("a >r; <r:99999"), "a:1");
    assert_eq!(to_create(&created), "r:99999");
    let refused = configure(&topology("a >r >s; <r:2147483647; <s:2147483646"), "a:1");
    assert_eq!(to_create(&refused), "");
    let sentence = refused.problem.unwrap().sentence;
    assert!(sentence.contains("4294967294 tasks") && sentence.contains("topic r,"), "{sentence}");
}

#[test]
fn topics_are_created_and_described_with_their_settings() {
    let mut sent = parse("b a >r; <r +c");
    sent[1].state_changelog_topics[0].replication_factor = 2;
    sent[1].state_changelog_topics[0].topic_configs = vec![config("cleanup.policy", "compact")];
    let topology = Topology::new(3, &sent);
    let waiting = configure(&topology, "a:4 b:1");
    let [changelog, repartition] = &waiting.topics_to_create[..] else { panic!() };
    assert_eq!((changelog.replication_factor, repartition.replication_factor), (2, -1));
    assert_eq!(changelog.configs[0].name, "cleanup.policy");
    assert_eq!(changelog.configs[0].value, Some("compact".into()));
    for (configured, partitions) in [(waiting, 0), (configure(&topology, "a:4 b:1 c:4 r:4"), 4)] {
        let described = topology.describe(&configured);
        let all = described.subtopologies.unwrap();
        assert_eq!(
            (described.epoch, all[0].source_topics.clone()),
            (3, vec!["a".into(), "b".into()])
        );
        let expected = StreamsTopicInfo { partitions, ..sent[1].state_changelog_topics[0].clone() };
        assert_eq!(all[1].state_changelog_topics, [expected]);
        assert_eq!(all[1].repartition_source_topics[0].partitions, partitions);
    }
}

#[test]
fn nonsense_is_refused_from_members_and_survived_from_records() {
    type Change = fn(&mut Vec<StreamsSubtopology>);
    let (invalid, same) = (ErrorCode::StreamsInvalidTopology, (|_| {}) as Change);
    #[rustfmt::skip]
    let table: [(&str, Change, ErrorCode, &str); 15] = [
        ("a", |it| it[0].source_topic_regex.push("a.*".into()), ErrorCode::InvalidRequest, "Regular expressions"),
        ("a +c:3", same, invalid, "Changelog topic c must have an undefined partition count, but it is set to 3."),
        ("<r >s; <s >r", same, invalid, "There may be loops"),
        ("a; <r", same, invalid, "never used as a sink topic"),
        ("a; +c", same, invalid, "No source topics found for subtopology 1"),
        ("a >r; <r:-1", same, invalid, "cannot have -1 partitions"),
        ("a +c +c", same, invalid, "topic c twice"),
        ("a +c/d", same, ErrorCode::InvalidTopicException, "c/d"),
        ("a; b", |it| it[1].subtopology_id = "0".into(), invalid, "subtopology 0 twice"),
        ("a b a&b", |it| it[0].copartition_groups[0].source_topics.push(2), invalid, "invalid index"),
        ("a b a&b", |it| it[0].copartition_groups[0].repartition_source_topics.push(-1), invalid, "invalid index"),
        ("a +c", |it| it[0].state_changelog_topics[0].topic_configs = vec![config("k", "v"); 2], invalid, "k twice"),
        ("a +c", |it| it[0].state_changelog_topics[0].topic_configs.push(config("k", &"v".repeat(1 << 15))), invalid, "too long"),
        ("a", |it| it[0].subtopology_id = "ä".repeat(128).into(), invalid, "longer than 255 bytes"),
        ("a", |it| it[0].source_topics = vec!["a".repeat(200).into(); 2_700], invalid, "at most 524288"),
    ];
    for (text, change, code, words) in table {
        let mut sent = parse(text);
        change(&mut sent);
        let configured = configure(&Topology::new(0, &sent), "a:1 b:1");
        assert!(configured.problem.is_some() || !configured.tasks.is_empty(), "{text}");
        let refused = check(sent).unwrap_err();
        assert!(refused.0 == code && refused.1.contains(words), "{text}: {refused:?}");
    }
    let negative = Topology::check(&StreamsTopology { epoch: -1, subtopologies: parse("a") });
    assert_eq!(negative.unwrap_err().0, ErrorCode::StreamsInvalidTopologyEpoch);
}

#[test]
fn a_chain_against_the_order_of_visits_is_resolved() {
    let links = (0..3_000).map(|link| format!("<r{} >r{link};", link + 1));
    let text = format!("{} a >r3000", links.collect::<String>());
    let configured = configure(&topology(&text), "a:2");
    assert_eq!(configured.topics_to_create.len(), 3_000);
    assert!(configured.topics_to_create.iter().all(|topic| topic.num_partitions == 2));
}

#[test]
fn the_order_of_lists_is_kept_but_not_compared() {
    let mut sent = parse("b a b&a >s >r; <s <r r&s +d +c");
    sent.reverse();
    let reversed = Topology::new(0, &sent);
    assert_eq!(reversed, topology("a b a&b >r >s; <r <s r&s +c +d"));
    assert_eq!(reversed.to_stored(), sent);
    assert_ne!(
        reversed.to_stored()[1].source_topics[0].as_ptr(),
        sent[1].source_topics[0].as_ptr()
    );
    assert_eq!(reversed.source_topics("1").collect::<Vec<_>>(), ["r", "s"]);
    assert_eq!(reversed.all_source_topics().collect::<Vec<_>>(), ["a", "b", "r", "s"]);
    assert_eq!(reversed.subtopology_of("r"), reversed.has_subtopology("1"));
    assert_eq!((reversed.subtopology_of("c"), reversed.has_subtopology("2")), (None, None));
}

#[test]
fn a_difference_is_named() {
    let text = "a b >r; <r +c";
    let changed = |change: fn(&mut StreamsTopicInfo)| {
        let mut sent = parse(text);
        change(&mut sent[1].state_changelog_topics[0]);
        Topology::new(0, &sent)
    };
    #[rustfmt::skip]
    let table = [
        (topology("a b orders >r; <r +c"), "it reads topic orders, and the group does not"),
        (topology("a >r; <r +c"), "the group reads topic b, and it does not"),
        (topology("a b >r; <r +d"), "it has the changelog topic d, and the group does not"),
        (topology("a b >r; <r +c; <r"), "it has subtopology 2, and the group does not"),
        (topology("a >r; b <r +c"), "in subtopology 0, the group reads topic b, and it does not"),
        (topology("a b >s; <r +c"), "in subtopology 0, it writes topic s"),
        (topology("a b >r; <s +c"), "in subtopology 1, it reads the repartition topic s"),
        (topology("a b >r +c; <r"), "in subtopology 0, it has the changelog topic c"),
        (topology("a b a&b >r; <r +c"), "it joins topic a with other topics"),
        (topology("a b >r; <r:2 +c"), "topic r another number of partitions"),
        (changed(|it| it.replication_factor = 3), "topic c another replication factor"),
        (changed(|it| it.topic_configs.push(config("retention.ms", "1"))), "topic c another retention.ms"),
        (Topology::new(1, &parse(text)), "it has the topology epoch 1, the group 0"),
    ];
    for (other, words) in table {
        assert_ne!(other, topology(text), "{words}");
        let clause = other.difference(&topology(text));
        assert!(clause.contains(words), "{clause}");
    }
}
