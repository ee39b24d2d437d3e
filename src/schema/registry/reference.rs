//! A reference from one schema to another.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The name by which a schema calls another one, and where that is registered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    pub name: Arc<str>,
    pub subject: Arc<str>,
    pub version: i32,
}
