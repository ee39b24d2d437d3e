//! Keyed records over many partitions with three replicas, produced and consumed at once. The client is `keyed/main.go`.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::brokers::Brokers;
use crate::table::Figures;

const CLIENT: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/keyed");
const SETTLING: Duration = Duration::from_secs(8);
const MEASURED: Duration = Duration::from_secs(10);

/// The events of `perf stat`, and their names in the report.
const EVENTS: [(&str, &str); 3] = [
    ("instructions", "instructions/record"),
    ("raw_syscalls:sys_enter", "system calls/record"),
    ("context-switches", "context switches/record"),
];

/// The allocator's functions, and the names of their calls in the report.
const ALLOCATOR: [(&str, &str); 3] = [
    ("alloc", "allocations/record"),
    ("alloc_zeroed", "zeroed allocations/record"),
    ("realloc", "reallocations/record"),
];

#[derive(Clone, Copy)]
pub struct Load {
    pub name: &'static str,
    pub partitions: usize,
    /// Records a second; 0 for as many as the brokers take.
    pub rate: usize,
    pub producers: usize,
    groups: usize,
}

const fn load(name: &'static str, partitions: usize, rate: usize) -> Load {
    Load { name, partitions, rate, producers: 1, groups: 1 }
}

pub const LOADS: [Load; 6] = [
    load("3 partitions, 5,000 records/s", 3, 5_000),
    load("100 partitions, 5,000 records/s", 100, 5_000),
    load("1,000 partitions, 5,000 records/s", 1_000, 5_000),
    Load {
        producers: 200,
        groups: 20,
        ..load("200 producers, 20 groups, 1,000 records/s", 100, 1_000)
    },
    load("3 partitions, no limit", 3, 0),
    load("100 partitions, no limit", 100, 0),
];

pub fn build_client() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("benches/beside_kafka/keyed");
    let built = Command::new("go").args(["build", "-o", CLIENT, "."]).current_dir(source).status();
    assert!(built.is_ok_and(|it| it.success()), "the part `wide` needs Go");
}

/// Runs a load until Kafka's JVMs have compiled its code.
pub fn warm_up(brokers: &Brokers) {
    if brokers.is_kafka {
        on_new_topic(brokers, LOADS[1], |_| sleep(Duration::from_secs(150)));
    }
}

pub fn measure(brokers: &Brokers, load: Load) -> Figures {
    on_new_topic(brokers, load, |client| {
        sleep(SETTLING);
        client.tally();
        let (began, cpu_before) = (Instant::now(), brokers.cpu_seconds());
        sleep(MEASURED);
        let (cpu, seconds) = (brokers.cpu_seconds() - cpu_before, began.elapsed().as_secs_f64());
        let [acknowledged, read, p50, p99, p999] = client.tally();
        let mut figures = vec![
            ("CPU µs/record", cpu * 1e6 / acknowledged),
            ("records/s", acknowledged / seconds),
            ("read/s", read / load.groups as f64 / seconds),
            ("ms p50", p50),
            ("ms p99", p99),
            ("ms p99.9", p999),
        ];
        // Afterwards, as counting takes time.
        figures.extend(count_events(brokers, client, &EVENTS));
        figures.extend(count_allocations(brokers, client));
        figures
    })
}

/// Counts for three seconds. Leaves out what this machine or this user cannot count.
fn count_events(
    brokers: &Brokers,
    client: &mut Client,
    events: &[(&str, &'static str)],
) -> Figures {
    let names: Vec<&str> = events.iter().map(|it| it.0).collect();
    let mut perf = Command::new("perf");
    perf.args(["stat", "-x,", "-e", &names.join(","), "-p", &brokers.pids()]);
    client.tally();
    let Ok(output) = perf.args(["--", "sleep", "3"]).output() else { return Figures::new() };
    let [acknowledged, ..] = client.tally();
    let text = String::from_utf8_lossy(&output.stderr);
    let count = |&(event, name): &(&str, &'static str)| {
        let line = text.lines().find(|line| line.split(',').nth(2) == Some(event))?;
        Some((name, line.split(',').next()?.parse::<f64>().ok()? / acknowledged))
    };
    events.iter().filter_map(count).collect()
}

/// Counts by probes in the brokers' binary. They slow the brokers down, and need root and the binary's symbols.
fn count_allocations(brokers: &Brokers, client: &mut Client) -> Figures {
    let (program, group) = (brokers.program(), format!("ottla_{}", std::process::id()));
    let probe = |arguments: &[&str]| {
        let mut perf = Command::new("perf");
        perf.arg("probe").args(arguments).output().is_ok_and(|it| it.status.success())
    };
    let add = |(function, name): (&str, &'static str)| {
        let (event, at) = (format!("{group}:{function}"), file_offset(program, function)?);
        probe(&["-x", program.to_str()?, "-a", &format!("{event}={at}")]).then_some((event, name))
    };
    let added: Vec<_> = ALLOCATOR.into_iter().filter_map(add).collect();
    if added.is_empty() {
        return Figures::new();
    }
    let events: Vec<_> = added.iter().map(|(event, name)| (event.as_str(), *name)).collect();
    let counts = count_events(brokers, client, &events);
    probe(&["-d", &format!("{group}:*")]);
    counts
}

/// The place of an allocator's function in the file. `perf probe` would want debug information for its name.
fn file_offset(program: &Path, function: &str) -> Option<String> {
    let symbol = format!("--disassemble=__rustc::__rust_{function}");
    let mut objdump = Command::new("objdump");
    let output = objdump.args(["-C", "-F", &symbol]).arg(program).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let (_, rest) = text.split_once(&format!("::__rust_{function}> (File Offset: "))?;
    Some(rest.split_once(')')?.0.to_owned())
}

fn on_new_topic<T>(brokers: &Brokers, load: Load, run: impl FnOnce(&mut Client) -> T) -> T {
    let topic = format!("wide-{}", rand::random::<u32>());
    // Little is kept, so that pages are used again.
    let size = ((64 << 20) / load.partitions).max(2 << 20).to_string();
    let configs = [("segment.bytes", &*size), ("retention.bytes", &*size)];
    brokers.create_topic(&topic, load.partitions, &configs);
    let mut command = Command::new(CLIENT);
    command.args(["-brokers", &brokers.bootstrap(), "-topic", &topic]);
    let Load { rate, producers, groups, .. } = load;
    command.args([
        format!("-rate={rate}"),
        format!("-producers={producers}"),
        format!("-groups={groups}"),
    ]);
    let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut client = Client { output: BufReader::new(process.stdout.take().unwrap()), process };
    let result = run(&mut client);
    // That closes its input first.
    client.process.wait().unwrap();
    brokers.delete_topic(&topic);
    result
}

struct Client {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Client {
    /// The client's figures since the last call.
    fn tally(&mut self) -> [f64; 5] {
        writeln!(self.process.stdin.as_ref().unwrap()).expect("the client runs");
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        let figures: Vec<f64> = line.split_whitespace().map(|it| it.parse().unwrap()).collect();
        figures.try_into().expect("five figures")
    }
}
