//! Faults in an order that does harm. Random faults hardly ever come in such an order within some
//! 100 ms: a leader dies just after it has committed something, and then a node comes back that
//! lacks it.
//!
//! - [`scripts`]: the steps of the scenarios of replication; [`quorum`]: of those of the controllers and the disks
//! - [`cast`]: the nodes that play the parts
//! - [`cue`]: the events that steps wait for, read from the state of the nodes
//!
//! One scenario follows another, with other machines and other pauses.

mod cast;
mod cue;
mod quorum;
mod scripts;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ottla_types::{Offset, Random};

use super::kind::Kind;
use crate::options::Options;
use cast::Cast;
use cue::{Cue, View};
use scripts::Only;

pub use cue::World;

/// A cue that has not come by then will not come: perhaps another node was elected.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// The same where a follower has to lag for long enough, or where starting voters have to find each
/// other.
const LONG_PATIENCE: Duration = Duration::from_millis(3_000);

/// The longest pause between two scenarios, in milliseconds.
const PAUSE_MS: u64 = 200;

/// The beginning or the end of a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Act {
    Begin(Kind),
    End(Kind),
}

/// Acts that follow once the cue has come.
struct Step {
    cue: Cue,
    acts: Vec<Act>,
}

/// Plays the scenarios.
#[derive(Default)]
pub struct Stage {
    /// The only scenario, if the run has but one.
    only: Option<Only>,
    /// The steps that are still to come.
    steps: VecDeque<Step>,
    cast: Option<Cast>,
    /// The time of the last step.
    since: Duration,
    /// The faults that the scenario has begun and not ended.
    begun: Vec<Kind>,
    /// The log ends of nodes that went down, as they were then.
    ends: BTreeMap<i32, Offset>,
}

impl Stage {
    pub fn new(options: &Options) -> Stage {
        let loses_share_state = options.queue.is_some_and(|queue| queue.loses_state);
        let only = match loses_share_state {
            true => Some(Only::UnwrittenShareState),
            false if options.restarts_uncleanly => Some(Only::UncleanRecovery),
            false => options.deposes_coordinators.then_some(Only::DeposedCoordinator),
        };
        Stage { only, ..Stage::default() }
    }

    /// Returns the acts that are due now, and a line for the timeline if a scenario begins.
    pub fn due(&mut self, world: &World<'_>, random: &dyn Random) -> (Vec<Act>, Option<String>) {
        let Some(cast) = &self.cast else { return (Vec::new(), self.begin(world, random)) };
        let view = View::of(world, cast, &self.ends);
        let patience = match self.steps.front().map(|step| step.cue) {
            Some(Cue::Proposes | Cue::Decides) => LONG_PATIENCE,
            _ => PATIENCE,
        };
        let is_due = self.steps.front().map(|step| view.has_come(&step.cue, self.since));
        let acts = match is_due {
            Some(true) => self.steps.pop_front().map(|step| step.acts).unwrap_or_default(),
            Some(false) if world.now < self.since + patience => return (Vec::new(), None),
            Some(false) | None => return (self.leave(world.now, random), None),
        };
        let ends = acts.iter().filter_map(|act| match act {
            Act::Begin(kind) => kind.takes_down().and_then(|id| Some((id, view.log_end(id)?))),
            Act::End(_) => None,
        });
        let ends: Vec<_> = ends.collect();
        self.ends.extend(ends);
        for act in &acts {
            match act {
                Act::Begin(kind) => self.begun.push(kind.clone()),
                Act::End(kind) => self.begun.retain(|begun| begun != kind),
            }
        }
        self.since = world.now;
        (acts, None)
    }

    /// Ends the scenario and its faults.
    pub fn leave(&mut self, now: Duration, random: &dyn Random) -> Vec<Act> {
        self.steps.clear();
        self.ends.clear();
        self.cast = None;
        self.since = now + Duration::from_millis(random.below(PAUSE_MS));
        std::mem::take(&mut self.begun).into_iter().map(Act::End).collect()
    }

    /// Begins another scenario, if there is a node for every part.
    fn begin(&mut self, world: &World<'_>, random: &dyn Random) -> Option<String> {
        if world.now < self.since {
            return None;
        }
        let fits = |cast: &Cast| self.only.is_none_or(|only| only.fits(cast));
        let cast = Cast::find(world, random).filter(fits)?;
        let (name, steps) = scripts::draw(&cast, self.only, random);
        let word = format!("{name}: {cast:?}");
        (self.steps, self.since) = (steps, world.now);
        self.cast = Some(cast);
        Some(word)
    }
}
