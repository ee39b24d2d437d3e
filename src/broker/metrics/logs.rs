//! The data directories.

use std::fmt;
use std::sync::Arc;

use super::families::{
    DIRECTORY_CORDONED, DIRECTORY_FREE, DIRECTORY_FULL, DIRECTORY_ONLINE, DIRECTORY_SIZE, SEGMENTS,
    SYNC_SECONDS,
};
use super::page::{Page, Value};
use ottla_log::LogDirectory;
use ottla_metadata::BrokerRegistration;
use ottla_node::directories::Directories;

pub(super) fn write_metrics(
    page: &mut Page<'_>,
    directories: &Directories,
    broker: Option<&BrokerRegistration>,
) -> fmt::Result {
    let opened: Vec<(String, Arc<LogDirectory>)> = directories
        .all()
        .into_iter()
        .map(|directory| (directory.named_path().display().to_string(), directory))
        .collect();
    let mut online = page.family(&DIRECTORY_ONLINE)?;
    for (path, directory) in &opened {
        online.gauge(&[Value::Text(path)], i64::from(!directory.is_offline()))?;
    }
    for path in &directories.unopened {
        online.gauge(&[Value::Text(&path.display().to_string())], 0_i64)?;
    }
    let online = || opened.iter().filter(|(_, directory)| !directory.is_offline());
    let mut full = page.family(&DIRECTORY_FULL)?;
    for (path, directory) in online() {
        full.gauge(&[Value::Text(path)], i64::from(directory.is_full()))?;
    }
    let mut cordoned = page.family(&DIRECTORY_CORDONED)?;
    for (path, directory) in online() {
        let is_cordoned =
            broker.is_some_and(|broker| broker.cordoned.contains(&directory.directory_id()));
        cordoned.gauge(&[Value::Text(path)], i64::from(is_cordoned))?;
    }
    let mut sizes = page.family(&DIRECTORY_SIZE)?;
    for (path, directory) in online() {
        let size: u64 = directory.logs().iter().map(|log| log.size_bytes()).sum();
        sizes.gauge(&[Value::Text(path)], size)?;
    }
    let mut free = page.family(&DIRECTORY_FREE)?;
    for (path, directory) in online() {
        if let Ok(space) = directory.space() {
            free.gauge(&[Value::Text(path)], space.available_bytes)?;
        }
    }
    let mut segments = page.family(&SEGMENTS)?;
    for (path, directory) in online() {
        let count: usize = directory.logs().iter().map(|log| log.segment_count()).sum();
        segments.gauge(&[Value::Text(path)], count)?;
    }
    let mut syncs = page.family(&SYNC_SECONDS)?;
    for (path, directory) in &opened {
        syncs.histogram(&[Value::Text(path)], &directory.syncs().recorded())?;
    }
    Ok(())
}
