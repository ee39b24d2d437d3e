//! What a careless clean-up, or a check of the file system, does to the files of a partition.

use std::io;
use std::path::{Path, PathBuf};

use ottla_controller::METADATA_TOPIC;
use ottla_storage::{Catalog, CatalogBatch, CatalogError, Disk, MemoryCatalog, OpenMode};
use ottla_types::random::mix;

const DATA: &str = "/data";

/// The segments of all partitions, in order.
fn segments(disk: &dyn Disk) -> io::Result<Vec<PathBuf>> {
    let data = Path::new(DATA);
    let mut segments: Vec<PathBuf> = Vec::new();
    for folder in disk.list(data)? {
        if folder.is_dir && !folder.name.starts_with(METADATA_TOPIC) {
            let folder = data.join(folder.name);
            let files = disk.list(&folder)?.into_iter().map(|file| folder.join(file.name));
            segments.extend(files.filter(|path| path.extension().is_some_and(|it| it == "log")));
        }
    }
    Ok(segments)
}

/// Removes the oldest segment of each log that has several, as people do with a full disk. Returns those logs' folders.
pub fn take_oldest(disk: &dyn Disk) -> io::Result<Vec<PathBuf>> {
    let mut folders = Vec::new();
    for log in segments(disk)?.chunk_by(|one, next| one.parent() == next.parent()) {
        if let [oldest, _, ..] = log
            && let Some(folder) = oldest.parent()
        {
            disk.remove_file(oldest)?;
            disk.sync_dir(folder)?;
            folders.push(folder.to_owned());
        }
    }
    Ok(folders)
}

/// Damages the log that `chosen` selects, and returns its folder and what happened. Leaves the disk alone for a quarter of the numbers.
pub fn take(disk: &dyn Disk, chosen: u64) -> io::Result<Option<(PathBuf, String)>> {
    let segments = segments(disk)?;
    let at = usize::try_from(mix(chosen)).unwrap_or(0).checked_rem(segments.len());
    let Some((segment, folder)) = at.and_then(|at| Some((&segments[at], segments[at].parent()?)))
    else {
        return Ok(None);
    };
    let what = match chosen % 4 {
        0 => {
            disk.remove_dir_all(folder)?;
            disk.sync_dir(Path::new(DATA))?;
            format!("{} is gone", folder.display())
        }
        1 => {
            disk.remove_file(segment)?;
            disk.sync_dir(folder)?;
            format!("{} is gone", segment.display())
        }
        2 => {
            let file = disk.open(segment, OpenMode::Write)?;
            file.set_len(file.size_bytes()? / 2)?;
            file.sync_data()?;
            format!("{} has lost its second half", segment.display())
        }
        _ => return Ok(None),
    };
    Ok(Some((folder.to_owned(), what)))
}

/// Makes the values of all logs unreadable. Their keys begin with L.
pub fn garble(catalog: &MemoryCatalog) -> Result<(), CatalogError> {
    let mut batch = CatalogBatch::new();
    catalog.scan_prefix(b"L")?.into_iter().for_each(|(key, _)| batch.put(key, [0xff]));
    catalog.apply(batch)?;
    catalog.flush()
}
