//! A standby's ACLs, quotas, users and settings of groups are the source's, until the first promotion. What the source
//! lacks is removed here: an ACL that was revoked there must not be in force after a failover. What was here before
//! the source first reported its kind may have no other copy. It stays, as a problem for the operator to decide.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::driver::parts::{MirrorDriver, invalid};
use crate::driver::removals::Removals;
use crate::driver::rounds::SETTINGS_INTERVAL;
use crate::driver::sealing::Followed;
use crate::driver::source_view::{SourceView, within};
use crate::driver::words::sentence;
use ottla_client::ClientFailure;
use ottla_client::configs::{ConfigSource, Resource, ResourceType};
use ottla_config::BrokerConfig;
use ottla_config::security::principal_of;
use ottla_controller::machine::{AlterMirrors, ControllerRefusal};
use ottla_metadata::{
    Access, AccessRecord, ConfigResource, Image, Limit, MetadataRecord, Mirror, StandbyKind,
};
use ottla_net::client::ClientError;
use ottla_protocol::own::alter_mirrors::{AlterMirrorsResponse, MirrorEntry};
use ottla_security::acl::{AclFilter, Permission};
use ottla_security::quota::Quantity;
use ottla_types::ErrorCode;

/// The most changes in one command.
const CHANGES_AT_ONCE: usize = 5_000;
/// Kafka's DYNAMIC_GROUP_CONFIG.
const OF_GROUP: ConfigSource = ConfigSource(8);

type Settings = BTreeMap<String, String>;

impl MirrorDriver {
    /// Follows the source's access, for as long as this cluster is its standby.
    pub(super) async fn stand_by(&self, source: &Followed) {
        let (Ok(view), id) = (&source.view, &source.cluster_id) else { return };
        loop {
            let problem = self.follow_access(view, id).await.err();
            let problem = problem.map(|it| {
                format!("ACLs, quotas, users or settings of groups are not copied: {it}")
            });
            self.note(id, |findings| {
                if let Some(problem) =
                    problem.as_ref().filter(|_| problem != findings.standby_problem)
                {
                    tracing::warn!(source = id, "{problem}");
                }
                findings.standby_problem = problem;
            });
            let is_standby = |image: &Image| image.mirrors.is_standby_of(id);
            match is_standby(&self.metadata.image()) {
                true => tokio::time::sleep(SETTINGS_INTERVAL).await,
                false => _ = self.link.await_image(SETTINGS_INTERVAL, is_standby).await,
            }
        }
    }

    /// Makes one round, if this cluster is the source's standby.
    pub(super) async fn follow_access(&self, source: &SourceView, id: &str) -> Result<(), String> {
        if !self.metadata.image().mirrors.is_standby_of(id) {
            return Ok(());
        }
        // One look for both sides of the comparison: what the operator changes meanwhile must not be changed back.
        let here = Arc::clone(&self.metadata.image().access);
        let mut reported_kinds = BTreeSet::new();
        let mut wanted = rules_of(source, &here, &mut reported_kinds).await?;
        // A revoked ACL does not wait for the users.
        let users = self.take_users(source, &mut wanted, &mut reported_kinds).await;
        // Another cluster may have come to have the source's address.
        source.list(id).await?;
        let enforced = check_enforced(&self.metadata.image(), &wanted);
        let mut records = changes(&here, &wanted);
        let mut held = Removals::of_access(reported_kinds, &records);
        let requested = [StandbyKind::Acls, StandbyKind::Quotas].into_iter();
        self.admit(id, requested.chain(users.is_ok().then_some(StandbyKind::Users)), &mut held)
            .await?;
        records.retain(|it| !held.has_access(it));
        for some in records.chunks(CHANGES_AT_ONCE) {
            self.change_access(id, BTreeMap::new(), some.to_vec()).await?;
        }
        let groups = self.follow_group_settings(source, id, &mut held).await;
        held.refuse("; ").and(enforced).and(users).and(groups)
    }

    /// Lets the `requested` kinds follow that lose nothing, and ends that for those that the source has not reported.
    /// Leaves in `removals` what must stay: all that the source is not known to have revoked.
    async fn admit(
        &self,
        id: &str,
        requested: impl Iterator<Item = StandbyKind>,
        removals: &mut Removals,
    ) -> Result<(), String> {
        let (image, mut kinds) = (self.metadata.image(), BTreeMap::new());
        for kind in requested {
            let mut lacked = removals.by_kind.remove(&kind);
            let follows = image.mirrors.follows(id, kind);
            self.note(id, |findings| {
                if let Some((names, kept)) = lacked.as_mut().zip(findings.kept.remove(&kind)) {
                    names.retain(|it| kept.contains(it));
                }
                findings.kept.extend(lacked.clone().filter(|_| !follows).map(|it| (kind, it)));
            });
            match (follows, lacked) {
                (true, None) => _ = kinds.insert(kind, false),
                (false, Some(names)) if names.is_empty() => _ = kinds.insert(kind, true),
                (false, Some(names)) => _ = removals.by_kind.insert(kind, names),
                (true, Some(_)) | (false, None) => {}
            }
        }
        if kinds.is_empty() { Ok(()) } else { self.change_access(id, kinds, Vec::new()).await }
    }

    async fn change_access(
        &self,
        id: &str,
        kinds: BTreeMap<StandbyKind, bool>,
        records: Vec<AccessRecord>,
    ) -> Result<(), String> {
        let change =
            AlterMirrors::FollowAccess { source_cluster_id: id.to_owned(), kinds, records };
        self.submit(change, None).await.map_err(|it| it.message)
    }

    /// What this cluster would lose by a start of `mirror`. That `copies_access`, or adds groups to a standby. Fails if
    /// this cluster cannot be the standby.
    pub(super) async fn removed_by_standby(
        &self,
        source: &SourceView,
        mirror: &Mirror,
        copies_access: bool,
    ) -> Result<Removals, String> {
        let (image, id, mut removals) =
            (self.metadata.image(), &mirror.cluster_id, Removals::default());
        if copies_access {
            let mut reported_kinds = BTreeSet::new();
            let mut wanted = rules_of(source, &image.access, &mut reported_kinds).await?;
            self.take_users(source, &mut wanted, &mut reported_kinds).await?;
            check_enforced(&image, &wanted)?;
            removals = Removals::of_access(reported_kinds, &changes(&image.access, &wanted));
            removals.by_kind.retain(|kind, _| !image.mirrors.follows(id, *kind));
        }
        let is_standby = image.mirrors.is_standby_of(id);
        let only_new = !copies_access || image.mirrors.follows(id, StandbyKind::GroupConfigs);
        let known = image.mirrors.sources.get(id).filter(|_| only_new);
        let mut here = group_settings(&image);
        here.retain(|name, _| {
            mirror.groups.matches(name) && known.is_none_or(|it| !it.groups.matches(name))
        });
        if !here.is_empty()
            && (copies_access || is_standby)
            && let Some(changes) = group_changes(source, &here, |it| here.contains_key(it)).await?
        {
            removals.add_group_configs(changes.iter().map(GroupChange::removal));
        }
        Ok(removals)
    }

    /// Gives `wanted` the users of a source that tells them. Super users stay each cluster's own: the brokers log in
    /// as such.
    async fn take_users(
        &self,
        source: &SourceView,
        wanted: &mut Access,
        reported_kinds: &mut BTreeSet<StandbyKind>,
    ) -> Result<(), String> {
        if !source.tells_users().await? {
            return Ok(());
        }
        let listed = within("its users", source.cluster.describe_passwords(None)).await?;
        let reported = match listed.is_empty() {
            true => Vec::new(),
            false => within("its users' credentials", source.cluster.users_for_standby()).await?,
        };
        let (config, mut theirs) = (self.live.current(), BTreeMap::new());
        for MirrorEntry { value, .. } in reported {
            match MetadataRecord::decode(value).map_err(|it| it.to_string())? {
                MetadataRecord::Access(AccessRecord::Scram {
                    user,
                    mechanism,
                    credential: Some(it),
                }) => {
                    theirs.insert((user, mechanism), it);
                }
                _ => return Err("the source tells something else than its users".to_owned()),
            }
        }
        let reported = BTreeSet::from_iter(theirs.keys().map(|(user, _)| user.clone()));
        let stays = |user: &String| {
            is_own(&config, user) || (listed.contains_key(user) && !reported.contains(user))
        };
        let kept = wanted.credentials.clone().into_iter().filter(|((user, _), _)| stays(user));
        wanted.credentials =
            kept.chain(theirs.into_iter().filter(|((user, _), _)| !stays(user))).collect();
        reported_kinds.insert(StandbyKind::Users);
        Ok(())
    }

    /// Tells this cluster's users to its standby.
    ///
    /// # Errors
    /// Without an authorizer everybody could ask.
    pub fn users(&self) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        let (config, image) = (self.live.current(), self.metadata.image());
        if config.security.access.is_none() {
            return Err(invalid(
                "only a cluster with an authorizer gives them out: set authorizer.class.name there",
            ));
        }
        let mut users = Vec::new();
        for ((user, mechanism), credential) in
            image.access.credentials.iter().filter(|((it, _), _)| !is_own(&config, it))
        {
            let record = AccessRecord::Scram {
                user: user.clone(),
                mechanism: *mechanism,
                credential: Some(credential.clone()),
            };
            let value =
                MetadataRecord::Access(record).encode().map_err(|it| invalid(it.to_string()))?;
            users.push(MirrorEntry { name: user.into(), value });
        }
        Ok(AlterMirrorsResponse { users, ..Default::default() })
    }

    /// They say how a queue orders, delays and gives up its records.
    async fn follow_group_settings(
        &self,
        source: &SourceView,
        id: &str,
        held: &mut Removals,
    ) -> Result<(), String> {
        let (own, image) = (self.own_cluster()?, self.metadata.image());
        let Some(mirror) = image.mirrors.sources.get(id) else { return Ok(()) };
        let (here, mut refused) = (group_settings(&image), Vec::new());
        let changes = group_changes(source, &here, |name| mirror.groups.matches(name)).await?;
        if let Some(changes) = &changes {
            held.add_group_configs(changes.iter().map(GroupChange::removal));
        }
        self.admit(id, [StandbyKind::GroupConfigs].into_iter(), held).await?;
        for mut change in changes.unwrap_or_default() {
            change.removed.retain(|key| !held.has_group_config(&change.group.name, key));
            let is_needed = !change.set.is_empty() || !change.removed.is_empty();
            if is_needed && self.metadata.image().mirrors.is_standby_of(id) {
                let altered = own.alter_config(&change.group, &change.set, &change.removed).await;
                refused.extend(altered.err().map(|it| format!("{} ({it})", change.group.name)));
            }
        }
        sentence("this cluster refuses the settings of groups", refused, "").map_or(Ok(()), Err)
    }
}

/// What a forced promotion has to say about access. The source may be gone, so this is from the metadata alone.
pub(super) fn warnings_at_failover(image: &Image, id: &str) -> Vec<String> {
    let behind = StandbyKind::ALL.into_iter().filter(|it| !image.mirrors.follows(id, *it));
    let advice = "; see that nothing is in force here which was revoked there";
    let behind =
        sentence("these may differ from the source's", behind.map(StandbyKind::name), advice);
    behind.into_iter().chain(check_enforced(image, &image.access).err()).collect()
}

fn check_enforced(image: &Image, access: &Access) -> Result<(), String> {
    match image.broker_without_authorizer().filter(|_| !access.acls.is_empty()) {
        Some(broker) => Err(format!(
            "the source has ACLs, and broker {broker} here would not enforce them: set authorizer.class.name"
        )),
        None => Ok(()),
    }
}

/// What makes a group's settings those of the source.
struct GroupChange {
    group: Resource,
    set: Settings,
    removed: Vec<String>,
}

impl GroupChange {
    fn removal(&self) -> (&str, &[String]) {
        (&self.group.name, &self.removed)
    }
}

fn group_settings(image: &Image) -> BTreeMap<String, Settings> {
    let groups = image.configured().filter(|(it, _)| matches!(it, ConfigResource::Group(_)));
    groups.map(|(group, configs)| (group.name(), Settings::clone(configs))).collect()
}

/// None if the source cannot list its groups' settings.
async fn group_changes(
    source: &SourceView,
    here: &BTreeMap<String, Settings>,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Option<Vec<GroupChange>>, String> {
    let listing = async {
        match source.cluster.list_config_resources(ResourceType::Group).await {
            // Before Kafka 4.1.
            Err(ClientFailure::Connection(ClientError::UnsupportedVersion { .. })) => Ok(None),
            names => names.map(Some),
        }
    };
    let mut changes = Vec::new();
    let Some(names) = within("the groups with settings", listing).await? else {
        return Ok(None);
    };
    let mut names = BTreeSet::from_iter(names.iter().chain(here.keys()));
    names.retain(|name| is_wanted(name));
    for name in names {
        let group = Resource { resource_type: ResourceType::Group, name: name.clone() };
        let theirs =
            within("the settings of its groups", source.cluster.describe_config(&group)).await?;
        let theirs = theirs.into_iter().filter(|it| it.source == OF_GROUP);
        let mut set = Settings::from_iter(theirs.filter_map(|it| Some((it.name, it.value?))));
        let ours = here.get(name).cloned().unwrap_or_default();
        if set != ours {
            let removed = ours.keys().filter(|key| !set.contains_key(*key)).cloned().collect();
            set.retain(|key, value| ours.get(key) != Some(value));
            changes.push(GroupChange { group, set, removed });
        }
    }
    Ok(Some(changes))
}

/// This cluster's access, with the source's ACLs and quotas. Notes the kinds that it has reported.
async fn rules_of(
    source: &SourceView,
    here: &Access,
    reported_kinds: &mut BTreeSet<StandbyKind>,
) -> Result<Access, String> {
    let (cluster, mut wanted) = (&source.cluster, here.clone());
    let acls = async {
        match cluster.describe_acls(&AclFilter::default()).await {
            Err(failure) if failure.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
            acls => acls.map(Some),
        }
    };
    // A source without an authorizer says nothing about who may do what here.
    if let Some(acls) = within("its ACLs", acls).await? {
        wanted.acls = acls.into_iter().collect();
        reported_kinds.insert(StandbyKind::Acls);
    }
    reported_kinds.insert(StandbyKind::Quotas);
    wanted.quotas.clear();
    for (entity, quotas) in within("its quotas", cluster.describe_quotas(&[], false)).await? {
        for (name, limit) in quotas {
            let quantity =
                Quantity::for_entity(&name, &entity).ok().filter(|it| it.check(limit).is_ok());
            wanted.quotas.extend(quantity.map(|it| ((entity.clone(), it), Limit(limit))));
        }
    }
    Ok(wanted)
}

fn is_own(config: &BrokerConfig, user: &str) -> bool {
    let (security, principal) = (&config.security, format!("User:{user}"));
    let mut nodes =
        [&security.to_brokers, &security.to_controllers].into_iter().filter_map(principal_of);
    nodes.any(|it| it == principal)
        || security.access.as_ref().is_some_and(|it| it.super_users.contains(&principal))
}

/// The records that make `wanted` of `here`. They may take several entries, so what takes access away comes first.
fn changes(here: &Access, wanted: &Access) -> Vec<AccessRecord> {
    let removed = here.acls.iter().filter(|it| !wanted.acls.contains(*it)).map(|it| (it, false));
    let added = wanted.acls.iter().filter(|it| !here.acls.contains(*it)).map(|it| (it, true));
    let mut acls = Vec::from_iter(added.chain(removed));
    acls.sort_by_key(|(acl, is_there)| (acl.permission == Permission::Allow) == *is_there);
    let mut records = Vec::from_iter(
        acls.into_iter().map(|(acl, is_there)| AccessRecord::Acl { acl: acl.clone(), is_there }),
    );
    for key in BTreeSet::from_iter(here.quotas.keys().chain(wanted.quotas.keys())) {
        let limit = wanted.quotas.get(key).copied();
        if here.quotas.get(key).copied() != limit {
            records.push(AccessRecord::Quota { entity: key.0.clone(), quantity: key.1, limit });
        }
    }
    for key in BTreeSet::from_iter(here.credentials.keys().chain(wanted.credentials.keys())) {
        let credential = wanted.credentials.get(key);
        if here.credentials.get(key) != credential {
            records.push(AccessRecord::Scram {
                user: key.0.clone(),
                mechanism: key.1,
                credential: credential.cloned(),
            });
        }
    }
    records
}
