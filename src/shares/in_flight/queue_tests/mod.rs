//! Tests of a whole share partition: the window with its sleepers.
//!
//! - `log`: real batches; `coordinator`: the durable state; `world`: a queue between them, as its shell runs it
//! - `delaying`, `ordering`: short dialogues, one for each rule
//! - `model`: what is known of each offset; `random`: seeded runs beside it
//! - `paging`: many sleepers
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod coordinator;
mod delaying;
mod log;
mod model;
mod ordering;
mod paging;
mod random;
mod world;
