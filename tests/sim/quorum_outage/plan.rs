//! What happens in a run without a quorum, drawn from the seed.

use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use crate::mirror::plan::pick;

/// An outage begins after a fourth node has joined.
pub const START: Duration = Duration::from_secs(4);

/// Each of its partitions is on a node and the next one. Its records are not the checker's concern.
pub const PAIRS: &str = "_pairs";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Course {
    /// There is no quorum, and nothing else fails. So everything has to go on, and nothing may change afterwards.
    Calm,
    BrokerRestarts,
    /// A minority is cut off from the other nodes, but not from the clients.
    Split,
    QuorumReturnsBehindACut,
    /// A leader is cut off when its only follower is out of sync.
    OutOfSyncReplicaIsLeft,
    /// Of five brokers three are voters. Two of those are cut off from the rest, and keep the quorum.
    MostBrokersAreCutOff,
}

#[derive(Debug, Clone, Copy)]
pub struct OutagePlan {
    pub course: Course,
    /// True if [`PAIRS`] allows unclean elections.
    pub is_unclean: bool,
    pub has_other_faults: bool,
    pub changes_acls: bool,
    pub end: Duration,
}

impl OutagePlan {
    pub fn of(seed: u64) -> OutagePlan {
        use Course::{
            BrokerRestarts, Calm, MostBrokersAreCutOff, OutOfSyncReplicaIsLeft,
            QuorumReturnsBehindACut, Split,
        };
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x0a7e));
        let (behind, left) = (QuorumReturnsBehindACut, OutOfSyncReplicaIsLeft);
        let course = pick(
            random,
            &[Calm, BrokerRestarts, Split, behind, behind, left, MostBrokersAreCutOff],
        );
        OutagePlan {
            course,
            is_unclean: course == left || random.below(2) == 0,
            // Random faults take all five nodes for voters.
            has_other_faults: !matches!(course, Calm | MostBrokersAreCutOff)
                && random.below(3) == 0,
            // A broker stops if it misses the last change of the ACLs.
            changes_acls: course != Calm && random.below(3) == 0,
            // The shorter one still lets a quorum return, a successor begin, and the old leader's confirmations expire.
            end: START + Duration::from_secs(if random.below(32) == 0 { 30 } else { 8 }),
        }
    }
}
