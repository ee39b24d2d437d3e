//! The file in the metadata directory that keeps a new cluster's id, users and feature levels until
//! the cluster has them.
//!
//! The id is only a wish, so it is not in `meta.properties`: that would bind the directory, and
//! nodes that were formatted with different ids would refuse each other.

use std::io;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};

use ottla_config::bootstrap::check_cluster_id;
use ottla_metadata::AccessRecord;
use ottla_security::sasl::scram_user::ScramUser;
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_storage::Disk;
use ottla_types::Random;

/// The file's name.
pub const BOOTSTRAP_FILE: &str = "ottla-bootstrap.json";

/// The file's content.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapFile {
    /// `--cluster-id` of `storage format`.
    pub cluster_id: Option<String>,
    /// `--add-scram` of `storage format`.
    pub formatted_users: Vec<SaltedUser>,
    /// `ottla.bootstrap.scram.users` at the last start before the node belonged to a cluster.
    pub configured_users: Vec<SaltedUser>,
    /// `--feature share.version=N` of `storage format`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share_version: Option<i16>,
    /// `--feature streams.version=N` of `storage format`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub streams_version: Option<i16>,
}

/// A user with the stored form of the password. Bytes are in base64.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaltedUser {
    name: String,
    mechanism: String,
    iterations: u32,
    salt: String,
    stored_key: String,
    server_key: String,
}

impl SaltedUser {
    /// Hashes a user's password, which takes some milliseconds.
    pub fn of(user: &ScramUser, random: &dyn Random) -> SaltedUser {
        Self::stored(&user.name, user.mechanism, &user.credential(random.uuid().as_bytes()))
    }

    /// Takes a password that is hashed already.
    pub fn stored(name: &str, mechanism: Mechanism, credential: &ScramCredential) -> SaltedUser {
        SaltedUser {
            name: name.to_owned(),
            mechanism: mechanism.name().to_owned(),
            iterations: credential.iterations,
            salt: BASE64.encode(&credential.salt),
            stored_key: BASE64.encode(&credential.stored_key),
            server_key: BASE64.encode(&credential.server_key),
        }
    }

    /// None if the file was damaged.
    fn record(&self) -> Option<AccessRecord> {
        let mechanism = Mechanism::from_name(&self.mechanism).ok();
        let mechanism = mechanism.filter(|it| it.scram_code().is_some())?;
        let credential = Some(ScramCredential {
            salt: BASE64.decode(&self.salt).ok()?,
            stored_key: BASE64.decode(&self.stored_key).ok()?,
            server_key: BASE64.decode(&self.server_key).ok()?,
            iterations: self.iterations,
        });
        Some(AccessRecord::Scram { user: self.name.clone(), mechanism, credential })
    }
}

impl BootstrapFile {
    /// Reads the file of a metadata directory; none if there is none.
    ///
    /// # Errors
    /// A sentence with the file's path and the mend.
    pub fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<BootstrapFile>, String> {
        let path = directory.join(BOOTSTRAP_FILE);
        if !disk.exists(&path) {
            return Ok(None);
        }
        // Older releases left it open.
        disk.make_private(&path);
        let shown = path.display();
        let content = disk.read(&path).map_err(|error| {
            format!("cannot read {shown}: {error}; format as the user who runs the node")
        })?;
        let file = serde_json::from_slice(&content).ok().filter(BootstrapFile::is_sound);
        file.map(Some).ok_or_else(|| {
            format!("{shown} is corrupt: remove it, and run `ottla storage format` again")
        })
    }

    fn is_sound(&self) -> bool {
        self.cluster_id.iter().all(|id| !id.is_empty() && check_cluster_id(id).is_ok())
            && self.users().all(|user| user.record().is_some())
    }

    /// Replaces the file, durably.
    ///
    /// # Errors
    /// A sentence with the file's path.
    pub fn write(&self, disk: &dyn Disk, directory: &Path) -> Result<(), String> {
        let path = directory.join(BOOTSTRAP_FILE);
        let content = serde_json::to_vec_pretty(self).map_err(io::Error::from);
        let written = content.and_then(|content| disk.write_private(&path, &content));
        written.map_err(|error| format!("cannot write {}: {error}", path.display()))
    }

    /// Removes the file, durably.
    pub fn remove(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
        disk.remove_file(&directory.join(BOOTSTRAP_FILE))?;
        disk.sync_dir(directory)
    }

    /// Returns the records that add the users. Of two for one user and mechanism the later counts.
    pub fn records(&self) -> Vec<AccessRecord> {
        self.users().filter_map(SaltedUser::record).collect()
    }

    fn users(&self) -> impl Iterator<Item = &SaltedUser> {
        self.configured_users.iter().chain(&self.formatted_users)
    }
}
