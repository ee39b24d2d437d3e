//! Everything about a mirror but its records: the checks at its start, topics, settings, groups, promotion.
//!
//! One broker, the *driver*, follows each source: the one with the lowest id that is in service. Two drivers
//! at once do no harm. The controller and the coordinators refuse what is out of date.
//!
//! - `parts`: [`MirrorDriver`], what all of this shares; `source_view`: the questions to a source
//! - `start`: checks a source, and stores its mirror; `rights`: the rights that it takes there
//! - `rounds`: the driver's loops; `topics`: new topics, partitions and settings; `settings`: which of
//!   these come along; `groups`: committed offsets; `held`: the records that these wait for; `left_behind`:
//!   what does not come along
//! - `standby`: ACLs, quotas, users and groups' settings follow the source
//! - `reversal`: topics that were this cluster's own follow it; `common_point`: where the two logs part
//! - `removals`: what a standby or a reversal would remove for good
//! - `promote`: begins a promotion, or stops a mirror; `readiness`: what a promotion lacks; `sealing`: the
//!   driver completes it
//! - `describe`: this broker's part of the status; `differences`: what only the source has
//! - `words`: lists in sentences

mod common_point;
mod describe;
mod differences;
mod groups;
mod held;
mod left_behind;
mod parts;
mod promote;
mod readiness;
mod removals;
mod reversal;
mod rights;
mod rounds;
mod sealing;
mod settings;
mod source_view;
mod standby;
mod start;
mod topics;
mod words;

pub use parts::MirrorDriver;
