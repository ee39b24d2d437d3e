//! Who may connect to this node, and do what.
//!
//! - [`entrances`]: how each listener lets clients in, as configured and as the key stores are now
//! - [`certificates`]: the warnings about theirs
//! - `accounts`: the users who may sign in at a listener
//! - `token_keys`: the keys of those who issue bearer tokens
//! - `delegation`: the passwords of delegation tokens
//! - [`dialers`]: how this node makes itself known to the others
//! - [`limits`]: how much clients may use
//! - [`notices`]: what this node says about all this in the timeline
//! - [`http_authenticator`]: signs the same users in over HTTP
//! - [`authority`]: who may do what; `refusals`, what is logged of those who may not

pub(crate) mod accounts;
pub(crate) mod authority;
pub mod certificates;
pub(crate) mod delegation;
pub(crate) mod dialers;
pub mod entrances;
pub mod http_authenticator;
pub mod limits;
pub(crate) mod notices;
mod refusals;
pub(crate) mod token_keys;

pub use authority::{Authority, Rights};
pub use delegation::Delegation;
pub use dialers::Dialers;
pub use entrances::Entrances;
pub use limits::Limits;
pub use notices::Notices;
