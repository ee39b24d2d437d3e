//! The machine's limit for latency: threads that pass records on as replicas do, with blocking system calls and nothing
//! else. An acknowledgement is the number of bytes so far.

use std::fs::File;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::bare::thread_cpu_seconds;
use crate::loads::{RECORD_BYTES, at_pace};
use crate::table::Latency;

const SEGMENT_BYTES: usize = 32 << 20;
const SYNC_INTERVAL: Duration = Duration::from_millis(500);

/// Does what [`crate::loads::paced`] does, with `replicas` threads in the place of the brokers.
pub fn paced(replicas: usize, folder: &Path, per_second: u32, time: Duration) -> Latency {
    let (followers, mut threads): (Vec<_>, Vec<_>) =
        (1..replicas).map(|_| start_replica(folder, Vec::new())).unzip();
    let (mut leader, thread) = start_replica(folder, followers);
    threads.push(thread);
    let count = per_second as usize * time.as_secs() as usize;
    let mut responses = leader.try_clone().unwrap();
    let receiver = thread::spawn(move || {
        let mut acknowledged = Vec::with_capacity(count);
        while acknowledged.len() < count {
            let records = read_acknowledgement(&mut responses) / RECORD_BYTES;
            acknowledged.resize(records, Instant::now());
        }
        acknowledged
    });
    let mut sent = Vec::with_capacity(count);
    at_pace(per_second, count, || {
        sent.push(Instant::now());
        leader.write_all(&[7; RECORD_BYTES]).unwrap();
    });
    let acknowledged = receiver.join().unwrap();
    drop(leader);
    let cpu_seconds = threads.into_iter().map(|thread| thread.join().unwrap()).sum();
    let times = acknowledged.iter().zip(sent).map(|(at, sent)| (*at - sent).as_secs_f64() * 1e3);
    Latency::of(times.collect(), cpu_seconds)
}

/// Returns the connection to a new replica, and its thread. That ends with the connection, and returns its processor time.
fn start_replica(folder: &Path, followers: Vec<TcpStream>) -> (TcpStream, JoinHandle<f64>) {
    let (connection, stream) = connected();
    let folder = folder.to_owned();
    let thread = thread::spawn(move || {
        let (segments, new_segments) = mpsc::channel();
        let syncer = thread::spawn(move || sync_regularly(&new_segments));
        let mut active = None;
        pass_on(stream, followers, |bytes, total| {
            let segment = active.get_or_insert_with(|| {
                let segment = Arc::new(tempfile::tempfile_in(&folder).unwrap());
                segments.send(Arc::clone(&segment)).unwrap();
                segment
            });
            segment.write_all(bytes).unwrap();
            if total % SEGMENT_BYTES < bytes.len() {
                active = None;
            }
        });
        drop(segments);
        thread_cpu_seconds() + syncer.join().unwrap()
    });
    (connection, thread)
}

/// Returns the CPU microseconds for a record of a load of [`crate::wide`]. Each of three leaders gets its records every
/// 5 ms, and passes them on to two followers and a consumer. A replica writes once to each partition that has records.
pub fn spread(partitions: usize, folder: &Path, per_second: usize, time: Duration) -> f64 {
    let most = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: most, maximum: most }).unwrap();
    let start = |files: usize, followers: Vec<TcpStream>| {
        let (connection, stream) = connected();
        let files: Vec<File> = (0..files).map(|_| tempfile::tempfile_in(folder).unwrap()).collect();
        let thread = thread::spawn(move || {
            let mut in_turn = files.iter().cycle();
            pass_on(stream, followers, |bytes, _| {
                let batch_bytes = bytes.len().div_ceil(files.len().max(1)).max(RECORD_BYTES);
                for (batch, mut file) in bytes.chunks(batch_bytes).zip(&mut in_turn) {
                    file.write_all(batch).unwrap();
                }
            });
            thread_cpu_seconds()
        });
        (connection, thread)
    };
    let (mut leaders, mut replicas) = (Vec::new(), Vec::new());
    for files in [partitions / 3; 3] {
        let [first, second, consumer] = [files, files, 0].map(|files| start(files, Vec::new()));
        let (leader, thread) = start(files, vec![first.0, second.0, consumer.0]);
        leaders.push(leader);
        replicas.extend([first.1, second.1, thread]);
    }
    let (records, requests) = (per_second / 600, 200 * time.as_secs() as usize);
    let (request, mut total) = (vec![7; records * RECORD_BYTES], 0);
    at_pace(200, requests, || {
        total += request.len();
        leaders.iter_mut().for_each(|leader| leader.write_all(&request).unwrap());
        leaders.iter_mut().for_each(|leader| while read_acknowledgement(leader) < total {});
    });
    drop(leaders);
    let cpu_seconds: f64 = replicas.into_iter().map(|thread| thread.join().unwrap()).sum();
    cpu_seconds * 1e6 / (3 * records * requests) as f64
}

fn connected() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let connection = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (stream, _) = listener.accept().unwrap();
    connection.set_nodelay(true).and(stream.set_nodelay(true)).unwrap();
    (connection, stream)
}

/// Stores what comes, and acknowledges it after the followers, until the connection ends. `store` also gets the number of
/// bytes so far.
fn pass_on(
    mut stream: TcpStream,
    mut followers: Vec<TcpStream>,
    mut store: impl FnMut(&[u8], usize),
) {
    let (mut buffer, mut total) = (vec![0; 1 << 20], 0);
    while let Ok(length @ 1..) = stream.read(&mut buffer) {
        total += length;
        store(&buffer[..length], total);
        followers.iter_mut().for_each(|follower| follower.write_all(&buffer[..length]).unwrap());
        for follower in &mut followers {
            while read_acknowledgement(follower) < total {}
        }
        stream.write_all(&total.to_ne_bytes()).unwrap();
    }
}

fn read_acknowledgement(stream: &mut TcpStream) -> usize {
    let mut bytes = [0; size_of::<usize>()];
    stream.read_exact(&mut bytes).unwrap();
    usize::from_ne_bytes(bytes)
}

/// Syncs as often as checkpoints do, and keeps as many segments as the brokers. Returns its processor time.
fn sync_regularly(new_segments: &mpsc::Receiver<Arc<File>>) -> f64 {
    let (mut segments, mut due) = (Vec::new(), Instant::now() + SYNC_INTERVAL);
    loop {
        match new_segments.recv_timeout(due.saturating_duration_since(Instant::now())) {
            Ok(segment) => segments.insert(0, segment),
            Err(RecvTimeoutError::Timeout) => {
                due += SYNC_INTERVAL;
                segments.truncate(3);
                segments.iter().take(2).for_each(|segment| segment.sync_data().unwrap());
            }
            Err(RecvTimeoutError::Disconnected) => return thread_cpu_seconds(),
        }
    }
}
