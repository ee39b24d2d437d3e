//! `storage info`: whose a node's directories are, in the words of Kafka's tool.

use std::path::Path;

use crate::broker::BrokerConfig;
use crate::broker::start::bootstrap_file::BootstrapFile;
use crate::cli::storage::node::directories;
use crate::log::{CATALOG, MetaProperties, trace_of_kafka};
use crate::storage::{Disk, FileDisk};

/// What was found in the directories.
#[derive(Debug, Default)]
pub(super) struct Info {
    found: Vec<String>,
    /// The first directory that names its owner.
    meta: Option<MetaProperties>,
    pub problems: Vec<String>,
    /// The fields of Kafka's line `Found metadata`.
    fields: Vec<String>,
}

impl Info {
    pub fn of(config: &BrokerConfig) -> Info {
        let mut info = Info::default();
        let file = BootstrapFile::read(&FileDisk, &config.metadata_log_dir).unwrap_or_else(|why| {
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
            let cluster_id = cluster_id.or(file.and_then(|file| file.cluster_id));
            info.fields.extend(cluster_id.map(|id| format!("cluster.id={id}")));
            info.fields.extend(meta.map(|it| format!("directory.id={}", it.directory_id)));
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
        if !FileDisk.exists(&path.join(CATALOG)) && trace_of_kafka(&FileDisk, path).is_some() {
            return Err(format!(
                "{shown} was formatted by Kafka: name another directory in log.dirs."
            ));
        }
        let Some(meta) = MetaProperties::read(&FileDisk, path).map_err(|it| it.to_string())? else {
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

    pub fn text(&self) -> String {
        let mut text = list(["log directory", "log directories"], &self.found);
        if !self.fields.is_empty() {
            text += &format!("Found metadata: {{{}}}\n\n", self.fields.join(", "));
        }
        text + &list(["problem", "problems"], &self.problems)
    }
}

fn list([one, many]: [&str; 2], items: &[String]) -> String {
    match items {
        [] => String::new(),
        [item] => format!("Found {one}:\n  {item}\n\n"),
        _ => format!("Found {many}:\n  {}\n\n", items.join("\n  ")),
    }
}
