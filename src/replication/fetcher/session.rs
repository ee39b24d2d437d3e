//! The follower's side of an incremental fetch session (KIP-227). It remembers what the leader was
//! told, so that the next fetch names only partitions that are new, changed or no longer wanted,
//! and the response only those with news. Thousands of partitions without traffic then cost a fetch
//! of a few bytes.
//!
//! Pure.

use std::collections::BTreeMap;

use crate::follower::FetchParams;
use ottla_types::{TopicId, TopicIdPartition, TopicName, TopicPartition};

/// The epoch of a fetch that asks for a new session and names everything.
const INITIAL_EPOCH: i32 = 0;
/// The epoch of a fetch that names everything and wants no session.
const FINAL_EPOCH: i32 = -1;

/// The session fields of one fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SessionFields {
    pub(super) session_id: i32,
    pub(super) session_epoch: i32,
    /// The indexes of the partitions that the fetch names. The others are unchanged.
    pub(super) named: Vec<usize>,
    /// The partitions that the leader shall drop from the session.
    pub(super) forgotten: Vec<(TopicIdPartition, TopicName)>,
}

impl SessionFields {
    /// A fetch of `count` partitions without a session.
    pub(super) fn without_session(count: usize) -> SessionFields {
        SessionFields {
            session_id: 0,
            session_epoch: FINAL_EPOCH,
            named: (0..count).collect(),
            forgotten: Vec::new(),
        }
    }

    /// True if partitions that the response does not mention are unchanged.
    pub(super) fn is_incremental(&self) -> bool {
        self.session_epoch > INITIAL_EPOCH
    }
}

/// A session with one leader node; at first there is none.
#[derive(Debug, Default)]
pub(super) struct Session {
    id: i32,
    /// The epoch of the next fetch. With [`INITIAL_EPOCH`] it begins a new session in place of the
    /// old one.
    epoch: i32,
    known_to_leader: BTreeMap<TopicIdPartition, FetchParams>,
    /// True if the session was given up since the last fetch was sent. Its response does not revive it.
    is_given_up: bool,
}

impl Session {
    /// True if the next fetch begins a session, and has to name every partition.
    pub(super) fn is_new(&self) -> bool {
        self.epoch == INITIAL_EPOCH
    }

    /// Returns the session fields for the next fetch. `fetches` are the partitions that may be new
    /// or changed, `left` those that are no longer wanted.
    pub(super) fn next<'a>(
        &mut self,
        fetches: impl Iterator<Item = (&'a TopicPartition, TopicId, FetchParams)>,
        left: BTreeMap<TopicIdPartition, TopicName>,
    ) -> SessionFields {
        self.is_given_up = false;
        let mut named = Vec::new();
        for (index, (name, topic_id, params)) in fetches.enumerate() {
            let id = TopicIdPartition { topic_id, partition: name.partition };
            if self.known_to_leader.insert(id, params) != Some(params) {
                named.push(index);
            }
        }
        let forgotten =
            left.into_iter().filter(|(id, _)| self.known_to_leader.remove(id).is_some()).collect();
        SessionFields { session_id: self.id, session_epoch: self.epoch, named, forgotten }
    }

    /// Handles the session id in the response to the last fetch; 0 means that there is no session.
    pub(super) fn on_response(&mut self, session_id: i32) {
        if self.epoch == INITIAL_EPOCH {
            self.id = session_id;
        }
        if self.is_given_up || session_id == 0 || session_id != self.id {
            return self.begin_anew();
        }
        self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
    }

    /// Makes the next fetch begin a new session and end this one, as the leader's state of it is
    /// unknown.
    pub(super) fn begin_anew(&mut self) {
        (self.epoch, self.is_given_up) = (INITIAL_EPOCH, true);
        self.known_to_leader.clear();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use proptest::prelude::*;
    use uuid::Uuid;

    use super::*;
    use crate::epochs::FetchPosition;
    use ottla_types::{LeaderEpoch, Offset, PartitionId};

    const TOPIC: TopicId = TopicId(Uuid::from_u128(7));

    fn params(offset: i64) -> FetchParams {
        FetchParams {
            leader_epoch: LeaderEpoch(3),
            position: FetchPosition {
                fetch_offset: Offset(offset),
                last_fetched_epoch: LeaderEpoch(3),
            },
            log_start: Offset::ZERO,
        }
    }

    /// The next terms for partitions with these indexes and offsets: id, epoch, named, forgotten.
    fn next(session: &mut Session, fetches: &[(i32, i64)]) -> (i32, i32, Vec<usize>, Vec<i32>) {
        let names: Vec<TopicPartition> =
            fetches.iter().map(|(index, _)| TopicPartition::new("t", *index)).collect();
        let mut left: BTreeMap<_, _> =
            session.known_to_leader.keys().map(|id| (*id, TopicName::new("t"))).collect();
        left.retain(|id, _| names.iter().all(|name| name.partition != id.partition));
        let fetches = names.iter().zip(fetches).map(|(name, (_, at))| (name, TOPIC, params(*at)));
        let session_fields = session.next(fetches, left);
        let forgotten = session_fields.forgotten.iter().map(|(id, _)| id.partition.0).collect();
        (session_fields.session_id, session_fields.session_epoch, session_fields.named, forgotten)
    }

    #[test]
    fn incremental_fetch_names_only_changed_partitions() {
        let mut session = Session::default();
        assert_eq!(next(&mut session, &[(0, 5), (1, 5)]), (0, 0, vec![0, 1], vec![]));
        session.on_response(9);
        assert_eq!(next(&mut session, &[(0, 5), (1, 5)]), (9, 1, vec![], vec![]));
        session.on_response(9);
        assert_eq!(next(&mut session, &[(0, 5), (1, 6), (2, 0)]), (9, 2, vec![1, 2], vec![]));
        session.on_response(9);
        assert_eq!(next(&mut session, &[(2, 0), (0, 7)]), (9, 3, vec![1], vec![1]));
        session.on_response(9);
        assert_eq!(next(&mut session, &[(1, 6)]), (9, 4, vec![0], vec![0, 2]));
    }

    #[test]
    fn lost_fetch_session_is_replaced_by_a_full_fetch() {
        let mut session = Session::default();
        next(&mut session, &[(0, 5), (1, 5)]);
        session.on_response(9);
        next(&mut session, &[(0, 5), (1, 6)]);
        session.begin_anew();
        assert_eq!(next(&mut session, &[(0, 5)]), (9, 0, vec![0], vec![]), "it ends the old one");
        session.on_response(10);
        assert_eq!(next(&mut session, &[(0, 5)]), (10, 1, vec![], vec![]));
        session.on_response(0);
        assert_eq!(next(&mut session, &[(0, 5)]), (10, 0, vec![0], vec![]), "the leader ended it");
    }

    #[test]
    fn response_does_not_revive_a_session_that_was_given_up_meanwhile() {
        let mut session = Session::default();
        next(&mut session, &[(0, 5)]);
        session.begin_anew();
        session.on_response(9);
        assert_eq!(next(&mut session, &[(0, 5)]), (9, 0, vec![0], vec![]));
    }

    #[test]
    fn leader_without_fetch_session_slot_gets_full_fetches() {
        let mut session = Session::default();
        for _ in 0..3 {
            assert_eq!(next(&mut session, &[(0, 5)]), (0, 0, vec![0], vec![]));
            session.on_response(0);
        }
    }

    #[test]
    fn recreated_topic_is_another_partition_in_fetch_session() {
        let mut session = Session::default();
        next(&mut session, &[(0, 5)]);
        session.on_response(9);
        let name = TopicPartition::new("t", 0);
        let other = TopicId(Uuid::from_u128(8));
        let old = TopicIdPartition { topic_id: TOPIC, partition: PartitionId(0) };
        let left = BTreeMap::from([(old, name.topic.clone())]);
        let session_fields = session.next([(&name, other, params(5))].into_iter(), left);
        assert_eq!(session_fields.named, [0]);
        assert_eq!(session_fields.forgotten, [(old, name.topic)]);
    }

    #[test]
    fn fetch_session_epoch_wraps_and_skips_zero() {
        let mut session = Session::default();
        next(&mut session, &[(0, 5)]);
        session.on_response(9);
        session.epoch = i32::MAX;
        session.on_response(9);
        assert_eq!(next(&mut session, &[(0, 5)]).1, 1);
    }

    proptest! {
        /// Whatever is asked and however often a session is lost on the way, the leader serves just
        /// what was asked.
        #[test]
        fn fetch_session_on_leader_matches_requested_partitions(
            fetches in prop::collection::vec(
                (prop::collection::btree_map(0..6i32, 0..4i64, 0..6), 0..8u8), 1..60
            )
        ) {
            let mut session = Session::default();
            // The leader's state: the session's id, its next epoch, and the partitions in it.
            let mut leader: Option<(i32, i32, BTreeMap<i32, i64>)> = None;
            let mut last_id = 0;
            for (wanted, fate) in fetches {
                let offsets: Vec<(i32, i64)> = wanted.clone().into_iter().collect();
                let (id, epoch, named, forgotten) = next(&mut session, &offsets);
                let kept = leader.take().filter(|(kept, _, _)| *kept == id);
                let mut serves = match kept {
                    Some((_, expected, serves)) if epoch > 0 => {
                        prop_assert_eq!(epoch, expected);
                        serves
                    }
                    None if epoch > 0 => {
                        // FETCH_SESSION_ID_NOT_FOUND.
                        session.begin_anew();
                        continue;
                    }
                    Some(_) | None => {
                        last_id += 1;
                        BTreeMap::new()
                    }
                };
                for index in forgotten {
                    prop_assert!(serves.remove(&index).is_some());
                }
                serves.extend(named.iter().map(|&name| offsets[name]));
                prop_assert_eq!(&serves, &wanted);
                let id = if epoch > 0 { id } else { last_id };
                leader = Some((id, epoch + 1, serves));
                match fate {
                    // The answer is lost.
                    0 => session.begin_anew(),
                    // The leader drops the session.
                    1 => {
                        session.on_response(id);
                        leader = None;
                    }
                    _ => session.on_response(id),
                }
            }
        }
    }
}
