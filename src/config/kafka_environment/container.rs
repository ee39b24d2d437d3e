//! What a node knows of its container.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

/// The environment, the files and the volumes of a container.
pub struct Container<'a> {
    pub variables: BTreeMap<String, OsString>,
    /// Reads a text file.
    pub read: &'a dyn Fn(&Path) -> io::Result<String>,
    /// The folders and files on which something is mounted.
    pub mount_points: Vec<PathBuf>,
}

impl Container<'_> {
    /// True if there is such a file, even if it is no text.
    pub(super) fn has_file(&self, path: impl AsRef<Path>) -> bool {
        !(self.read)(path.as_ref()).is_err_and(|error| is_missing(&error))
    }
}

pub(super) fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}
