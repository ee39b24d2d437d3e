//! The loggers of this process and their levels, which clients can see and change (KIP-412).
//! Changes are lost when the process ends.
//!
//! There is a logger for each top-level module, and for libraries that log. Its name has dots where
//! Rust has colons, since Kafka's tools take no colons in a key: `ottla.replication`. Some loggers
//! also have Kafka's names (`kafka_names`). Loggers without a level of their own have that of `root`.

use std::collections::BTreeMap;
use std::fmt;

use parking_lot::Mutex;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

use crate::logging::kafka_names::KAFKA_NAMES;
use crate::logging::log_lines::LogLines;
use crate::logging::targets::{each, for_crates};
use ottla_controller::machine::ControllerRefusal;
use ottla_types::ErrorCode;

/// Kafka's name for the logger above all others.
pub const ROOT: &str = "root";

/// The levels if none are set. openraft logs several lines per heartbeat while a peer is down, and
/// nothing that a node does not log itself.
pub const DEFAULT_DIRECTIVES: &str = "info,openraft=off,sled=warn";

/// The targets that always have a logger: the crate, its modules, and the libraries that log most.
const TARGETS: &[&str] = &[
    "openraft",
    "ottla",
    "ottla::broker",
    "ottla::cli",
    "ottla::client",
    "ottla::controller",
    "ottla::coordinator",
    "ottla::http",
    "ottla::kraft",
    "ottla::log",
    "ottla::metadata",
    "ottla::meters",
    "ottla::net",
    "ottla::protocol",
    "ottla::record",
    "ottla::remote_store",
    "ottla::replication",
    "ottla::schema",
    "ottla::security",
    "ottla::storage",
    "ottla::topic_config",
    "ottla::types",
    "sled",
];

/// The levels that may be set, as Kafka lists them.
const SETTABLE: &str = "DEBUG, ERROR, FATAL, INFO, TRACE, WARN";

/// A level, under Kafka's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Level {
    /// Nothing is logged. Only the environment can set this: Kafka has no such level.
    Off,
    /// Errors that end the process. Nothing has this level, so it is silence too.
    Fatal,
    /// Errors.
    Error,
    /// Errors and warnings.
    Warn,
    /// Also what an operator may want to know.
    Info,
    /// Also what a developer may want to know.
    Debug,
    /// Everything.
    Trace,
}

impl Level {
    fn settable(name: &str) -> Option<Level> {
        Some(match name {
            "FATAL" => Level::Fatal,
            "ERROR" => Level::Error,
            "WARN" => Level::Warn,
            "INFO" => Level::Info,
            "DEBUG" => Level::Debug,
            "TRACE" => Level::Trace,
            _ => return None,
        })
    }

    /// Reads a level as directives write it.
    fn of_directive(text: &str) -> Option<Level> {
        Some(match text.to_ascii_lowercase().as_str() {
            "off" | "0" => Level::Off,
            "error" | "1" => Level::Error,
            "warn" | "2" => Level::Warn,
            "info" | "3" => Level::Info,
            "debug" | "4" => Level::Debug,
            "trace" | "5" => Level::Trace,
            _ => return None,
        })
    }

    fn directive(self) -> &'static str {
        match self {
            Level::Off | Level::Fatal => "off",
            Level::Error => "error",
            Level::Warn => "warn",
            Level::Info => "info",
            Level::Debug => "debug",
            Level::Trace => "trace",
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Level::Off => "OFF",
            Level::Fatal => "FATAL",
            Level::Error => "ERROR",
            Level::Warn => "WARN",
            Level::Info => "INFO",
            Level::Debug => "DEBUG",
            Level::Trace => "TRACE",
        })
    }
}

/// A client's change of one logger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LevelChange {
    /// Set this level.
    Set(String),
    /// Take the level of the logger above.
    Delete,
    /// An operation that levels do not have, by Kafka's name.
    Other(String),
}

/// The levels by target, the empty one being the root.
#[derive(Debug, Clone, Default)]
struct Levels {
    of: BTreeMap<String, Level>,
    /// Directives about spans and fields, as they were given.
    further: Vec<String>,
}

/// Refuses words that are not levels. A filter would take them for the names of targets, and
/// silence everything else.
///
/// # Errors
/// The wrong word, and what is allowed instead.
pub fn judge(directives: &str) -> Result<(), String> {
    for directive in each(directives).filter(|directive| !directive.contains('[')) {
        let level = directive.split_once('=').map_or(directive, |(_, level)| level);
        let is_target = TARGETS.contains(&directive) || directive.contains("::");
        if Level::of_directive(level).is_none() && (directive.contains('=') || !is_target) {
            return Err(format!(
                "'{level}' is no level; say off, error, warn, info, debug or trace, for one target as \
                 ottla::net=debug, several with commas"
            ));
        }
    }
    Ok(())
}

/// Replaces the names of loggers by their targets. A filter would match nothing with `ottla.log=debug`.
fn with_targets(directives: &str) -> String {
    let loggers = Levels::default().loggers();
    let with_target = |directive: &str| {
        let (name, level) = directive.split_once('=')?;
        Some(match loggers.get(name)?.as_str() {
            "" => level.to_owned(),
            target => format!("{target}={level}"),
        })
    };
    let all = each(directives).map(|it| with_target(it).unwrap_or_else(|| it.to_owned()));
    all.collect::<Vec<_>>().join(",")
}

impl Levels {
    fn read(directives: &str) -> Levels {
        let mut levels = Levels::default();
        for directive in each(directives) {
            if directive.contains('[') {
                levels.further.push(directive.to_owned());
                continue;
            }
            let (target, level) = match directive.split_once('=') {
                Some((target, level)) => (target, Level::of_directive(level)),
                None => match Level::of_directive(directive) {
                    Some(level) => ("", Some(level)),
                    None => (directive, Some(Level::Trace)),
                },
            };
            if let Some(level) = level {
                levels.of.insert(target.to_owned(), level);
            }
        }
        levels
    }

    /// Writes the levels as directives. Their order does not matter: the longest target that fits
    /// wins.
    fn directives(&self) -> String {
        let levels = self.of.iter().map(|(target, level)| match target.as_str() {
            "" => level.directive().to_owned(),
            target => format!("{target}={}", level.directive()),
        });
        let directives: Vec<String> = self.further.iter().cloned().chain(levels).collect();
        // Without any directive, errors would be logged.
        if directives.is_empty() { "off".to_owned() } else { directives.join(",") }
    }

    /// Returns the level that holds for a target.
    fn effective(&self, target: &str) -> Level {
        let fits = self.of.iter().filter(|(of, _)| target.starts_with(of.as_str()));
        fits.max_by_key(|(of, _)| of.len()).map_or(Level::Off, |(_, level)| *level)
    }

    /// Returns every logger's name, with its target.
    fn loggers(&self) -> BTreeMap<String, String> {
        let named = self.of.keys().filter(|target| !target.is_empty()).cloned();
        let targets = TARGETS.iter().map(|target| (*target).to_owned()).chain(named);
        let kafkas = KAFKA_NAMES.iter().map(|(name, target)| ((*name).into(), (*target).into()));
        let mut loggers: BTreeMap<String, String> =
            targets.map(|target| (target.replace("::", "."), target)).chain(kafkas).collect();
        loggers.insert(ROOT.to_owned(), String::new());
        loggers
    }
}

type Apply = Box<dyn Fn(&str) -> Result<(), String> + Send + Sync>;

/// The loggers of this process.
pub struct Loggers {
    levels: Mutex<Levels>,
    apply: Apply,
}

impl fmt::Debug for Loggers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loggers").field("levels", &*self.levels.lock()).finish_non_exhaustive()
    }
}

impl Loggers {
    /// Creates loggers with the levels of `directives`; `apply` puts new directives into effect.
    pub fn new(
        directives: &str,
        apply: impl Fn(&str) -> Result<(), String> + Send + Sync + 'static,
    ) -> Loggers {
        Loggers { levels: Mutex::new(Levels::read(directives)), apply: Box::new(apply) }
    }

    /// Returns a subscriber that writes the events that `directives` let through, in the format of
    /// `lines`, and the loggers that change its levels.
    ///
    /// # Errors
    /// The directives cannot be parsed.
    pub fn subscriber<W>(
        directives: &str,
        lines: LogLines,
        writer: W,
        is_terminal: bool,
    ) -> Result<(impl tracing::Subscriber + Send + Sync + 'static + use<W>, Loggers), String>
    where
        W: for<'writer> MakeWriter<'writer> + Send + Sync + 'static,
    {
        let directives = &with_targets(directives);
        let filter = |directives: &str| {
            EnvFilter::builder().parse(for_crates(directives)).map_err(|error| error.to_string())
        };
        let builder = tracing_subscriber::fmt()
            .with_env_filter(filter(directives)?)
            .with_writer(writer)
            .with_ansi(is_terminal)
            .event_format(lines)
            .with_filter_reloading();
        let handle = builder.reload_handle();
        let loggers = Loggers::new(directives, move |directives| {
            handle.reload(filter(directives)?).map_err(|error| error.to_string())?;
            hold_libraries_to(LevelFilter::current());
            Ok(())
        });
        Ok((builder.finish(), loggers))
    }

    /// Returns every logger's name, with the level that holds for it.
    pub fn all(&self) -> Vec<(String, Level)> {
        let levels = self.levels.lock();
        let loggers = levels.loggers().into_iter();
        loggers.map(|(name, target)| (name, levels.effective(&target))).collect()
    }

    /// Changes levels: either all of `changes`, or none.
    ///
    /// # Errors
    /// Kafka's errors, in its words.
    pub fn alter(
        &self,
        changes: &[(String, LevelChange)],
        validate_only: bool,
    ) -> Result<(), ControllerRefusal> {
        let mut levels = self.levels.lock();
        let loggers = levels.loggers();
        let mut next = levels.clone();
        for (name, change) in changes {
            if let LevelChange::Other(operation) = change {
                let message = format!("{operation} is not allowed for the BROKER_LOGGER resource");
                return Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message));
            }
            let Some(target) = loggers.get(name) else {
                let message = format!("Logger {name} does not exist!");
                return Err(ControllerRefusal::new(ErrorCode::InvalidConfig, message));
            };
            change_one(&mut next, name, target, change)?;
        }
        if validate_only || changes.is_empty() {
            return Ok(());
        }
        if let Err(why) = (self.apply)(&next.directives()) {
            let message = format!("The levels cannot be changed: {why}");
            return Err(ControllerRefusal::new(ErrorCode::UnknownServerError, message));
        }
        *levels = next;
        drop(levels);
        for (name, change) in changes {
            tracing::warn!("the level of the logger {name} has changed: {change:?}");
        }
        Ok(())
    }
}

/// Sets the most verbose level for libraries that use the `log` crate. Otherwise they would keep
/// the one from the start.
fn hold_libraries_to(most: LevelFilter) {
    ::log::set_max_level(match most.into_level() {
        None => ::log::LevelFilter::Off,
        Some(tracing::Level::ERROR) => ::log::LevelFilter::Error,
        Some(tracing::Level::WARN) => ::log::LevelFilter::Warn,
        Some(tracing::Level::INFO) => ::log::LevelFilter::Info,
        Some(tracing::Level::DEBUG) => ::log::LevelFilter::Debug,
        Some(tracing::Level::TRACE) => ::log::LevelFilter::Trace,
    });
}

fn change_one(
    levels: &mut Levels,
    name: &str,
    target: &str,
    change: &LevelChange,
) -> Result<(), ControllerRefusal> {
    match change {
        LevelChange::Set(text) => {
            let Some(level) = Level::settable(text) else {
                let message = format!(
                    "Cannot set the log level of {name} to {text} as it is not a supported log \
                     level. Valid log levels are {SETTABLE}"
                );
                return Err(ControllerRefusal::new(ErrorCode::InvalidConfig, message));
            };
            levels.of.insert(target.to_owned(), level);
        }
        LevelChange::Delete if name == ROOT => {
            let message = format!("Removing the log level of the {ROOT} logger is not allowed");
            return Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message));
        }
        LevelChange::Delete => {
            levels.of.remove(target);
        }
        // Refused before this is called.
        LevelChange::Other(_) => {}
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::io;
    use std::sync::Arc;

    use super::*;
    use crate::logging::log_lines::LogFormat;
    use ottla_types::clock::SystemClock;

    fn set(name: &str, level: &str) -> (String, LevelChange) {
        (name.to_owned(), LevelChange::Set(level.to_owned()))
    }

    fn delete(name: &str) -> (String, LevelChange) {
        (name.to_owned(), LevelChange::Delete)
    }

    fn level_of(loggers: &Loggers, name: &str) -> String {
        let all = loggers.all();
        let found = all.iter().find(|(known, _)| known == name);
        found.unwrap_or_else(|| panic!("no {name}: {all:?}")).1.to_string()
    }

    /// Loggers whose changes have no effect.
    fn unheard(directives: &str) -> Loggers {
        Loggers::new(directives, |_| Ok(()))
    }

    /// Keeps what is logged.
    #[derive(Clone, Default)]
    pub struct Kept(Arc<Mutex<Vec<u8>>>);

    impl Kept {
        /// Returns the text that was logged since the last call.
        pub fn take(&self) -> String {
            String::from_utf8(std::mem::take(&mut *self.0.lock())).unwrap()
        }
    }

    impl io::Write for Kept {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn every_module_of_ottla_has_a_logger() {
        let modules = include_str!("../../lib.rs").lines().filter_map(|line| {
            let name = match line.strip_prefix("pub mod ") {
                Some(rest) => rest.strip_suffix(" {")?,
                None => line.strip_prefix("pub use ")?.strip_suffix(';')?.split_once(" as ")?.1,
            };
            Some(format!("ottla::{name}"))
        });
        let mut modules: Vec<_> = modules.collect();
        modules.sort();
        let own = TARGETS.iter().filter(|target| target.starts_with("ottla::"));
        assert_eq!(modules, own.copied().collect::<Vec<_>>());
    }

    #[test]
    fn log_level_is_inherited_from_the_nearest_parent_logger() {
        for (directives, expected) in [
            (DEFAULT_DIRECTIVES, [("root", "INFO"), ("openraft", "OFF"), ("ottla.log", "INFO")]),
            ("ottla=debug", [("root", "OFF"), ("openraft", "OFF"), ("ottla.log", "DEBUG")]),
            ("WARN,ottla::log", [("root", "WARN"), ("openraft", "WARN"), ("ottla.log", "TRACE")]),
            ("1, ottla=5", [("root", "ERROR"), ("openraft", "ERROR"), ("ottla.log", "TRACE")]),
            ("error,a::b=info", [("root", "ERROR"), ("a.b", "INFO"), ("ottla.log", "ERROR")]),
        ] {
            let loggers = unheard(directives);
            for (name, level) in expected {
                assert_eq!(level_of(&loggers, name), level, "{directives}: {name}");
            }
        }
    }

    #[test]
    fn a_level_that_is_set_changes_what_is_logged_until_it_is_deleted() {
        let kept = Kept::default();
        let writer = kept.clone();
        let lines = LogLines::new(LogFormat::Text, Arc::new(SystemClock::new()));
        let (subscriber, loggers) =
            Loggers::subscriber("info,ottla::net=off", lines, move || writer.clone(), false)
                .unwrap();
        let logged = || {
            kept.0.lock().clear();
            tracing::debug!(target: "ottla_replication::fetcher", "fetches");
            tracing::info!(target: "ottla_net", "connects");
            tracing::error!(target: "elsewhere", "fails");
            let text = String::from_utf8(kept.0.lock().clone()).unwrap();
            ["fetches", "connects", "fails"].map(|word| text.contains(word))
        };
        tracing::subscriber::with_default(subscriber, || {
            for (changes, expected) in [
                (vec![], [false, false, true]),
                (vec![set("ottla.replication", "DEBUG")], [true, false, true]),
                (vec![set("ottla.net", "INFO"), set("root", "FATAL")], [true, true, false]),
                (vec![set("ottla", "WARN")], [true, true, false]),
                (vec![delete("ottla.replication"), delete("ottla.net")], [false, false, false]),
                (vec![set("root", "TRACE"), delete("ottla")], [true, true, true]),
            ] {
                loggers.alter(&changes, true).unwrap();
                loggers.alter(&changes, false).unwrap();
                assert_eq!(logged(), expected, "{changes:?}: {:?}", loggers.all());
            }
        });
        assert_eq!(level_of(&loggers, "ottla.net"), "TRACE", "as what is above it");
    }

    #[test]
    fn real_lines_obey_and_show_their_public_target() {
        for (format, shown) in [
            (LogFormat::Text, " ottla::broker::logging::loggers: the level"),
            (LogFormat::Json, r#""target":"ottla::broker::logging::loggers""#),
        ] {
            let kept = Kept::default();
            let writer = kept.clone();
            let lines = LogLines::new(format, Arc::new(SystemClock::new()));
            let (subscriber, loggers) =
                Loggers::subscriber("error", lines, move || writer.clone(), false).unwrap();
            tracing::subscriber::with_default(subscriber, || {
                for (name, is_logged) in [("ottla.log", false), ("kafka.server", true)] {
                    loggers.alter(&[set(name, "WARN")], false).unwrap();
                    let text = kept.take();
                    assert_eq!(text.contains(shown), is_logged, "{name}: {text}");
                }
            });
        }
    }

    #[test]
    fn directives_take_the_names_of_loggers() {
        let lines = LogLines::new(LogFormat::Text, Arc::new(SystemClock::new()));
        let given = "root=warn,ottla.log=debug,ottla::net=trace";
        let (_, loggers) = Loggers::subscriber(given, lines, io::sink, false).unwrap();
        let levels = ["root", "ottla.log", "ottla.net"].map(|name| level_of(&loggers, name));
        assert_eq!(levels, ["WARN", "DEBUG", "TRACE"]);
        assert_eq!(
            with_targets("ottla.log=debug,[a{b=1,c}]=off"),
            "ottla::log=debug,[a{b=1,c}]=off"
        );
    }

    #[test]
    fn kafka_logger_names_are_aliases_of_own_loggers() {
        let loggers = unheard("info");
        let changes = [set("kafka", "DEBUG"), set("kafka.server.ReplicaManager", "ERROR")];
        loggers.alter(&changes, false).unwrap();
        for (name, level) in [
            ("root", "INFO"),
            ("ottla", "DEBUG"),
            ("org.apache.kafka.controller", "DEBUG"),
            ("ottla.replication", "ERROR"),
            ("kafka.cluster.Partition", "ERROR"),
        ] {
            assert_eq!(level_of(&loggers, name), level, "{name}");
        }
        loggers.alter(&[delete("kafka.server.ReplicaManager")], false).unwrap();
        assert_eq!(level_of(&loggers, "ottla.replication"), "DEBUG");
    }

    #[test]
    fn invalid_logger_change_gets_kafkas_message_and_changes_nothing() {
        let loggers = unheard(DEFAULT_DIRECTIVES);
        let before = loggers.all();
        let other = |operation: &str| ("root".to_owned(), LevelChange::Other(operation.to_owned()));
        let (config, request) = (ErrorCode::InvalidConfig, ErrorCode::InvalidRequest);
        for (change, code, says) in [
            (set("nobody", "INFO"), config, "Logger nobody does not exist!"),
            (delete("nobody"), config, "Logger nobody does not exist!"),
            (set("ottla.log", "LOUD"), config, "Cannot set the log level of ottla.log to LOUD"),
            (set("ottla.log", "info"), config, "Valid log levels are DEBUG, ERROR, FATAL"),
            (set("ottla.log", "OFF"), config, "not a supported log level"),
            (delete("root"), request, "Removing the log level of the root logger is not allowed"),
            (other("APPEND operation"), request, "APPEND operation is not allowed for"),
        ] {
            let changes = [set("root", "TRACE"), change];
            let refusal = loggers.alter(&changes, false).unwrap_err();
            assert_eq!(refusal.code, code, "{changes:?}");
            assert!(refusal.message.contains(says), "{changes:?}: {}", refusal.message);
        }
        assert_eq!(loggers.all(), before);
    }

    #[test]
    fn span_directives_survive_a_log_level_change() {
        let loggers = Loggers::new("info,[request{key=1,other}]=debug", |directives| {
            if directives == "[request{key=1,other}]=debug,info,ottla::log=warn" {
                return Ok(());
            }
            Err(directives.to_owned())
        });
        loggers.alter(&[set("ottla.log", "WARN")], false).unwrap();
        assert_eq!(level_of(&loggers, "ottla.log"), "WARN");
        assert_eq!(level_of(&loggers, "root"), "INFO");
    }

    #[test]
    fn deleting_the_last_log_level_turns_logging_off() {
        let loggers = Loggers::new("ottla=debug", |directives| {
            if directives == "off" { Ok(()) } else { Err(directives.to_owned()) }
        });
        loggers.alter(&[delete("ottla")], false).unwrap();
        assert_eq!(level_of(&loggers, "ottla"), "OFF");
    }

    #[test]
    fn unknown_log_levels_are_refused() {
        for (directives, says) in [
            ("info,openraft=off,sled=warn", ""),
            ("DEBUG", ""),
            ("ottla::net", ""),
            ("warn,ottla::controller=trace", ""),
            ("[{id=7,name=x}]=debug", ""),
            ("verbose", "'verbose' is no level"),
            ("ottla=chatty", "'chatty' is no level"),
            ("foo=bar=baz", "'bar=baz' is no level"),
        ] {
            let judged = judge(directives).err().unwrap_or_default();
            assert!(judged.starts_with(says), "{directives}: {judged}");
            assert_eq!(judged.is_empty(), says.is_empty(), "{directives}: {judged}");
        }
    }
}
