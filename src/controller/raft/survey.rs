//! What the other members knew to be committed when this voter started (rule `quorum`). A voter whose disk was restored has forgotten
//! entries that it acknowledged. Together with one that lags, it would elect a leader without them.
//!
//! While no disk is restored, a candidate that lacks a committed entry cannot win. So refusing it costs no election.
//!
//! A voter that knows of its restore is stricter. It waits for every member, and takes all entries of voters for committed: its
//! forgotten acknowledgement may have committed them.

use crate::raft::types::LogId;
use ottla_types::{NodeId, watch};

/// The greatest committed entry that a member has told of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Commit {
    pub entry: LogId,
    pub node_id: NodeId,
}

#[derive(Debug, Clone, Default)]
struct State {
    greatest: Option<Commit>,
    /// Every member has been asked once.
    is_done: bool,
    /// The members without whose answers this node takes part in no election.
    awaited: Vec<NodeId>,
}

#[derive(Debug)]
pub struct Survey(watch::Sender<State>);

impl Default for Survey {
    fn default() -> Survey {
        Survey(watch::Sender::new(State::default()))
    }
}

impl Survey {
    /// Takes in a member's answer. It still counts when that member is gone.
    pub fn note(&self, commit: Commit) {
        self.0.send_modify(|state| {
            state.greatest = state.greatest.into_iter().chain([commit]).max_by_key(|it| it.entry);
        });
    }

    /// Lets this node take part in elections, unless a member is `awaited`. Later answers still count.
    pub fn finish(&self, awaited: Vec<NodeId>) {
        self.0.send_modify(|state| (state.is_done, state.awaited) = (true, awaited));
    }

    pub fn awaited(&self) -> Vec<NodeId> {
        self.0.borrow().awaited.clone()
    }

    /// Returns a committed entry that a log lacks which ends with `last`.
    pub fn lacked_by(&self, last: Option<LogId>) -> Option<Commit> {
        self.0.borrow().greatest.filter(|commit| last < Some(commit.entry))
    }

    /// True if this node may stand for election now, with a log that ends with `last`.
    pub fn may_stand(&self, last: Option<LogId>) -> bool {
        let is_done = self.0.borrow().is_done;
        is_done && self.awaited().is_empty() && self.lacked_by(last).is_none()
    }

    /// Waits until every member has been asked. True if a candidate may lead whose log ends with `last`.
    pub async fn allows(&self, last: Option<LogId>) -> bool {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|state| state.is_done).await;
        self.may_stand(last)
    }
}
