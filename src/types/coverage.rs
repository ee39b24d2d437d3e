//! Coverage marks: they tell which rare branches the simulation has reached.

use std::cell::RefCell;
use std::collections::BTreeSet;

thread_local! {
    /// A simulated cluster runs on one thread.
    static REACHED: RefCell<BTreeSet<&'static str>> = const { RefCell::new(BTreeSet::new()) };
}

/// Marks a rare branch. A build without debug assertions has no code for it.
///
/// The simulation finds the marks in the source text, so they are written with their whole path.
#[macro_export]
macro_rules! reached {
    ($name:literal) => {
        if cfg!(debug_assertions) {
            $crate::coverage::note($name);
        }
    };
}

#[doc(hidden)]
pub fn note(name: &'static str) {
    // Destructors may reach a mark while the thread ends.
    _ = REACHED.try_with(|reached| reached.borrow_mut().insert(name));
}

/// Returns the marks that this thread has reached since the last call.
pub fn take() -> BTreeSet<&'static str> {
    REACHED.take()
}
