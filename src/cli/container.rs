//! A node in the place of Kafka's container: what it sees of the container, and what it tells those who wait for it.

use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::bail;
use rustix::fs::{Access, access};
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};

use crate::output;
use ottla_config::BrokerConfig;
use ottla_config::kafka_environment::Container;
use ottla_storage::read_text;
use ottla_types::NodeId;

/// Returns the container of this process.
pub(super) fn this_one() -> Container<'static> {
    let variables =
        std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
    // Only Linux has the table, and only Linux has containers.
    let table = std::fs::read("/proc/self/mountinfo").unwrap_or_default();
    Container {
        variables: variables.collect(),
        read: &read_text,
        mount_points: mount_points(&String::from_utf8_lossy(&table)),
    }
}

/// Returns the fifth field of each line.
fn mount_points(table: &str) -> Vec<PathBuf> {
    let points = table.lines().filter_map(|line| line.split(' ').nth(4));
    points.map(|point| PathBuf::from(point.replace("\\040", " "))).collect()
}

/// Refuses data directories that this user may not write. Kafka's images run as other users than this one.
pub(super) fn check_writable(config: &BrokerConfig) -> anyhow::Result<()> {
    for directory in config.log_dirs.iter().chain([&config.metadata_log_dir]) {
        let Some(folder) = directory.ancestors().find(|folder| folder.exists()) else { continue };
        // A new volume's top may be open to all, with another user's logs inside.
        let inside = std::fs::read_dir(directory).into_iter().flatten().flatten();
        let inside = inside.filter(|it| it.file_name() != "lost+found").map(|it| it.path());
        let logs = inside.filter(|path| path.is_dir());
        for path in std::iter::once(folder.to_owned()).chain(logs) {
            match access(&path, Access::WRITE_OK) {
                Err(Errno::ACCESS) => bail!(foreign_folder(directory, &path)),
                Err(Errno::ROFS) => bail!(
                    "log directory {}: it is read-only; mount a volume there, without ':ro'",
                    directory.display()
                ),
                // The node tells a failed disk when it opens the directory.
                Ok(()) | Err(_) => {}
            }
        }
    }
    Ok(())
}

fn foreign_folder(directory: &Path, folder: &Path) -> String {
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    let owner =
        folder.metadata().map(|it| format!("{}:{}", it.uid(), it.gid())).unwrap_or_default();
    format!(
        "log directory {}: the container's user {user} may not write to {}, which belongs to {owner}; run the container \
         with --user {owner} (in compose, user: \"{owner}\"), or hand over the folder or volume that is mounted there: \
         docker run --rm --user 0 -v VOLUME:/data IMAGE chown -R {user}:{group} /data",
        directory.display(),
        folder.display()
    )
}

/// Prints the lines of Kafka's log that the modules of Testcontainers wait for.
pub(super) fn announce_readiness(node_id: NodeId) {
    let lines = format!(
        "Ottla is ready. Tests wait for these lines of Kafka's:\n\
         Creating new log file\n\
         [BrokerLifecycleManager id={node_id}] Transitioning from RECOVERY to RUNNING\n\
         [KafkaRaftServer nodeId={node_id}] Kafka Server started\n\
         [KafkaServer id={node_id}] started\n\
         Checking need to trigger auto leader balancing\n"
    );
    // If stdout is closed, nobody waits.
    let _ = output::stdout().write_all(lines.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_points_are_read_from_mountinfo() {
        let table = "612 560 0:52 / / rw,relatime master:1 - overlay overlay rw\n\
                     620 612 8:1 /volumes/a/_data /var/lib/kafka/my\\040data rw - ext4 /dev/sda1 rw\n";
        assert_eq!(mount_points(table), ["/", "/var/lib/kafka/my data"].map(PathBuf::from));
    }
}
