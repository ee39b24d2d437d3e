//! `storage format`: says what a new cluster begins with. No node needs it.
//!
//! Unlike Kafka's tool it leaves formatted directories alone without `--ignore-formatted` too, and
//! needs no id: scripts rely on release 0.2.0, whose `kafka-storage.sh format` never failed.

use std::fmt::Write;
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use clap::Args;

use crate::features;
use crate::storage::node::{NodeArgs, directories};
use ottla_config::BrokerConfig;
use ottla_config::bootstrap::check_cluster_id;
use ottla_log::MetaProperties;
use ottla_metadata::features::{
    METADATA_VERSION, NEWEST_METADATA_LEVEL, SHARE_VERSION, STREAMS_VERSION, level_name,
    level_until_stored, metadata_level,
};
use ottla_node::bootstrap_file::{BootstrapFile, SaltedUser};
use ottla_security::sasl::scram_user::{Backslash, ScramUser};
use ottla_storage::Disk;
use ottla_takeover::{Identity, TakeoverError, own_root};
use ottla_types::random::SystemRandom;

#[derive(Debug, Clone, Args)]
pub(super) struct FormatArgs {
    #[command(flatten)]
    pub node: NodeArgs,
    /// The id of the new cluster, the same on all nodes; otherwise cluster.id, or a random one
    #[arg(long, short = 't', value_name = "ID", allow_hyphen_values = true)]
    cluster_id: Option<String>,
    /// A first user, as 'SCRAM-SHA-256=[name=ada,password=secret]'; may be given several times
    ///
    /// Further fields are iterations, salt, and saltedpassword in the place of password; the last two in base64.
    #[arg(long, short = 'S', value_name = "USER")]
    add_scram: Vec<String>,
    /// As in Kafka; directories that are formatted already are left alone without it too
    #[arg(long, short = 'g')]
    ignore_formatted: bool,
    /// Without effect: a cluster begins with the newest levels that all its controllers know
    #[arg(long, short = 'r', value_name = "RELEASE")]
    release_version: Option<String>,
    /// The level of share.version or streams.version that a new cluster begins with; other features are without effect
    #[arg(long, short = 'f', value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
    /// Without effect: the configuration names the first voters
    #[arg(long, short = 's')]
    standalone: bool,
    /// Without effect, like --standalone
    #[arg(long, short = 'I', value_name = "CONTROLLERS")]
    initial_controllers: Option<String>,
    /// Without effect, like --standalone
    #[arg(long, short = 'N')]
    no_initial_controllers: bool,
}

/// What to tell the user.
#[derive(Debug, Default)]
pub(super) struct Formatted {
    /// Kafka's lines.
    pub output: String,
    /// Sentences about what had no effect.
    pub notes: Vec<String>,
}

/// The cluster that a directory is formatted for.
struct FormattedFor {
    cluster_id: Option<String>,
}

/// None if the metadata directory is not formatted. One of Kafka's is: a node takes it over.
fn formatted_for(disk: &dyn Disk, directory: &Path) -> anyhow::Result<Option<FormattedFor>> {
    let root = match own_root(disk, directory) {
        Ok(root) => root,
        Err(TakeoverError::StillKafkas(_) | TakeoverError::Interrupted(_)) => {
            // The start says what is wrong with the file.
            let identity = Identity::read(disk, directory).ok().flatten();
            return Ok(Some(FormattedFor { cluster_id: identity.and_then(|it| it.cluster_id) }));
        }
        Err(error) => return Err(error.into()),
    };
    let bound_to = MetaProperties::read(disk, &root)?.and_then(|meta| meta.cluster_id);
    let earlier = BootstrapFile::read(disk, &root).map_err(anyhow::Error::msg)?;
    let is_formatted = bound_to.is_some() || earlier.is_some() || root != directory;
    let cluster_id = bound_to.or(earlier.and_then(|earlier| earlier.cluster_id));
    Ok(is_formatted.then_some(FormattedFor { cluster_id }))
}

/// The feature of `FEATURE=LEVEL`.
fn name_in(feature: &str) -> &str {
    feature.split('=').next().unwrap_or_default().trim()
}

impl FormatArgs {
    /// True if the cluster would lack users if the command did nothing.
    pub fn adds_users(&self) -> bool {
        !self.add_scram.is_empty()
    }

    /// Formats the node's directories, unless they are formatted.
    pub fn format(&self, config: &BrokerConfig, disk: &dyn Disk) -> anyhow::Result<Formatted> {
        let (file, metadata) = (self.file()?, &config.metadata_log_dir);
        if let Some(FormattedFor { cluster_id }) = formatted_for(disk, metadata)? {
            return Ok(Formatted {
                output: "All of the log directories are already formatted.\n".to_owned(),
                notes: self.unchanged(&file, cluster_id.as_deref()),
            });
        }
        let (mut output, level) =
            (String::new(), level_name(METADATA_VERSION, NEWEST_METADATA_LEVEL));
        for path in directories(config) {
            let shown = path.display();
            disk.create_dir_all(&path)
                .with_context(|| format!("cannot make the directory {shown}"))?;
            let kind = if path == *metadata { self.metadata_kind() } else { "data" };
            writeln!(
                output,
                "Formatting {kind} directory {shown} with {METADATA_VERSION} {level}."
            )?;
        }
        file.write(disk, metadata).map_err(anyhow::Error::msg)?;
        Ok(Formatted { output, notes: self.without_effect(config) })
    }

    fn file(&self) -> anyhow::Result<BootstrapFile> {
        let cluster_id = self.cluster_id.as_deref().map(str::trim).filter(|id| !id.is_empty());
        if let Some(Err(why)) = cluster_id.map(check_cluster_id) {
            bail!("--cluster-id: {why}");
        }
        let mut formatted_users = Vec::new();
        for (text, number) in self.add_scram.iter().zip(1..) {
            let users = ScramUser::read_all(text, Backslash::Literal).map_err(|why| {
                anyhow!("--add-scram number {number}: {}", why.trim_start_matches("user 1: "))
            })?;
            if users.is_empty() {
                bail!("--add-scram number {number} is empty: name a user, or leave it out");
            }
            formatted_users.extend(users.iter().map(|user| SaltedUser::of(user, &SystemRandom)));
        }
        let cluster_id = cluster_id.map(str::to_owned);
        let (share_version, streams_version) =
            (self.level(SHARE_VERSION)?, self.level(STREAMS_VERSION)?);
        Ok(BootstrapFile {
            cluster_id,
            formatted_users,
            share_version,
            streams_version,
            ..BootstrapFile::default()
        })
    }

    fn level(&self, name: &str) -> anyhow::Result<Option<i16>> {
        let Some(text) = self.feature.iter().rfind(|it| name_in(it) == name) else {
            return Ok(None);
        };
        let (_, level) = features::read(text)?;
        let newest = level_until_stored(name).unwrap_or_default();
        if !(0..=newest).contains(&level) {
            bail!("--feature {text}: {name} has the levels 0 to {newest}");
        }
        Ok(Some(level))
    }

    /// Kafka's word for the metadata directory.
    fn metadata_kind(&self) -> &'static str {
        match self.standalone || self.initial_controllers.is_some() {
            true => "dynamic metadata voter",
            false => "metadata",
        }
    }

    /// Says what a second format has not done.
    fn unchanged(&self, wanted: &BootstrapFile, cluster_id: Option<&str>) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(wanted) = wanted.cluster_id.as_deref().filter(|id| Some(*id) != cluster_id) {
            let kept =
                cluster_id.map_or("without an id".to_owned(), |id| format!("for cluster {id}"));
            notes.push(format!("the directories stay formatted {kept}, not for {wanted}"));
        }
        if self.adds_users() && !self.ignore_formatted {
            let note = "--add-scram counts only at the first format; `ottla configs --alter --user \
                        NAME` adds a user to a running cluster";
            notes.push(note.to_owned());
        }
        notes
    }

    fn without_effect(&self, config: &BrokerConfig) -> Vec<String> {
        let is_alone = config.voters.len() + config.bootstrap_servers.len() == 1;
        let is_other = |release: &str| metadata_level(release) != Some(NEWEST_METADATA_LEVEL);
        let voters = "the first voters are those of controller.quorum.voters, or else all of \
                      controller.quorum.bootstrap.servers";
        let levels = "a cluster begins with the newest levels that all its controllers know; \
                      `ottla features` shows and changes them";
        let flags = [
            ("--standalone", self.standalone && !is_alone, voters),
            ("--initial-controllers", self.initial_controllers.is_some(), voters),
            ("--no-initial-controllers", self.no_initial_controllers, voters),
            ("--release-version", self.release_version.as_deref().is_some_and(is_other), levels),
            (
                "--feature",
                self.feature.iter().any(|it| level_until_stored(name_in(it)).is_none()),
                levels,
            ),
        ];
        let given = flags.into_iter().filter(|(_, is_given, _)| *is_given);
        given.map(|(flag, _, why)| format!("{flag} has no effect: {why}")).collect()
    }
}
