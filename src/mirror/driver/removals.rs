//! What only this cluster has, and a standby or a reversal would remove without saving it. It may be the only copy, so it
//! goes only if the operator agrees. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crate::driver::words::{MOST_ITEMS, sentence};
use ottla_metadata::{AccessRecord, StandbyKind};
use ottla_protocol::own::alter_mirrors::{AlterMirrorsRequest, REVERSE, REVERSE_STANDBY};

#[derive(Default)]
pub(super) struct Removals {
    /// The names, for each kind that the source has reported.
    pub by_kind: BTreeMap<StandbyKind, BTreeSet<String>>,
    /// The oldest offsets of partitions.
    pub records: Vec<String>,
}

/// The kind that a record changes, and the name of what it removes.
fn effect_of(record: &AccessRecord) -> Option<(StandbyKind, Option<String>)> {
    Some(match record {
        AccessRecord::Acl { acl, is_there } => {
            (StandbyKind::Acls, (!is_there).then(|| acl.to_string()))
        }
        AccessRecord::Scram { user, mechanism, credential } => (
            StandbyKind::Users,
            credential.is_none().then(|| format!("{user} ({})", mechanism.name())),
        ),
        AccessRecord::Quota { entity, quantity, limit } => {
            let parts = entity
                .parts()
                .map(|(kind, it)| format!("{kind} {}", it.name().unwrap_or("<default>")));
            let name = || format!("{} of {}", quantity.name(), Vec::from_iter(parts).join(" and "));
            (StandbyKind::Quotas, limit.is_none().then(name))
        }
        AccessRecord::Token { .. } | AccessRecord::Notice(_) => return None,
    })
}

fn name_of_config(group: &str, key: &str) -> String {
    format!("{key} of group {group}")
}

impl Removals {
    pub fn of_access(reported_kinds: BTreeSet<StandbyKind>, records: &[AccessRecord]) -> Self {
        let mut by_kind =
            BTreeMap::from_iter(reported_kinds.into_iter().map(|it| (it, BTreeSet::new())));
        for (kind, name) in records.iter().filter_map(effect_of) {
            by_kind.entry(kind).or_default().extend(name);
        }
        Self { by_kind, records: Vec::new() }
    }

    /// Takes each group with the keys that it loses.
    pub fn add_group_configs<'a>(&mut self, groups: impl Iterator<Item = (&'a str, &'a [String])>) {
        let names = self.by_kind.entry(StandbyKind::GroupConfigs).or_default();
        for (group, keys) in groups {
            names.extend(keys.iter().map(|key| name_of_config(group, key)));
        }
    }

    /// True if `record` removes one of them.
    pub fn has_access(&self, record: &AccessRecord) -> bool {
        matches!(effect_of(record), Some((kind, Some(name))) if self.has(kind, &name))
    }

    pub fn has_group_config(&self, group: &str, key: &str) -> bool {
        self.has(StandbyKind::GroupConfigs, &name_of_config(group, key))
    }

    fn has(&self, kind: StandbyKind, name: &str) -> bool {
        self.by_kind.get(&kind).is_some_and(|names| names.contains(name))
    }

    /// Fails if there are any.
    pub fn refuse(&self, separator: &str) -> Result<(), String> {
        let advice = "a standby has only what its source has: remove them here, or add them there. Super users \
                      may differ, and so may groups that --exclude-group names";
        self.refuse_with(advice, separator)
    }

    /// Fails if there are any that the request does not allow. Otherwise returns warnings that name them all.
    pub fn judge(&self, request: &AlterMirrorsRequest) -> Result<Vec<String>, String> {
        let advice = "this cluster may have their only copy, so nothing was changed. Copy those that you need, \
                      and give up the rest with --allow-removal. With --dry-run, that lists them all";
        match request.action {
            REVERSE | REVERSE_STANDBY if request.is_forced => {}
            REVERSE | REVERSE_STANDBY => self.refuse_with(advice, "\n")?,
            _ => self.refuse("\n")?,
        }
        let verb = if request.validate_only { "would remove" } else { "removing" };
        let mut warnings = Vec::new();
        for (title, names) in self.lists() {
            let title = format!("{verb} {title}");
            warnings.extend(names.chunks(MOST_ITEMS).filter_map(|some| sentence(&title, some, "")));
        }
        Ok(warnings)
    }

    fn refuse_with(&self, advice: &str, separator: &str) -> Result<(), String> {
        let sentences = self.lists().filter_map(|(title, names)| sentence(&title, names, ""));
        match Vec::from_iter(sentences).join(separator) {
            none if none.is_empty() => Ok(()),
            all => Err(format!("{all}{separator}{advice}")),
        }
    }

    /// One for each kind, so that many ACLs hide no user.
    fn lists(&self) -> impl Iterator<Item = (String, Vec<&String>)> {
        let of_kinds = self.by_kind.iter().map(|(kind, names)| {
            (format!("{} that the source lacks", kind.name()), Vec::from_iter(names))
        });
        let records =
            ("old records that the source has deleted".to_owned(), Vec::from_iter(&self.records));
        std::iter::once(records).chain(of_kinds)
    }
}
