//! The client commands that were carried out lately, so that none is carried out twice.

use std::sync::Arc;

use imbl::Vector;
use uuid::Uuid;

use ottla_types::ErrorCode;

/// The number of commands that are kept. A command is repeated for a minute at most.
const KEPT: usize = 4_096;

/// A command that was carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoneCommand {
    /// The id that a repeated command has too.
    pub id: Uuid,
    /// The result of each part of the command, in the order of the request.
    pub results: Vec<ErrorCode>,
}

/// The last commands, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct DoneCommands(Vector<Arc<DoneCommand>>);

impl DoneCommands {
    pub(super) fn add(&mut self, done: &Arc<DoneCommand>) {
        if self.0.len() == KEPT {
            self.0.pop_front();
        }
        self.0.push_back(Arc::clone(done));
    }

    pub(super) fn find(&self, id: Uuid) -> Option<&DoneCommand> {
        self.0.iter().rev().find(|done| done.id == id).map(|done| &**done)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<DoneCommand>> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_done_command_is_evicted_at_the_limit() {
        let mut kept = DoneCommands::default();
        for id in 0..=KEPT as u128 {
            kept.add(&Arc::new(DoneCommand { id: Uuid::from_u128(id), results: Vec::new() }));
        }
        assert!(kept.find(Uuid::from_u128(0)).is_none());
        assert!(kept.find(Uuid::from_u128(1)).is_some());
        assert_eq!(kept.iter().count(), KEPT);
    }
}
