//! The invariants that hold for every image, whatever came before. Tests and the simulation check
//! them.

use std::collections::{BTreeMap, BTreeSet};

use crate::features::{MIRROR_VERSION, MIRRORS_NEED, REMOTE_VERSION, first_unknown};
use crate::{Image, MirrorPhase, Partition, election};
use ottla_types::{NodeId, TopicPartition};

impl Image {
    /// Checks the image's invariants, which hold after every entry.
    ///
    /// # Errors
    /// The first broken invariant, in words.
    pub fn check(&self) -> Result<(), String> {
        if self.topics.len() != self.topic_names.len() {
            return Err("topics by name and by id differ in number".to_owned());
        }
        for (id, name) in &self.topic_names {
            if self.topics.get(name).is_none_or(|topic| topic.id != *id) {
                return Err(format!("topic id {id} leads to {name}, which has another"));
            }
        }
        for broker in self.brokers.values() {
            if broker.broker_epoch >= self.next_broker_epoch {
                return Err(format!("broker {} has an epoch not given yet", broker.node_id));
            }
        }
        self.check_features()?;
        self.check_mirrors()?;
        for (topic, index, partition) in self.partitions() {
            self.check_partition(partition).map_err(|fault| {
                let which = TopicPartition { topic: topic.name.clone(), partition: index };
                format!("{which}: {fault}: {partition:?}")
            })?;
        }
        Ok(())
    }

    /// Checks that every broker supports the features' levels, and that nothing is newer than its
    /// level.
    ///
    /// # Errors
    /// The first fault, in words.
    pub fn check_features(&self) -> Result<(), String> {
        for broker in self.brokers.values() {
            if let Some(unknown) = first_unknown(&broker.features, &self.features) {
                return Err(format!("broker {} {unknown}", broker.node_id));
            }
        }
        let level = self.metadata_level();
        match self.feature_level(MIRROR_VERSION) {
            0 if !self.mirrors.is_empty() => {
                return Err(format!("there are mirrors without {MIRROR_VERSION}"));
            }
            1.. if level < MIRRORS_NEED => {
                return Err(format!("{MIRROR_VERSION} is on at metadata level {level}"));
            }
            1 if self.mirrors.first_diverged().is_some() => {
                return Err(format!("there are halts at level 1 of {MIRROR_VERSION}"));
            }
            _ => {}
        }
        if self.feature_level(REMOTE_VERSION) == 0 && self.tiered_topics().next().is_some() {
            return Err(format!("there are tiered topics without {REMOTE_VERSION}"));
        }
        let early = self.lost_at(level);
        early.map_or(Ok(()), |early| Err(format!("at metadata level {level} there is {early}")))
    }

    fn check_mirrors(&self) -> Result<(), String> {
        let mut seals = BTreeMap::new();
        for (id, mirrored) in &self.mirrors.topics {
            let topic = self
                .topic_by_id(*id)
                .ok_or_else(|| format!("topic id {id} is gone, but mirrored"))?;
            let (name, source) = (&topic.name, &mirrored.source_cluster_id);
            if mirrored.is_read_only() && !self.mirrors.sources.contains_key(source) {
                return Err(format!("{name} is not promoted, and has no source"));
            }
            match &mirrored.phase {
                MirrorPhase::Sealing { seal, is_forced } => {
                    if *seals.entry(*seal).or_insert((source, *is_forced)) != (source, *is_forced) {
                        return Err(format!("{name} shares seal {seal} with another promotion"));
                    }
                }
                MirrorPhase::Promoted { ends } if ends.len() > topic.partitions.len() => {
                    return Err(format!("{name} has more mirrored ends than partitions"));
                }
                MirrorPhase::Mirroring | MirrorPhase::Promoted { .. } => {}
            }
        }
        Ok(())
    }

    fn check_partition(&self, partition: &Partition) -> Result<(), String> {
        let set = |nodes: &[NodeId]| nodes.iter().copied().collect::<BTreeSet<_>>();
        let replicas = set(&partition.replicas);
        let members = [&partition.isr, &partition.elr, &partition.last_known_elr];
        let rule = |holds: bool, fault: &str| if holds { Ok(()) } else { Err(fault.to_owned()) };
        rule(replicas.len() == partition.replicas.len(), "a replica is listed twice")?;
        rule(!replicas.is_empty(), "no replicas")?;
        rule(partition.directories.len() == replicas.len(), "not one directory for each replica")?;
        for nodes in members {
            rule(set(nodes).is_subset(&replicas), "a member is not a replica")?;
            rule(set(nodes).len() == nodes.len(), "a member is listed twice")?;
        }
        let total: usize = members.iter().map(|nodes| nodes.len()).sum();
        let union: BTreeSet<_> = members.into_iter().flatten().collect();
        rule(union.len() == total, "ISR, ELR and last known ELR overlap")?;
        rule(
            partition.leader.is_some() != partition.isr.is_empty(),
            "a leader without ISR, or an ISR without leader",
        )?;
        let leads = partition.leader.is_none_or(|leader| partition.in_isr(leader));
        rule(leads, "the leader is not in the ISR")?;
        let recovering = partition.recovery == crate::LeaderRecoveryState::Recovering;
        rule(
            !recovering || partition.isr.len() <= 1,
            "recovering with more than the leader in sync",
        )?;
        for &node in &partition.isr {
            rule(
                election::is_active_replica(self, partition, node),
                "a member of the ISR is fenced, stopping, or its directory is offline",
            )?;
        }
        Ok(())
    }
}
