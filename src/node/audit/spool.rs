//! The file in the metadata directory with the audit events that the topic may not have yet: a line with its state
//! and a time, then one event in each line.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ottla_security::audit::{AuditEvent, Stored};
use ottla_storage::{Disk, OpenMode};
use ottla_types::TimestampMs;

const FILE: &str = "ottla-audit-spool";

/// How the run that wrote the file has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SpoolState {
    /// In order: the file has all its events. It names the directory's clean shutdown.
    Closed(Option<u64>),
    /// It has not, or not in order.
    Open,
    /// The node has run without the audit log since.
    Off,
    Damaged,
}

impl SpoolState {
    fn line(self, TimestampMs(at): TimestampMs) -> String {
        match self {
            SpoolState::Closed(Some(shutdown)) => format!("closed {at} {shutdown}"),
            SpoolState::Closed(None) => format!("closed {at}"),
            SpoolState::Open => format!("open {at}"),
            SpoolState::Off => format!("off {at}"),
            SpoolState::Damaged => format!("damaged {at}"),
        }
    }
}

/// An event with its stored form.
pub(super) type Spooled = (AuditEvent, Arc<str>);

/// The state, and the time since which events may be missing.
pub(super) type Heading = (SpoolState, Option<TimestampMs>);

pub(super) struct Spool {
    disk: Arc<dyn Disk>,
    pub path: PathBuf,
    /// The positions in the queue that the file has; none if that is not known.
    pub span: Option<Range<u64>>,
    has_failed: bool,
}

impl Spool {
    pub fn new(disk: Arc<dyn Disk>, directory: &Path) -> Spool {
        Spool { disk, path: directory.join(FILE), span: None, has_failed: false }
    }

    /// None if this node has never kept an audit log. Of a damaged file, the whole events are returned.
    pub fn read(&self) -> io::Result<Option<(Heading, Vec<Spooled>)>> {
        let bytes = match self.disk.read(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let (text, mut events, mut others) =
            (String::from_utf8_lossy(&bytes), Vec::new(), Vec::new());
        for line in text.lines() {
            match Stored::decode(line.as_bytes()) {
                Some(stored) => events.push((stored.event, line.into())),
                None => others.push(line),
            }
        }
        let mut words = others.first().copied().unwrap_or_default().split(' ');
        let [first, at, shutdown] = [(); 3].map(|()| words.next().unwrap_or_default());
        let state = match (first, others.len()) {
            // A crash may tear the last append.
            ("open", _) => SpoolState::Open,
            ("closed", 1) => SpoolState::Closed(shutdown.parse().ok()),
            ("off", 1) => SpoolState::Off,
            _ => SpoolState::Damaged,
        };
        Ok(Some(((state, at.parse().ok().map(TimestampMs)), events)))
    }

    /// Replaces the file, durably.
    pub fn replace(
        &mut self,
        (state, at): (SpoolState, TimestampMs),
        events: &[Arc<str>],
        span: Range<u64>,
    ) {
        let text = format!("{}\n{}", state.line(at), lines(events));
        self.note(self.disk.write_private(&self.path, text.as_bytes()), span);
    }

    /// Adds the events that follow those in the file, durably.
    pub fn append(&mut self, events: &[Arc<str>], span: Range<u64>) {
        let appended = self.disk.open(&self.path, OpenMode::Write).and_then(|file| {
            file.write_at(&[IoSlice::new(lines(events).as_bytes())], file.size_bytes()?)?;
            file.sync_data()
        });
        self.note(appended, span);
    }

    fn note(&mut self, written: io::Result<()>, span: Range<u64>) {
        if let Some(error) = written.as_ref().err().filter(|_| !self.has_failed) {
            let path = self.path.display();
            tracing::warn!(
                "cannot write {path}: {error}; unsent audit events would not outlast this process"
            );
        }
        self.has_failed = written.is_err();
        self.span = written.ok().map(|()| span);
    }
}

fn lines(events: &[Arc<str>]) -> String {
    events.iter().flat_map(|event| [event, "\n"]).collect()
}
