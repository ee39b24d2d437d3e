//! Reads and judges all that a takeover needs, and changes nothing. Every refusal of Kafka's files
//! comes from here, but that for lack of room.

use std::path::{Path, PathBuf};

use crate::error::TakeoverError;
use crate::identity::Identity;
use crate::journal::{Journal, Stage, nested_root};
use crate::metadata::{self, Brought};
use crate::owner::{Owner, own_root};
use crate::{choice, summary, zookeeper};
use ottla_config::BrokerConfig;
use ottla_controller::has_metadata;
use ottla_kraft::METADATA_FOLDER;
use ottla_log::takeover::{KafkaDirectory, KafkaLog, survey};
use ottla_log::{CATALOG, META_PROPERTIES, MetaProperties, trace_of_kafka};
use ottla_metadata::Image;
use ottla_node::bootstrap_file::{BootstrapFile, SaltedUser};
use ottla_storage::Disk;
use ottla_types::text;

/// What a start has to take from Kafka's files.
pub(super) struct Plan {
    pub cluster_id: String,
    pub source: Source,
    /// The one with the metadata first, if it is among them.
    pub directories: Vec<Planned>,
    /// Sentences on what does not come along.
    pub notes: Vec<String>,
}

/// Where the node gets the cluster's metadata.
pub(super) enum Source {
    /// It brings Kafka's.
    Brought(Box<Brought>),
    /// From other nodes, or it has it already.
    Cluster,
    /// Kafka has only formatted the directories, with these users. The node is like a new one.
    Formatted(Vec<SaltedUser>),
}

/// A directory with Kafka's files.
pub(super) struct Planned {
    pub path: PathBuf,
    /// False if an earlier start has taken it over.
    pub is_due: bool,
    /// None for a `metadata.log.dir` that Kafka has not used, and then there are no `files` either.
    pub identity: Option<Identity>,
    pub files: Option<KafkaDirectory>,
}

/// True as long as the node needs Kafka's metadata, as it has none from Ottla's controllers. `home`
/// is its metadata directory, taken over.
pub(super) fn awaits_metadata(disk: &dyn Disk, home: &Path) -> Result<bool, TakeoverError> {
    let root = nested_root(home);
    let had_none = Journal::read(disk, home)?.is_some_and(|journal| journal.was_only_formatted);
    Ok(!had_none && !has_metadata(disk, &root).map_err(TakeoverError::io("read", &root))?)
}

impl Plan {
    /// None if the node needs nothing of Kafka's. `owners` begins with the metadata directory.
    pub fn make(
        config: &BrokerConfig,
        disk: &dyn Disk,
        owners: &[(PathBuf, Owner)],
    ) -> Result<Option<Plan>, TakeoverError> {
        let Some((home, home_owner)) = owners.first() else { return Ok(None) };
        let kafkas = owners.iter().find(|(_, owner)| *owner == Owner::Kafka).map(|(path, _)| path);
        let is_first = kafkas.is_some() && !has_run(disk, home, *home_owner);
        let is_waiting =
            *home_owner == Owner::TakenOver(Stage::Taken) && awaits_metadata(disk, home)?;
        if let Some(kafkas) = kafkas.filter(|_| is_first) {
            check_first(disk, kafkas, owners)?;
        } else if kafkas.is_none() && !is_waiting {
            return Ok(None);
        }
        let mut directories = Vec::new();
        for (path, owner) in owners {
            let is_due = is_first || *owner == Owner::Kafka;
            if is_due || (is_waiting && *owner == Owner::TakenOver(Stage::Taken)) {
                directories.push(Planned::read(disk, path, is_due)?);
            }
        }
        let cluster_id = cluster_id(config, &directories)?;
        let mut plan = Plan { cluster_id, source: Source::Cluster, directories, notes: Vec::new() };
        if is_first || is_waiting {
            plan.source = plan.read_source(config, disk)?;
        } else {
            plan.check_own_cluster(disk, home)?;
            // A root that is bound to a cluster would keep a new cluster from getting that id.
            if plan.logs().next().is_none() {
                plan.source = Source::Formatted(Vec::new());
            }
        }
        plan.drop_blank_directories(home)?;
        plan.choose_logs(config);
        Ok(Some(plan))
    }

    pub fn due(&self) -> impl Iterator<Item = &Planned> {
        self.directories.iter().filter(|directory| directory.is_due)
    }

    /// Describes the cluster and the logs that are due, for people.
    pub fn describe(&self) -> String {
        let cluster = format!("cluster {}", self.cluster_id);
        let logs = || self.due().flat_map(Planned::logs);
        let size = text::size(logs().map(KafkaLog::size_bytes).sum());
        let logs = format!("{} of {size} on this node", text::count(logs().count(), "log"));
        match &self.source {
            Source::Formatted(users) => format!(
                "{cluster}, which Kafka has only formatted, with {}",
                text::count(users.len(), "SCRAM user")
            ),
            Source::Cluster => format!("{cluster}: {logs}"),
            Source::Brought(brought) => {
                let position = brought.metadata.position;
                let state = brought.level.as_ref().map(|level| {
                    let (epoch, end) = (position.last_epoch, position.end);
                    format!(" (metadata.version {level}, epoch {epoch}, end offset {end})")
                });
                let metadata = summary::of_metadata(&brought.metadata.image);
                format!("{cluster}{}: {metadata}; {logs}", state.unwrap_or_default())
            }
        }
    }

    fn logs(&self) -> impl Iterator<Item = &KafkaLog> {
        self.directories.iter().flat_map(Planned::logs)
    }

    fn read_source(&self, config: &BrokerConfig, disk: &dyn Disk) -> Result<Source, TakeoverError> {
        let home = &config.metadata_log_dir;
        if let Some(brought) = metadata::read(disk, home)? {
            return Ok(Source::Brought(Box::new(brought)));
        }
        let has_folder = |path: &&PathBuf| disk.exists(&path.join(METADATA_FOLDER));
        let mut paths = self.directories.iter().map(|directory| &directory.path);
        if let Some(path) = paths.clone().filter(|path| *path != home).find(has_folder) {
            return Err(TakeoverError::MetadataElsewhere(path.clone()));
        }
        let mut identities = self.directories.iter().filter_map(|it| it.identity.as_ref());
        if identities.any(|it| it.began_with_zookeeper) && !paths.any(|path| has_folder(&path)) {
            let made = zookeeper::metadata(config, disk, &self.cluster_id, self.logs())?;
            return Ok(Source::Brought(Box::new(made)));
        }
        if self.logs().next().is_none() {
            return Ok(Source::Formatted(metadata::formatted_users(disk, home)?));
        }
        match config.is_alone() {
            true => Err(TakeoverError::NoMetadata(home.clone())),
            false => Ok(Source::Cluster),
        }
    }

    /// For a disk that comes later than the node's others.
    fn check_own_cluster(&self, disk: &dyn Disk, home: &Path) -> Result<(), TakeoverError> {
        let Some(late) = self.directories.first().map(|it| it.path.clone()) else { return Ok(()) };
        let root = own_root(disk, home)?;
        let own = MetaProperties::read(disk, &root);
        let own = own.map_err(|error| TakeoverError::Other(error.to_string()))?;
        let wished = BootstrapFile::read(disk, &root).map_err(TakeoverError::Other)?;
        match own.and_then(|own| own.cluster_id).or(wished.and_then(|file| file.cluster_id)) {
            Some(own) if own == self.cluster_id => Ok(()),
            Some(first_id) => Err(TakeoverError::TwoClusters {
                first: home.to_owned(),
                first_id,
                second: late,
                second_id: self.cluster_id.clone(),
            }),
            None => Err(TakeoverError::Mixed { kafkas: late, ours: home.to_owned() }),
        }
    }

    /// An empty data directory may be a disk that is not mounted, whose replicas would begin anew.
    /// Where Kafka has never run there are none, and it becomes an ordinary directory.
    fn drop_blank_directories(&mut self, home: &Path) -> Result<(), TakeoverError> {
        let is_blank = |it: &Planned| it.identity.is_none() && it.path != home;
        match self.directories.iter().find(|it| is_blank(it)) {
            Some(blank) if !matches!(self.source, Source::Formatted(_)) => {
                return Err(TakeoverError::Blank(blank.path.clone()));
            }
            Some(_) | None => self.directories.retain(|it| !is_blank(it)),
        }
        Ok(())
    }

    fn choose_logs(&mut self, config: &BrokerConfig) {
        let brought = match &self.source {
            Source::Brought(brought) => Some(brought),
            Source::Cluster | Source::Formatted(_) => None,
        };
        let mut directories: Vec<_> = (self.directories.iter_mut())
            .filter_map(|it| Some((it.files.as_mut()?, it.identity.as_ref()?.directory_id)))
            .collect();
        self.notes.extend(brought.into_iter().flat_map(|it| it.notes.clone()));
        let metadata = brought.map(|brought| &brought.metadata);
        self.notes.extend(choice::choose(config, metadata, &mut directories));
    }
}

impl Source {
    pub fn image(&self) -> Option<&Image> {
        match self {
            Source::Brought(brought) => Some(&brought.metadata.image),
            Source::Cluster | Source::Formatted(_) => None,
        }
    }
}

impl Planned {
    fn read(disk: &dyn Disk, path: &Path, is_due: bool) -> Result<Planned, TakeoverError> {
        let identity = Identity::read(disk, path)?;
        let has_files =
            disk.exists(&path.join(METADATA_FOLDER)) || trace_of_kafka(disk, path).is_some();
        if identity.is_none() && has_files {
            let path = path.join(META_PROPERTIES);
            return Err(TakeoverError::Identity { path, reason: "it is missing".to_owned() });
        }
        let files = identity.as_ref().map(|_| survey(disk, path)).transpose()?;
        Ok(Planned { path: path.to_owned(), is_due, identity, files })
    }

    fn logs(&self) -> impl Iterator<Item = &KafkaLog> {
        self.files.iter().flat_map(|files| &files.logs)
    }
}

/// True if Ottla may have written something there that counts.
fn has_run(disk: &dyn Disk, directory: &Path, owner: Owner) -> bool {
    match owner {
        Owner::Ottla => disk.exists(&directory.join(CATALOG)),
        Owner::Kafka => false,
        Owner::TakenOver(_) => true,
    }
}

/// Refuses to begin with Kafka's metadata beside what Ottla has written since.
fn check_first(
    disk: &dyn Disk,
    kafkas: &Path,
    owners: &[(PathBuf, Owner)],
) -> Result<(), TakeoverError> {
    for (path, owner) in owners {
        if has_run(disk, path, *owner) {
            return Err(TakeoverError::Mixed { kafkas: kafkas.to_owned(), ours: path.clone() });
        }
        // No crash leaves this: a node runs only after the journal is written.
        if disk.exists(&nested_root(path).join(METADATA_FOLDER)) {
            return Err(TakeoverError::Damaged { path: Journal::path(path), fault: "is missing" });
        }
    }
    Ok(())
}

/// Returns the cluster of the directories, if they are all this node's in that cluster.
fn cluster_id(config: &BrokerConfig, directories: &[Planned]) -> Result<String, TakeoverError> {
    let known: Vec<(&PathBuf, &Identity)> =
        directories.iter().filter_map(|it| Some((&it.path, it.identity.as_ref()?))).collect();
    let mut cluster: Option<(&PathBuf, &String)> = None;
    for (index, &(path, identity)) in known.iter().enumerate() {
        if let Some(((first, first_id), second_id)) = cluster.zip(identity.cluster_id.as_ref())
            && first_id != second_id
        {
            return Err(TakeoverError::TwoClusters {
                first: first.clone(),
                first_id: first_id.clone(),
                second: path.clone(),
                second_id: second_id.clone(),
            });
        }
        if identity.node_id != config.node_id {
            let (found, expected) = (identity.node_id, config.node_id);
            return Err(TakeoverError::OtherNode { path: path.clone(), found, expected });
        }
        let id = identity.directory_id;
        let mut earlier = known.iter().take(index);
        if let Some((twin, _)) = earlier.find(|(_, it)| id.is_some() && it.directory_id == id) {
            return Err(TakeoverError::SameDirectory((*twin).clone(), path.clone()));
        }
        cluster = cluster.or(identity.cluster_id.as_ref().map(|id| (path, id)));
    }
    match (cluster, known.first()) {
        (Some((_, id)), _) => Ok(id.clone()),
        (None, Some((path, _))) => Err(TakeoverError::NoClusterId((*path).clone())),
        (None, None) => Err(TakeoverError::Blank(config.metadata_log_dir.clone())),
    }
}
