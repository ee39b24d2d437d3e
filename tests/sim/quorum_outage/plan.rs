//! What happens in a run without a quorum, drawn from the seed.

use std::ops::Range;
use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use crate::mirror::plan::pick;

/// It begins after a fourth node has joined.
pub const OUTAGE: Range<Duration> = Duration::from_secs(4)..Duration::from_secs(11);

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
}

#[derive(Debug, Clone, Copy)]
pub struct OutagePlan {
    pub course: Course,
    /// True if [`PAIRS`] allows unclean elections.
    pub is_unclean: bool,
    pub has_other_faults: bool,
}

impl OutagePlan {
    pub fn of(seed: u64) -> OutagePlan {
        use Course::{
            BrokerRestarts, Calm, OutOfSyncReplicaIsLeft, QuorumReturnsBehindACut, Split,
        };
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x0a7e));
        let (behind, left) = (QuorumReturnsBehindACut, OutOfSyncReplicaIsLeft);
        let course = pick(random, &[Calm, BrokerRestarts, Split, behind, behind, left]);
        OutagePlan {
            course,
            is_unclean: course == left || random.below(2) == 0,
            has_other_faults: course != Calm && random.below(3) == 0,
        }
    }
}
