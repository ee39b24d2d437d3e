//! The properties of the `simple` assignor.

use std::sync::Arc;

use uuid::Uuid;

use crate::group::assignor::{Partitions, Subscriber};
use crate::group::share::assignor::assign;
use ottla_types::TopicId;
use ottla_types::random::next_mixed;

fn topic(number: u64) -> TopicId {
    TopicId(Uuid::from_u128(u128::from(number)))
}

fn member(topics: &[TopicId], before: Partitions) -> Subscriber {
    Subscriber { id: "m".into(), rack: None, topics: topics.into(), before: Arc::new(before) }
}

fn again(members: &[Subscriber], assigned: &[Partitions]) -> Vec<Subscriber> {
    members.iter().zip(assigned).map(|(one, had)| member(&one.topics, had.clone())).collect()
}

#[test]
fn members_and_partitions_are_balanced_whatever_they_had_before() {
    for seed in 0..2_000 {
        let mut state = seed;
        let mut below = |bound: u64| next_mixed(&mut state) % bound;
        let topics = [topic(1), topic(2)];
        let all = Partitions::of(topics.map(|id| (id, (0..=below(4) as i32).collect())));
        let members: Vec<Subscriber> =
            (0..=below(14)).map(|_| member(&topics, all.filter(|_, _| below(3) == 0))).collect();
        let assigned = assign(&members, &all);
        let sharing = members.len().div_ceil(all.len());
        for one in all.iter() {
            let readers = assigned.iter().filter(|it| it.contains(one.topic_id, one.partition.0));
            assert_eq!(readers.count(), sharing, "seed {seed}");
        }
        let least = sharing * all.len() / members.len();
        let is_fair = |it: &Partitions| (least..=least + 1).contains(&it.len());
        assert!(least > 0 && assigned.iter().all(is_fair), "seed {seed}");
        assert_eq!(assign(&again(&members, &assigned), &all), assigned, "seed {seed}");
    }
}

#[test]
fn member_that_joins_moves_only_what_it_gets() {
    let all = Partitions::of([(topic(1), (0..12).collect())]);
    let (mut members, mut before) = (Vec::new(), Vec::new());
    for _ in 0..12 {
        members = again(&members, &before);
        members.push(member(&[topic(1)], Partitions::default()));
        let assigned = assign(&members, &all);
        assert!(assigned.iter().zip(&before).all(|(now, had)| now.is_subset(had)), "{assigned:?}");
        before = assigned;
    }
}

#[test]
fn members_get_their_own_topics_and_something_of_those_that_only_they_share() {
    let all = Partitions::of([(topic(1), vec![0, 1]), (topic(2), vec![0]), (topic(3), vec![0])]);
    let subscriptions: [&[TopicId]; 4] =
        [&[topic(1)], &[topic(1), topic(2)], &[topic(2)], &[topic(4)]];
    let members = subscriptions.map(|topics| member(topics, all.clone()));
    let expected = [
        Partitions::of([(topic(1), vec![0])]),
        Partitions::of([(topic(1), vec![1]), (topic(2), vec![0])]),
        Partitions::of([(topic(2), vec![0])]),
        Partitions::default(),
    ];
    assert_eq!(assign(&members, &all), expected);
}
