//! The lines of the node's log: text for people or JSON for machines, and never in floods. If one
//! place in the code logs again and again, a few lines are written and the rest are counted: the
//! line that stands for them ends with "(37 more like this in 10 s)".

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::{self, Format, Full, Json, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use crate::logging::targets;
use ottla_types::{Clock, Monotonic};

/// The lines of one place are counted together for this long.
pub const WINDOW: Duration = Duration::from_secs(10);
/// The most of them that are written in full.
const WRITTEN: u32 = 20;

/// The format of a line (`ottla.log.format`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// Text for people.
    Text,
    /// One JSON object per line.
    Json,
}

impl LogFormat {
    /// Returns the format with that name in the configuration.
    pub fn named(name: &str) -> LogFormat {
        if name == "json" { LogFormat::Json } else { LogFormat::Text }
    }

    /// Returns the line `first`, which stands for `more` others.
    fn line(self, mut first: String, more: u64) -> String {
        let end = first.trim_end().len();
        if more > 0 && end > 0 {
            let seconds = WINDOW.as_secs();
            match self {
                LogFormat::Text => {
                    first.insert_str(end, &format!(" ({more} more like this in {seconds} s)"));
                }
                // Before the brace that ends the object.
                LogFormat::Json => {
                    first.insert_str(end - 1, &format!(",\"more_like_this\":{more}"))
                }
            }
        }
        first
    }
}

/// A place in the code that logs: its target, and its name, which holds file and line.
type Callsite = (&'static str, &'static str);

#[derive(Debug)]
struct WindowCount {
    since: Monotonic,
    written: u32,
    /// The first line beyond those written, which is held back.
    held: Option<String>,
    /// The number of lines after it.
    more: u64,
}

/// Says what to do with a line.
#[derive(Debug, PartialEq, Eq)]
enum Turn {
    Write,
    Hold,
    Count,
}

/// Formats events as lines. Clones count together.
#[derive(Debug, Clone)]
pub struct LogLines {
    format: LogFormat,
    text: Format<Full>,
    json: Format<Json>,
    clock: Arc<dyn Clock>,
    counts: Arc<Mutex<BTreeMap<Callsite, WindowCount>>>,
}

impl LogLines {
    /// Writes lines in that format.
    pub fn new(format: LogFormat, clock: Arc<dyn Clock>) -> LogLines {
        LogLines {
            format,
            text: format::format(),
            // Spans are left out: their fields are formatted for people.
            json: format::json().flatten_event(true).with_current_span(false).with_span_list(false),
            clock,
            counts: Arc::default(),
        }
    }

    /// Returns the lines that were held back and are due. The caller writes them now and then, for
    /// places that have fallen silent. With `all`, also those that are not due yet.
    pub fn take_held(&self, all: bool) -> String {
        let now = self.clock.monotonic();
        let mut counts = self.counts.lock();
        let mut lines = String::new();
        counts.retain(|_, count| {
            let is_over = all || now.since(count.since) >= WINDOW;
            if is_over && let Some(held) = count.held.take() {
                lines.push_str(&self.format.line(held, count.more));
            }
            !is_over
        });
        lines
    }

    /// Returns what to do with a line of `callsite`, and the line that is due before it.
    fn turn(&self, callsite: Callsite) -> (Turn, Option<String>) {
        let now = self.clock.monotonic();
        let mut counts = self.counts.lock();
        let fresh = || WindowCount { since: now, written: 0, held: None, more: 0 };
        let known = counts.entry(callsite).or_insert_with(fresh);
        let mut due = None;
        if now.since(known.since) >= WINDOW {
            let before = std::mem::replace(known, fresh());
            due = before.held.map(|held| self.format.line(held, before.more));
        }
        let turn = if known.written < WRITTEN {
            known.written += 1;
            Turn::Write
        } else if known.written == WRITTEN {
            known.written += 1;
            Turn::Hold
        } else {
            known.more += 1;
            Turn::Count
        };
        (turn, due)
    }

    fn hold(&self, callsite: Callsite, line: String) {
        if let Some(known) = self.counts.lock().get_mut(&callsite) {
            known.held = Some(line);
        }
    }

    fn write<S, N>(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
        N: for<'a> FormatFields<'a> + 'static,
    {
        let (mut line, target) = (String::new(), event.metadata().target());
        // The target stands before the event's own text in a line of text, and after it in JSON.
        let at = match self.format {
            LogFormat::Text => {
                let text = self.text.clone().with_ansi(writer.has_ansi_escapes());
                text.format_event(context, Writer::new(&mut line), event)?;
                line.find(target)
            }
            LogFormat::Json => {
                self.json.format_event(context, Writer::new(&mut line), event)?;
                line.rfind(target)
            }
        };
        if let Some(at) = at {
            line.replace_range(at..at + target.len(), &targets::public(target));
        }
        writer.write_str(&line)
    }
}

impl<S, N> FormatEvent<S, N> for LogLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        // Whoever turns on more than the usual levels wants to see it all.
        if *metadata.level() > Level::INFO {
            return self.write(context, writer, event);
        }
        let callsite = (metadata.target(), metadata.name());
        let (turn, due) = self.turn(callsite);
        if let Some(due) = due {
            writer.write_str(&due)?;
        }
        match turn {
            Turn::Write => self.write(context, writer, event),
            Turn::Hold => {
                let mut line = String::new();
                self.write(context, Writer::new(&mut line), event)?;
                self.hold(callsite, line);
                Ok(())
            }
            Turn::Count => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::logging::loggers::Loggers;
    use crate::logging::loggers::tests::Kept;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    struct Logging {
        clock: Arc<ManualClock>,
        lines: LogLines,
        kept: Kept,
    }

    impl Logging {
        fn new(format: LogFormat) -> Logging {
            let clock = Arc::new(ManualClock::at(TimestampMs(0)));
            let lines = LogLines::new(format, Arc::clone(&clock) as _);
            Logging { clock, lines, kept: Kept::default() }
        }

        fn run(&self, log: impl FnOnce()) {
            let (writer, lines) = (self.kept.clone(), self.lines.clone());
            let (subscriber, _loggers) =
                Loggers::subscriber("debug", lines, move || writer.clone(), false).unwrap();
            tracing::subscriber::with_default(subscriber, log);
        }

        /// Returns the lines since the last call, without times.
        fn output(&self) -> Vec<String> {
            let text = self.kept.take();
            text.lines().map(|line| line.split_once("Z ").unwrap().1.trim().to_owned()).collect()
        }
    }

    #[test]
    fn repeated_log_lines_are_suppressed_and_counted() {
        let logging = Logging::new(LogFormat::Text);
        logging.run(|| {
            let flood = |peers: std::ops::Range<u32>| {
                for peer in peers {
                    tracing::warn!(target: "net", peer, "refused");
                }
            };
            flood(0..58);
            tracing::info!(target: "net", "something else");
            let output = logging.output();
            assert_eq!(output.len(), 21);
            assert_eq!(
                (&*output[19], &*output[20]),
                ("WARN net: refused peer=19", "INFO net: something else")
            );
            logging.clock.advance(WINDOW);
            flood(58..59);
            let rest = "WARN net: refused peer=20 (37 more like this in 10 s)";
            assert_eq!(logging.output(), [rest, "WARN net: refused peer=58"]);
            flood(59..80);
            assert_eq!(logging.output().len(), 19);
            assert_eq!(logging.lines.take_held(false), "");
            logging.clock.advance(WINDOW);
            let held = logging.lines.take_held(false);
            assert!(held.ends_with("refused peer=78 (1 more like this in 10 s)\n"), "{held}");
            assert_eq!(logging.lines.take_held(true), "", "it is told once");
        });
    }

    #[test]
    fn debug_log_lines_are_never_suppressed() {
        let logging = Logging::new(LogFormat::Text);
        logging.run(|| (0..100).for_each(|number| tracing::debug!(target: "net", number, "reads")));
        assert_eq!(logging.output().len(), 100);
    }

    #[test]
    fn json_log_format_writes_one_object_per_line() {
        let logging = Logging::new(LogFormat::Json);
        logging.run(|| {
            for number in 0..23 {
                tracing::warn!(target: "net", number, "says \"no\"\nand more");
            }
        });
        let text = logging.kept.take() + &logging.lines.take_held(true);
        let lines: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
        assert_eq!(lines.len(), 21);
        assert_eq!(lines[3]["message"], "says \"no\"\nand more");
        assert_eq!((&lines[3]["number"], &lines[3]["level"]), (&3.into(), &"WARN".into()));
        assert!(lines[3]["timestamp"].is_string() && lines[3]["more_like_this"].is_null());
        assert_eq!((&lines[20]["number"], &lines[20]["more_like_this"]), (&20.into(), &2.into()));
    }
}
