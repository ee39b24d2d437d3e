//! Makes a copy of this workspace in which every bug can be chosen by `OTTLA_PLANTED`.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;

use super::{Bug, PLANTED, all};

/// The module that only the copy has.
const CHOICE: &str = "//! Which bug is planted.

use std::sync::LazyLock;

static CHOSEN: LazyLock<Option<String>> = LazyLock::new(|| {
    let chosen = std::env::var(\"OTTLA_PLANTED\").ok();
    println!(\"planted: {chosen:?}\");
    chosen
});

/// Whether it is the one of that name.
#[must_use]
pub fn is(name: &str) -> bool {
    CHOSEN.as_deref() == Some(name)
}
";

fn workspace() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Returns the files that bugs change, with all bugs in them. Fails if an edit cannot be applied.
pub fn changed_files() -> Result<BTreeMap<&'static str, String>, String> {
    let mut places: BTreeMap<&str, Vec<(usize, &str, String)>> = BTreeMap::new();
    let mut texts = BTreeMap::new();
    for bug in all() {
        for &(file, old, new) in bug.edits {
            let text = match texts.entry(file) {
                std::collections::btree_map::Entry::Occupied(known) => known.into_mut(),
                std::collections::btree_map::Entry::Vacant(place) => {
                    let text = fs::read_to_string(workspace().join(file));
                    place.insert(text.map_err(|error| format!("{}: {file}: {error}", bug.name))?)
                }
            };
            let mut found = text.match_indices(old).map(|(at, _)| at);
            let (Some(at), None) = (found.next(), found.next()) else {
                let count = text.matches(old).count();
                return Err(format!("{}: {file} has {count} times:\n{old}", bug.name));
            };
            let types = if file.starts_with("src/types/") { "crate" } else { "ottla_types" };
            let choice = format!("{types}::planted::is(\"{}\")", bug.name);
            places.entry(file).or_default().push((at, old, new.replace(PLANTED, &choice)));
        }
    }
    let edit = |(file, mut places): (&'static str, Vec<(usize, &str, String)>)| {
        places.sort_unstable();
        let text = &texts[file];
        let (mut edited, mut done) = (String::new(), 0);
        for (at, old, new) in places {
            if at < done {
                return Err(format!("{file}: two bugs change the same text:\n{old}"));
            }
            edited.push_str(&text[done..at]);
            edited.push_str(&new);
            done = at + old.len();
        }
        edited.push_str(&text[done..]);
        Ok((file, edited))
    };
    places.into_iter().map(edit).collect()
}

/// Not a test: `scripts/planted.sh` runs it to write the copy to `OTTLA_PLANTED_COPY`.
#[test]
#[ignore = "writes a copy of the workspace"]
fn write_the_copy() {
    let to = std::env::var("OTTLA_PLANTED_COPY").expect("OTTLA_PLANTED_COPY says where to");
    let to = Path::new(&to);
    let mut changed = changed_files().unwrap_or_else(|error| panic!("{error}"));
    let read = |file| fs::read_to_string(workspace().join(file)).unwrap();
    changed.insert("src/types/lib.rs", read("src/types/lib.rs") + "pub mod planted;\n");
    changed.insert("src/types/planted.rs", CHOICE.to_owned());
    // With a version of its own, Cargo shares only the dependencies between the copy and this workspace.
    // Clients send it in ApiVersions, which allows no plus sign.
    let version = env!("CARGO_PKG_VERSION");
    for file in ["Cargo.toml", "Cargo.lock", "tests/features/Cargo.toml"] {
        let mut text = read(file);
        for before in ["\nversion = \"", "version = \"="] {
            let (old, new) =
                (format!("{before}{version}\""), format!("{before}{version}-planted\""));
            text = text.replace(&old, &new);
        }
        changed.insert(file, text);
    }
    for part in ["src", "tests/features", "tests/sim", "tests/tidy", "benches/micro"] {
        copy(part, to, &changed).unwrap_or_else(|error| panic!("{part}: {error}"));
    }
    for (file, text) in &changed {
        write(&to.join(file), text.as_bytes()).unwrap();
    }
    let line = |bug: &Bug| format!("{}\t{}\t{}\n", bug.name, bug.breaks, bug.test());
    let list: String = all().map(line).collect();
    write(&to.join("bugs.tsv"), list.as_bytes()).unwrap();
}

/// Copies the files that are not among `changed`, and removes those that no longer exist here.
fn copy(part: &str, to: &Path, changed: &BTreeMap<&str, String>) -> io::Result<()> {
    let (from, there) = (workspace().join(part), to.join(part));
    if from.is_file() {
        return match changed.contains_key(part) {
            true => Ok(()),
            false => write(&there, &fs::read(from)?),
        };
    }
    fs::create_dir_all(&there)?;
    for old in fs::read_dir(&there)? {
        let name = old?.file_name();
        let name = name.to_string_lossy();
        let kept = from.join(&*name).exists() || changed.contains_key(&*format!("{part}/{name}"));
        match there.join(&*name) {
            _ if kept => {}
            gone if gone.is_dir() => fs::remove_dir_all(gone)?,
            gone => fs::remove_file(gone)?,
        }
    }
    for new in fs::read_dir(&from)? {
        let name = new?.file_name();
        copy(&format!("{part}/{}", name.to_string_lossy()), to, changed)?;
    }
    Ok(())
}

/// Writes a file only if it differs, so that only changes are built again.
fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if fs::read(path).is_ok_and(|known| known == bytes) {
        return Ok(());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(path, bytes)
}
