//! Holds the pages for contributors to the source.

use crate::LAYERS;
use crate::source::Source;

/// The table of crates has each crate with its layer, the highest first.
pub fn layers(guide: &str) -> Vec<String> {
    let row = |line: &str| {
        let (layer, rest) = line.strip_prefix("| ")?.split_once(" | `")?;
        Some((rest.split('`').next()?.to_owned(), layer.parse::<u8>().ok()?))
    };
    let rows: Vec<(String, u8)> = guide.lines().filter_map(row).collect();
    let missing = LAYERS.iter().filter(|(name, layer)| !rows.contains(&(name.to_string(), *layer)));
    let missing = missing.map(|(name, layer)| format!("the table lacks `{name}` on layer {layer}"));
    let rising = rows.windows(2).filter(|pair| pair[0].1 < pair[1].1);
    missing.chain(rising.map(|pair| format!("`{}` stands too low", pair[1].0))).collect()
}

/// Each Rust file that the page names in backticks exists, and so does each function of four words or more: those are tests.
pub fn named_files_and_tests(page: &str, sources: &[Source], tests: &[Source]) -> Vec<String> {
    let exists = |name: &str| {
        if name.contains('/') && name.ends_with(".rs") && !name.contains('<') {
            let (files, path) =
                name.strip_prefix("tests/").map_or((sources, name), |it| (tests, it));
            return files.iter().any(|file| file.path == path);
        }
        let is_word = |word: &str| word.chars().all(|c| c.is_ascii_lowercase());
        let is_test = name.split('_').count() >= 4 && name.split('_').all(is_word);
        let definition = format!("fn {name}(");
        !is_test || sources.iter().chain(tests).any(|file| file.code.contains(&definition))
    };
    let named = page.split('`').skip(1).step_by(2);
    named.filter(|name| !exists(name)).map(|name| format!("`{name}` does not exist")).collect()
}

#[test]
fn missing_and_misplaced_crates_are_found() {
    let row = |(name, layer): &(&str, u8)| format!("| {layer} | `{name}` ◦ | text |\n");
    let table: String = LAYERS.iter().rev().map(row).collect();
    assert_eq!(layers(&table).len(), 0);
    assert_eq!(layers(&table.replace("`log`", "`logs`")).len(), 1);
    assert_eq!(layers(&(row(&LAYERS[0]) + &table)).len(), 1);
}

#[test]
fn missing_files_and_tests_are_found() {
    let sources = [Source::new("log/x.rs", "fn append_gives_next_offset() {}")];
    let tests = [Source::new("sim/y.rs", "")];
    for (page, count) in [
        (
            "`log/x.rs`, `tests/sim/y.rs`, `log/<name>.rs`, `append_gives_next_offset`, `new_topic`",
            0,
        ),
        ("`log/y.rs` and `tests/log/x.rs`", 2),
        ("`append_gives_last_offset`", 1),
    ] {
        assert_eq!(named_files_and_tests(page, &sources, &tests).len(), count, "{page}");
    }
}
