//! Notices a run whose simulated time has stopped: a task loops without ever waiting. Its thread cannot be interrupted, and the
//! other seeds would go on without a word about it. So the process ends.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// A step takes microseconds, and the checks at the end of a run seconds.
const LONGEST_STEP: Duration = Duration::from_secs(300);

thread_local! {
    static HAS_STEPPED: Arc<AtomicBool> = Arc::default();
}

pub fn note_step() {
    HAS_STEPPED.with(|it| it.store(true, Ordering::Relaxed));
}

/// Watches this thread's run until the result is dropped. `command` plays the run again.
pub fn watch(command: String) -> Sender<()> {
    watch_with(LONGEST_STEP, move || {
        // The test harness would lose what `eprintln` writes.
        _ = writeln!(std::io::stderr(), "a task loops without waiting: {command}");
        std::process::exit(101);
    })
}

fn watch_with(patience: Duration, stalled: impl FnOnce() + Send + 'static) -> Sender<()> {
    let ((watched, ended), has_stepped) = (channel(), HAS_STEPPED.with(Arc::clone));
    std::thread::spawn(move || {
        while ended.recv_timeout(patience) == Err(RecvTimeoutError::Timeout) {
            if !has_stepped.swap(false, Ordering::Relaxed) {
                return stalled();
            }
        }
    });
    watched
}

#[test]
fn run_without_steps_is_reported_and_one_that_has_ended_is_not() {
    let (report, reported) = channel();
    let again = report.clone();
    drop(watch_with(LONGEST_STEP, move || again.send("ended").unwrap()));
    note_step();
    let _watched = watch_with(Duration::from_millis(1), move || report.send("stalled").unwrap());
    assert_eq!(Vec::from_iter(reported), ["stalled"]);
}
