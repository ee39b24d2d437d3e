//! The producers of a log at the end of an object. A replica that begins there takes them over. Pure.

use std::collections::BTreeMap;

use crate::known::producers::{Forgotten, ProducerState};
use ottla_types::ProducerId;

/// The producers of a log as they were at one offset, with their open transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProducerSnapshot {
    pub states: BTreeMap<ProducerId, ProducerState>,
    pub forgotten: Forgotten,
}
