//! The pattern of replicated coordinators: a pure state machine that decides and applies, and a
//! shell around it that owns the log, the clock and the timers. The controller has its own pattern,
//! which decides for many requests at once.

use crate::clock::{Monotonic, TimestampMs};

/// Both clocks, read by the shell before it asks a machine to decide.
#[derive(Debug, Clone, Copy)]
pub struct Now {
    /// For intervals.
    pub monotonic: Monotonic,
    /// For timestamps that go into records.
    pub wall: TimestampMs,
}

/// What follows from one command. Nothing has happened yet. The shell (`coordinator::shard`)
///
/// 1. appends the records to the leader's log; if that is refused, nothing has changed;
/// 2. applies them and takes the notes at once, so the next decision sees uncommitted state;
/// 3. sends the replies and performs the effects once the log is committed up to its end at the time
///    of the decision. A decision without records waits too: it may have read uncommitted state.
///
/// Nothing is ever undone: a reply that times out leaves its records applied. When the leadership is
/// lost, the machine is dropped, and the next leader replays what the log has kept.
#[derive(Debug)]
pub struct Decision<Record, Note, Reply, Effect> {
    /// Facts for the log, in order.
    pub records: Vec<Record>,
    /// Soft facts that a failover loses by design.
    pub notes: Vec<Note>,
    /// Replies, with the requests they answer.
    pub replies: Vec<Reply>,
    /// Work for the shell: write transaction markers, record a rebalance, wake someone.
    pub effects: Vec<Effect>,
}

impl<Record, Note, Reply, Effect> Default for Decision<Record, Note, Reply, Effect> {
    fn default() -> Self {
        Self { records: Vec::new(), notes: Vec::new(), replies: Vec::new(), effects: Vec::new() }
    }
}

/// Replicated state. `decide` is pure and changes nothing. Recovery is nothing but `apply`, so that
/// replaying the records alone gives the same durable state on every node.
pub trait Machine {
    /// A request to the machine.
    type Command;
    /// A fact for the log, never a command.
    type Record;
    /// A soft fact, which a failover loses.
    type Note;
    type Reply;
    type Effect;

    /// Returns what follows from `command` now.
    fn decide(
        &self,
        now: Now,
        command: Self::Command,
    ) -> Decision<Self::Record, Self::Note, Self::Reply, Self::Effect>;

    /// Applies a record to the state: right after its append, when it may not be committed yet, or
    /// during a replay.
    fn apply(&mut self, record: &Self::Record);

    /// Applies a soft fact to the state.
    fn note(&mut self, note: Self::Note);
}
