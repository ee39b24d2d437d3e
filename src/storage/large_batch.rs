//! Handles a batch too large to be applied to sled between two syncs of the device. The whole batch
//! is written to a file, then applied in parts, each synced before the next. After a crash in
//! between, the next open applies the batch again from its start. So all of it takes effect, or
//! nothing.

use std::io;
use std::path::Path;

use super::catalog::CatalogChange;
use super::disk::Disk;
use super::file_disk::FileDisk;

/// The batch's file, next to sled's files.
const NAME: &str = "unapplied";

/// Writes the changes to the file, durably.
pub(super) fn write(directory: &Path, changes: &[CatalogChange]) -> io::Result<()> {
    let mut content = Vec::new();
    for change in changes {
        let (key, value) = match change {
            CatalogChange::Put(key, value) => (key, Some(value)),
            CatalogChange::Delete(key) => (key, None),
        };
        put(&mut content, Some(key));
        put(&mut content, value);
    }
    let checksum = crc32c::crc32c(&content);
    content.extend_from_slice(&checksum.to_be_bytes());
    FileDisk.write_atomic(&directory.join(NAME), &content)
}

/// Returns the changes in the file, which may not all be applied; `None` if there is no file.
pub(super) fn read(directory: &Path) -> io::Result<Option<Vec<CatalogChange>>> {
    let content = match FileDisk.read(&directory.join(NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        content => content?,
    };
    let changes = parse(&content);
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, format!("{NAME} is corrupt"));
    changes.map(Some).ok_or_else(damaged)
}

/// Removes the file once everything is applied and synced. This is durable too: the batch must not
/// be applied again over later changes.
pub(super) fn remove(directory: &Path) -> io::Result<()> {
    FileDisk.remove_file(&directory.join(NAME))?;
    FileDisk.sync_dir(directory)
}

/// Appends the length of `bytes` plus one, then the bytes; 0 for none.
fn put(content: &mut Vec<u8>, bytes: Option<&Vec<u8>>) {
    let length = bytes.map_or(0, |bytes| bytes.len() as u64 + 1);
    content.extend_from_slice(&length.to_be_bytes());
    content.extend_from_slice(bytes.map_or(&[], Vec::as_slice));
}

fn take(content: &mut &[u8]) -> Option<Option<Vec<u8>>> {
    let (length, rest) = content.split_first_chunk::<8>()?;
    *content = rest;
    let Some(length) = u64::from_be_bytes(*length).checked_sub(1) else { return Some(None) };
    let (bytes, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
    *content = rest;
    Some(Some(bytes.to_vec()))
}

fn parse(content: &[u8]) -> Option<Vec<CatalogChange>> {
    let (mut content, checksum) = content.split_last_chunk::<4>()?;
    if crc32c::crc32c(content) != u32::from_be_bytes(*checksum) {
        return None;
    }
    let mut changes = Vec::new();
    while !content.is_empty() {
        let key = take(&mut content)??;
        changes.push(match take(&mut content)? {
            Some(value) => CatalogChange::Put(key, value),
            None => CatalogChange::Delete(key),
        });
    }
    Some(changes)
}
