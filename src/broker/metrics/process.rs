//! Metrics of the process from the operating system, under the names that all exporters use.
//! Without `/proc` the families are empty.

use std::fmt;

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

use super::families::{
    CPU_SECONDS, MAX_OPEN_FILES, OPEN_FILES, RESIDENT_BYTES, START_TIME, VIRTUAL_BYTES,
};
use super::page::Page;

/// The fields of `/proc/self/stat` that are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stat {
    cpu_ticks: u64,
    /// Since the machine's start.
    started_ticks: u64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl Stat {
    fn read(text: &str) -> Option<Stat> {
        // The second field is the program's name in brackets, which may hold anything.
        let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
        // The rest begins with the third field.
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(Stat {
            cpu_ticks: field(14)? + field(15)?,
            started_ticks: field(22)?,
            virtual_bytes: field(23)?,
            resident_pages: field(24)?,
        })
    }
}

/// Returns the time at which the machine started, in seconds since the epoch.
fn machine_start(text: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()
}

fn read(path: &str) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

/// Returns the bytes that the process has read from disks, and those that it has written to them.
pub(super) fn disk_bytes() -> [Option<u64>; 2] {
    let text = read("/proc/self/io").unwrap_or_default();
    let field = |name| text.lines().find_map(|line| line.strip_prefix(name))?.trim().parse().ok();
    ["read_bytes:", "write_bytes:"].map(field)
}

pub(super) fn write_metrics(page: &mut Page<'_>) -> fmt::Result {
    let stat = read("/proc/self/stat").and_then(|text| Stat::read(&text));
    let ticks = clock_ticks_per_second().max(1) as f64;
    let mut cpu = page.family(&CPU_SECONDS)?;
    if let Some(stat) = stat {
        cpu.counter_seconds(stat.cpu_ticks as f64 / ticks)?;
    }
    let mut gauge = |family, value: Option<f64>| page.optional_gauge(family, value);
    let machine_start = read("/proc/stat").and_then(|text| machine_start(&text));
    let started = |stat: Stat| Some(machine_start? as f64 + stat.started_ticks as f64 / ticks);
    let resident = |stat: Stat| stat.resident_pages as f64 * page_size() as f64;
    gauge(&RESIDENT_BYTES, stat.map(resident))?;
    gauge(&VIRTUAL_BYTES, stat.map(|stat| stat.virtual_bytes as f64))?;
    let open = std::fs::read_dir("/proc/self/fd").ok();
    // One of them is the directory that is being read.
    gauge(&OPEN_FILES, open.map(|open| open.count().saturating_sub(1) as f64))?;
    gauge(&MAX_OPEN_FILES, getrlimit(Resource::Nofile).current.map(|limit| limit as f64))?;
    gauge(&START_TIME, stat.and_then(started))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_stat_parses_with_parentheses_in_the_program_name() {
        let fields = "S 1 2 3 4 5 6 7 8 9 10 300 40 13 14 15 16 17 18 5000 8192 7 rest";
        let expected =
            Stat { cpu_ticks: 340, started_ticks: 5_000, virtual_bytes: 8_192, resident_pages: 7 };
        for (text, stat) in [
            (format!("17 (ottla) {fields}"), Some(expected)),
            (format!("17 (a) b ) {fields}"), Some(expected)),
            ("17 (ottla) S 1 2".to_owned(), None),
            (String::new(), None),
        ] {
            assert_eq!(Stat::read(&text), stat, "{text}");
        }
        assert_eq!(machine_start("cpu 1\nbtime 1700000000\nctxt 3"), Some(1_700_000_000));
        assert_eq!(machine_start("cpu 1"), None);
    }
}
