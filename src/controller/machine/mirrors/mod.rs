//! Mirrors of other clusters. Brokers have looked at the source before they ask; here only what depends
//! on the metadata is checked. Commands may come late or twice, from a broker that no longer drives the
//! mirrors.
//!
//! - `sources`: mirrors are started and stopped
//! - `topics`: mirrored topics are created, and follow their source
//! - `standby`: access follows the source, and topics are reversed
//! - `halts`: their leaders report a divergence
//! - `promotion`: they are sealed, and then promoted or resumed

mod halts;
mod promotion;
mod sources;
mod standby;
mod topics;

use crate::machine::{AlterMirrors, Decision, Situation};

pub(super) fn alter(situation: &Situation<'_>, change: AlterMirrors) -> Decision {
    let image = situation.image;
    let groups = match change {
        AlterMirrors::Start { mirror, topics, validate_only } => {
            let groups = sources::start(situation, mirror, &topics, &[]);
            if validate_only { groups.map(|_| Vec::new()) } else { groups }
        }
        AlterMirrors::AddTopics { source_cluster_id, topics } => {
            sources::add_topics(situation, &source_cluster_id, &topics)
        }
        AlterMirrors::Follow { topics } => topics::follow(situation, topics),
        AlterMirrors::Seal { topics, is_forced, is_last } => {
            promotion::seal(image, &topics, is_forced, is_last)
        }
        AlterMirrors::Resume { seal, reason } => promotion::resume(image, seal, &reason),
        AlterMirrors::Promote { seal, ends } => promotion::promote(image, seal, &ends),
        AlterMirrors::Stop { source_cluster_id } => sources::stop(image, source_cluster_id),
        AlterMirrors::ReportDivergence { reports } => halts::report(situation, &reports),
        AlterMirrors::StartStandby(start) => standby::start(situation, start),
        AlterMirrors::FollowAccess { source_cluster_id, kinds, records } => {
            standby::follow_access(image, source_cluster_id, &kinds, records)
        }
        AlterMirrors::Truncate { partitions } => standby::truncate(image, &partitions),
    };
    Decision::of(groups)
}
