//! Tests the anomalies of committed offsets and deletions, each with a near miss.

use super::anomalies::each;
use crate::checker::report::Anomaly::{DeletedRead, FencedCommit, LostWrite, StaleOffset};

#[test]
fn checker_detects_stale_committed_offsets() {
    each(&[
        (
            "a commit is forgotten",
            StaleOffset,
            "m1 done 3 -> ok
             m1 done 7 -> ok
             m2 where -> 3",
            "m1 done 3 -> ok
             [11..90] m1 done 7 -> ok
             [20..25] m2 where -> 3",
        ),
        (
            "all commits are forgotten",
            StaleOffset,
            "m1 done 3 -> ok
             m2 where -> nowhere",
            "m1 done 3 -> unknown
             m2 where -> nowhere",
        ),
        (
            "nobody was there",
            StaleOffset,
            "m1 done 3 -> ok
             m2 where -> 4",
            "m1 done 3 -> ok
             m1 done 4 -> unknown
             m2 where -> 4",
        ),
        (
            "a commit was refused and took effect",
            StaleOffset,
            "m1 done 3 -> failed
             m2 where -> 3",
            "m1 done 3 -> unknown
             m2 where -> 3",
        ),
        (
            "what one was told another is not",
            StaleOffset,
            "m1 done 3 -> ok
             m1 done 7 -> unknown
             m2 where -> 7
             m2 where -> 3",
            "m1 done 3 -> ok
             m1 done 7 -> unknown
             m2 where -> 3
             m2 where -> 7",
        ),
        (
            "offsets of two logs are mixed up",
            StaleOffset,
            "m1 done 3 -> ok
             m1 done 7 log=1 -> ok
             m2 where -> 7",
            "m1 done 3 -> ok
             m1 done 7 log=1 -> ok
             m2 where log=1 -> 7",
        ),
    ]);
}

#[test]
fn checker_detects_offset_commits_of_fenced_members() {
    each(&[
        (
            "another member has had the log since",
            FencedCommit,
            "m1 own 1: 0 1
             m2 own 2: 1
             m1 done 7 log=1 -> ok",
            "m1 own 1: 0 1
             m2 own 2: 1
             m1 done 7 -> ok",
        ),
        (
            "the same, and it was refused",
            FencedCommit,
            "m1 own 1: 0
             m2 own 2: 0
             m1 done 7 -> ok",
            "m1 own 1: 0
             m2 own 2: 0
             m1 done 7 -> failed",
        ),
        (
            "the other one was told late of what it had lost again",
            FencedCommit,
            "m2 own 2: 0
             m1 own 1: 0
             m1 done 7 -> ok",
            "m1 own 3: 0
             m2 own 2: 0
             m1 done 7 -> ok",
        ),
    ]);
}

#[test]
fn checker_lets_an_unanswered_commit_take_effect_only_once() {
    each(&[(
        "an offset comes back",
        StaleOffset,
        "m1 done 5 -> unknown
         m1 where -> 5
         m1 done 9 -> ok
         m1 where -> 5",
        "m1 done 5 -> unknown
         m1 done 9 -> ok
         m1 where -> 5",
    )]);
}

#[test]
fn checker_detects_deleted_reads_and_deletion_beyond_the_request() {
    each(&[
        (
            "a deleted record is read",
            DeletedRead,
            "p1 send 5 -> 0
             p1 send 6 -> 1
             a1 forget 1 -> 1
             c1 poll 0: 0=5 1=6",
            "p1 send 5 -> 0
             p1 send 6 -> 1
             a1 forget 1 -> 1
             c1 poll 1: 1=6",
        ),
        (
            "more is gone than anybody asked for",
            LostWrite,
            "p1 send 5 -> 0
             p1 send 6 -> 1
             a1 forget 1 -> unknown
             final 2:",
            "p1 send 5 -> 0
             p1 send 6 -> 1
             a1 forget 1 -> unknown
             final 1: 1=6",
        ),
    ]);
}
