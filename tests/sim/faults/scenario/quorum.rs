//! The scenarios of the controllers and the disks, for clusters with three voters.

use std::time::Duration;

use super::Act::{Begin, End};
use super::cast::Cast;
use super::cue::Cue;
use super::scripts::{Draws, Script, Write, apart, late, name};
use crate::faults::kind::{CONTROLLER, Kind};
use crate::world::stall::{Load, Which};

pub(super) const SCRIPTS: [(&str, Write); 8] = [
    ("a majority rests on a page cache", unsynced),
    ("a sync fails, and the power later", failed_sync),
    ("a broker dies again before it has registered", unregistered),
    ("a broker registers, and gets no metadata", walled),
    ("a voter is restored while another lags", restored),
    ("a broker that was given up finds a witness", witness),
    ("the controller's answers are lost", lost_answers),
    ("a commit takes too long", slow_commit),
];

/// The longest delay of disks where a node has to die between a write and its sync.
const SLOW: Duration = Duration::from_millis(200);

/// The longest delay of the next process's first checkpoint, which would make up for the missing
/// sync.
const BUSY: Duration = Duration::from_millis(400);

/// Returns the voters that are not the active controller, in a random order.
fn voters(cast: &Cast, draws: &Draws<'_>) -> [i32; 2] {
    let mut voters = cast.other_voters.unwrap_or_default();
    voters.rotate_left(draws.below(2));
    voters
}

/// A voter dies between a write and its sync, and loses the unsynced entry once it is committed.
/// The others decide without the controller, which still has the entry.
fn unsynced(cast: &Cast, draws: &Draws<'_>) -> Script {
    let (controller, [voter, other]) = (cast.controller, cast.other_voters.unwrap_or_default());
    let (slow, busy) = (Kind::SlowDisk(voter, SLOW), Kind::BusyThreads(voter, BUSY));
    vec![
        (Cue::After(0), vec![Begin(slow.clone()), Begin(Kind::Killed(other))]),
        (draws.pause(8, 30), vec![Begin(Kind::Killed(voter))]),
        (draws.pause(2, 20), vec![End(slow), Begin(busy.clone()), End(Kind::Killed(voter))]),
        (
            Cue::Fenced(other),
            vec![
                Begin(Kind::Detached(voter)),
                Begin(Kind::Killed(controller)),
                End(Kind::Killed(other)),
            ],
        ),
        (draws.pause(10, 50), vec![End(Kind::Detached(voter)), End(busy)]),
        (Cue::Decides, vec![End(Kind::Killed(controller))]),
        (draws.pause(200, 400), vec![]),
    ]
}

/// A process finds in the page cache what the one before could not sync. Then the cache is lost.
fn failed_sync(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [voter, other] = voters(cast, draws);
    vec![
        // The next sync is that of the entry which fences the other voter.
        (Cue::After(0), vec![Begin(Kind::FailedSync(voter, 1)), Begin(Kind::Killed(other))]),
        (draws.pause(30, 100), vec![End(Kind::Killed(other))]),
        (Cue::After(1_000), vec![]),
        (Cue::InService(voter), vec![]),
        (draws.pause(0, 300), vec![Begin(Kind::Detached(voter))]),
        (draws.pause(10, 50), vec![]),
    ]
}

/// A broker loses unsynced writes. Its next process is killed before it can tell the controller.
fn unregistered(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [broker, _] = voters(cast, draws);
    let alone = apart(broker, 1..=cast.machines, Some(CONTROLLER));
    vec![
        (Cue::After(0), vec![Begin(Kind::Detached(broker)), Begin(alone.clone())]),
        (draws.pause(10, 50), vec![End(Kind::Detached(broker))]),
        (draws.pause(50, 150), vec![Begin(Kind::Killed(broker)), End(alone)]),
        (draws.pause(10, 50), vec![End(Kind::Killed(broker))]),
        (Cue::InService(broker), vec![]),
    ]
}

/// A broker starts to which the controller cannot connect.
fn walled(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [broker, _] = voters(cast, draws);
    let wall = Kind::Walled(broker, Some(CONTROLLER));
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(broker))]),
        (Cue::Fenced(broker), vec![Begin(wall), End(Kind::Killed(broker))]),
        (draws.pause(200, 400), vec![]),
    ]
}

/// Two voters start that both lack committed entries: one has missed them, and the other has forgotten them.
fn restored(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [voter, other] = voters(cast, draws);
    let restore = Kind::DisksRestored(voter);
    vec![
        (Cue::After(0), vec![Begin(Kind::Killed(other))]),
        (Cue::Fenced(other), vec![Begin(restore.clone())]),
        (draws.pause(10, 500), vec![End(restore), End(Kind::Killed(other))]),
        (Cue::After(1_000), vec![]),
        (Cue::Decides, vec![]),
    ]
}

/// A broker is cut off until others lead in its place. Then it reaches a witness, but not the controller.
fn witness(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [broker, witness] = voters(cast, draws);
    let from_witness = apart(broker, [witness], None);
    let from_others = apart(broker, (1..=cast.machines).filter(|id| *id != witness), None);
    vec![
        (Cue::After(0), vec![Begin(from_witness.clone()), Begin(from_others)]),
        (Cue::Fenced(broker), vec![End(from_witness)]),
        (draws.pause(300, 500), vec![]),
    ]
}

/// The controller carries out what a broker forwards. The answers are lost with the connection.
fn lost_answers(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [broker, _] = voters(cast, draws);
    let answers = late(cast.controller, broker, Load::Answers(CONTROLLER), Which::All);
    let reset = Kind::Reset(name(cast.controller), name(broker));
    vec![
        (Cue::After(0), vec![Begin(answers.clone())]),
        (draws.pause(200, 500), vec![Begin(reset), End(answers)]),
        (draws.pause(50, 100), vec![]),
    ]
}

/// The only voter that is left beside the controller takes longer over an entry than the controller waits.
fn slow_commit(cast: &Cast, draws: &Draws<'_>) -> Script {
    let [voter, other] = voters(cast, draws);
    let slow = Kind::SlowDisk(voter, Duration::from_secs(4));
    vec![
        (Cue::After(0), vec![Begin(slow.clone()), Begin(Kind::Killed(other))]),
        (draws.pause(30, 60), vec![End(slow)]),
        (Cue::After(1_400), vec![]),
        (draws.pause(600, 1_000), vec![End(Kind::Killed(other))]),
    ]
}
