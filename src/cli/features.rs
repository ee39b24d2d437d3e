//! `features`: `kafka-features.sh` by its flags and its output.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use anyhow::{anyhow, bail};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::connection::NodesArgs;
use crate::kafka_name;
use crate::output::{self, json_text};
use ottla_client::features::{Direction, Features};
use ottla_kraft as kraft;
use ottla_metadata::features::{
    self, KRAFT_LEVEL, KRAFT_VERSION, METADATA_VERSION, MIRROR_VERSION, MIRRORS_NEED,
    NEWEST_METADATA_LEVEL, SHARE_VERSION, STREAMS_VERSION, level_name, metadata_level,
    metadata_level_names,
};
use ottla_types::NodeId;

/// The client id that brokers see.
const CLIENT: &str = "ottla-features";

/// Show the features' levels, or raise them once every node runs the new release
#[derive(Debug, Clone, Args)]
pub struct FeaturesArgs {
    #[command(flatten)]
    nodes: NodesArgs,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// Show each feature's level, and the levels that a node knows
    Describe {
        /// The node to ask; otherwise any
        #[arg(long, value_name = "ID")]
        node_id: Option<i32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Raise features: what is new in a release is used from then on
    Upgrade(Levels),
    /// Lower features, so that nodes of an earlier release can work again
    Downgrade {
        #[command(flatten)]
        levels: Levels,
        /// Also where that loses something
        #[arg(long)]
        r#unsafe: bool,
    },
    /// Disable features
    Disable {
        /// A feature's name; may be given several times
        #[arg(long, value_name = "NAME", required = true)]
        feature: Vec<String>,
        /// Also where that loses something
        #[arg(long)]
        r#unsafe: bool,
        /// Only say whether it could be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Show the features' levels that belong to a release of Kafka
    VersionMapping {
        /// The release, such as 4.4; otherwise the newest that is known
        #[arg(long, value_name = "RELEASE")]
        release_version: Option<String>,
    },
    /// Show which other features a level needs
    FeatureDependencies {
        /// A feature and its level, as metadata.version=33; may be given several times
        #[arg(long, value_name = "FEATURE=LEVEL", required = true)]
        feature: Vec<String>,
    },
}

/// Which features go to which level.
#[derive(Debug, Clone, Args)]
struct Levels {
    /// All features but share.version and streams.version to the levels of that release of Kafka, such as 4.4
    #[arg(long, value_name = "RELEASE", conflicts_with_all = ["metadata", "feature"])]
    release_version: Option<String>,
    /// The level of metadata.version by Kafka's name, such as 4.4-IV0 or 4.4
    #[arg(long, value_name = "LEVEL")]
    metadata: Option<String>,
    /// A feature and its level, as metadata.version=33; may be given several times
    #[arg(long, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
    /// Only say whether it could be done
    #[arg(long)]
    dry_run: bool,
}

/// Runs the action, and reports the result for each feature.
pub(super) async fn run(args: FeaturesArgs) -> anyhow::Result<ExitCode> {
    let (levels, change) = match &args.action {
        Action::VersionMapping { release_version } => {
            return print(&mapping(release_version.as_deref())?);
        }
        Action::FeatureDependencies { feature } => return print(&dependencies(feature)?),
        Action::Describe { node_id, json } => {
            let (cluster, _) = args.nodes.connect(CLIENT).await?;
            let features = cluster.features(node_id.map(NodeId)).await?;
            return print(&if *json { json_text(&to_json(&features)) } else { table(&features) });
        }
        Action::Upgrade(levels) => (levels.named("upgrade")?, Change::upgrade(levels.dry_run)),
        Action::Downgrade { levels, r#unsafe } => {
            (levels.named("downgrade")?, Change::downgrade(*r#unsafe, levels.dry_run))
        }
        Action::Disable { feature, r#unsafe, dry_run } => {
            let levels = feature.iter().map(|name| (name.clone(), 0)).collect();
            let change = Change { word: "disable", ..Change::downgrade(*r#unsafe, *dry_run) };
            (levels, change)
        }
    };
    let (cluster, _) = args.nodes.connect(CLIENT).await?;
    let outcome = cluster.update_features(&levels, change.direction, change.dry_run).await;
    let failure = outcome.err().map(|failure| {
        // Without a response from the cluster, nothing is known about any feature.
        failure.code().map(|_| kafka_name::words_of(&failure)).ok_or(failure)
    });
    let why = failure.transpose()?;
    let code = print(&change.report(&levels, why.as_deref()))?;
    match why {
        None => Ok(code),
        Some(_) => bail!("{0} out of {0} operation(s) failed.", levels.len()),
    }
}

fn print(text: &str) -> anyhow::Result<ExitCode> {
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn to_json(features: &Features) -> Value {
    let all = features.all.iter().map(|(name, it)| {
        json!({
            "feature": name, "level": it.level, "level_name": level_name(name, it.level), "min_level": it.min, "max_level": it.max,
            "epoch": features.epoch,
        })
    });
    all.collect()
}

/// Formats the features as Kafka does.
fn table(features: &Features) -> String {
    let mut text = String::new();
    for (name, feature) in &features.all {
        let named = |level| level_name(name, level);
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "Feature: {name:<40}  SupportedMinVersion: {:<15}  SupportedMaxVersion: {:<15}  \
             FinalizedVersionLevel: {:<15}  Epoch: {}",
            named(feature.min),
            named(feature.max),
            named(feature.level),
            features.epoch
        );
    }
    text
}

/// A change of features.
#[derive(Debug, Clone, Copy)]
struct Change {
    word: &'static str,
    direction: Direction,
    dry_run: bool,
}

impl Change {
    fn upgrade(dry_run: bool) -> Change {
        Change { word: "upgrade", direction: Direction::Up, dry_run }
    }

    fn downgrade(is_unsafe: bool, dry_run: bool) -> Change {
        let direction = if is_unsafe { Direction::Down } else { Direction::SafelyDown };
        Change { word: "downgrade", direction, dry_run }
    }

    /// Formats a line for each feature. Either all were changed, or none, for the reason in `why`.
    fn report(self, levels: &BTreeMap<String, i16>, why: Option<&str>) -> String {
        let word = self.word;
        let line = |(name, level): (&String, &i16)| {
            let to = if word == "disable" { String::new() } else { format!(" to {level}") };
            match why {
                Some(why) if self.dry_run => format!("Can not {word} {name}{to}. {why}\n"),
                Some(why) => format!("Could not {word} {name}{to}. {why}\n"),
                None if self.dry_run => format!("{name} can be {word}d{to}.\n"),
                None => format!("{name} was {word}d{to}.\n"),
            }
        };
        levels.iter().map(line).collect()
    }
}

impl Levels {
    fn named(&self, what: &str) -> anyhow::Result<BTreeMap<String, i16>> {
        if let Some(release) = &self.release_version {
            return of_release(release);
        }
        let mut levels = BTreeMap::new();
        if let Some(name) = &self.metadata {
            levels.insert(
                METADATA_VERSION.to_owned(),
                metadata_level(name).ok_or_else(|| unknown(name))?,
            );
        }
        for text in &self.feature {
            let (name, level) = read(text)?;
            if levels.insert(name.clone(), level).is_some() {
                bail!("Feature {name} was specified more than once.");
            }
        }
        if levels.is_empty() {
            bail!(
                "You must specify at least one feature to {what}: --release-version 4.4, --metadata 4.4, or \
                 --feature metadata.version={NEWEST_METADATA_LEVEL}"
            );
        }
        Ok(levels)
    }
}

/// Reads `FEATURE=LEVEL`.
pub(super) fn read(text: &str) -> anyhow::Result<(String, i16)> {
    let Some((name, level)) = text.split_once('=') else {
        bail!("Can't parse feature=level string {text}: equals sign not found.");
    };
    let (name, level) = (name.trim(), level.trim());
    let number = level.parse().map_err(|_| {
        anyhow!("Can't parse feature=level string {text}: unable to parse {level} as a short.")
    })?;
    Ok((name.to_owned(), number))
}

fn unknown(release: &str) -> anyhow::Error {
    let known = metadata_level_names().collect::<Vec<_>>().join(", ");
    anyhow!("Unknown metadata.version '{release}'. Supported metadata.version are: {known}")
}

/// The levels that belong to a release of Kafka. Share groups and streams groups need no step, and a
/// stored level would keep out release 0.2.0: so theirs are not among them.
fn of_release(release: &str) -> anyhow::Result<BTreeMap<String, i16>> {
    let metadata = metadata_level(release).ok_or_else(|| unknown(release))?;
    let others = features::of_kafka().into_iter().map(|feature| (feature.name, feature.max));
    let mut levels: BTreeMap<String, i16> = others.collect();
    levels.insert(METADATA_VERSION.to_owned(), metadata);
    Ok(levels)
}

pub(super) fn mapping(release: Option<&str>) -> anyhow::Result<String> {
    let newest = level_name(METADATA_VERSION, NEWEST_METADATA_LEVEL);
    let mut levels = of_release(release.unwrap_or(&newest))?;
    let metadata = levels.remove(METADATA_VERSION).unwrap_or_default();
    levels.insert(SHARE_VERSION.to_owned(), kraft::share_level(metadata));
    levels.insert(STREAMS_VERSION.to_owned(), kraft::streams_level(metadata));
    levels.insert(KRAFT_VERSION.to_owned(), KRAFT_LEVEL);
    let mut text =
        format!("{METADATA_VERSION}={metadata} ({})\n", level_name(METADATA_VERSION, metadata));
    text.extend(levels.iter().map(|(name, level)| format!("{name}={level}\n")));
    Ok(text)
}

/// None of Kafka's features depends on another here.
pub(super) fn dependencies(features: &[String]) -> anyhow::Result<String> {
    let known = features::shown();
    let mut text = String::new();
    for feature in features {
        let (name, level) = read(feature)?;
        let Some(range) = known.iter().find(|feature| feature.name == name) else {
            bail!("Unknown feature: {name}");
        };
        if level < range.min || level > range.max {
            bail!("Unknown level {level} of {name}: {} to {} are known", range.min, range.max);
        }
        let called = match level_name(&name, level) {
            called if called == level.to_string() => String::new(),
            called => format!(" ({called})"),
        };
        text += &if name == MIRROR_VERSION && level > 0 {
            let needed = level_name(METADATA_VERSION, MIRRORS_NEED);
            format!("{name}={level} requires:\n    {METADATA_VERSION}={MIRRORS_NEED} ({needed})\n")
        } else {
            format!("{name}={level}{called} has no dependencies.\n")
        };
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_client::features::FeatureDescription;

    #[test]
    fn features_output_matches_kafka() {
        let described = FeatureDescription { min: 30, max: 33, level: 30 };
        let all = BTreeMap::from([(METADATA_VERSION.to_owned(), described)]);
        assert_eq!(
            table(&Features { all, epoch: 36 }),
            "Feature: metadata.version                          SupportedMinVersion: 4.3-IV0          \
             SupportedMaxVersion: 4.4-IV2          FinalizedVersionLevel: 4.3-IV0          Epoch: 36\n"
        );
        let levels = BTreeMap::from([("a".to_owned(), 2), ("b".to_owned(), 1)]);
        for (change, why, expected) in [
            (Change::upgrade(false), None, "a was upgraded to 2.\nb was upgraded to 1.\n"),
            (Change::upgrade(true), None, "a can be upgraded to 2.\nb can be upgraded to 1.\n"),
            (
                Change::downgrade(false, false),
                Some("No."),
                "Could not downgrade a to 2. No.\nCould not downgrade b to 1. No.\n",
            ),
            (
                Change { word: "disable", ..Change::downgrade(true, false) },
                None,
                "a was disabled.\nb was disabled.\n",
            ),
        ] {
            assert_eq!(change.report(&levels, why), expected);
        }
    }

    #[test]
    fn release_versions_and_feature_levels_are_parsed_or_refused() {
        let newest = "metadata.version=33 (4.4-IV2)\neligible.leader.replicas.version=1\n\
            group.version=1\nkraft.version=1\nshare.version=2\nstreams.version=1\ntransaction.version=2\n";
        assert_eq!(mapping(None).unwrap(), newest);
        assert_eq!(
            mapping(Some("4.3")).unwrap().lines().next(),
            Some("metadata.version=30 (4.3-IV0)")
        );
        assert!(mapping(Some("9.9")).unwrap_err().to_string().contains("are: 4.3-IV0, 4.4-IV0"));
        let says = |text: &str| read(text).unwrap_err().to_string();
        assert!(says("metadata.version").contains("equals sign not found"));
        assert!(says("metadata.version=x").contains("unable to parse x as a short"));
        let features = ["metadata.version=33".to_owned(), "group.version=1".to_owned()];
        assert_eq!(
            dependencies(&features).unwrap(),
            "metadata.version=33 (4.4-IV2) has no dependencies.\ngroup.version=1 has no dependencies.\n"
        );
        assert!(dependencies(&["nosuch=1".to_owned()]).is_err());
    }
}
