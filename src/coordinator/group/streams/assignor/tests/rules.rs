//! What must hold for every result, checked the slow and plain way.

use std::collections::BTreeSet;

use crate::group::streams::assignor::{MemberSpec, Spec};
use crate::group::streams::task::{Assignment, TaskId, Tasks};

pub fn check(spec: &Spec<'_>, tasks: &Tasks, targets: &[Assignment]) {
    assert_eq!(targets.len(), spec.members.len());
    if targets.is_empty() {
        return;
    }
    assert!(targets.iter().flat_map(Assignment::all).all(|task| tasks.contains(task)));
    check_balance(spec, targets);
    for task in tasks {
        let in_role = |role: fn(&Assignment) -> &Tasks| -> Vec<&MemberSpec<'_>> {
            let members = spec.members.iter().zip(targets);
            members.filter(|(_, target)| role(target).contains(task)).map(|it| it.0).collect()
        };
        let [owner] = in_role(|it| &it.active)[..] else { panic!("{task} has not one owner") };
        let (standbys, warmups) = (in_role(|it| &it.standby), in_role(|it| &it.warmup));
        if !spec.tasks[&task.subtopology].is_stateful {
            assert!(standbys.is_empty() && warmups.is_empty(), "{task} has no state to copy");
            continue;
        }
        let placed = Placed { spec, task, owner, standbys, warmups };
        placed.check_copies();
        placed.check_racks();
        placed.check_move();
        placed.check_orphan();
    }
}

fn check_balance(spec: &Spec<'_>, targets: &[Assignment]) {
    let warmups: usize = targets.iter().map(|target| target.warmup.len()).sum();
    assert!(warmups <= spec.warmup_replicas, "{warmups} warm-ups");
    let loads = || targets.iter().map(|target| target.active.len());
    let is_balanced = loads().max().unwrap() <= loads().min().unwrap() + 1;
    assert_eq!(is_balanced, warmups == 0, "there are warm-ups exactly while balance is lacking");
}

/// One stateful task in a result.
struct Placed<'a> {
    spec: &'a Spec<'a>,
    task: &'a TaskId,
    owner: &'a MemberSpec<'a>,
    standbys: Vec<&'a MemberSpec<'a>>,
    warmups: Vec<&'a MemberSpec<'a>>,
}

impl<'a> Placed<'a> {
    fn holders(&self) -> Vec<&'a MemberSpec<'a>> {
        [&self.standbys[..], &self.warmups, &[self.owner]].concat()
    }

    fn find(&self, test: impl Fn(&MemberSpec<'_>) -> bool) -> Option<&'a MemberSpec<'a>> {
        self.spec.members.iter().find(|member| test(member))
    }

    fn check_copies(&self) {
        let Placed { spec, task, standbys, warmups, .. } = self;
        let holding: BTreeSet<&str> = self.holders().iter().map(|it| it.process_id).collect();
        assert_eq!(holding.len(), self.holders().len(), "a process has {task} twice");
        let processes: BTreeSet<&str> = spec.members.iter().map(|it| it.process_id).collect();
        let wanted = spec.standby_replicas.min(processes.len() - 1);
        assert!(standbys.len() <= wanted, "{task} has too many standbys");
        assert!(standbys.len() + warmups.len() >= wanted, "{task} has too few copies");
        assert!(
            warmups.len() <= usize::from(!spec.small.contains(task)),
            "{task} has too many warm-ups"
        );
        for member in warmups {
            assert!(member.can_warm_up && !member.caught_up.contains(task), "{task} warms in vain");
        }
    }

    /// No standby could go to a process that has less in common with the other copies.
    fn check_racks(&self) {
        let in_common = |a: &MemberSpec<'_>, b: &MemberSpec<'_>| match self.spec.rack_tags {
            [] => usize::from(a.rack_id == b.rack_id),
            tags => tags.iter().filter(|it| a.tags.get(&***it) == b.tags.get(&***it)).count(),
        };
        for (index, standby) in self.standbys.iter().enumerate() {
            let mut others = self.holders();
            others.remove(index);
            let clashes =
                |a: &MemberSpec<'_>| others.iter().map(|b| in_common(a, b)).sum::<usize>();
            let is_free = |a: &MemberSpec<'_>| others.iter().all(|b| a.process_id != b.process_id);
            let better = self.find(|it| is_free(it) && clashes(it) < clashes(standby));
            assert!(better.is_none(), "a standby of {} could be in a better rack", self.task);
        }
    }

    /// A running task leaves its process only for a member that has caught up or cannot.
    fn check_move(&self) {
        let Placed { spec, task, owner, .. } = *self;
        let Some(runner) = self.find(|it| it.running.contains(task)) else { return };
        let before = self.find(|it| it.target.active.contains(task)).unwrap_or(runner);
        let stays = [runner.process_id, before.process_id].contains(&owner.process_id);
        let need_not_wait =
            !owner.can_warm_up || spec.warmup_replicas == 0 || spec.small.contains(task);
        assert!(stays || need_not_wait || owner.caught_up.contains(task), "{task} moved cold");
    }

    /// Where all can warm up, an orphan starts from the best state that there is.
    fn check_orphan(&self) {
        let Placed { spec, task, owner, .. } = *self;
        let before = self.find(|it| it.running.contains(task) || it.target.active.contains(task));
        if before.is_some()
            || spec.small.contains(task)
            || spec.warmup_replicas == 0
            || self.find(|it| !it.can_warm_up).is_some()
        {
            return;
        }
        let best = spec.members.iter().map(|member| member.offsets.get(task)).max().unwrap();
        let has_caught_up =
            self.find(|it| it.process_id == owner.process_id && it.caught_up.contains(task));
        assert!(has_caught_up.is_some() || owner.offsets.get(task) == best, "{task} starts cold");
    }
}
