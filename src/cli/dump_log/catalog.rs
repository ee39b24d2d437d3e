//! Reads the catalog of a directory that no broker has open. It reads a copy, because opening a
//! database writes to it and the original must not change.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ottla_log::inspect::{KnownLog, known_logs};
use ottla_storage::{Disk, FileDisk, SledCatalog};
use ottla_types::random::{Random, SystemRandom};

/// The result of reading a catalog.
#[derive(Debug)]
pub(super) enum CatalogContents {
    /// The logs, and errors for the entries that cannot be read.
    Known(Vec<KnownLog>, Vec<String>),
    /// The reason why the catalog cannot be read.
    Not(String),
}

/// Reads the catalog of the data directory `directory`.
pub(super) fn read_catalog(directory: &Path) -> CatalogContents {
    let catalog_path = directory.join("catalog");
    if !catalog_path.is_dir() {
        return CatalogContents::Not(format!("there is no catalog in {}", directory.display()));
    }
    match read_copy(directory, &catalog_path) {
        Ok(contents) => contents,
        Err(error) => CatalogContents::Not(format!(
            "the catalog {} cannot be read: {error}",
            catalog_path.display()
        )),
    }
}

fn read_copy(directory: &Path, catalog_path: &Path) -> io::Result<CatalogContents> {
    let copy = TemporaryDirectory::make()?;
    // Held during the copy, so that no broker starts to write in between.
    let lock = directory.join(".lock");
    let held =
        if lock.exists() { FileDisk.lock(&lock) } else { Err(io::ErrorKind::NotFound.into()) };
    if held.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
        return Ok(CatalogContents::Not(format!(
            "the catalog {} is in use by a broker",
            catalog_path.display()
        )));
    }
    copy_tree(catalog_path, &copy.0)?;
    drop(held);
    let catalog = SledCatalog::open(&copy.0).map_err(io::Error::other)?;
    let (logs, unreadable) = known_logs(&catalog).map_err(io::Error::other)?;
    Ok(CatalogContents::Known(logs, unreadable))
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_tree(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// A directory that is deleted on drop.
struct TemporaryDirectory(PathBuf);

impl TemporaryDirectory {
    fn make() -> io::Result<Self> {
        let unique = SystemRandom.bits();
        let path = std::env::temp_dir().join(format!("ottla-dump-log-{unique:016x}"));
        fs::create_dir(&path)?;
        Ok(Self(path))
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            eprintln!("{} stays: {error}", self.0.display());
        }
    }
}
