//! Shows how many partitions are still to be moved.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// The interval between looks at the progress.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A bar if stderr is a terminal, or else one line at the start.
pub(super) struct Progress {
    bar: ProgressBar,
    /// What is done to the partitions.
    action: String,
}

impl Progress {
    pub(super) fn of(action: String) -> Self {
        let target = match std::io::stderr().is_terminal() {
            true => ProgressDrawTarget::stderr(),
            false => ProgressDrawTarget::hidden(),
        };
        let template = "{bar:30} {pos}/{len} partitions moved, eta {eta}";
        let style =
            ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
        Self { bar: ProgressBar::with_draw_target(Some(0), target).with_style(style), action }
    }

    /// Shows the number of partitions that are left, and waits before the next look.
    pub(super) async fn show(&self, left: usize) {
        let left = left as u64;
        if self.bar.length().unwrap_or_default() < left {
            self.bar.set_length(left);
            if self.bar.is_hidden() {
                eprintln!("{left} partitions {}", self.action);
            }
        }
        self.bar.set_position(self.bar.length().unwrap_or_default() - left);
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    pub(super) fn end(self) {
        self.bar.finish_and_clear();
    }
}
