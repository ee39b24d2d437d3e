//! What commands that look for problems print alike: lists of sentences, progress, and exit codes.

use std::io::{self, IsTerminal, Write};
use std::sync::Arc;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;

use crate::output;
use ottla_types::text::printable;
use ottla_types::{Clock, Monotonic};

/// The exit code if a command has found a problem.
pub(super) const PROBLEM: u8 = 2;
/// The exit code if something is still missing.
pub(super) const NOT_READY: u8 = 3;

/// The time between two lines of progress, where they cannot replace each other.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Writes to stdout. If nobody reads on, as after `| head`, the exit code still tells the outcome.
pub(super) fn print(text: &str) -> io::Result<()> {
    match output::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        outcome => outcome,
    }
}

/// A heading and a line for each sentence; nothing if there are none. Sentences may quote foreign text.
pub(super) fn list<T: AsRef<str>>(heading: &str, sentences: impl IntoIterator<Item = T>) -> String {
    let line = |sentence: T| format!("  - {}\n", printable(sentence.as_ref()));
    let lines: String = sentences.into_iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("\n{heading}:\n{lines}") }
}

/// Says on stderr what takes so long: in one changing line on a terminal, or else in a line now and then.
pub(super) struct Progress {
    spinner: ProgressBar,
    clock: Arc<dyn Clock>,
    last_line: Mutex<Monotonic>,
}

impl Progress {
    pub(super) fn new(clock: &Arc<dyn Clock>) -> Self {
        let target = match io::stderr().is_terminal() {
            true => ProgressDrawTarget::stderr(),
            false => ProgressDrawTarget::hidden(),
        };
        let style = ProgressStyle::with_template("{spinner} {elapsed} {wide_msg}")
            .unwrap_or_else(|_| ProgressStyle::default_spinner());
        let spinner = ProgressBar::with_draw_target(None, target).with_style(style);
        Self { spinner, clock: Arc::clone(clock), last_line: Mutex::new(clock.monotonic()) }
    }

    pub(super) fn show(&self, text: &str) {
        let (now, mut last_line) = (self.clock.monotonic(), self.last_line.lock());
        if !self.spinner.is_hidden() {
            self.spinner.set_message(printable(text).into_owned());
            self.spinner.tick();
        } else if now.since(*last_line) >= LINE_INTERVAL {
            *last_line = now;
            eprintln!("{}", printable(text));
        }
    }

    /// Takes the changing line away while something else is printed.
    pub(super) fn around<T>(&self, print: impl FnOnce() -> T) -> T {
        self.spinner.suspend(print)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.spinner.finish_and_clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_has_no_control_characters_and_no_heading_without_sentences() {
        assert_eq!(list("Problems", ["a\x1b[2J"]), "\nProblems:\n  - a\u{fffd}[2J\n");
        assert_eq!(list("Problems", [""; 0]), "");
    }
}
