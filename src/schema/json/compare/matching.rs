//! Pairs of old and new alternatives.

use std::collections::VecDeque;

/// Gives as many of the left ones as possible a right one of their own. `allowed` has the right
/// ones that suit each left one.
pub(super) fn largest(allowed: &[Vec<usize>], rights: usize) -> Vec<Option<usize>> {
    let mut pairs = Pairs { right_of: vec![None; allowed.len()], left_of: vec![None; rights] };
    // What a search in vain has reached cannot help a later one either.
    let mut reached = vec![false; rights];
    for left in 0..allowed.len() {
        let mut now_reached = reached.clone();
        match pairs.search(allowed, left, &mut now_reached) {
            true => {}
            false => reached = now_reached,
        }
    }
    pairs.right_of
}

struct Pairs {
    right_of: Vec<Option<usize>>,
    left_of: Vec<Option<usize>>,
}

impl Pairs {
    /// Finds a right one for the left one. Those that had it before may get another.
    fn search(&mut self, allowed: &[Vec<usize>], left: usize, reached: &mut [bool]) -> bool {
        let mut reached_from = vec![0; reached.len()];
        let mut seeking = VecDeque::from([left]);
        while let Some(left) = seeking.pop_front() {
            for right in &allowed[left] {
                if std::mem::replace(&mut reached[*right], true) {
                    continue;
                }
                reached_from[*right] = left;
                match self.left_of[*right] {
                    Some(owner) => seeking.push_back(owner),
                    None => {
                        self.hand_over(*right, &reached_from);
                        return true;
                    }
                }
            }
        }
        false
    }

    fn hand_over(&mut self, free: usize, reached_from: &[usize]) {
        let mut next = Some(free);
        while let Some(right) = next {
            let left = reached_from[right];
            self.left_of[right] = Some(left);
            next = self.right_of[left].replace(right);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matching_of_alternatives_is_maximum() {
        for (allowed, pairs) in [
            (vec![vec![0, 1], vec![0]], 2),
            (vec![vec![0], vec![0], vec![0, 1]], 2),
            (vec![vec![0, 1], vec![0, 2], vec![0], vec![2, 3]], 4),
            (vec![vec![], vec![3]], 1),
        ] {
            let partners = largest(&allowed, 4);
            let mut rights: Vec<usize> = partners.iter().flatten().copied().collect();
            rights.sort_unstable();
            rights.dedup();
            assert_eq!(rights.len(), pairs, "{allowed:?}");
            assert!(
                partners
                    .iter()
                    .zip(&allowed)
                    .all(|(right, allowed)| { right.is_none_or(|right| allowed.contains(&right)) })
            );
        }
    }
}
