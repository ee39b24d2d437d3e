//! Points a configuration at data that an earlier build kept under a misread directory name.

use std::path::PathBuf;

use super::broker_config::BrokerConfig;
use super::log_dirs::{ALL, LOG_DIRS, escape, lies_at};
use super::origin::Origin;
use ottla_metadata::CORDONED_LOG_DIRS;

impl BrokerConfig {
    /// Uses data under a misread name, if there is any ([`lies_at`]). Returns a line about each
    /// such directory.
    pub fn use_misread_directories(&mut self) -> Vec<String> {
        let mut warnings: Vec<String> = Vec::new();
        let all = self.log_dirs.iter_mut().chain([&mut self.metadata_log_dir]);
        for directory in all.chain(&mut self.cordoned_log_dirs) {
            let found = lies_at(directory);
            if found != *directory {
                warnings.push(format!(
                    "the data of {} is used in {}, as an earlier build misread that name: stop the node and \
                     rename the directory to fix that",
                    directory.display(),
                    found.display()
                ));
                *directory = found;
            }
        }
        if !warnings.is_empty() {
            let list = |directories: &[PathBuf]| {
                let escaped = directories.iter().map(|it| escape(&it.display().to_string()));
                escaped.collect::<Vec<_>>().join(",")
            };
            let metadata = self.metadata_log_dir.display().to_string();
            self.values.replace(LOG_DIRS, &list(&self.log_dirs), Origin::Override);
            self.values.replace("metadata.log.dir", &metadata, Origin::Override);
            if self.values.explicit(CORDONED_LOG_DIRS).is_some_and(|it| it != ALL) {
                let cordoned = list(&self.cordoned_log_dirs);
                self.values.replace(CORDONED_LOG_DIRS, &cordoned, Origin::Override);
            }
        }
        warnings.sort_unstable();
        warnings.dedup();
        warnings
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_log::META_PROPERTIES;

    #[test]
    fn log_dir_misread_as_windows_1252_is_still_used() {
        let root = tempfile::tempdir().unwrap();
        let [right, misread] = ["Jürgen €/data", "JÃ¼rgen â‚¬/data"].map(|it| root.path().join(it));
        assert_eq!(lies_at(&right), right, "nothing is there");
        std::fs::create_dir_all(&misread).unwrap();
        std::fs::write(misread.join(META_PROPERTIES), "").unwrap();
        assert_eq!(lies_at(&right), misread);
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:9093\n\
             listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n\
             controller.listener.names=CONTROLLER\nlog.dirs={}\n",
            right.display()
        );
        let mut config = BrokerConfig::load(&text, &[], |_| None).unwrap();
        assert_eq!(config.use_misread_directories().len(), 1);
        assert_eq!(config.log_dirs, std::slice::from_ref(&misread));
        assert_eq!(config.metadata_log_dir, misread);
        assert_eq!(config.values.get("log.dirs"), misread.to_str());
        std::fs::create_dir_all(&right).unwrap();
        std::fs::write(right.join(META_PROPERTIES), "").unwrap();
        assert_eq!(lies_at(&right), right, "it holds data of its own");
    }
}
