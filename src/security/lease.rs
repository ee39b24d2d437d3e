//! The proofs in the receipts of queues. No key is stored or configured: each fetch has its own secret.

use ring::hmac;
use uuid::Uuid;

use ottla_types::{Offset, TopicIdPartition};

/// The random secret under which one fetch locks its records. Only the node that fetches and the leader know it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Lease(pub Uuid);

impl Lease {
    /// Reads a field of a request, in which zero stands for none.
    pub fn in_field(field: Uuid) -> Option<Lease> {
        (!field.is_nil()).then_some(Lease(field))
    }

    /// Shows that this record was handed out under this lease. It tells nothing about the proof of another.
    pub fn proof(self, id: TopicIdPartition, offset: Offset) -> Uuid {
        let (partition, offset) = (id.partition.0.to_be_bytes(), offset.0.to_be_bytes());
        self.mac(&[b"record", id.topic_id.0.as_bytes(), &partition, &offset])
    }

    /// Stands for the user that has fetched, in a fixed length.
    pub fn owner(self, principal: &str) -> Uuid {
        self.mac(&[b"owner", principal.as_bytes()])
    }

    fn mac(self, parts: &[&[u8]]) -> Uuid {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes());
        let mut context = hmac::Context::with_key(&key);
        parts.iter().for_each(|part| context.update(part));
        let mut bytes = [0; 16];
        bytes.copy_from_slice(&context.sign().as_ref()[..16]);
        Uuid::from_bytes(bytes)
    }
}

impl std::fmt::Debug for Lease {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Lease(..)")
    }
}
