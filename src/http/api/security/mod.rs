//! Who may connect and do what. Each route sends the requests of Kafka's tools, as its user.
//!
//! - `acls`: lists, creates, deletes and explains ACLs
//! - `users`: the users of SCRAM
//! - `quotas`: client quotas
//! - `audit`: the audit log

pub(super) mod acls;
pub(super) mod audit;
pub(super) mod quotas;
pub(super) mod users;
