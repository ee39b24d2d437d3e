//! `watch`: a live full-screen view of brokers, partitions, groups and the timeline. If stdout is
//! not a terminal, it prints changes as lines. Not one of Kafka's tools.
//!
//! - [`poll`]: queries the cluster, at a bounded rate
//! - [`view`]: the state, the part of it that is shown, and the keys. [`table`]: rows whose changed
//!   cells flash
//! - [`draw`]: draws the view in a terminal
//! - [`lines`]: prints the view's changes as lines
//!
//! All modules but this one and [`poll`] are pure: they turn times, keys and responses into a
//! picture or lines.

mod draw;
mod lines;
mod poll;
mod table;
mod view;

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::MissedTickBehavior;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output;
use ottla_client::{Cluster, ClusterOptions};
use ottla_types::Monotonic;
use poll::{Poller, groups};
use view::{Pressed, View};

/// The interval at which keys are read and changes are drawn.
const FRAME: Duration = Duration::from_millis(40);
/// Groups are queried this many times less often than the rest, because each costs a request.
const GROUPS_EVERY: u32 = 3;
/// The timeout after which another broker is asked.
const PATIENCE: Duration = Duration::from_secs(3);

/// Watch brokers, partitions, groups and the timeline on a full screen, live
#[derive(Debug, Clone, Args)]
pub struct WatchArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Show only topics whose names contain this
    #[arg(long, default_value = "")]
    topic: String,
    /// How often to ask, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = clap::value_parser!(u64).range(100..=60_000))]
    interval: u64,
}

/// Shows the cluster until a key or a signal ends it.
pub(super) async fn run(args: WatchArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let mut options = ClusterOptions::from_properties(&servers, "ottla-watch", &properties)?;
    for timeout in
        [&mut options.request_timeout, &mut options.connect_timeout, &mut options.api_timeout]
    {
        *timeout = PATIENCE.min(*timeout);
    }
    let cluster = connect(options).await?;
    watch(&cluster, Duration::from_millis(args.interval), View::new(args.topic)).await?;
    Ok(ExitCode::SUCCESS)
}

async fn watch(cluster: &Arc<Cluster>, interval: Duration, mut view: View) -> anyhow::Result<()> {
    let mut interrupts = Interrupts::new()?;
    let mut output = Output::open()?;
    let mut polling = Box::pin(Poller::new(cluster).poll_after(Duration::ZERO));
    let mut counting = Box::pin(groups(Arc::clone(cluster), Duration::ZERO));
    let mut frames = tokio::time::interval(FRAME);
    frames.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            () = interrupts.next() => return Ok(()),
            (poller, polled) = &mut polling => {
                view.update(cluster.clock().monotonic(), polled);
                polling = Box::pin(poller.poll_after(interval));
            }
            counted = &mut counting => {
                view.count(cluster.clock().monotonic(), counted);
                counting = Box::pin(groups(Arc::clone(cluster), interval * GROUPS_EVERY));
            }
            _ = frames.tick(), if output.has_keys() => {
                if press_all(&mut view)? == Pressed::Quit {
                    return Ok(());
                }
            }
        }
        output.show(&mut view, cluster.clock().monotonic())?;
    }
}

/// Passes all pressed keys to the view. Returns `Quit` if one of them quits.
fn press_all(view: &mut View) -> anyhow::Result<Pressed> {
    while event::poll(Duration::ZERO)? {
        match event::read()? {
            Event::Key(key) if key.kind != KeyEventKind::Release => {
                if view.press(key) == Pressed::Quit {
                    return Ok(Pressed::Quit);
                }
            }
            _ => view.touch(),
        }
    }
    Ok(Pressed::Stay)
}

/// The output: a full screen, or lines.
enum Output {
    Screen(Screen),
    Lines(lines::Printed),
}

impl Output {
    fn open() -> anyhow::Result<Output> {
        Ok(match std::io::stdout().is_terminal() {
            true => Output::Screen(Screen::open()?),
            false => Output::Lines(lines::Printed::default()),
        })
    }

    fn has_keys(&self) -> bool {
        matches!(self, Output::Screen(_))
    }

    /// Shows the changes, if there are any.
    fn show(&mut self, view: &mut View, now: Monotonic) -> anyhow::Result<()> {
        match self {
            Output::Screen(screen) if view.is_due(now) => {
                screen.terminal.draw(|frame| draw::draw(frame, view, now))?;
            }
            Output::Screen(_) => {}
            Output::Lines(printed) => {
                let mut out = output::stdout();
                for line in printed.changes(view) {
                    writeln!(out, "{line}")?;
                }
                out.flush()?;
            }
        }
        Ok(())
    }
}

/// The terminal while this program controls it. It is restored on drop, and on a panic before the
/// message is printed.
struct Screen {
    terminal: DefaultTerminal,
}

impl Screen {
    fn open() -> anyhow::Result<Screen> {
        let opened = ratatui::try_init();
        if opened.is_err() {
            ratatui::restore();
        }
        let terminal = opened.context("cannot control the terminal; try it with '| cat'")?;
        Ok(Screen { terminal })
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        ratatui::restore();
    }
}

/// The signals that end the program. In full-screen mode, Ctrl-C arrives as a key instead.
struct Interrupts([Signal; 3]);

impl Interrupts {
    fn new() -> anyhow::Result<Interrupts> {
        let listen = |kind| signal(kind).context("cannot listen for signals");
        Ok(Interrupts([
            listen(SignalKind::interrupt())?,
            listen(SignalKind::terminate())?,
            listen(SignalKind::hangup())?,
        ]))
    }

    async fn next(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}
