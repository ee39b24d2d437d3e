//! Aborts and fenced producers. A transactional id keeps the last ones, with their causes: they are
//! stored with its state, so they survive a move of the coordinator.

use std::sync::Arc;

use crate::transaction::ids::TransactionalId;
use ottla_types::{ProducerIdAndEpoch, TimestampMs};

/// The most interruptions that an id keeps: they are written with each change of its state. Like
/// ones in a row count as one.
const KEPT: usize = 5;

/// The client behind a request, as `app-1 at 10.0.0.5`.
pub type ClientName = Arc<str>;

/// An abort or a fenced producer, or several alike in a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interruption {
    pub cause: InterruptionCause,
    /// The time of the last one.
    pub at: TimestampMs,
    /// The producer that lost its transaction or its place; of several, the last one.
    pub producer: ProducerIdAndEpoch,
    /// The client that caused it; none if it was the coordinator.
    pub client: Option<ClientName>,
    /// The number of like ones.
    pub times: u32,
}

macro_rules! causes {
    ($($(#[$doc:meta])* $number:literal $cause:ident;)*) => {
        /// Why a transaction was aborted or a producer fenced.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum InterruptionCause {
            $($(#[$doc])* $cause = $number,)*
        }

        impl InterruptionCause {
            /// The cause with that stored number; none if a later version added it.
            pub(super) fn from_number(number: i8) -> Option<Self> {
                match number {
                    $($number => Some(Self::$cause),)*
                    _ => None,
                }
            }
        }
    };
}

// Only ever add to this list: the numbers are on disks.
causes! {
    /// The producer aborted its transaction.
    0 Aborted;
    /// The transaction was open for longer than its time-out.
    1 TimedOut;
    /// Another producer took the transactional id while a transaction was open.
    2 ReplacedWhileOpen;
    /// Another producer took the transactional id. No transaction was open.
    3 Replaced;
    /// The producer asked for a new epoch while its transaction was open.
    4 BeganAnew;
}

impl InterruptionCause {
    pub(super) fn number(self) -> i8 {
        self as i8
    }
}

/// Returns the interruptions with one more.
pub(super) fn with_one_more(known: &[Interruption], mut next: Interruption) -> Arc<[Interruption]> {
    let mut all = known.to_vec();
    if let Some(alike) = all.pop_if(|last| last.cause == next.cause && last.client == next.client) {
        next.times = next.times.saturating_add(alike.times);
    }
    all.push(next);
    let surplus = all.len().saturating_sub(KEPT);
    all.drain(..surplus);
    all.into()
}

impl Interruption {
    /// True if the producer was fenced by the next epoch, which nobody was given.
    pub(super) fn leaves_nobody(&self) -> bool {
        matches!(self.cause, InterruptionCause::ReplacedWhileOpen | InterruptionCause::TimedOut)
    }

    /// The event in words.
    pub(super) fn sentence(&self, id: &TransactionalId) -> String {
        let Interruption { producer, times, .. } = self;
        let whose = format!("producer {}, epoch {},", producer.id, producer.epoch);
        let what = match self.cause {
            InterruptionCause::Aborted => format!("{whose} aborted its transaction"),
            InterruptionCause::TimedOut => {
                format!(
                    "the transaction of {whose} was aborted: it was open for longer than its time-out"
                )
            }
            InterruptionCause::ReplacedWhileOpen => {
                format!(
                    "{whose} was fenced and its transaction aborted: another producer took its place"
                )
            }
            InterruptionCause::Replaced => {
                format!("{whose} was fenced: another producer took its place")
            }
            InterruptionCause::BeganAnew => {
                format!("{whose} began anew, which aborted its transaction")
            }
        };
        let by = self.client.as_ref().map(|client| format!(", by {client}")).unwrap_or_default();
        let times = if *times > 1 { format!("; {times} times in a row") } else { String::new() };
        format!("{id}: {what}{by}{times}")
    }
}
