//! The producer by which everything is measured, and the line that reports it.

use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{OnceLock, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use ottla::record::BatchBuilder;
use ottla::types::Offset;

use crate::harness::Cluster;
use crate::{attacks, wire};

/// It has one partition, which node 1 leads.
pub const TOPIC: &str = "yardstick";
pub const MEASURED: Duration = Duration::from_secs(6);
const INTERVAL: Duration = Duration::from_millis(1);

/// With `--apart`, the port of a second cluster, to which it writes in the place of the neighbours' cluster.
pub static APART_PORT: OnceLock<u16> = OnceLock::new();

/// One measurement.
pub struct Sample {
    p50_ms: f64,
    p99_ms: f64,
    /// The processor time of all brokers for each second.
    cores: f64,
    seconds: f64,
    /// The most memory that a broker had resident.
    peak_mb: f64,
}

/// Produces for as long as `goes_on` says, which gets the time so far. No record waits for the one before.
pub fn measure(cluster: &Cluster, mut goes_on: impl FnMut(Duration) -> bool) -> Sample {
    let records = wire::batch(BatchBuilder::new(Offset::ZERO), 1, 200);
    let frame = attacks::frame(wire::PRODUCE, &wire::produce(TOPIC, 0, -1, records));
    let mut stream = attacks::connect(APART_PORT.get().copied().unwrap_or(cluster.node(1).port));
    stream.set_nodelay(true).unwrap();
    let mut responses = stream.try_clone().unwrap();
    let (sent, waiting) = mpsc::channel::<Instant>();
    let latencies = thread::spawn(move || {
        let latency = |sent_at: Instant| {
            wire::acknowledged(&mut responses);
            sent_at.elapsed().as_secs_f64() * 1e3
        };
        waiting.into_iter().map(latency).collect::<Vec<f64>>()
    });
    cluster.forget_peaks();
    let (began, cpu_before) = (Instant::now(), cluster.cpu_seconds());
    for count in 1.. {
        if !goes_on(began.elapsed()) {
            break;
        }
        sent.send(Instant::now()).unwrap();
        stream.write_all(&frame).unwrap();
        thread::sleep((INTERVAL * count).saturating_sub(began.elapsed()));
    }
    drop(sent);
    let mut latencies = latencies.join().unwrap();
    latencies.sort_by(f64::total_cmp);
    let seconds = began.elapsed().as_secs_f64();
    Sample {
        p50_ms: latencies[latencies.len() / 2],
        p99_ms: latencies[latencies.len() * 99 / 100],
        cores: (cluster.cpu_seconds() - cpu_before) / seconds,
        seconds,
        peak_mb: cluster.peak_resident_bytes().into_iter().max().unwrap() as f64 / 1e6,
    }
}

/// Measures the yardstick with no other client at work.
pub fn alone(cluster: &Cluster) -> Sample {
    measure(cluster, |elapsed| elapsed < Duration::from_secs(1));
    measure(cluster, |elapsed| elapsed < MEASURED)
}

/// Measures it beside `count` clients. Each runs `client` with its number, until that returns or is told to stop. Returns
/// the sum of what they return, too.
pub fn beside(
    cluster: &Cluster,
    count: usize,
    client: impl Fn(usize, &dyn Fn() -> bool) -> usize + Sync,
) -> (Sample, usize) {
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let (client, is_over) = (&client, &is_over);
        let start = |number| {
            scope.spawn(move || {
                rustix::process::nice(19).unwrap();
                client(number, &|| !is_over.load(Ordering::Relaxed))
            })
        };
        let clients: Vec<_> = (0..count).map(start).collect();
        let sample = measure(cluster, |elapsed| elapsed < MEASURED);
        is_over.store(true, Ordering::Relaxed);
        (sample, clients.into_iter().map(|client| client.join().unwrap()).sum())
    })
}

impl Sample {
    /// The rate of so many bytes during the measurement.
    pub fn rate(&self, bytes: usize) -> String {
        format!("{:.0} MB/s", bytes as f64 / 1e6 / self.seconds)
    }

    /// Prints the measurement beside the quiet one.
    pub fn report(&self, quiet: &Sample, neighbour: &str, remark: &str) {
        println!("{neighbour}");
        println!(
            "  p99 {:.2} ms, alone {:.2}: {:.1} times; p50 {:.2} ms, alone {:.2}; cores {:.3}, alone {:.3}: {:.2} times; \
             memory {:.0} MB, alone {:.0}",
            self.p99_ms,
            quiet.p99_ms,
            self.p99_ms / quiet.p99_ms,
            self.p50_ms,
            quiet.p50_ms,
            self.cores,
            quiet.cores,
            self.cores / quiet.cores,
            self.peak_mb,
            quiet.peak_mb,
        );
        if !remark.is_empty() {
            println!("  {remark}");
        }
    }
}
