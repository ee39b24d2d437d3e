//! What a source has besides topics and groups' offsets, and does not come along.

use crate::driver::source_view::{Listing, SourceView, within};
use crate::driver::words::sentence;
use ottla_client::configs::{DescribedConfig, Resource, ResourceType};
use ottla_client::{ClientFailure, Cluster};
use ottla_config::BrokerConfig;
use ottla_metadata::topic_name;
use ottla_security::acl::AclFilter;
use ottla_types::text::count;

/// Returns a sentence for each kind of thing. What the source does not tell is left out: most of these
/// questions are younger than Fetch 4, and a source without an authorizer refuses the one for ACLs.
pub(super) async fn of_cluster(
    source: &SourceView,
    listing: &Listing,
    here: &BrokerConfig,
    is_standby: bool,
) -> Vec<String> {
    let (cluster, every_acl) = (&source.cluster, AclFilter::default());
    let (acls, users, quotas, transactions, groups, settings) = tokio::join!(
        biased;
        within("its ACLs", cluster.describe_acls(&every_acl)),
        within("its users", cluster.describe_passwords(None)),
        within("its quotas", cluster.describe_quotas(&[], false)),
        within("its transactional ids", cluster.list_transactions(&[], None, None)),
        source.groups(),
        within("its settings", broker_settings(cluster)),
    );
    let counted = |number: usize, noun: &str, rest: &str| {
        (number > 0).then(|| format!("{}: {rest}", count(number, noun)))
    };
    let share_groups =
        groups.unwrap_or_default().into_iter().filter(|it| it.is_share() && !is_standby);
    let (acls, quotas) = (acls.ok().filter(|_| !is_standby), quotas.ok().filter(|_| !is_standby));
    let has_users = is_standby && source.tells_users().await == Ok(true);
    let users = users.ok().filter(|_| !has_users);
    // Every cluster has its own of Kafka's, and the other sentences say what they hold.
    let internal =
        listing.topics.keys().filter(|it| listing.is_internal(it) && !topic_name::is_internal(it));
    let sentences = [
        sentence("internal topics", internal, ""),
        counted(acls.map_or(0, |all| all.len()), "ACL", "add them here with 'ottla acls'"),
        counted(
            users.map_or(0, |all| all.len()),
            "SCRAM user",
            "set them here with 'ottla configs'; only a standby of Ottla 0.4 or later gets them",
        ),
        counted(quotas.map_or(0, |all| all.len()), "quota", "set them here with 'ottla configs'"),
        counted(
            transactions.map_or(0, |all| all.len()),
            "transactional id",
            "producers get theirs anew when they start here",
        ),
        sentence(
            "the settings of share groups, which only --standby copies",
            share_groups.map(|it| it.group_id),
            "",
        ),
        sentence(
            "settings of the source's brokers that clients may rely on",
            differences(&settings.unwrap_or_default(), here),
            "",
        ),
    ];
    sentences.into_iter().flatten().collect()
}

/// The settings of one of the cluster's brokers.
pub(super) async fn broker_settings(
    cluster: &Cluster,
) -> Result<Vec<DescribedConfig>, ClientFailure> {
    let brokers = cluster.live_brokers().await?;
    let Some(broker) = brokers.keys().next() else { return Ok(Vec::new()) };
    let resource = Resource { resource_type: ResourceType::Broker, name: broker.to_string() };
    cluster.describe_config(&resource).await
}

fn differences(at_source: &[DescribedConfig], here: &BrokerConfig) -> Vec<String> {
    let group = &here.groups.group;
    let relied_on = [
        ("auto.create.topics.enable", here.auto_create_topics.to_string()),
        ("num.partitions", here.num_partitions.to_string()),
        ("offset.metadata.max.bytes", group.offset_metadata_max_bytes.to_string()),
        ("offsets.retention.minutes", (group.offsets_retention.as_secs() / 60).to_string()),
    ];
    let differing = relied_on.into_iter().filter_map(|(key, here)| {
        let there = at_source.iter().find(|config| config.name == key)?.value.as_deref()?;
        (there != here).then(|| format!("{key}={there} (here {here})"))
    });
    differing.collect()
}
