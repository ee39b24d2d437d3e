//! Kafka's quorum: positions in its log, its voters, and the control records that name them.

use bytes::Bytes;

use crate::json::Json;
use crate::messages::{
    KRaftVersionRecord, LeaderChangeMessage, SnapshotFooterRecord, SnapshotHeaderRecord, VoterData,
    VoterEndpointData, VotersRecord,
};
use ottla_protocol::{EncodeError, Message, Writer};
use ottla_record::{ControlType, Record};
use ottla_types::{DirectoryId, LeaderEpoch, NodeId, Offset};

/// Where a log ends. Positions are ordered as Kafka's elections order logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The epoch of the last record.
    pub epoch: LeaderEpoch,
    /// One past the last record.
    pub end: Offset,
}

/// A voter of a dynamic quorum (KIP-853).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    pub node_id: NodeId,
    /// The `directory.id` of its metadata directory.
    pub directory: DirectoryId,
    pub endpoints: Vec<VoterEndpoint>,
}

/// A voter's address on one of its listeners.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterEndpoint {
    pub listener: String,
    pub host: String,
    pub port: u16,
}

impl Voter {
    pub(super) fn of(data: &VoterData) -> Self {
        let endpoints = data.endpoints.iter().map(|endpoint| VoterEndpoint {
            listener: String::from(&endpoint.name),
            host: String::from(&endpoint.host),
            port: endpoint.port,
        });
        Self {
            node_id: NodeId(data.voter_id),
            directory: DirectoryId(data.voter_directory_id),
            endpoints: endpoints.collect(),
        }
    }

    pub(super) fn data(&self) -> VoterData {
        let endpoints = self.endpoints.iter().map(|endpoint| VoterEndpointData {
            name: (&endpoint.listener).into(),
            host: (&endpoint.host).into(),
            port: endpoint.port,
        });
        let mut data = VoterData {
            voter_id: self.node_id.0,
            voter_directory_id: self.directory.0,
            endpoints: endpoints.collect(),
            ..VoterData::default()
        };
        data.k_raft_version_feature.max_supported_version = 1;
        data
    }
}

/// Each row has a type's number, its name in Kafka's tools, and its message, whose first field is
/// its version.
macro_rules! types {
    ($($number:literal $variant:ident($message:ident);)*) => {
        /// A control record of Kafka's quorum.
        #[derive(Debug, Clone, PartialEq)]
        pub(super) enum Control {
            $($variant($message),)*
        }

        impl Control {
            /// None for other types, which Kafka skips too. An error completes a sentence about the
            /// record.
            pub(super) fn decode(record: &Record) -> Result<Option<Self>, String> {
                let value = record.value.clone().unwrap_or_default();
                let version = value.first_chunk::<2>().map_or(0, |it| i16::from_be_bytes(*it));
                let kind = ControlType::of(record).map_err(|error| format!("is an {error}"))?;
                let control = match kind.number() {
                    $($number => $message::decode_all(value, version).map(Self::$variant),)*
                    _ => return Ok(None),
                };
                control.map(Some).map_err(|error| format!("cannot be read: {error}"))
            }

            /// Returns key and value.
            pub(super) fn encode(&self) -> Result<([u8; 4], Bytes), EncodeError> {
                let mut writer = Writer::new();
                let number = match self {
                    $(Self::$variant(message) => {
                        message.encode(&mut writer, message.version)?;
                        $number
                    })*
                };
                Ok(([0, 0, 0, number], writer.into_bytes()))
            }

            fn text(&self) -> String {
                let (name, json) = match self {
                    $(Self::$variant(it) => (stringify!($variant), it.json(it.version)),)*
                };
                // Kafka's tool has a colon behind this one alone.
                let colon = if matches!(self, Self::LeaderChange(_)) { ":" } else { "" };
                format!("{name}{colon} {json}")
            }
        }
    };
}

types! {
    2 LeaderChange(LeaderChangeMessage);
    3 SnapshotHeader(SnapshotHeaderRecord);
    4 SnapshotFooter(SnapshotFooterRecord);
    5 KRaftVersion(KRaftVersionRecord);
    6 KRaftVoters(VotersRecord);
}

/// A control record of Kafka's quorum as its type and its JSON; none if it is not one.
pub fn control_text(record: &Record) -> Option<String> {
    Control::decode(record).ok().flatten().map(|control| control.text())
}

/// The voters in the file `quorum-state`. Only that of a fixed quorum names them.
pub(super) fn voters_in_state_file(bytes: &[u8]) -> Option<Vec<NodeId>> {
    let state: serde_json::Value = serde_json::from_slice(bytes).ok()?;
    let voters = state.get("currentVoters")?.as_array()?.iter();
    voters.map(|voter| i32::try_from(voter.get("voterId")?.as_i64()?).ok().map(NodeId)).collect()
}
