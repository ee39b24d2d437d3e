//! Whatever is changed: the topic holds the whole state, also after compaction, and no id is given
//! twice.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::{Bench, compact, replay};
use crate::registry::{Page, SchemaFilter};

fn lines() -> impl Strategy<Value = Vec<String>> {
    let registrations = [
        "register S x",
        "register S y",
        "register S z",
        "register S x y=",
        "register S x version:-1",
    ];
    let deletions = [
        "delete S latest",
        "delete S 1 permanently",
        "delete S 2 permanently",
        "delete-subject S",
        "delete-subject S permanently",
    ];
    let others = [
        r#"config S {"compatibility":"NONE"}"#,
        "delete-config S",
        "mode S READONLY",
        "mode S IMPORT",
        "mode S IMPORT force",
        "delete-mode S",
        "delete-context .w",
        "register S needs:R@b/-1 name:Q",
        "register S id:3 version:1 x",
        "register S id:2 version:2 y",
    ];
    let line = prop_oneof![
        4 => prop::sample::select(registrations.to_vec()).prop_map(str::to_owned),
        4 => prop::sample::select(deletions.to_vec()).prop_map(str::to_owned),
        1 => prop::sample::select(others.to_vec()).prop_map(str::to_owned),
        1 => Just("mode S READWRITE".to_owned()),
    ];
    let subject = prop::sample::select(vec!["a", "b", ":.w:a"]);
    let line = (line, subject).prop_map(|(line, subject)| line.replacen('S', subject, 1));
    prop::collection::vec(line, 1..60)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn replay_restores_the_state_also_after_compaction(lines in lines(), percent in 0..=100_usize) {
        let mut bench = Bench::default();
        let mut given = BTreeMap::new();
        let mut imports = false;
        for line in lines {
            imports |= line.contains("IMPORT");
            bench.change(&line);
            let all = SchemaFilter { deleted: super::Deleted::Included, ..SchemaFilter::default() };
            for schema in bench.registry.schemas(&all, Page::default()) {
                let context = schema.subject.starts_with(':');
                let guid = schema.content.guid;
                let known = *given.entry((context, schema.id)).or_insert(guid);
                prop_assert!(imports || known == guid, "{line} gave id {} again", schema.id);
            }
        }
        prop_assert_eq!(&replay(&bench.log), &bench.registry);
        let (old, new) = bench.log.split_at(bench.log.len() * percent / 100);
        for keeps_deletions in [true, false] {
            let compacted = [&compact(old, keeps_deletions), new].concat();
            prop_assert_eq!(&replay(&compacted), &bench.registry);
        }
    }
}
