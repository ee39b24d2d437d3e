//! Tells whether Kafka has a history of its own since the takeover.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::TakeoverError;
use crate::kafka_files::{hash, is_log_folder, is_segment, list};
use crate::metadata;
use ottla_kraft::METADATA_FOLDER;
use ottla_metadata::{Image, MetadataRecord};
use ottla_storage::Disk;

/// Sums of Kafka's files. A copy of the volume has the same, as it would not by the times of the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// Of the names and lengths of the logs' segments.
    logs: u64,
    /// The same for the metadata log.
    metadata_log: u64,
    /// Of the topics, configurations, rules and users in the metadata.
    metadata: u64,
}

impl Fingerprint {
    /// `image` is what was read from this directory, if it has metadata.
    pub fn of(
        disk: &dyn Disk,
        directory: &Path,
        image: Option<&Image>,
    ) -> Result<Fingerprint, TakeoverError> {
        let mut sums = Fingerprint { metadata: image.map_or(0, digest), ..Fingerprint::default() };
        for folder in list(disk, directory)?.iter().filter(|entry| is_log_folder(entry)) {
            let is_metadata = folder.name == METADATA_FOLDER;
            let sum = if is_metadata { &mut sums.metadata_log } else { &mut sums.logs };
            for file in
                list(disk, &directory.join(&folder.name))?.iter().filter(|it| is_segment(it))
            {
                *sum = hash(*sum, format!("{}/{} {}\n", folder.name, file.name, file.size_bytes));
            }
        }
        Ok(sums)
    }

    /// True if nothing has happened in Kafka that anybody would miss.
    pub fn still_fits(&self, disk: &dyn Disk, directory: &Path) -> Result<bool, TakeoverError> {
        let now = Self::of(disk, directory, None)?;
        if now.logs != self.logs || now.metadata_log == self.metadata_log {
            return Ok(now.logs == self.logs);
        }
        // A Kafka that is started beside Ottla elects a controller before it meets the lock, and ends.
        match metadata::read(disk, directory) {
            Ok(read) => Ok(read.map_or(0, |it| digest(&it.metadata.image)) == self.metadata),
            Err(TakeoverError::Metadata { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Sums up what people set, in its stored form, which no release changes.
fn digest(image: &Image) -> u64 {
    let is_set = |record: &MetadataRecord| {
        matches!(
            record,
            MetadataRecord::Topic { .. }
                | MetadataRecord::Config { .. }
                | MetadataRecord::Access(_)
        )
    };
    let records = image.to_records().into_iter().filter(is_set);
    records.fold(0, |sum, record| hash(sum, record.encode().unwrap_or_default()))
}
