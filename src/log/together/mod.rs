//! Serves requests together that come from many tasks at the same time. Read `gathering` first. In
//! `rounds` the first task to come does the work on its own thread. Nothing here knows what a log
//! is.

pub(crate) mod gathering;
pub(crate) mod rounds;
