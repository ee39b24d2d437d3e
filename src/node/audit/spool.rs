//! The file in the metadata directory with the audit events that the topic may not have yet: a line with its state,
//! then one event in each line.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ottla_security::audit::Stored;
use ottla_storage::Disk;

const FILE: &str = "ottla-audit-spool";

/// How the run that wrote the file has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SpoolState {
    /// In order: the file has all its events.
    Closed,
    /// It has not, or not in order.
    Open,
    /// The node has run without the audit log since.
    Off,
    Damaged,
}

impl SpoolState {
    fn line(self) -> &'static str {
        match self {
            SpoolState::Closed => "closed",
            SpoolState::Open => "open",
            SpoolState::Off => "off",
            SpoolState::Damaged => "damaged",
        }
    }
}

pub(super) struct Spool {
    disk: Arc<dyn Disk>,
    pub path: PathBuf,
}

impl Spool {
    pub fn new(disk: Arc<dyn Disk>, directory: &Path) -> Spool {
        Spool { disk, path: directory.join(FILE) }
    }

    /// None if this node has never kept an audit log. Of a damaged file, the whole events are returned.
    pub fn read(&self) -> io::Result<Option<(SpoolState, Vec<Arc<str>>)>> {
        let bytes = match self.disk.read(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let text = String::from_utf8_lossy(&bytes);
        let is_event = |line: &&str| Stored::decode(line.as_bytes()).is_some();
        let (events, others): (Vec<&str>, Vec<&str>) = text.lines().partition(is_event);
        let states = [SpoolState::Closed, SpoolState::Open, SpoolState::Off];
        let state = states.into_iter().find(|it| others == [it.line()]);
        Ok(Some((
            state.unwrap_or(SpoolState::Damaged),
            events.into_iter().map(Arc::from).collect(),
        )))
    }

    /// Replaces the file, durably.
    pub fn write(&self, state: SpoolState, events: &[Arc<str>]) -> io::Result<()> {
        let lines = [state.line()].into_iter().chain(events.iter().map(|it| &**it));
        let text: String = lines.flat_map(|line| [line, "\n"]).collect();
        self.disk.write_private(&self.path, text.as_bytes())
    }
}
