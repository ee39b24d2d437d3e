//! The states of a classic group and their transitions.

use std::fmt;

/// The states of a classic group, under Kafka's names.
///
/// | from \ to | Empty | PreparingRebalance | CompletingRebalance | Stable | Dead |
/// | --- | --- | --- | --- | --- | --- |
/// | Empty | | the first member joins | | | deleted, or nothing is left of it |
/// | PreparingRebalance | the last member left | | all joined, or their time is up | | deleted |
/// | CompletingRebalance | | a member joined, left, changed, or did not sync | | the leader sent the assignment | deleted |
/// | Stable | | a member joined, left or changed, or the leader joined again | | | deleted |
/// | Dead | | | | | |
///
/// A static member that replaces its former self leaves a Stable group Stable. Dead stands for a
/// group that is not in the machine; no group in it ever has that state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::group) enum State {
    /// No members, but maybe offsets.
    Empty,
    /// All members have to join, or are removed.
    PreparingRebalance,
    /// The members of the generation are settled; the leader computes the assignment.
    CompletingRebalance,
    /// Every member has an assignment, or can fetch it.
    Stable,
    /// The group does not exist.
    Dead,
}

impl State {
    #[cfg(test)]
    pub const ALL: [State; 5] = [
        State::Empty,
        State::PreparingRebalance,
        State::CompletingRebalance,
        State::Stable,
        State::Dead,
    ];

    pub fn may_become(self, next: State) -> bool {
        match (self, next) {
            (State::Empty, State::PreparingRebalance)
            | (State::PreparingRebalance, State::CompletingRebalance | State::Empty)
            | (State::CompletingRebalance, State::Stable | State::PreparingRebalance)
            | (State::Stable, State::PreparingRebalance) => true,
            (_, State::Dead) => self != State::Dead,
            (
                State::Empty
                | State::PreparingRebalance
                | State::CompletingRebalance
                | State::Stable
                | State::Dead,
                _,
            ) => false,
        }
    }

    /// The name as Kafka's tools print it.
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
            State::Dead => "Dead",
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The table in the documentation of [`State`], row by row; columns in the order of
    /// `State::ALL`.
    const TABLE: [(State, [bool; 5]); 5] = [
        (State::Empty, [false, true, false, false, true]),
        (State::PreparingRebalance, [true, false, true, false, true]),
        (State::CompletingRebalance, [false, true, false, true, true]),
        (State::Stable, [false, true, false, false, true]),
        (State::Dead, [false, false, false, false, false]),
    ];

    #[test]
    fn classic_group_state_transitions_match_the_table() {
        for (from, row) in TABLE {
            for (to, may) in State::ALL.into_iter().zip(row) {
                assert_eq!(from.may_become(to), may, "{from} to {to}");
            }
        }
    }

    #[test]
    fn classic_group_states_have_kafkas_names() {
        let names = State::ALL.map(State::name);
        let kafkas = ["Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"];
        assert_eq!(names, kafkas);
    }
}
