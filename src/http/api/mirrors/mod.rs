//! Mirrors of other clusters.
//!
//! - `routes`: shows them, promotes their topics, stops them
//! - `view`: how far they are and what is wrong, for the command line too

pub(super) mod routes;
pub mod view;
