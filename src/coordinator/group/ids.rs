//! Ids of groups and members.

use crate::names::names;

names! {
    GroupId;
    /// A member's id: made by the coordinator in the classic protocol, and mostly by the client in
    /// the consumer protocol.
    MemberId;
    /// `group.instance.id`: the permanent name of a static member (KIP-345).
    InstanceId;
}
