//! The writes of sleepers, their refusals, and the pages in the log.

use super::*;
use crate::share::record::{MAX_ADDED_PAGES, MAX_LOOSE_SLEEPERS};

fn write(bench: &mut Bench, sleepers: SleeperWrite) -> Result<(), ErrorCode> {
    bench.write(&key("g"), ShareStateWrite { sleepers: Some(Box::new(sleepers)), ..change(10, "") })
}

/// Group `g` in state epoch 1, after write 1: the loose sleeper 4, and pages 1 and 2 of that size.
fn with_pages(count: i64) -> Bench {
    let mut bench = Bench::new(500);
    bench.submit(&key("g"), initialize(1, Some(10))).unwrap();
    let added_pages = vec![page(1, 100, count), page(2, 200, count)];
    write(&mut bench, SleeperWrite { put: vec![sleeper(4, 50)], added_pages, ..numbered(1) })
        .unwrap();
    bench
}

#[test]
fn write_of_sleepers_takes_effect_once_and_whole_or_not_at_all() {
    let mut bench = with_pages(3);
    let before = bench.read(&key("g"), 0);
    let refused = Err(ErrorCode::FencedStateEpoch);
    for (writer, number, expected) in
        [(1, 1, Ok(())), (2, 1, refused), (1, 0, refused), (1, 3, refused)]
    {
        let sequence = WriteSequence { writer, number };
        let sleepers = SleeperWrite { sequence, removed: vec![Offset(4)], ..numbered(0) };
        let write = ShareStateWrite { sleepers: Some(Box::new(sleepers)), ..change(11, "") };
        assert_eq!(bench.write(&key("g"), write), expected, "{writer}, {number}");
        assert_eq!(bench.read(&key("g"), 0), before);
    }
    let (removed_pages, added_pages) = ([2, 2, 7].map(PageId).to_vec(), vec![page(2, 900, 1)]);
    write(&mut bench, SleeperWrite { removed_pages, added_pages, ..numbered(2) }).unwrap();
    assert_eq!(bench.kinds(), "SuPPu-P");
    let pages = bench.read_pages(&key("g"), (0, 1), &[2, 1]);
    assert_eq!(pages, Ok(vec![page(2, 900, 1), page(1, 100, 3)]));
}

#[test]
fn bad_writes_and_reads_of_sleepers_are_refused_and_write_nothing() {
    use ErrorCode::{FencedLeaderEpoch, FencedStateEpoch, InvalidRequest};
    let mut bench = with_pages(3);
    let edits: [fn(&mut SleeperWrite); 11] = [
        |it| it.put[0].offset.0 = -1,
        |it| it.put[0].delivery_count = -1,
        |it| it.losses.count = -1,
        |it| it.removed = vec![Offset(1); MAX_LOOSE_SLEEPERS + 1],
        |it| it.removed_pages = vec![PageId(1); 1_000_000],
        |it| it.added_pages[0].header.id.0 = 1,
        |it| it.added_pages.push(page(3, 7, 1)),
        |it| it.added_pages[0].sleepers.reverse(),
        |it| it.added_pages[0].sleepers[1].delivery_count = -1,
        |it| it.added_pages[0].header.count = 2,
        |it| it.added_pages = (3..).take(MAX_ADDED_PAGES + 1).map(|id| page(id, 1, 1)).collect(),
    ];
    let good = SleeperWrite {
        put: vec![sleeper(5, 0)],
        added_pages: vec![page(3, 300, 3)],
        ..numbered(2)
    };
    for (index, edit) in edits.into_iter().enumerate() {
        let mut bad = good.clone();
        edit(&mut bad);
        assert_eq!(write(&mut bench, bad), Err(InvalidRequest), "edit {index}");
    }
    assert_eq!(bench.kinds(), "SuPP");
    write(&mut bench, good).unwrap();
    bench.read(&key("g"), 2);
    for (epochs, ids, expected) in [
        ((1, 1), &[1][..], FencedLeaderEpoch),
        ((2, 2), &[1][..], FencedStateEpoch),
        ((2, 1), &[1, 4][..], FencedStateEpoch),
        ((2, 1), &[1; 9][..], InvalidRequest),
    ] {
        assert_eq!(bench.read_pages(&key("g"), epochs, ids), Err(expected), "{epochs:?}, {ids:?}");
    }
}

#[test]
fn loose_sleepers_are_bounded_and_a_write_that_makes_room_is_taken() {
    let mut bench = with_pages(1);
    let put = (0..).take(MAX_LOOSE_SLEEPERS).map(|offset| sleeper(offset, 0)).collect();
    write(&mut bench, SleeperWrite { put, ..numbered(2) }).unwrap();
    let put = vec![sleeper(4, 9), sleeper(1_000_000, 9)];
    let one_more = SleeperWrite { put, removed: vec![Offset(4), Offset(-5)], ..numbered(3) };
    assert_eq!(write(&mut bench, one_more.clone()), Err(ErrorCode::InvalidRequest));
    assert_eq!(write(&mut bench, SleeperWrite { removed: vec![Offset(5)], ..one_more }), Ok(()));
}

#[test]
fn summary_counts_a_page_as_sleeping_until_all_of_it_is_due() {
    let mut bench = with_pages(3);
    let put = vec![sleeper(5, 0), Sleeper { is_dead: true, ..sleeper(6, 999) }];
    let losses = SleeperLosses { count: 2, ..SleeperLosses::default() };
    write(&mut bench, SleeperWrite { put, losses, ..numbered(2) }).unwrap();
    for (now, sleeping) in [(49, 7), (50, 6), (101, 6), (102, 3), (202, 0)] {
        bench.now.wall = TimestampMs(now);
        let expected =
            SleeperSummary { sleeping, due: 9 - sleeping, lost: 2, lowest_offset: Offset(4) };
        assert_eq!(bench.summary(&key("g")).sleepers, expected, "at {now}");
    }
}

#[test]
fn pages_are_written_again_only_once_that_frees_more_than_it_writes() {
    // Two pages of about 11 kB, and updates of about 100 bytes.
    let mut bench = with_pages(1000);
    let churn = |bench: &mut Bench, updates| {
        (0..updates).for_each(|_| bench.write(&key("g"), change(10, "")).unwrap());
        bench.settle(3);
    };
    churn(&mut bench, 150);
    assert_eq!(bench.kinds(), format!("PP{}S", "u".repeat(150)));
    churn(&mut bench, 100);
    assert_eq!(bench.kinds(), "SPP");
    let written = bench.log.len();
    bench.fail_over();
    bench.settle(3);
    assert_eq!(bench.log.len(), written, "an idle log rests");
    let pages = bench.read_pages(&key("g"), (0, 1), &[1, 2]);
    assert_eq!(pages, Ok(vec![page(1, 100, 1000), page(2, 200, 1000)]));
}

#[test]
fn relocation_goes_in_steps_and_brings_back_no_page_that_was_replaced_meanwhile() {
    let mut bench = with_pages(1);
    let added_pages = (3..=100).map(|id| page(id, 5, 1)).collect();
    write(&mut bench, SleeperWrite { added_pages, ..numbered(2) }).unwrap();
    (0..300).for_each(|_| bench.write(&key("g"), change(10, "")).unwrap());
    bench.pass(INTERVAL);
    bench.pass(INTERVAL);
    assert!(bench.relocation.is_some());
    let (removed_pages, added_pages) = (vec![PageId(1), PageId(2)], vec![page(2, 900, 2)]);
    write(&mut bench, SleeperWrite { removed_pages, added_pages, ..numbered(3) }).unwrap();
    assert_eq!([bench.relocate(), bench.relocate(), bench.relocate()], [true, true, false]);
    bench.pass(Duration::ZERO);
    assert_eq!(bench.kinds(), format!("Su--{}", "P".repeat(99)));
    bench.fail_over();
    assert_eq!(bench.read_pages(&key("g"), (0, 1), &[2]), Ok(vec![page(2, 900, 2)]));
}
