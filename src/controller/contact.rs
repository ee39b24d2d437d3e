//! This node's contact with the quorum, for people. Without a majority of the controllers nothing can be
//! decided. What a node knows of the cluster is then as old as its last contact.

use std::fmt;
use std::time::Duration;

use crate::handle::Controller;
use crate::peer::build::REVERSE_CONNECTIONS;
use crate::raft::types::{MemberNode, address};
use ottla_net::dns::LOOKUP_OF;
use ottla_net::transport::HostPort;
use ottla_types::{Monotonic, NodeId, TimestampMs};

/// A voter that has not answered for this time and two round trips does not answer.
const RESPONSE_TIME: Duration = Duration::from_secs(1);

/// A controller, as this node reaches it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    pub node_id: NodeId,
    pub address: HostPort,
    /// Time of its last answer; none if it answers now.
    pub silent_since: Option<TimestampMs>,
    /// Why this node cannot connect to it, if that is known.
    pub failure: Option<String>,
    /// True if it answers with a new metadata directory, which has no vote.
    pub has_new_disk: bool,
}

/// What this node lacks to hear the active controller. Its `Display` says so, and how to get it back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostContact {
    /// Time since a controller was heard that a majority answers.
    pub age: Duration,
    pub voters: Vec<Voter>,
    /// The address at which controllers look for this node.
    pub itself: HostPort,
    /// False for a broker that opens all connections itself.
    pub is_dialled: bool,
}

/// What the log has said about a loss of contact.
#[derive(Debug, Clone, Copy)]
pub(super) struct LoggedLoss {
    since: Monotonic,
    is_dns: bool,
}

impl fmt::Display for LostContact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, why) = (self.age.as_secs_f64(), self.reason());
        write!(f, "no active controller has been heard for {seconds:.1} s: {why}")
    }
}

impl LostContact {
    /// The voters that do not answer, with the times of their last answers.
    pub fn silent(&self) -> impl Iterator<Item = (&Voter, TimestampMs)> {
        self.voters.iter().filter_map(|voter| Some((voter, voter.silent_since?)))
    }

    /// True if too few voters answer for an election.
    pub fn lacks_majority(&self) -> bool {
        self.answering() <= self.voters.len() / 2
    }

    fn answering(&self) -> usize {
        self.voters.iter().filter(|it| it.silent_since.is_none() && !it.has_new_disk).count()
    }

    /// Says what is missing, without the age: that goes on.
    pub fn reason(&self) -> String {
        let (answer, all) = (self.answering(), self.voters.len());
        if self.lacks_majority() {
            let (verb, needed) = (if answer == 1 { "answers" } else { "answer" }, all / 2 + 1);
            let are = if needed == 1 { "is" } else { "are" };
            format!(
                "{answer} of {all} controllers {verb}, and {needed} {are} needed. {}",
                self.missing()
            )
        } else if self.is_dialled {
            format!(
                "{answer} of {all} controllers answer, but none reaches this node at {}. If that lasts, look \
                 for a firewall, an expired certificate, a stale name in DNS, or an address that they cannot use. \
                 After a restore of controllers, see their logs",
                self.itself
            )
        } else {
            let silent = self.silent_voters().map(|it| format!(". {it}")).unwrap_or_default();
            format!(
                "{answer} of {all} controllers answer, but none sends this broker metadata: see their logs{silent}"
            )
        }
    }

    fn silent_voters(&self) -> Option<String> {
        let silent = self.silent().map(|(Voter { node_id, address, failure, .. }, since)| {
            let failure = failure.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            format!("node {node_id} at {address} since {} UTC{failure}", since.time_of_day())
        });
        let silent: Vec<String> = silent.collect();
        (!silent.is_empty()).then(|| format!("Silent: {}", silent.join(", ")))
    }

    fn is_dns(&self) -> bool {
        self.silent().any(|(it, _)| it.failure.as_ref().is_some_and(|it| it.starts_with(LOOKUP_OF)))
    }

    /// Names the voters that are missing, and the remedy.
    fn missing(&self) -> String {
        let new = self.voters.iter().filter(|it| it.has_new_disk);
        let mut sentences: Vec<String> = new
            .map(|it| format!("Node {} runs on a new disk, which has no vote", it.node_id))
            .collect();
        let is_dns = self.is_dns();
        let cause = if is_dns { "DNS" } else { "the network to them" };
        sentences
            .extend(self.silent_voters().map(|it| format!("{it}. Start them, or repair {cause}")));
        if !is_dns {
            sentences.push(
                "If their disks are lost, see ottla metadata-quorum --unsafe-recover".to_owned(),
            );
        }
        sentences.join(". ")
    }
}

impl Controller {
    /// Returns the age of what this node knows of the cluster: the time since it was the active
    /// controller, or heard one that a majority of the controllers can have elected.
    pub fn metadata_age(&self) -> Duration {
        if self.is_active() {
            return Duration::ZERO;
        }
        let now = self.clock.monotonic();
        let mut answers: Vec<Monotonic> = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow();
            let membership = metrics.membership_config.membership();
            let voters = membership.voter_ids().filter_map(|voter| membership.get_node(&voter));
            voters.map(|voter| self.last_response(now, voter.node_id)).collect()
        };
        // A leader that has lost its majority may still send something.
        answers.sort_unstable_by(|one, other| other.cmp(one));
        let majority = answers.get(answers.len() / 2).map_or(Duration::ZERO, |at| now.since(*at));
        self.contacts.leaderless().max(majority)
    }

    /// Returns the same if it is longer than a session: then much may have changed since.
    pub fn old_metadata(&self) -> Option<Duration> {
        Some(self.metadata_age()).filter(|age| *age > self.leadership.session())
    }

    /// Returns what keeps controllers from their work, as far as this node sees it, in sentences.
    pub fn troubles(&self) -> Vec<String> {
        let now = self.clock.monotonic();
        let patience = RESPONSE_TIME + self.peers.round_trips.longest() * 2;
        let metrics = self.raft.metrics();
        let unreached = {
            let metrics = metrics.borrow();
            let membership = metrics.membership_config.membership();
            let voters = membership.voter_ids().filter_map(|voter| membership.get_node(&voter));
            let is_unreached = |voter: &&MemberNode| {
                let heard = self.vouching.lock().known(voter.node_id).map(|known| known.heard);
                heard.is_some_and(|at| now.since(at) < patience)
                    && now.since(self.last_response(now, voter.node_id)) > patience
            };
            let warnings = voters.filter(is_unreached).map(|voter| {
                format!(
                    "controller {} connects to node {}, which cannot connect to it at {}: look for a firewall, \
                     an expired certificate, or an address that others cannot use. It does not lead while no \
                     majority reaches it",
                    voter.node_id,
                    self.itself.node_id,
                    address(voter)
                )
            });
            warnings.collect::<Vec<_>>()
        };
        self.reason_without_leader().into_iter().chain(unreached).collect()
    }

    /// Says why this node has no active controller, once that has lasted.
    pub fn reason_without_leader(&self) -> Option<String> {
        self.reason_to_abstain()
            .or_else(|| Some(self.lost_contact()?.to_string()))
            .or_else(|| self.reason_not_joined())
    }

    /// A node that has not joined yet knows only the configured voters.
    fn reason_not_joined(&self) -> Option<String> {
        self.old_metadata()?;
        self.seeds.voters().iter().find_map(|voter| {
            let (node, failure) = (voter.node_id, self.pulse.failure(voter.node_id)?);
            Some(format!("cannot connect to controller {node} at {}: {failure}", address(voter)))
        })
    }

    /// Returns what is missing if this node has heard no active controller for longer than a session.
    /// Before it has joined a cluster, nothing is.
    pub fn lost_contact(&self) -> Option<LostContact> {
        let age = self.old_metadata()?;
        let (now, wall) = (self.clock.monotonic(), self.clock.wall());
        let patience = RESPONSE_TIME + self.peers.round_trips.longest() * 2;
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let membership = metrics.membership_config.membership();
        let voters = membership.voter_ids().filter_map(|id| Some((id, membership.get_node(&id)?)));
        let mut voters: Vec<Voter> = voters
            .map(|(id, voter)| {
                let silence = now.since(self.last_response(now, voter.node_id));
                let ago = i64::try_from(silence.as_millis()).unwrap_or(i64::MAX);
                let silent_since =
                    (silence > patience).then_some(TimestampMs(wall.0.saturating_sub(ago)));
                let directory = match voter.node_id == self.itself.node_id {
                    true => Some(self.directory_id()),
                    false => self.pulse.directory(voter.node_id),
                };
                Voter {
                    node_id: voter.node_id,
                    address: address(voter),
                    silent_since,
                    failure: self.pulse.failure(voter.node_id),
                    has_new_disk: directory.is_some_and(|it| it != id),
                }
            })
            .collect();
        voters.sort_by_key(|voter| voter.node_id);
        let itself = self.reached_at(&metrics);
        let mut builds = membership.voter_ids().filter_map(|id| self.peers.builds.met(id));
        let is_dialled =
            self.peers.is_controller || builds.any(|it| it.newest < REVERSE_CONNECTIONS);
        (!voters.is_empty()).then_some(LostContact { age, voters, itself, is_dialled })
    }

    /// Tells the log when contact is lost, when DNS turns out to be the cause, and when it is back.
    pub(super) fn watch_contact(&self, logged: &mut Option<LoggedLoss>) {
        match (self.lost_contact(), *logged) {
            (Some(lost), known) if known.is_none_or(|it| lost.is_dns() && !it.is_dns) => {
                let since = Monotonic(self.clock.monotonic().0.saturating_sub(lost.age));
                *logged = Some(LoggedLoss { since, is_dns: lost.is_dns() });
                tracing::warn!("{lost}. Meanwhile no leader, ISR or topic can change");
            }
            (None, Some(LoggedLoss { since, .. })) => {
                let lasted = self.clock.monotonic().since(since).as_secs_f64();
                tracing::info!("an active controller is heard again, after {lasted:.1} s");
                *logged = None;
            }
            (Some(_), _) | (None, None) => {}
        }
    }

    fn last_response(&self, now: Monotonic, voter: NodeId) -> Monotonic {
        match voter == self.itself.node_id {
            true => now,
            false => self.pulse.answered(voter).unwrap_or(self.contacts.began()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_contact_message_names_silent_controllers_and_the_remedy() {
        let voter = |id, silent_since: Option<i64>| Voter {
            node_id: NodeId(id),
            address: HostPort::new(format!("c{id}"), 9093),
            silent_since: silent_since.map(TimestampMs),
            failure: None,
            has_new_disk: false,
        };
        let lost = |voters| LostContact {
            age: Duration::from_millis(12_340),
            voters,
            itself: HostPort::new("c1".to_owned(), 9093),
            is_dialled: true,
        };
        let quorum = lost(vec![voter(1, None), voter(2, Some(1_500)), voter(3, Some(61_000))]);
        assert_eq!(
            quorum.to_string(),
            "no active controller has been heard for 12.3 s: 1 of 3 controllers answers, and 2 are needed. \
             Silent: node 2 at c2:9093 since 00:00:01.500 UTC, node 3 at c3:9093 since 00:01:01.000 UTC. \
             Start them, or repair the network to them. If their disks are lost, see ottla metadata-quorum \
             --unsafe-recover"
        );
        let unreached = lost(vec![voter(1, None), voter(2, None), voter(3, None)]).to_string();
        assert!(unreached.contains("none reaches this node at c1:9093"), "{unreached}");

        let failure = Some(format!("{LOOKUP_OF} c2 has no answer yet"));
        let by_dns = lost(vec![voter(1, None), Voter { failure, ..voter(2, Some(0)) }]).to_string();
        assert!(
            by_dns.ends_with("(the DNS lookup of c2 has no answer yet). Start them, or repair DNS"),
            "{by_dns}"
        );
        let new = Voter { has_new_disk: true, ..voter(2, None) };
        let by_disk = lost(vec![voter(1, None), new, voter(3, Some(0))]).to_string();
        assert!(
            by_disk.contains(
                "2 are needed. Node 2 runs on a new disk, which has no vote. Silent: node 3"
            ),
            "{by_disk}"
        );
    }
}
