//! The scenarios of replication. They lose no more unsynced data than random faults do, so the cluster's promises
//! still have to hold.
//!
//! A node that has to lose unsynced data and come back soon gets its volume detached. If its power
//! failed instead, the others would not notice, and for a second they would take its next process
//! for a copy of the one that they know.

use std::collections::VecDeque;

use ottla_types::Random;

use super::Act::{Begin, End};
use super::cast::Cast;
use super::cue::Cue;
use super::{Act, Step, quorum};
use crate::faults::kind::{BROKER, CONTROLLER, Kind};
use crate::workload::TOPIC;
use crate::world::stall::{Load, Stall, Which};

pub(super) type Script = Vec<(Cue, Vec<Act>)>;

pub(super) type Write = fn(&Cast, &Draws<'_>) -> Script;

const DEPOSED: (&str, Write) = ("a coordinator does not hear of its successor", deposed);

/// A scenario that has runs of its own.
#[derive(Clone, Copy)]
pub(super) enum Only {
    UnwrittenShareState,
    DeposedCoordinator,
    UncleanRecovery,
}

impl Only {
    pub(super) fn fits(self, cast: &Cast) -> bool {
        let is_internal = cast.place.topic.as_str() != TOPIC;
        match self {
            Only::UnwrittenShareState => !is_internal,
            Only::DeposedCoordinator => is_internal && cast.replicas[0] != cast.controller,
            Only::UncleanRecovery => true,
        }
    }

    fn script(self) -> (&'static str, Write) {
        match self {
            Only::UnwrittenShareState => {
                ("a leader dies with share state to write", unwritten_state)
            }
            Only::DeposedCoordinator => DEPOSED,
            Only::UncleanRecovery => ("the whole ISR restarts uncleanly", unclean_recovery),
        }
    }
}

/// Draws a scenario that this cast can play, and returns it with its name.
pub(super) fn draw(
    cast: &Cast,
    only: Option<Only>,
    random: &dyn Random,
) -> (&'static str, VecDeque<Step>) {
    let draws = Draws(random);
    let mut scripts: Vec<(&str, Write)> = vec![
        ("a tail is cut", tail),
        ("two lead in turn", turns),
        ("a fetch comes in a later reign", fetch_in_later_epoch),
        ("an answer is late", late_answer),
        ("who has just committed dies", just_committed),
        ("a leader comes back without its tail", comeback),
    ];
    if cast.replicas[0] == cast.controller {
        // The leader has to be the controller. With three nodes it is left alone for a moment, and
        // another controller would give new sessions to dead nodes.
        scripts.extend([("a fetch is late", late_fetch as Write); 2]);
    } else {
        scripts.push(("whoever is judged starts again", judged));
        scripts.push(("two changes of an ISR cross", crossing));
        scripts.push(("the controller's answer is overtaken", overtaken_answer));
        scripts.push(("the controller's answer is not heard", unheard_answer));
    }
    if Only::DeposedCoordinator.fits(cast) {
        scripts.extend([DEPOSED; 3]);
    }
    if cast.other_voters.is_some() {
        scripts.extend(quorum::SCRIPTS);
    }
    if let Some(only) = only {
        scripts = vec![only.script()];
    }
    let (name, write) = scripts[draws.below(scripts.len() as u64)];
    let steps = write(cast, &draws).into_iter().map(|(cue, acts)| Step { cue, acts });
    (name, steps.collect())
}

pub(super) struct Draws<'a>(&'a dyn Random);

impl Draws<'_> {
    pub(super) fn below(&self, bound: u64) -> usize {
        usize::try_from(self.0.below(bound)).unwrap_or(0)
    }

    /// Returns a pause of `least_ms` to `most_ms` milliseconds.
    pub(super) fn pause(&self, least_ms: u64, most_ms: u64) -> Cue {
        Cue::After(least_ms + self.0.below(most_ms - least_ms))
    }

    /// Selects a random half of the connections.
    fn half(&self) -> Which {
        Which::Half(self.0.below(u64::MAX))
    }
}

pub(super) fn name(id: i32) -> String {
    format!("n{id}")
}

/// Cuts a node off from others, or from one service of theirs and its own.
pub(super) fn apart(id: i32, others: impl IntoIterator<Item = i32>, service: Option<u16>) -> Kind {
    let others = others.into_iter().filter(|other| *other != id);
    Kind::Cut(others.flat_map(|it| [(name(id), name(it)), (name(it), name(id))]).collect(), service)
}

/// Lets no records through from the first node of each pair to the second.
pub(super) fn without_records(pairs: &[(i32, i32)]) -> Kind {
    let links = pairs.iter().map(|(from, to)| (name(*from), name(*to)));
    Kind::Cut(links.collect(), Some(BROKER))
}

pub(super) fn late(from: i32, to: i32, load: Load, which: Which) -> Kind {
    Kind::Stalled(Stall { from: name(from), to: name(to), load, which })
}

/// A leader with a full disk hands its partitions on. Its heartbeats are answered, but it gets no metadata.
fn deposed(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [first, second, _] = cast.replicas;
    let full = Kind::FullDisk(first);
    vec![
        (Cue::After(0), vec![Begin(Kind::Walled(first, Some(CONTROLLER))), Begin(full.clone())]),
        (Cue::Leads(second), vec![End(full)]),
        (draws.pause(500, 1_000), vec![]),
    ]
}

/// The last two in-sync replicas restart uncleanly, and the first is away again when the second is back. It needs
/// `flush.messages=1`.
fn unclean_recovery(cast: &Cast, draws: &Draws<'_>) -> Script {
    let (leader, (follower, other)) = (cast.replicas[0], cast.followers());
    let held = |id| Begin(without_records(&[(leader, id)]));
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(other)), held(other)]),
        (Cue::OutOfSync(other), vec![End(Kind::Killed(other))]),
        (Cue::InService(other), vec![Begin(Kind::Detached(follower)), held(follower)]),
        (Cue::OutOfSync(follower), vec![End(Kind::Detached(follower))]),
        (Cue::InService(follower), vec![]),
        (draws.pause(100, 400), vec![Begin(Kind::Killed(follower))]),
        // Its session may have to end first, and later the leader's. That takes longer than a cue may.
        (Cue::After(800), vec![]),
        (Cue::Fenced(follower), vec![Begin(Kind::Detached(leader))]),
        (draws.pause(30, 100), vec![End(Kind::Detached(leader))]),
        (Cue::Decides, vec![]),
        (Cue::After(800), vec![]),
        (Cue::InService(leader), vec![]),
        (draws.pause(500, 1_000), vec![]),
    ]
}

/// A leader takes over records that its successor lacks. When it comes back under that successor,
/// more than its own leader epoch is cut from its log.
fn tail(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [first, second, third] = cast.replicas;
    let held = without_records(&[(first, third), (second, third)]);
    vec![
        (Cue::After(0), vec![Begin(held.clone())]),
        (draws.pause(5, 40), vec![Begin(Kind::Killed(first))]),
        (Cue::Leads(second), vec![]),
        (draws.pause(0, 150), vec![Begin(Kind::Killed(second)), End(Kind::Killed(first))]),
        (Cue::Leads(third), vec![End(held)]),
        (draws.pause(0, 40), vec![End(Kind::Killed(second))]),
        (draws.pause(200, 500), vec![]),
    ]
}

/// Two nodes lead in turn while the third is away, each with records that the other never gets.
fn turns(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [first, second, third] = cast.replicas;
    let away = without_records(&[(second, first), (third, first)]);
    let apart = without_records(&[(second, third)]);
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(first)), Begin(away), Begin(apart.clone())]),
        (Cue::Leads(second), vec![End(Kind::Killed(first))]),
        (draws.pause(100, 250), vec![Begin(Kind::Killed(second))]),
        (Cue::Leads(third), vec![]),
        (
            draws.pause(40, 150),
            vec![Begin(Kind::Killed(third)), End(Kind::Killed(second)), End(apart)],
        ),
        (Cue::Leads(second), vec![End(Kind::Killed(third))]),
        (draws.pause(200, 400), vec![]),
    ]
}

/// A follower's fetch arrives after the follower has lost records that it had then.
fn late_fetch(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [leader, follower, other] = cast.replicas;
    let fetch = late(follower, leader, Load::Requests(BROKER), Which::All);
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(other))]),
        (Cue::OutOfSync(other), vec![Begin(fetch.clone())]),
        (draws.pause(5, 40), vec![Begin(Kind::Detached(follower))]),
        (draws.pause(30, 100), vec![End(Kind::Detached(follower))]),
        (Cue::Heard(follower), vec![Begin(without_records(&[(leader, follower)]))]),
        (Cue::InSync(follower), vec![End(fetch)]),
        (draws.pause(20, 50), vec![]),
    ]
}

/// A follower's fetch arrives when the same leader leads again, and the follower has cut its log in
/// between.
fn fetch_in_later_epoch(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [preferred, leader, follower] = cast.replicas;
    let apart = without_records(&[(preferred, leader), (leader, preferred)]);
    let fetch = late(follower, leader, Load::Requests(BROKER), draws.half());
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(preferred))]),
        (Cue::Leads(leader), vec![End(Kind::Killed(preferred))]),
        (Cue::InSync(preferred), vec![Begin(apart)]),
        (draws.pause(3, 25), vec![Begin(fetch.clone())]),
        // The preferred leader gets its leadership back: see `workload::leader_moves`.
        (Cue::Leads(preferred), vec![]),
        (draws.pause(15, 50), vec![Begin(Kind::Killed(preferred))]),
        (Cue::Leads(leader), vec![]),
        (Cue::Heard(follower), vec![Begin(without_records(&[(leader, follower)]))]),
        (draws.pause(0, 10), vec![End(fetch)]),
        (draws.pause(20, 50), vec![]),
    ]
}

/// A follower asks where to cut its log, and the answer arrives two leader epochs later.
fn late_answer(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [first, second, follower] = cast.replicas;
    let ahead = without_records(&[(first, second)]);
    let answer = late(second, follower, Load::Answers(BROKER), draws.half());
    vec![
        (Cue::After(0), vec![Begin(ahead.clone())]),
        (draws.pause(5, 40), vec![Begin(Kind::Killed(first))]),
        (Cue::Leads(second), vec![End(ahead), End(Kind::Killed(first))]),
        (draws.pause(0, 5), vec![Begin(answer.clone())]),
        (Cue::InSync(first), vec![Begin(Kind::Killed(second))]),
        (Cue::Leads(first), vec![]),
        (draws.pause(50, 200), vec![End(answer)]),
        (draws.pause(20, 50), vec![]),
    ]
}

/// A leader dies as soon as it has committed something that a dead follower lacks, and before the
/// next leader knows that it is committed.
fn just_committed(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [first, second, follower] = cast.replicas;
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(follower))]),
        (Cue::Outrun(follower), vec![Begin(Kind::Killed(first)), End(Kind::Killed(follower))]),
        (Cue::Leads(second), vec![]),
        (Cue::Heard(follower), vec![Begin(without_records(&[(second, follower)]))]),
        (draws.pause(30, 100), vec![]),
    ]
}

/// A follower is proposed for the ISR, and loses something before the controller hears of the
/// proposal.
fn judged(cast: &Cast, draws: &Draws<'_>) -> Script {
    let (leader, (follower, _)) = (cast.replicas[0], cast.followers());
    let proposal = late(leader, cast.controller, Load::Requests(CONTROLLER), Which::All);
    let held = without_records(&[(leader, follower)]);
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(follower))]),
        (draws.pause(30, 100), vec![End(Kind::Killed(follower))]),
        (
            Cue::Proposes,
            vec![Begin(proposal.clone()), Begin(held), Begin(Kind::Detached(follower))],
        ),
        (draws.pause(20, 50), vec![End(Kind::Detached(follower))]),
        (Cue::InService(follower), vec![End(proposal)]),
        (draws.pause(20, 50), vec![]),
    ]
}

/// A leader proposes to go on without one follower, while the controller loses contact with the
/// other and takes that one out of the ISR.
fn crossing(cast: &Cast, draws: &Draws<'_>) -> Script {
    let (leader, (lost, lagging)) = (cast.replicas[0], cast.followers());
    let proposal = late(leader, cast.controller, Load::Requests(CONTROLLER), Which::All);
    let held = without_records(&[(leader, lagging)]);
    let alone = apart(lost, 1..=cast.machines, None);
    vec![
        (Cue::After(0), vec![Begin(held.clone())]),
        (
            Cue::Proposes,
            vec![
                Begin(proposal.clone()),
                End(held),
                Begin(alone.clone()),
                Begin(without_records(&[(leader, lost)])),
            ],
        ),
        (Cue::Fenced(lost), vec![End(alone)]),
        (Cue::InService(lost), vec![]),
        (Cue::Outrun(lost), vec![End(proposal)]),
        (draws.pause(20, 50), vec![]),
    ]
}

/// A leader hands over with records that nobody else has, loses them, and leads again while their producers wait.
fn comeback(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [preferred, leader, follower] = cast.replicas;
    let held = without_records(&[(leader, preferred), (leader, follower)]);
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(preferred))]),
        (Cue::Leads(leader), vec![End(Kind::Killed(preferred))]),
        (Cue::InSync(preferred), vec![Begin(held.clone())]),
        (Cue::Leads(preferred), vec![End(held)]),
        (draws.pause(40, 120), vec![Begin(Kind::Killed(preferred))]),
        (Cue::Leads(leader), vec![]),
        (draws.pause(100, 300), vec![]),
    ]
}

/// The controller's answer to a proposal comes after the metadata of a later change.
fn overtaken_answer(cast: &Cast, draws: &Draws<'_>) -> Script {
    let (leader, (follower, _)) = (cast.replicas[0], cast.followers());
    let answer = late(cast.controller, leader, Load::Answers(CONTROLLER), Which::All);
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(follower))]),
        (Cue::OutOfSync(follower), vec![End(Kind::Killed(follower))]),
        (Cue::Proposes, vec![Begin(answer.clone())]),
        (Cue::InSync(follower), vec![Begin(Kind::Killed(follower))]),
        (Cue::OutOfSync(follower), vec![]),
        (draws.pause(10, 40), vec![End(answer)]),
        (draws.pause(20, 50), vec![]),
    ]
}

/// The controller takes a follower into the ISR, and the leader does not learn that. The follower gets no more records.
fn unheard_answer(cast: &Cast, draws: &Draws<'_>) -> Script {
    let (leader, (follower, _)) = (cast.replicas[0], cast.followers());
    let deaf = Kind::Cut(vec![(name(cast.controller), name(leader))], Some(CONTROLLER));
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(follower))]),
        (Cue::OutOfSync(follower), vec![End(Kind::Killed(follower))]),
        (Cue::Proposes, vec![Begin(deaf), Begin(without_records(&[(leader, follower)]))]),
        (Cue::After(1_000), vec![]),
        (draws.pause(700, 900), vec![]),
    ]
}

/// A leader delivers records while its requests do not reach the share coordinators, and its successor starts from the older
/// state.
fn unwritten_state(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [leader, second, third] = cast.replicas;
    let held = [second, third].map(|to| late(leader, to, Load::Requests(BROKER), Which::All));
    vec![
        (Cue::After(0), held.map(Begin).into()),
        (draws.pause(200, 700), vec![Begin(Kind::Killed(leader))]),
        (Cue::Leads(second), vec![]),
        (draws.pause(100, 300), vec![]),
    ]
}
