//! Mirrors of other clusters.
//!
//! - `routes`: shows them, promotes their topics, stops them
//! - `comparisons`: compares topics with the source before a promotion
//! - `view`: how far they are and what is wrong, for the command line too

pub(crate) mod comparisons;
pub(super) mod routes;
pub mod view;
