//! Kafka's levels of `metadata.version`, and the first that has each thing.

/// The oldest level at which Kafka 4 runs: 3.3-IV3.
pub(super) const OLDEST: i16 = 7;
pub(super) const MIGRATION: i16 = 8;
pub(super) const SCRAM: i16 = 11;
pub(super) const TOKENS: i16 = 14;
pub(super) const DIRECTORIES: i16 = 17;
pub(super) const CONSUMER_GROUPS: i16 = 22;
pub(super) const ELIGIBLE_LEADERS: i16 = 23;
pub(super) const TRANSACTION_VERSIONS: i16 = 24;
pub(super) const TWO_PHASE_COMMIT: i16 = 27;
pub(super) const SHARE_GROUPS: i16 = 28;
pub(super) const STREAMS_GROUPS: i16 = 29;
pub(super) const CORDONS: i16 = 30;
pub(super) const DEAD_LETTERS: i16 = 31;
pub(super) const ADDRESS_RANGES: i16 = 32;
/// The newest level whose records are known here: 4.4-IV2.
pub(super) const NEWEST: i16 = 33;

/// The newest level that every Kafka 4 reads: 4.0-IV3.
pub const DEFAULT_LEVEL: i16 = 25;

/// The names, from [`OLDEST`] on.
const NAMES: [&str; 27] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2",
    "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0",
    "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
    "4.4-IV0", "4.4-IV1", "4.4-IV2",
];

/// The level of `share.version` with which Kafka begins a cluster at this level.
pub fn share_level(level: i16) -> i16 {
    i16::from(level >= SHARE_GROUPS) + i16::from(level >= DEAD_LETTERS)
}

/// The level of `streams.version` with which Kafka begins a cluster at this level.
pub fn streams_level(level: i16) -> i16 {
    i16::from(level >= STREAMS_GROUPS)
}

/// Kafka's name for a level, as `3.9-IV0`; its number if it has none.
pub fn level_name(level: i16) -> String {
    let found = (OLDEST..=NEWEST).zip(NAMES).find(|(number, _)| *number == level);
    found.map_or_else(|| level.to_string(), |(_, name)| name.to_owned())
}

/// The level with that name (`4.0-IV3`), or the last one of that release (`4.0`).
pub fn level_of(name: &str) -> Option<i16> {
    let is_meant = |known: &str| known == name || known.split("-IV").next() == Some(name);
    let levels = (OLDEST..=NEWEST).zip(NAMES);
    levels.filter(|(_, known)| is_meant(known)).map(|(level, _)| level).max()
}

/// The last level of each release, from [`DEFAULT_LEVEL`] on.
pub(super) fn of_releases() -> impl Iterator<Item = i16> {
    let levels = (OLDEST..=NEWEST).zip(NAMES).filter(|(level, _)| *level >= DEFAULT_LEVEL);
    let is_last =
        |(level, name): &(i16, &str)| name.split("-IV").next().and_then(level_of) == Some(*level);
    levels.filter(is_last).map(|(level, _)| level)
}
