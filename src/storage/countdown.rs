//! The countdown to an injected failure, for the disk and the catalog in memory.

/// Counts down, and returns true at the end of the count.
pub(super) fn falls_due(countdown: &mut Option<u64>) -> bool {
    match countdown {
        Some(0 | 1) => {
            *countdown = None;
            true
        }
        Some(left) => {
            *left -= 1;
            false
        }
        None => false,
    }
}
