//! Overlapping batches.

use super::*;
use crate::share::batches::Batches;

#[test]
fn higher_delivery_count_wins_and_then_the_later_state_in_any_order() {
    for (one, other, start_offset, expected) in [
        ("", "", 0, ""),
        ("0-4 available 1", "6-9 available 1", 0, "0-4 available 1, 6-9 available 1"),
        ("0-4 available 1", "5-9 available 1", 0, "0-9 available 1"),
        ("0-4 available 1", "5-9 available 2", 0, "0-4 available 1, 5-9 available 2"),
        ("0-9 available 1", "0-9 acknowledged 1", 0, "0-9 acknowledged 1"),
        ("0-9 acknowledged 1", "0-9 archiving 1", 0, "0-9 archiving 1"),
        ("0-9 archiving 5", "0-3 archived 5", 0, "0-3 archived 5, 4-9 archiving 5"),
        ("0-9 archived 1", "0-9 available 2", 0, "0-9 available 2"),
        (
            "0-9 available 1",
            "4-4 archived 1",
            0,
            "0-3 available 1, 4-4 archived 1, 5-9 available 1",
        ),
        ("0-2 archived 1, 6-9 archived 1", "3-5 archived 1", 0, "0-9 archived 1"),
        (
            "1-1 archived 2, 3-3 archived 2",
            "0-3 available 1",
            0,
            "0-0 available 1, 1-1 archived 2, 2-2 available 1, 3-3 archived 2",
        ),
        ("5-9 available 2, 0-7 available 1", "", 0, "0-4 available 1, 5-9 available 2"),
        ("0-4 archived 1, 5-9 available 1", "0-2 available 3", 7, "7-9 available 1"),
        ("0-9 available 1", "3-9 available 2", 9, "9-9 available 2"),
        ("0-9 available 1", "3-9 available 2", 10, ""),
        (
            "0-9223372036854775806 archived 1",
            "7-7 archived 1",
            5,
            "5-9223372036854775806 archived 1",
        ),
    ] {
        for (first, second) in [(one, other), (other, one)] {
            let mut combined = Batches::default();
            combined.update(None, &batches(first));
            combined.update(Some(Offset(start_offset)), &batches(second));
            assert_eq!(combined.to_vec(), batches(expected), "{first}; then {second}");
        }
    }
}
