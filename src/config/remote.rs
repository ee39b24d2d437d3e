//! The keys of tiered storage.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::review::Review;
use super::roles::Roles;
use super::topic_defaults;
use ottla_remote_store::{StoreSettings, StoreUrl};
use ottla_topic_config::validate_local_retention;

const URL: &str = "ottla.remote.storage.url";
const ENABLE: &str = "remote.log.storage.system.enable";
const PLUG_IN: &str = "remote.log.storage.manager.class.name";

/// The settings of tiered storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteConfig {
    /// `ottla.remote.storage.*`; none if tiered storage is off, or the node is no broker.
    pub store: Option<StoreSettings>,
    /// True if no URL is set, so that a store is the folder beside the data.
    pub is_default_store: bool,
    /// `remote.log.manager.task.interval.ms`
    pub task_interval: Duration,
    /// `remote.log.manager.task.retry.backoff.ms`
    pub retry_backoff: Duration,
    /// `remote.log.manager.task.retry.backoff.max.ms`
    pub retry_backoff_max: Duration,
    /// `remote.log.manager.copier.thread.pool.size`
    pub copies_at_once: usize,
    /// `remote.log.manager.copy.max.bytes.per.second`
    pub copy_bytes_per_second: u64,
    /// `remote.log.manager.fetch.max.bytes.per.second`
    pub fetch_bytes_per_second: u64,
    /// `remote.log.reader.threads`
    pub reads_at_once: usize,
    /// `remote.fetch.max.wait.ms`
    pub fetch_max_wait: Duration,
    /// `remote.list.offsets.request.timeout.ms`
    pub list_offsets_timeout: Duration,
    /// `follower.fetch.last.tiered.offset.enable`
    pub follower_starts_at_last_tiered: bool,
    /// `ottla.remote.cache.bytes`
    pub cache_bytes: u64,
    /// `ottla.remote.cache.dir`
    pub cache_dir: Option<PathBuf>,
    /// `ottla.remote.manifest.interval.ms`
    pub manifest_interval: Duration,
    /// `ottla.remote.manifest.credentials`
    pub manifest_has_credentials: bool,
    /// `ottla.remote.sweep.interval.ms`
    pub sweep_interval: Duration,
    /// `rlmm.config.remote.log.metadata.topic.num.partitions`
    pub metadata_partitions: i32,
    /// `rlmm.config.remote.log.metadata.topic.replication.factor`
    pub metadata_replication_factor: i16,
    /// `rlmm.config.remote.log.metadata.topic.min.isr`
    pub metadata_min_isr: i16,
}

pub(super) fn read(review: &mut Review<'_>, roles: Roles, first_log_dir: &Path) -> RemoteConfig {
    let url = if roles.is_broker { url(review, first_log_dir) } else { None };
    if url.is_some() {
        check_topic_defaults(review);
    }
    let values = review.values;
    let text = |key| values.explicit(key).map(str::to_owned);
    let path = |key| values.explicit(key).map(PathBuf::from);
    let path_style = "ottla.remote.storage.s3.path.style";
    RemoteConfig {
        store: url.map(|url| StoreSettings {
            url,
            region: text("ottla.remote.storage.s3.region"),
            endpoint: text("ottla.remote.storage.s3.endpoint"),
            path_style: values.explicit(path_style).map(|_| values.is_true(path_style)),
            credentials_file: path("ottla.remote.storage.s3.credentials.file"),
            ca_file: path("ottla.remote.storage.s3.ca.file"),
        }),
        is_default_store: values.explicit(URL).is_none(),
        task_interval: review.millis("remote.log.manager.task.interval.ms"),
        retry_backoff: review.millis("remote.log.manager.task.retry.backoff.ms"),
        retry_backoff_max: review.millis("remote.log.manager.task.retry.backoff.max.ms"),
        copies_at_once: review.number("remote.log.manager.copier.thread.pool.size"),
        copy_bytes_per_second: review.number("remote.log.manager.copy.max.bytes.per.second"),
        fetch_bytes_per_second: review.number("remote.log.manager.fetch.max.bytes.per.second"),
        reads_at_once: review.number("remote.log.reader.threads"),
        fetch_max_wait: review.millis("remote.fetch.max.wait.ms"),
        list_offsets_timeout: review.millis("remote.list.offsets.request.timeout.ms"),
        follower_starts_at_last_tiered: values.is_true("follower.fetch.last.tiered.offset.enable"),
        cache_bytes: review.number("ottla.remote.cache.bytes"),
        cache_dir: path("ottla.remote.cache.dir"),
        manifest_interval: review.millis("ottla.remote.manifest.interval.ms"),
        manifest_has_credentials: values.is_true("ottla.remote.manifest.credentials"),
        sweep_interval: review.millis("ottla.remote.sweep.interval.ms"),
        metadata_partitions: review.number("rlmm.config.remote.log.metadata.topic.num.partitions"),
        metadata_replication_factor: review
            .number("rlmm.config.remote.log.metadata.topic.replication.factor"),
        metadata_min_isr: review.number("rlmm.config.remote.log.metadata.topic.min.isr"),
    }
}

/// The broker's store; none if tiered storage is off.
fn url(review: &mut Review<'_>, first_log_dir: &Path) -> Option<StoreUrl> {
    let values = review.values;
    let is_enabled = values.explicit(ENABLE).map(|_| values.is_true(ENABLE));
    match (values.explicit(URL), is_enabled) {
        (Some(url), None | Some(true)) => StoreUrl::parse(url)
            .map_err(|why| review.unreadable(URL, [format!("{URL}: {why}")]))
            .ok(),
        (Some(_), Some(false)) => {
            review.remark(format!("{URL} is not used, because {ENABLE}=false"));
            None
        }
        // Whoever wrote this file wants the records in the plug-in's store, not on this machine.
        (None, Some(true)) if values.ignored.iter().any(|key| key == PLUG_IN) => {
            review.remark(format!(
                "tiered storage is off: {PLUG_IN} cannot be loaded, and none is needed; set \
                 {URL}=s3://bucket/prefix in its place"
            ));
            None
        }
        (None, Some(true)) => {
            let folder = folder_beside(first_log_dir);
            review.remark(format!(
                "tiered topics are kept in {}, which is for trying it out: no other broker can read \
                 them, and a container loses them unless that folder is on a volume; name a shared \
                 store with {URL}",
                folder.display()
            ));
            Some(StoreUrl::Folder(folder))
        }
        (None, None | Some(false)) => None,
    }
}

/// `/data-remote` for `/data`. Within the directory it would be lost with it, and Kafka would not start
/// there.
fn folder_beside(directory: &Path) -> PathBuf {
    let absolute = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    let mut name = absolute.components().as_path().as_os_str().to_owned();
    name.push("-remote");
    name.into()
}

/// Kafka refuses a default of local retention beyond that of the whole retention.
fn check_topic_defaults(review: &mut Review<'_>) {
    let defaults = topic_defaults::read(review.values);
    if let Err(why) = validate_local_retention(&BTreeMap::new(), &defaults) {
        let keys = [
            "log.local.retention.ms",
            "log.local.retention.bytes",
            "log.retention.ms",
            "log.retention.bytes",
        ];
        review.out_of_bounds(&keys, format!("{why} (as the default of topics)"));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use super::super::{BrokerConfig, ConfigError, LiveConfig};
    use super::*;
    use ottla_metadata::{ConfigResource, Image};

    const NODE: &str = "process.roles=broker\nnode.id=1\nlog.dirs=/data/,/more\n\
        controller.quorum.voters=9@z:9093\nlisteners=PLAINTEXT://a:9092\n\
        controller.listener.names=CONTROLLER\n";

    fn load(more: &str) -> Result<BrokerConfig, ConfigError> {
        BrokerConfig::load(&format!("{NODE}{}", more.replace(' ', "\n")), &[], |_| None)
    }

    #[test]
    fn store_is_the_url_or_a_folder_but_never_a_folder_in_a_plug_ins_place() {
        let plug_in = format!("{ENABLE}=true {PLUG_IN}=a.B rsm.config.storage.s3.bucket.name=c");
        for (more, store, remark) in [
            (String::new(), None, None),
            (format!("{URL}=s3://b/p"), Some("s3://b/p"), None),
            (format!("{URL}=s3://b/p {ENABLE}=false"), None, Some("is not used")),
            (format!("{ENABLE}=true"), Some("file:///data-remote"), Some("no other broker can")),
            (plug_in.clone(), None, Some("tiered storage is off")),
            (format!("{plug_in} {URL}=/shared"), Some("file:///shared"), None),
            // Release 0.2.0 started with any value.
            (format!("{ENABLE}=yes"), None, Some("the default is used")),
        ] {
            let config = load(&more).unwrap();
            let found = config.remote.store.map(|store| store.url.to_string());
            assert_eq!(found.as_deref(), store, "{more}");
            assert_eq!(config.remarks.len(), usize::from(remark.is_some()), "{more}");
            assert!(remark.is_none_or(|it| config.remarks[0].contains(it)), "{:?}", config.remarks);
        }
    }

    #[test]
    fn wrong_url_is_a_fault_that_does_not_quote_it() {
        let error = load(&format!("{URL}=s3://key:hidden@bucket")).unwrap_err().to_string();
        assert!(error.contains(URL) && !error.contains("hidden"), "{error}");
    }

    #[test]
    fn of_the_plug_ins_keys_only_those_of_the_topic_are_used() {
        let prefix = "rlmm.config.remote.log.metadata";
        let more = format!("{prefix}.topic.num.partitions=5 {prefix}.common.client.acks=all");
        let config = load(&more).unwrap();
        assert_eq!(config.remote.metadata_partitions, 5);
        assert_eq!(config.values.ignored, [format!("{prefix}.common.client.acks")]);
    }

    #[test]
    fn default_of_local_retention_beyond_the_whole_is_refused_only_with_a_store() {
        let set = BTreeMap::from([("log.local.retention.ms".to_owned(), "-1".to_owned())]);
        let judge = |more: &str| {
            let live = LiveConfig::new(Arc::new(load(more).unwrap()));
            live.judge(&Image::default(), &ConfigResource::DefaultBroker, &set)
        };
        assert_eq!(judge(""), Ok(()));
        assert!(judge(&format!("{URL}=s3://b")).unwrap_err().contains("must not be -1"));
    }
}
