//! SASL: how users sign in.
//!
//! - [`mechanism`]: the mechanisms
//! - [`plain`]: PLAIN; [`scram`]: SCRAM-SHA-256 and -512, with the stored form of passwords;
//!   [`scram_user`]: a user as Kafka's `--add-scram` names one
//! - [`server`]: the server's side of a sign-in; [`accounts`]: whom it lets in
//! - [`client`]: the client's side; [`settings`]: what a client signs in with; [`aws_iam`]: tokens for Amazon MSK

pub mod accounts;
pub mod aws_iam;
pub mod client;
pub mod mechanism;
pub mod plain;
pub mod scram;
pub mod scram_user;
pub mod server;
pub mod settings;

pub use accounts::{Accounts, Identity};
pub use mechanism::Mechanism;
pub use scram::ScramCredential;
