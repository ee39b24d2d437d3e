//! Tells whether the other voters can connect to this one. Behind a firewall, or with an expired
//! certificate, a node reaches others that cannot reach it. It would win elections, and then no
//! broker could register with it. So a voter that no majority reaches neither leads nor stands for
//! election, as long as the others can do without it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::witnesses::SETTLED;
use ottla_types::{Monotonic, NodeId};

/// A voter that answers this node, but has not asked it anything for this time and four round trips,
/// does not reach it: a new connection takes up to four. Voters ask each other many times a second. The
/// next controller is elected before the brokers' sessions end.
const SILENCE: Duration = Duration::from_secs(1);

/// A voter that has not answered for this time and a round trip may be down.
const RESPONSE_TIME: Duration = Duration::from_millis(500);

/// After a longer pause between two looks this process was busy or stood still. Then the silence of
/// others says nothing new.
const PAUSE: Duration = Duration::from_millis(300);

/// Others ask a voter that is new to them only after a while (see `witnesses`), and learn of it up to
/// two seconds later than it does itself.
const NEW: Duration = SETTLED.saturating_add(Duration::from_secs(2));

/// If nobody else leads after this time and 20 round trips, nobody else can.
const VACANCY: Duration = Duration::from_secs(5);

/// Time for which this voter may then lead, before the others get another chance.
const ACTING: Duration = Duration::from_secs(60);

/// The last signs of another voter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Signs {
    /// Its last answer.
    pub answered: Option<Monotonic>,
    /// Its last request to this node.
    pub heard: Option<Monotonic>,
    /// False for release 0.1.0: its nodes send no regular requests, so their silence says nothing.
    pub asks: bool,
}

/// The quorum as this node sees it.
#[derive(Debug, Clone, Default)]
pub struct View {
    pub itself: NodeId,
    /// The voters; two sets while they change.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// The signs of the other voters.
    pub signs: BTreeMap<NodeId, Signs>,
    /// The longest round trip.
    pub round_trip: Duration,
    /// True if another voter leads, by what the others say.
    pub is_led: bool,
}

/// The voters that reach this one, over time.
#[derive(Debug, Default)]
pub struct Reach {
    looked: Monotonic,
    /// End of the last pause.
    resumed: Monotonic,
    /// Time from which each voter's silence counts.
    counts_from: BTreeMap<NodeId, Monotonic>,
    /// Voters that answer, and time since which they have done so without a pause.
    answering: BTreeMap<NodeId, Monotonic>,
    /// Time since which no majority has reached this voter, and nobody else has led.
    vacant: Option<Monotonic>,
    /// Time until which it may lead nevertheless.
    acting: Monotonic,
}

impl Reach {
    /// Takes in the present view. Returns false if this voter may not lead, because no majority reaches
    /// it and the others can do without it.
    pub fn look(&mut self, now: Monotonic, view: &View) -> bool {
        self.note(now, view);
        if !self.is_dispensable(now, view) {
            self.vacant = None;
            self.acting = Monotonic::default();
            return true;
        }
        if view.is_led {
            (self.vacant, self.acting) = (Some(now), Monotonic::default());
            return false;
        }
        if now < self.acting {
            return true;
        }
        let vacant = *self.vacant.get_or_insert(now);
        let is_needed = now.since(vacant) > VACANCY + view.round_trip * 20;
        if is_needed {
            (self.vacant, self.acting) = (None, now.plus(ACTING));
        }
        is_needed
    }

    /// True if this voter may lead only because nobody else does.
    pub fn is_acting(&self, now: Monotonic) -> bool {
        now < self.acting
    }

    /// Returns the voters that answer this one, but do not reach it.
    pub fn shut_out(&self, now: Monotonic, view: &View) -> BTreeSet<NodeId> {
        self.answering.keys().filter(|voter| !self.reaches(now, view, **voter)).copied().collect()
    }

    fn note(&mut self, now: Monotonic, view: &View) {
        let voters: BTreeSet<NodeId> = view.voters.iter().flatten().copied().collect();
        let is_first = self.counts_from.is_empty();
        let was_voter = self.counts_from.contains_key(&view.itself);
        self.counts_from.retain(|voter, _| voters.contains(voter));
        for voter in &voters {
            let from = if is_first { now } else { now.plus(NEW) };
            let known = self.counts_from.entry(*voter).or_insert(from);
            if !was_voter && voters.contains(&view.itself) {
                *known = from;
            }
        }
        let before = std::mem::replace(&mut self.looked, now);
        if now.since(before) > PAUSE {
            // Who could not connect before the pause still cannot, as far as is known.
            let shut_out = self.shut_out(before, view);
            self.answering.retain(|voter, _| shut_out.contains(voter));
            // Nor is it known whether somebody else led meanwhile.
            self.vacant = self.vacant.map(|_| now);
            self.resumed = now;
        }
        let answers = |voter: &NodeId, since: Monotonic| {
            let answered = view.signs.get(voter).and_then(|signs| signs.answered);
            now.since(answered.unwrap_or_default().max(since)) <= RESPONSE_TIME + view.round_trip
        };
        // Answers that came during a pause are taken in after it.
        let resumed = self.resumed;
        self.answering.retain(|voter, _| voters.contains(voter) && answers(voter, resumed));
        let never = Monotonic::default();
        for voter in voters.iter().filter(|it| **it != view.itself && answers(it, never)) {
            self.answering.entry(*voter).or_insert(now);
        }
    }

    /// True if no majority reaches this voter, and the others are a majority without it.
    fn is_dispensable(&self, now: Monotonic, view: &View) -> bool {
        let is_majority = |voters: &BTreeSet<NodeId>, is_in: &dyn Fn(NodeId) -> bool| {
            voters.iter().filter(|voter| is_in(**voter)).count() > voters.len() / 2
        };
        let reaches = |voter| voter == view.itself || self.reaches(now, view, voter);
        let answers = |voter| self.answering.contains_key(&voter);
        view.voters.iter().any(|voters| voters.contains(&view.itself))
            && view.voters.iter().any(|voters| !is_majority(voters, &reaches))
            && view.voters.iter().all(|voters| is_majority(voters, &answers))
    }

    /// True if the voter reaches this one, or its silence does not tell yet.
    fn reaches(&self, now: Monotonic, view: &View, voter: NodeId) -> bool {
        let signs = view.signs.get(&voter).copied().unwrap_or_default();
        let silence = SILENCE + view.round_trip * 4;
        if signs.heard.is_some_and(|at| now.since(at) <= silence) {
            return true;
        }
        let Some(answering) = self.answering.get(&voter) else { return false };
        let counts_from = self.counts_from.get(&voter).copied().unwrap_or(now);
        // After its last answer it may have died.
        let answered = signs.answered.unwrap_or(now).min(now);
        !signs.asks || answered.since(counts_from.max(*answering)) <= silence
    }
}

/// Whether this node may lead, and what that depends on.
#[derive(Debug, Default)]
pub struct Standing {
    pub reach: Reach,
    pub is_barred: bool,
    /// Time at which it last asked who leads.
    pub polled_at: Monotonic,
    /// Time at which it last heard of another leader.
    pub led: Option<Monotonic>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The time between two looks.
    const STEP_MS: u64 = 75;

    const NEVER: [u64; 0] = [];

    /// The signs of one voter for a while: does it answer, does it reach this one, does it send regular
    /// requests?
    #[derive(Clone, Copy)]
    struct Voter(i32, bool, bool, bool);

    const DOWN: (bool, bool, bool) = (false, false, true);
    const WELL: (bool, bool, bool) = (true, true, true);
    const SHUT_OUT: (bool, bool, bool) = (true, false, true);
    const FIRST_RELEASE: (bool, bool, bool) = (true, false, false);

    /// Voter 1 of several, and its time.
    struct Quorum {
        reach: Reach,
        view: View,
        now_ms: u64,
    }

    impl Quorum {
        fn new(voters: i32) -> Quorum {
            let voters = vec![(1..=voters).map(NodeId).collect()];
            let round_trip = Duration::from_millis(1);
            let view = View { itself: NodeId(1), voters, round_trip, ..View::default() };
            Quorum { reach: Reach::default(), view, now_ms: 60_000 }
        }

        /// Lets time pass. Returns the times, in milliseconds from now, at which it ceases and begins
        /// to be allowed to lead.
        fn pass(&mut self, ms: u64, others: &[(bool, bool, bool)]) -> Vec<u64> {
            let voters = (2..)
                .zip(others)
                .map(|(id, (answers, reaches, asks))| Voter(id, *answers, *reaches, *asks));
            let voters: Vec<Voter> = voters.collect();
            let (begun, mut changes) = (self.now_ms, Vec::new());
            let mut may_lead = None;
            while self.now_ms < begun + ms {
                self.now_ms += STEP_MS;
                let now = Monotonic(Duration::from_millis(self.now_ms));
                for Voter(id, answers, reaches, asks) in &voters {
                    let signs = self.view.signs.entry(NodeId(*id)).or_default();
                    signs.asks = *asks;
                    signs.answered = if *answers { Some(now) } else { signs.answered };
                    signs.heard = if *reaches { Some(now) } else { signs.heard };
                }
                let may = self.reach.look(now, &self.view);
                if may_lead.replace(may).unwrap_or(true) != may {
                    changes.push(self.now_ms - begun);
                }
            }
            changes
        }
    }

    #[test]
    fn voter_resigns_only_if_unreachable_and_the_others_can_elect_a_leader() {
        for (others, gives_way, what) in [
            (&[][..], false, "a single voter"),
            (&[SHUT_OUT], false, "one of two"),
            (&[WELL, WELL], false, "all is well"),
            (&[SHUT_OUT, WELL], false, "a majority reaches it"),
            (&[SHUT_OUT, SHUT_OUT], true, "nobody reaches it"),
            (&[SHUT_OUT, DOWN], false, "the other one alone could not elect anybody"),
            (&[DOWN, DOWN], false, "it is alone"),
            (&[SHUT_OUT, FIRST_RELEASE], false, "of that release nothing is known"),
            (&[FIRST_RELEASE, FIRST_RELEASE], false, "nor of two"),
            (&[SHUT_OUT, SHUT_OUT, SHUT_OUT], true, "three of four"),
            (&[SHUT_OUT, SHUT_OUT, WELL, WELL], false, "three of five reach it"),
            (&[SHUT_OUT, SHUT_OUT, WELL, DOWN], true, "two of five do, and three can elect"),
            (&[SHUT_OUT, SHUT_OUT, DOWN, DOWN], false, "two of five cannot"),
        ] {
            let changes = Quorum::new(1 + others.len() as i32).pass(3_000, others);
            assert_eq!(!changes.is_empty(), gives_way, "{what}: {changes:?}");
            assert!(changes.iter().all(|at| (1_000..1_200).contains(at)), "{what}: {changes:?}");
        }
    }

    #[test]
    fn voter_may_lead_again_once_a_majority_reaches_it_or_depends_on_it() {
        let mut quorum = Quorum::new(3);
        assert_eq!(quorum.pass(3_000, &[WELL, WELL]), NEVER);
        assert_eq!(quorum.pass(3_000, &[SHUT_OUT, SHUT_OUT]).len(), 1);
        assert_eq!(quorum.pass(STEP_MS, &[SHUT_OUT, WELL]), NEVER);
        assert_eq!(quorum.pass(3_000, &[SHUT_OUT, SHUT_OUT]).len(), 1);
        assert_eq!(quorum.pass(900, &[SHUT_OUT, DOWN]), [STEP_MS, 525], "one of the others died");
        let back = quorum.pass(3_000, &[SHUT_OUT, SHUT_OUT]);
        assert!(matches!(back[..], [(1_000..)]), "who comes back has time to ask: {back:?}");
    }

    #[test]
    fn voter_does_not_resign_after_its_own_pause_or_while_others_start() {
        let mut quorum = Quorum::new(3);
        for _ in 0..10 {
            assert_eq!(quorum.pass(900, &[SHUT_OUT, SHUT_OUT]), NEVER);
            quorum.now_ms += 350;
        }
        let mut quorum = Quorum::new(3);
        for _ in 0..10 {
            assert_eq!(quorum.pass(600, &[DOWN, DOWN]), NEVER);
            assert_eq!(quorum.pass(900, &[SHUT_OUT, SHUT_OUT]), NEVER);
        }
    }

    #[test]
    fn own_pause_does_not_let_an_unreachable_voter_lead_again() {
        let mut quorum = Quorum::new(3);
        assert_eq!(quorum.pass(3_000, &[SHUT_OUT, SHUT_OUT]).len(), 1);
        for pause_ms in [350, 2_000, 600_000] {
            quorum.now_ms += pause_ms;
            let before_answers_are_taken_in = quorum.pass(300, &[DOWN, DOWN]);
            assert_eq!(before_answers_are_taken_in, [STEP_MS], "after {pause_ms} ms");
            assert_eq!(quorum.pass(900, &[SHUT_OUT, SHUT_OUT]), [STEP_MS], "after {pause_ms} ms");
        }
        quorum.now_ms += 2_000;
        assert_eq!(quorum.pass(900, &[SHUT_OUT, WELL]), NEVER);
    }

    #[test]
    fn long_round_trips_delay_the_resignation_of_an_unreachable_voter() {
        let mut quorum = Quorum::new(3);
        quorum.view.round_trip = Duration::from_secs(1);
        assert!(matches!(quorum.pass(9_000, &[SHUT_OUT, SHUT_OUT])[..], [5_000..5_200]));
    }

    #[test]
    fn new_voter_gets_time_before_it_counts_as_unreachable() {
        let mut quorum = Quorum::new(3);
        quorum.view.itself = NodeId(4);
        let others = [SHUT_OUT; 2];
        assert_eq!(quorum.pass(30_000, &others), NEVER, "it has no vote");
        quorum.view.voters = vec![[2, 3, 4].map(NodeId).into()];
        assert!(matches!(quorum.pass(30_000, &others)[..], [13_000..13_200, ..]));
    }

    #[test]
    fn unreachable_voter_may_lead_for_a_while_if_nobody_else_does() {
        let mut quorum = Quorum::new(3);
        let changes = quorum.pass(80_000, &[SHUT_OUT, SHUT_OUT]);
        assert!(
            matches!(changes[..], [1_000..1_200, 6_000..6_300, 66_000..66_400, 71_000..71_500]),
            "{changes:?}"
        );
        quorum.view.is_led = true;
        assert_eq!(quorum.pass(80_000, &[SHUT_OUT, SHUT_OUT]), [STEP_MS]);
    }
}
