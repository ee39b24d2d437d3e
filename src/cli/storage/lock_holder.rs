//! Finds out whether the process that has a data directory is paused. Only Linux tells.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ottla_log::LOCK;

/// Returns the id of the process that has locked `directory`, if it certainly is not paused. A
/// signal may have missed it: the first process of a container ignores SIGSTOP from within.
pub(super) fn running_process(directory: &Path) -> Option<u32> {
    let lock = fs::metadata(directory.join(LOCK)).ok()?;
    let inode = format!(":{}", lock.ino());
    let locks = fs::read_to_string("/proc/locks").ok()?;
    // A line is like `1: FLOCK ADVISORY WRITE 4711 08:01:1234 0 EOF`.
    let holders = locks.lines().filter_map(|line| {
        let mut fields = line.split_whitespace().skip(4);
        let pid: u32 = fields.next()?.parse().ok()?;
        fields.next()?.ends_with(&inode).then_some(pid)
    });
    // Some file systems name another device there than they do to `stat`.
    let has_it_open = |pid: &u32| {
        let open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        let mut files = open.filter_map(|descriptor| fs::metadata(descriptor.path()).ok());
        files.any(|file| (file.dev(), file.ino()) == (lock.dev(), lock.ino()))
    };
    // The signal wakes a sleeping process. In any other state it may be about to pause.
    let is_sleeping = |pid: &u32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        status.contains("\nState:\tS")
    };
    holders.filter(has_it_open).find(is_sleeping)
}
