//! Reads files that users write: configurations, lists of offsets, payloads.

use std::fs::File;
use std::io::{Error, ErrorKind, Read, Result};
use std::path::Path;

use ottla_types::text;

/// The maximum size. Nobody writes a longer file by hand: it is a log or a disk image, named by
/// mistake.
const MOST_BYTES: u64 = 64 << 20;

/// Reads a text file in any encoding that [`text::decode`] knows.
///
/// # Errors
/// The file cannot be read or is not text.
pub fn read_text(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MOST_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MOST_BYTES {
        let why = format!("it is longer than {} MiB", MOST_BYTES >> 20);
        return Err(Error::new(ErrorKind::FileTooLarge, why));
    }
    text::decode(&bytes).map_err(|why| Error::new(ErrorKind::InvalidData, why))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn read_text_accepts_latin1_and_refuses_binary_files() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("offsets.csv");
        std::fs::write(&path, b"orders,0,\xe4\n").unwrap();
        assert_eq!(read_text(&path).unwrap(), "orders,0,ä\n");
        std::fs::write(&path, b"\x7fELF\0").unwrap();
        assert_eq!(read_text(&path).unwrap_err().to_string(), "it is no text: byte 4 is zero");
        assert!(read_text(directory.path()).is_err(), "a directory");
    }

    #[test]
    fn endless_file_is_refused_in_bounded_memory() {
        let error = read_text(Path::new("/dev/zero")).unwrap_err();
        assert_eq!(error.to_string(), "it is longer than 64 MiB");
    }
}
