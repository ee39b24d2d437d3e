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
fn start_replica(folder: &Path, mut followers: Vec<TcpStream>) -> (TcpStream, JoinHandle<f64>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let connection = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (mut stream, _) = listener.accept().unwrap();
    connection.set_nodelay(true).and(stream.set_nodelay(true)).unwrap();
    let folder = folder.to_owned();
    let thread = thread::spawn(move || {
        let (segments, new_segments) = mpsc::channel();
        let syncer = thread::spawn(move || sync_regularly(&new_segments));
        let (mut buffer, mut total, mut active) = (vec![0; 1 << 20], 0, None);
        while let Ok(length @ 1..) = stream.read(&mut buffer) {
            let segment = active.get_or_insert_with(|| {
                let segment = Arc::new(tempfile::tempfile_in(&folder).unwrap());
                segments.send(Arc::clone(&segment)).unwrap();
                segment
            });
            segment.write_all(&buffer[..length]).unwrap();
            total += length;
            if total % SEGMENT_BYTES < length {
                active = None;
            }
            followers
                .iter_mut()
                .for_each(|follower| follower.write_all(&buffer[..length]).unwrap());
            for follower in &mut followers {
                while read_acknowledgement(follower) < total {}
            }
            stream.write_all(&total.to_ne_bytes()).unwrap();
        }
        drop(segments);
        thread_cpu_seconds() + syncer.join().unwrap()
    });
    (connection, thread)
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
