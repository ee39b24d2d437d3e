//! An offload whose jobs can be held up, as by a slow disk. For tests.

use parking_lot::Mutex;

use crate::offload::{Job, Offload};

/// The jobs that are held up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Held {
    #[default]
    Nothing,
    Bulk,
    All,
}

/// Runs each job at once on the caller's thread, unless it is held up.
#[derive(Default)]
pub struct HeldOffload(Mutex<(Held, Vec<Job>)>);

impl HeldOffload {
    pub fn hold(&self, held: Held) {
        self.0.lock().0 = held;
    }

    pub fn held_jobs(&self) -> usize {
        self.0.lock().1.len()
    }

    /// Runs the jobs that were held up, and holds no more.
    pub fn release(&self) {
        self.take().into_iter().for_each(|job| job());
    }

    /// Returns the jobs that were held up, and holds no more.
    pub fn take(&self) -> Vec<Job> {
        std::mem::take(&mut *self.0.lock()).1
    }

    fn run_unless(&self, is_held: impl FnOnce(Held) -> bool, job: Job) {
        let mut state = self.0.lock();
        if is_held(state.0) {
            return state.1.push(job);
        }
        drop(state);
        job();
    }
}

impl Offload for HeldOffload {
    fn run(&self, job: Job) {
        self.run_unless(|held| held == Held::All, job);
    }

    fn run_bulk(&self, job: Job) {
        self.run_unless(|held| held != Held::Nothing, job);
    }
}

impl std::fmt::Debug for HeldOffload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "HeldOffload({} jobs)", self.held_jobs())
    }
}
