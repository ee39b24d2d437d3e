//! Finds the data directory: people mount their volume where their image kept its data.

use std::path::Path;

use super::container::Container;
use super::settings::Settings;
use crate::log_dirs::{self, LOG_DIRS};
use ottla_log::META_PROPERTIES;
use ottla_types::properties;

/// Where the images keep their data, or where people believe that they do.
const KAFKAS_DIRECTORIES: [&str; 5] = [
    "/var/lib/kafka/data",
    "/bitnami/kafka/data",
    "/kafka/data",
    "/tmp/kraft-combined-logs",
    "/tmp/kafka-logs",
];

/// The volume of Ottla's own image.
const OWN_DIRECTORY: &str = "/var/lib/ottla";

pub(super) fn fill_in(settings: &mut Settings<'_>) {
    let container = settings.container;
    let mounted = KAFKAS_DIRECTORIES.into_iter().find(|it| is_on_volume(container, Path::new(it)));
    let Some(listed) = settings.get(LOG_DIRS).or_else(|| settings.get("log.dir")) else {
        let holds_data = |it: &&str| container.has_file(Path::new(it).join(META_PROPERTIES));
        // wurstmeister's image names the folder after the host. A new one beside it would look as if the data were gone.
        let host = container.variables.get("HOSTNAME").and_then(|it| it.to_str());
        let of_host = host.map(|host| format!("/kafka/kafka-logs-{host}"));
        let mut known: Vec<&str> = KAFKAS_DIRECTORIES.to_vec();
        known.extend(of_host.as_deref());
        let found = known.into_iter().find(holds_data).or(mounted);
        return settings.fill_in(LOG_DIRS, found.unwrap_or(OWN_DIRECTORY));
    };
    let is_kept = log_dirs::split(&listed).iter().any(|it| is_on_volume(container, it));
    if let Some(mounted) = mounted.filter(|_| !is_kept) {
        settings.remark(format!(
            "the data lies in {listed} and ends with the container, although a volume is mounted for {mounted}; \
             set KAFKA_LOG_DIRS={mounted} to keep it"
        ));
    }
}

/// True if a directory lies on a volume. What is mounted on `/tmp` is scratch space for a container with a read-only root.
fn is_on_volume(container: &Container<'_>, directory: &Path) -> bool {
    let is_volume = |point: &Path| point != Path::new("/") && point != Path::new("/tmp");
    container.mount_points.iter().any(|point| is_volume(point) && directory.starts_with(point))
}

/// Returns the id of the node that has used the first data directory. With ZooKeeper a broker could be given its id.
pub(super) fn stored_node_id(settings: &Settings<'_>) -> Option<String> {
    let listed = settings.get(LOG_DIRS).or_else(|| settings.get("log.dir"))?;
    let file = log_dirs::split(&listed).first()?.join(META_PROPERTIES);
    let text = (settings.container.read)(&file).ok()?;
    let mut stored = properties::read(&text);
    stored.find(|it| it.key == "node.id" || it.key == "broker.id")?.value.ok()
}
