//! Who may give and who may take a task, so that balance is reached with the fewest moves.

/// What each member has if some tasks are shared out evenly: `low` or `high` of them.
#[derive(Debug, Clone, Copy)]
pub(super) struct Share {
    pub low: usize,
    pub high: usize,
}

impl Share {
    pub fn of(tasks: usize, members: usize) -> Share {
        Share { low: tasks / members, high: tasks.div_ceil(members) }
    }
}

/// How far the members are from their share of all tasks.
///
/// The fewest moves that lead to balance are the greater of `excess` and `deficit`. A move from a
/// member that may give to one that may take lowers that number by one. So it is not fixed in
/// advance who ends with the higher share: that follows from which moves are cheap.
///
/// Such moves never let a member give or take that could not before.
pub(super) struct Quota {
    share: Share,
    /// The tasks beyond the higher share, and those without an owner.
    excess: usize,
    /// The tasks that are missing for the lower share.
    deficit: usize,
}

impl Quota {
    /// For members that have no tasks yet.
    pub fn new(tasks: usize, members: usize) -> Quota {
        let share = Share::of(tasks, members);
        Quota { share, excess: tasks, deficit: share.low * members }
    }

    pub fn is_met(&self) -> bool {
        self.excess == 0 && self.deficit == 0
    }

    pub fn may_give(&self, load: usize) -> bool {
        load > if self.deficit > self.excess { self.share.low } else { self.share.high }
    }

    pub fn may_take(&self, load: usize) -> bool {
        load < if self.excess > self.deficit { self.share.high } else { self.share.low }
    }

    /// A member that had `load` tasks gets one that had no owner.
    pub fn add(&mut self, load: usize) {
        self.excess -= usize::from(load < self.share.high);
        self.deficit -= usize::from(load < self.share.low);
    }

    /// A member that had `load` tasks leaves one without an owner.
    pub fn remove(&mut self, load: usize) {
        self.excess += usize::from(load <= self.share.high);
        self.deficit += usize::from(load <= self.share.low);
    }
}
