//! The kinds of Kafka's metadata records, and their frame: its version, the kind and the version of
//! the kind, as unsigned varints.

use bytes::Bytes;

use crate::json::Json;
use crate::messages;
use ottla_protocol::{DecodeError, EncodeError, Message, Reader, Writer};

const FRAME_VERSION: u32 = 1;

/// Each row has a kind's number, its name in Kafka's tools, its message and its newest version.
macro_rules! kinds {
    ($($number:literal $name:literal $variant:ident($message:ident) $newest:literal;)*) => {
        /// One of Kafka's metadata records.
        #[derive(Debug, Clone, PartialEq)]
        pub(super) enum KafkaRecord {
            $($variant(messages::$message),)*
        }

        impl KafkaRecord {
            /// None if the kind or its version is unknown.
            fn of_kind(kind: u32, version: i16, body: Bytes) -> Option<Result<Self, DecodeError>> {
                match (kind, version) {
                    $(($number, 0..=$newest) => {
                        Some(messages::$message::decode_all(body, version).map(Self::$variant))
                    })*
                    _ => None,
                }
            }

            pub(super) fn encode(&self, version: i16) -> Result<Bytes, EncodeError> {
                let mut writer = Writer::new();
                writer.unsigned_varint(FRAME_VERSION);
                match self {
                    $(Self::$variant(message) => {
                        writer.unsigned_varint($number);
                        writer.unsigned_varint(u32::from(version.unsigned_abs()));
                        message.encode(&mut writer, version)?;
                    })*
                }
                Ok(writer.into_bytes())
            }

            fn json(&self, version: i16) -> String {
                let (name, data) = match self {
                    $(Self::$variant(message) => ($name, message.json(version)),)*
                };
                format!(r#"{{"type":"{name}","version":{version},"data":{data}}}"#)
            }
        }
    };
}

kinds! {
    0 "REGISTER_BROKER_RECORD" RegisterBroker(RegisterBrokerRecord) 4;
    1 "UNREGISTER_BROKER_RECORD" UnregisterBroker(UnregisterBrokerRecord) 0;
    2 "TOPIC_RECORD" Topic(TopicRecord) 0;
    3 "PARTITION_RECORD" Partition(PartitionRecord) 2;
    4 "CONFIG_RECORD" Config(ConfigRecord) 0;
    5 "PARTITION_CHANGE_RECORD" PartitionChange(PartitionChangeRecord) 2;
    7 "FENCE_BROKER_RECORD" FenceBroker(FenceBrokerRecord) 0;
    8 "UNFENCE_BROKER_RECORD" UnfenceBroker(UnfenceBrokerRecord) 0;
    9 "REMOVE_TOPIC_RECORD" RemoveTopic(RemoveTopicRecord) 0;
    10 "DELEGATION_TOKEN_RECORD" DelegationToken(DelegationTokenRecord) 0;
    11 "USER_SCRAM_CREDENTIAL_RECORD" UserScramCredential(UserScramCredentialRecord) 0;
    12 "FEATURE_LEVEL_RECORD" FeatureLevel(FeatureLevelRecord) 0;
    14 "CLIENT_QUOTA_RECORD" ClientQuota(ClientQuotaRecord) 0;
    15 "PRODUCER_IDS_RECORD" ProducerIds(ProducerIdsRecord) 0;
    17 "BROKER_REGISTRATION_CHANGE_RECORD" BrokerRegistrationChange(BrokerRegistrationChangeRecord) 3;
    18 "ACCESS_CONTROL_ENTRY_RECORD" AccessControlEntry(AccessControlEntryRecord) 0;
    19 "REMOVE_ACCESS_CONTROL_ENTRY_RECORD" RemoveAccessControlEntry(RemoveAccessControlEntryRecord) 0;
    20 "NO_OP_RECORD" NoOp(NoOpRecord) 0;
    21 "ZK_MIGRATION_STATE_RECORD" ZkMigrationState(ZkMigrationStateRecord) 0;
    22 "REMOVE_USER_SCRAM_CREDENTIAL_RECORD" RemoveUserScramCredential(RemoveUserScramCredentialRecord) 0;
    23 "BEGIN_TRANSACTION_RECORD" BeginTransaction(BeginTransactionRecord) 0;
    24 "END_TRANSACTION_RECORD" EndTransaction(EndTransactionRecord) 0;
    25 "ABORT_TRANSACTION_RECORD" AbortTransaction(AbortTransactionRecord) 0;
    26 "REMOVE_DELEGATION_TOKEN_RECORD" RemoveDelegationToken(RemoveDelegationTokenRecord) 0;
    27 "REGISTER_CONTROLLER_RECORD" RegisterController(RegisterControllerRecord) 0;
    28 "CLEAR_ELR_RECORD" ClearElr(ClearElrRecord) 0;
    29 "UNREGISTER_CONTROLLER_RECORD" UnregisterController(UnregisterControllerRecord) 0;
}

impl KafkaRecord {
    /// Reads a record and its version. An error completes a sentence about the record.
    pub(super) fn decode(value: Bytes) -> Result<(Self, i16), String> {
        let unreadable = |error: DecodeError| format!("cannot be read: {error}");
        let mut reader = Reader::new(value);
        let mut number = || reader.unsigned_varint().map_err(unreadable);
        let (frame, kind, version) = (number()?, number()?, number()?);
        if frame != FRAME_VERSION {
            return Err(format!("has a frame of the unknown version {frame}"));
        }
        let unknown = || format!("is of kind {kind} in version {version}, which is unknown");
        let version = i16::try_from(version).map_err(|_| unknown())?;
        let record = Self::of_kind(kind, version, reader.remaining_bytes().clone());
        Ok((record.ok_or_else(unknown)?.map_err(unreadable)?, version))
    }
}

/// The value of a metadata record as `kafka-dump-log.sh` prints it; none if it is not one of Kafka's.
pub fn record_text(value: Bytes) -> Option<String> {
    KafkaRecord::decode(value).ok().map(|(record, version)| record.json(version))
}
