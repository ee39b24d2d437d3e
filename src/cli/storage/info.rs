//! `storage info`: whose a node's directories are, in the words of Kafka's tool.

use std::path::Path;

use serde_json::{Value, json};

use crate::storage::node::directories;
use ottla_config::BrokerConfig;
use ottla_log::MetaProperties;
use ottla_node::bootstrap_file::BootstrapFile;
use ottla_storage::FileDisk;
use ottla_takeover::{Identity, TakeoverError, own_root};
use ottla_types::DirectoryId;

/// What was found in the directories.
#[derive(Debug, Default)]
pub(super) struct Info {
    found: Vec<String>,
    /// The first directory that names its owner.
    meta: Option<MetaProperties>,
    pub problems: Vec<String>,
    /// The fields of Kafka's line `Found metadata`.
    fields: Vec<String>,
    cluster_id: Option<String>,
}

impl Info {
    pub fn of(config: &BrokerConfig) -> Info {
        let mut info = Info::default();
        let metadata = &config.metadata_log_dir;
        let root = own_root(&FileDisk, metadata).unwrap_or_else(|_| metadata.clone());
        let file = BootstrapFile::read(&FileDisk, &root).unwrap_or_else(|why| {
            info.problems.push(why);
            None
        });
        let mut paths = directories(config);
        paths.sort();
        for path in paths {
            let problem = info.look_at(&path, file.is_some()).err();
            info.problems.extend(problem);
        }
        if file.is_some() || info.meta.is_some() {
            let meta = info.meta.as_ref();
            let cluster_id = meta.and_then(|it| it.cluster_id.clone());
            info.cluster_id = cluster_id.or(file.and_then(|file| file.cluster_id));
            info.fields.extend(info.cluster_id.as_ref().map(|id| format!("cluster.id={id}")));
            let directory_id = meta.map(|it| it.directory_id).filter(|id| *id != DirectoryId::ZERO);
            info.fields.extend(directory_id.map(|id| format!("directory.id={id}")));
            let node_id = meta.map_or(config.node_id, |it| it.node_id);
            info.fields.push(format!("node.id={node_id}, version=1"));
        }
        info
    }

    /// Returns the directory's problem, if it has one. It names no owner before the first start.
    fn look_at(&mut self, path: &Path, is_formatted: bool) -> Result<(), String> {
        let shown = path.display();
        if !path.is_dir() {
            let what = if path.exists() { "is not a directory" } else { "does not exist" };
            return Err(format!("{shown} {what}"));
        }
        self.found.push(shown.to_string());
        let Some(meta) = read_owner(path)? else {
            return if is_formatted { Ok(()) } else { Err(format!("{shown} is not formatted.")) };
        };
        let first = self.meta.get_or_insert_with(|| meta.clone());
        if first.cluster_id.as_ref().zip(meta.cluster_id.as_ref()).is_some_and(|(a, b)| a != b) {
            return Err("Mismatched cluster IDs between storage directories.".to_owned());
        }
        if first.node_id != meta.node_id {
            return Err("Mismatched node IDs between storage directories.".to_owned());
        }
        first.cluster_id = first.cluster_id.take().or(meta.cluster_id);
        Ok(())
    }

    pub fn to_json(&self) -> Value {
        let meta = self.meta.as_ref();
        json!({
            "cluster_id": self.cluster_id, "node_id": meta.map(|it| it.node_id), "directory_id": meta.map(|it| it.directory_id.to_string()),
            "directories": self.found, "problems": self.problems,
        })
    }

    pub fn text(&self) -> String {
        let mut text = list(["log directory", "log directories"], &self.found);
        if !self.fields.is_empty() {
            text += &format!("Found metadata: {{{}}}\n\n", self.fields.join(", "));
        }
        text + &list(["problem", "problems"], &self.problems)
    }
}

/// Reads `meta.properties`. Kafka's has no directory id before 3.7.
fn read_owner(path: &Path) -> Result<Option<MetaProperties>, String> {
    match own_root(&FileDisk, path) {
        Ok(root) => MetaProperties::read(&FileDisk, &root).map_err(|error| error.to_string()),
        Err(TakeoverError::StillKafkas(_)) => {
            let identity = Identity::read(&FileDisk, path).map_err(|error| error.to_string())?;
            Ok(identity.map(|identity| MetaProperties {
                node_id: identity.node_id,
                cluster_id: identity.cluster_id,
                former_cluster_id: None,
                directory_id: identity.directory_id.unwrap_or(DirectoryId::ZERO),
            }))
        }
        Err(error) => Err(error.to_string()),
    }
}

fn list([one, many]: [&str; 2], items: &[String]) -> String {
    match items {
        [] => String::new(),
        [item] => format!("Found {one}:\n  {item}\n\n"),
        _ => format!("Found {many}:\n  {}\n\n", items.join("\n  ")),
    }
}
