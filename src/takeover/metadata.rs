//! Reads Kafka's metadata from a directory, in the form in which the controllers take it.

use std::path::{Path, PathBuf};

use bytes::Bytes;

use crate::error::TakeoverError;
use crate::kafka_files::list;
use ottla_config::LiveConfig;
use ottla_controller::{KafkaMetadata, KafkaPosition, KafkaVoter};
use ottla_kraft::{self as kraft, METADATA_FOLDER};
use ottla_log::to_kafka::KAFKAS_LEVEL;
use ottla_metadata::features::METADATA_VERSION;
use ottla_metadata::{ConfigResource, Image, MetadataRecord};
use ottla_net::HostPort;
use ottla_node::bootstrap_file::SaltedUser;
use ottla_storage::{Disk, OpenMode};
use ottla_types::DirectoryId;

/// The file in which `kafka-storage.sh format` leaves a cluster's first records, up to Kafka 4.3.
const BOOTSTRAP: &str = "bootstrap.checkpoint";
/// The snapshot in which later releases do.
const FIRST_SNAPSHOT: &str = "00000000000000000000-0000000000.checkpoint";

/// The metadata that a node brings.
#[derive(Debug)]
pub(super) struct Brought {
    pub metadata: KafkaMetadata,
    /// Kafka's name of its `metadata.version`; none in ZooKeeper's time.
    pub level: Option<String>,
    /// Sentences on what does not come along.
    pub notes: Vec<String>,
}

/// Reads the metadata in a directory; none if Kafka has never written any.
pub(super) fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Brought>, TakeoverError> {
    let folder = directory.join(METADATA_FOLDER);
    if !disk.try_exists(&folder).map_err(TakeoverError::io("read", &folder))? {
        return Ok(None);
    }
    let files = list(disk, &folder)?.into_iter().filter(|entry| !entry.is_dir);
    let files: Vec<(String, u64)> = files.map(|entry| (entry.name, entry.size_bytes)).collect();
    let is_history = |(name, size_bytes): &(String, u64)| match name.ends_with(".log") {
        true => *size_bytes > 0 || name.bytes().any(|byte| matches!(byte, b'1'..=b'9')),
        false => name.ends_with(".checkpoint") && name != FIRST_SNAPSHOT,
    };
    if !files.iter().any(is_history) {
        return Ok(None);
    }
    let read = read_files(disk, &folder, &files, |name| folder.join(name))?;
    let kraft::KafkaMetadata {
        position,
        voters,
        fixed_voters,
        features,
        mut image,
        mut left_behind,
    } = read;
    let fixed = |node_id| KafkaVoter { node_id, directory_id: None, address: None };
    left_behind.extend(drop_refused_values(&mut image));
    let metadata = KafkaMetadata {
        position: KafkaPosition { last_epoch: position.epoch, end: position.end },
        voters: match voters {
            Some(voters) => voters.into_iter().map(voter).collect(),
            None => fixed_voters.into_iter().map(fixed).collect(),
        },
        image,
    };
    let level = features.get(METADATA_VERSION).map(|level| kraft::level_name(*level));
    Ok(Some(Brought { metadata, level, notes: left_behind }))
}

/// Returns Kafka's `metadata.version` at the takeover, if the node knows it. `root` has Ottla's files of the
/// metadata directory.
pub fn kafkas_level(disk: &dyn Disk, directory: &Path, root: &Path) -> Option<i16> {
    let name = match disk.read(&root.join(KAFKAS_LEVEL)) {
        Ok(content) => String::from_utf8(content).ok()?,
        // Release 0.3.0 did not note it, but Kafka's files are still there.
        Err(_) if directory != root => read(disk, directory).ok()??.level?,
        Err(_) => return None,
    };
    kraft::level_of(name.trim())
}

/// Returns the users that `kafka-storage.sh format --add-scram` has left in a directory.
pub(super) fn formatted_users(
    disk: &dyn Disk,
    directory: &Path,
) -> Result<Vec<SaltedUser>, TakeoverError> {
    let paths = [directory.join(BOOTSTRAP), directory.join(METADATA_FOLDER).join(FIRST_SNAPSHOT)];
    let Some(path) = paths.iter().find(|path| disk.exists(path)) else { return Ok(Vec::new()) };
    let size_bytes = disk.open(path, OpenMode::Read).and_then(|file| file.size_bytes());
    let files = [(FIRST_SNAPSHOT.to_owned(), size_bytes.map_err(TakeoverError::io("read", path))?)];
    let image = read_files(disk, path, &files, |_| path.clone())?.image;
    let users = image.access.credentials.iter();
    Ok(users.map(|((name, mechanism), it)| SaltedUser::stored(name, *mechanism, it)).collect())
}

fn read_files(
    disk: &dyn Disk,
    shown: &Path,
    files: &[(String, u64)],
    path_of: impl Fn(&str) -> PathBuf,
) -> Result<kraft::KafkaMetadata, TakeoverError> {
    let read_at = |name: &str, position: u64, length: usize| {
        let file = disk.open(&path_of(name), OpenMode::Read);
        let read = file.and_then(|file| file.read_vec_at(length, position));
        read.map(Bytes::from).map_err(|error| error.to_string())
    };
    let read = kraft::read(files, read_at);
    read.map_err(|error| TakeoverError::Metadata { folder: shown.to_owned(), error })
}

fn voter(voter: kraft::Voter) -> KafkaVoter {
    let endpoint = voter.endpoints.first();
    KafkaVoter {
        node_id: voter.node_id,
        directory_id: Some(voter.directory).filter(|id| *id != DirectoryId::ZERO),
        address: endpoint.map(|endpoint| HostPort::new(&endpoint.host, endpoint.port)),
    }
}

/// Removes the brokers' values that could not be set here: they would make every later change of the
/// others fail. Returns a sentence for each, without the value, which may be a secret.
fn drop_refused_values(image: &mut Image) -> Vec<String> {
    let mut refused = Vec::new();
    for (resource, values) in image.configured() {
        let whose = match resource {
            ConfigResource::Broker(node) => format!("broker {node}"),
            ConfigResource::DefaultBroker => "all brokers".to_owned(),
            ConfigResource::Topic(_)
            | ConfigResource::Group(_)
            | ConfigResource::ClientMetrics(_) => continue,
        };
        let wrong = values.iter().filter(|(key, value)| !LiveConfig::may_set(resource, key, value));
        refused.extend(wrong.map(|(key, _)| (resource.clone(), key.clone(), whose.clone())));
    }
    let drop_one = |(resource, key, whose): (ConfigResource, String, String)| {
        let note = format!(
            "{key} of {whose} is left behind: Ottla does not take that value while it runs; \
             put it into server.properties if it is needed"
        );
        image.apply(&MetadataRecord::Config { resource, key, value: None }).ok().map(|()| note)
    };
    refused.into_iter().filter_map(drop_one).collect()
}
