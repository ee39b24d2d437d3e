//! The machine's limits: loops that do a broker's system calls and checksums, and nothing else.

use std::fs::File;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::table::Throughput;

const BATCH_BYTES: usize = 64 << 10;
const SEGMENT_BATCHES: usize = 512;
const TIME: Duration = Duration::from_secs(2);

/// Receives batches, computes their checksums and appends them to segments, of which it keeps as many as the brokers do.
pub fn receive_and_write(folder: &Path) -> Throughput {
    let send = |mut stream: TcpStream| while stream.write_all(&[7; BATCH_BYTES]).is_ok() {};
    let (mut batch, mut segments) = (vec![0; BATCH_BYTES], Vec::new());
    measure(send, |stream, index| {
        stream.read_exact(&mut batch).unwrap();
        std::hint::black_box(crc32c::crc32c(&batch));
        if index % SEGMENT_BATCHES == 0 {
            segments.truncate(2);
            segments.insert(0, tempfile::tempfile_in(folder).unwrap());
        }
        segments[0].write_all(&batch).unwrap();
    })
}

/// Reads batches from a cached segment, and sends them.
pub fn read_and_send(folder: &Path) -> Throughput {
    let segment = filled(folder, SEGMENT_BATCHES);
    let receive = |mut stream: TcpStream| {
        let mut buffer = vec![0; 1 << 20];
        while stream.read(&mut buffer).is_ok_and(|length| length > 0) {}
    };
    let mut batch = vec![0; BATCH_BYTES];
    measure(receive, |stream, index| {
        segment.read_exact_at(&mut batch, (index % SEGMENT_BATCHES * BATCH_BYTES) as u64).unwrap();
        stream.write_all(&batch).unwrap();
    })
}

/// What three replicas consist of: they receive and write three times, and read and send twice. Its speed is that of
/// all cores with nothing else to do.
pub fn replicating(writing: Throughput, sending: Throughput) -> Throughput {
    let cpu_s_per_gb = 3.0 * writing.cpu_s_per_gb + 2.0 * sending.cpu_s_per_gb;
    let cores = std::thread::available_parallelism().unwrap().get() as f64;
    Throughput { mb_per_s: cores * 1e3 / cpu_s_per_gb, cpu_s_per_gb, client_cores: 0.0 }
}

/// The megabytes a second that reach the device.
pub fn write_and_sync(folder: &Path) -> f64 {
    let (began, batches) = (Instant::now(), 8 * SEGMENT_BATCHES);
    filled(folder, batches).sync_data().unwrap();
    (batches * BATCH_BYTES) as f64 / 1e6 / began.elapsed().as_secs_f64()
}

fn filled(folder: &Path, batches: usize) -> File {
    let mut file = tempfile::tempfile_in(folder).unwrap();
    (0..batches).for_each(|_| file.write_all(&[7; BATCH_BYTES]).unwrap());
    file
}

/// Runs `step` for one batch after the other, while `peer` has the other end of the connection. Only the processor
/// time of the steps counts, and not that of the first ones, which touch new pages.
fn measure(
    peer: impl FnOnce(TcpStream) + Send + 'static,
    mut step: impl FnMut(&mut TcpStream, usize),
) -> Throughput {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let peer = std::thread::spawn(move || peer(TcpStream::connect(address).unwrap()));
    let (mut stream, _) = listener.accept().unwrap();
    let first = 8 * SEGMENT_BATCHES;
    (0..first).for_each(|index| step(&mut stream, index));
    let (began, cpu_before) = (Instant::now(), thread_cpu_seconds());
    let indexes = (first..).take_while(|_| began.elapsed() < TIME);
    let bytes = indexes.fold(0.0, |bytes, index| {
        step(&mut stream, index);
        bytes + BATCH_BYTES as f64
    });
    let mb_per_s = bytes / 1e6 / began.elapsed().as_secs_f64();
    let cpu_s_per_gb = (thread_cpu_seconds() - cpu_before) / (bytes / 1e9);
    drop(stream);
    peer.join().unwrap();
    Throughput { mb_per_s, cpu_s_per_gb, client_cores: 0.0 }
}

pub fn thread_cpu_seconds() -> f64 {
    let statistics = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    statistics.split_whitespace().next().unwrap().parse::<f64>().unwrap() / 1e9
}
