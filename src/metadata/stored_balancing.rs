//! The stored form of what the cluster remembers of balancing itself.

use crate::stored_messages::{RecordError, StoredBalancing, StoredMove, StoredRegistered, unknown};
use crate::{Balancing, Cause};
use ottla_protocol::{EncodeError, Message, Reader, Writer};
use ottla_types::{BrokerEpoch, NodeId, PartitionId, TopicId, TopicIdPartition};

pub(super) fn store(balancing: &Balancing, w: &mut Writer) -> Result<(), EncodeError> {
    let Balancing { by_default, is_spreading, moves, stopped_among, left_alone, too_many_away } =
        balancing;
    let moves = moves.iter().map(|(place, cause)| {
        let (cause, node) = cause.to_parts();
        StoredMove {
            topic_id: place.topic_id.0,
            partition: place.partition.0,
            cause,
            cause_node: node.0,
        }
    });
    let left_alone = left_alone
        .iter()
        .map(|(node, epoch)| StoredRegistered { node_id: node.0, broker_epoch: epoch.0 });
    StoredBalancing {
        by_default: *by_default,
        is_spreading: *is_spreading,
        moves: moves.collect(),
        stopped_among: stopped_among.iter().map(|node| node.0).collect(),
        left_alone: left_alone.collect(),
        too_many_away: too_many_away.iter().map(|node| node.0).collect(),
    }
    .encode(w, 0)
}

pub(super) fn load(r: &mut Reader) -> Result<Balancing, RecordError> {
    let stored = StoredBalancing::decode(r, 0)?;
    let moves = stored.moves.into_iter().map(|it| {
        let cause = Cause::from_parts(it.cause, NodeId(it.cause_node));
        let cause = cause.ok_or_else(|| unknown("cause", i64::from(it.cause)))?;
        let place = TopicIdPartition {
            topic_id: TopicId(it.topic_id),
            partition: PartitionId(it.partition),
        };
        Ok::<_, RecordError>((place, cause))
    });
    let left_alone =
        stored.left_alone.into_iter().map(|it| (NodeId(it.node_id), BrokerEpoch(it.broker_epoch)));
    Ok(Balancing {
        by_default: stored.by_default,
        is_spreading: stored.is_spreading,
        moves: moves.collect::<Result<_, _>>()?,
        stopped_among: stored.stopped_among.into_iter().map(NodeId).collect(),
        left_alone: left_alone.collect(),
        too_many_away: stored.too_many_away.into_iter().map(NodeId).collect(),
    })
}
