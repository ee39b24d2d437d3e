//! `log.dirs` and `cordoned.log.dirs`: directories, separated by commas. `\,` is a comma in a directory's name, so that
//! every name can be written; Kafka knows no such escape.

use std::path::{Path, PathBuf};

use super::review::Review;
use ottla_log::META_PROPERTIES;
use ottla_metadata::CORDONED_LOG_DIRS;
use ottla_types::text::windows_1252;

pub(super) const LOG_DIRS: &str = "log.dirs";
const LOG_DIR: &str = "log.dir";

/// The value of `cordoned.log.dirs` that stands for all directories.
pub(super) const ALL: &str = "*";

/// Stands for an escaped comma while a list is split; no directory's name contains it.
const ESCAPED_COMMA: &str = "\0";

/// Writes a directory as an item of `log.dirs`.
pub fn escape(directory: &str) -> String {
    directory.replace(',', "\\,")
}

/// Returns the directories of a list.
pub fn split(list: &str) -> Vec<PathBuf> {
    let escaped = list.replace("\\,", ESCAPED_COMMA);
    let items = escaped.split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(|item| PathBuf::from(item.replace(ESCAPED_COMMA, ","))).collect()
}

/// Returns the directory that holds the data of `directory`. Earlier builds read UTF-8 as
/// Windows-1252, and kept the data of `Müller` in `MÃ¼ller`: it is used there until somebody
/// renames that.
pub fn lies_at(directory: &Path) -> PathBuf {
    let holds_data = |directory: &Path| directory.join(META_PROPERTIES).exists();
    let name = directory.to_str().filter(|name| !name.is_ascii());
    let misread = name.map(|name| PathBuf::from(windows_1252(name.as_bytes())));
    misread
        .filter(|misread| !holds_data(directory) && holds_data(misread))
        .unwrap_or_else(|| directory.to_owned())
}

/// Reads the data directories: always at least one.
pub(super) fn read(review: &mut Review<'_>) -> Vec<PathBuf> {
    let values = review.values;
    let several = split(values.get(LOG_DIRS).unwrap_or_default());
    let directories = match several.is_empty() {
        true => split(values.get(LOG_DIR).unwrap_or_default()),
        false => several,
    };
    for (index, directory) in directories.iter().enumerate() {
        if directories[..index].contains(directory) {
            let message = format!("log.dirs names {} twice", directory.display());
            review.wrong(&[LOG_DIRS, LOG_DIR], message);
        }
    }
    if directories.is_empty() {
        let message = "log.dirs names no directory; say where the data is kept";
        review.wrong(&[LOG_DIRS, LOG_DIR], message);
        return vec![PathBuf::new()];
    }
    directories
}

/// Reads the cordoned ones of the data directories. Their names may be relative, or absolute as tools show
/// them.
pub(super) fn cordoned(review: &mut Review<'_>, log_dirs: &[PathBuf]) -> Vec<PathBuf> {
    let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let listed = split(review.values.get(CORDONED_LOG_DIRS).unwrap_or_default());
    if listed == [Path::new(ALL)] {
        return log_dirs.to_vec();
    }
    let mut cordoned = Vec::new();
    for directory in listed {
        let known = log_dirs.iter().find(|known| absolute(known) == absolute(&directory));
        if let Some(known) = known {
            cordoned.push(known.clone());
            continue;
        }
        let message = match directory == Path::new(ALL) {
            true => format!(
                "When {CORDONED_LOG_DIRS} is set to {ALL}, it must not contain other values"
            ),
            false => {
                let known: Vec<String> =
                    log_dirs.iter().map(|it| it.display().to_string()).collect();
                format!(
                    "Invalid entry in {CORDONED_LOG_DIRS}: {}. All cordoned log dirs must be entries of {LOG_DIRS} \
                     or {LOG_DIR}: {}",
                    directory.display(),
                    known.join(", ")
                )
            }
        };
        review.wrong(&[CORDONED_LOG_DIRS], message);
    }
    cordoned
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::*;

    #[test]
    fn escaped_log_dir_names_round_trip() {
        for name in ["/plain", "/a,b", "/a\\,b", "/a\\", "/,", "/a, b ,c/d", "/Müller/Straße"] {
            assert_eq!(split(&escape(name)), [PathBuf::from(name)], "{name}");
        }
    }

    #[test]
    fn cordoned_log_dirs_must_be_among_log_dirs() {
        let here = std::env::current_dir().unwrap().join("here").display().to_string();
        for (value, expected) in [
            ("", Ok(&[][..])),
            ("/b", Ok(&["/b"])),
            ("/b/ , /a", Ok(&["/b", "/a"])),
            ("*", Ok(&["/a", "/b", "here"])),
            (&here, Ok(&["here"])),
            ("/c", Err("Invalid entry in cordoned.log.dirs: /c. All cordoned log dirs must be")),
            ("*,/a", Err("must not contain other values")),
        ] {
            let text = format!("log.dirs=/a,/b,here\ncordoned.log.dirs={value}\n");
            let found = Review::of(&text, |review| {
                let log_dirs = read(review);
                cordoned(review, &log_dirs)
            });
            match (found, expected) {
                (Ok(found), Ok(expected)) => {
                    let expected: Vec<PathBuf> = expected.iter().map(PathBuf::from).collect();
                    assert_eq!(found, expected, "{value}");
                }
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{value}: {error}");
                }
                (found, _) => panic!("{value}: {found:?}"),
            }
        }
    }

    #[test]
    fn log_dirs_are_split_and_trimmed_as_in_kafka() {
        for (list, directories) in [
            ("/a,/b", &["/a", "/b"][..]),
            (" /a , /b ,", &["/a", "/b"]),
            ("/a b,/c\\d", &["/a b", "/c\\d"]),
            (",", &[]),
        ] {
            let expected: Vec<PathBuf> = directories.iter().map(PathBuf::from).collect();
            assert_eq!(split(list), expected, "{list}");
        }
    }
}
