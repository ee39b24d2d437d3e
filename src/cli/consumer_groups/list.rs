//! `--list`: the groups' ids, or a table with `--state` or `--type`.

use std::fmt::Write as _;

use anyhow::bail;

use crate::table::Table;
use ottla_client::groups::listing::ListedGroup;
use ottla_types::text::printable;

/// Kafka's names of the states of consumer groups.
const STATES: [&str; 7] = [
    "PreparingRebalance",
    "CompletingRebalance",
    "Stable",
    "Dead",
    "Empty",
    "Assigning",
    "Reconciling",
];
/// Kafka's names of the types of consumer groups.
const TYPES: [&str; 2] = ["Classic", "Consumer"];

/// Parses the value of `--state` into Kafka's names.
pub(super) fn states(text: &str) -> anyhow::Result<Vec<String>> {
    states_among(text, &STATES)
}

/// The same for a kind of groups that has the states `valid`.
pub(crate) fn states_among(text: &str, valid: &[&str]) -> anyhow::Result<Vec<String>> {
    match known(text, valid) {
        Some(states) => Ok(states),
        None => bail!("Invalid state list '{text}'. Valid states are: {}", valid.join(", ")),
    }
}

/// Parses the value of `--type` into Kafka's names.
pub(super) fn types(text: &str) -> anyhow::Result<Vec<String>> {
    match known(text, &TYPES) {
        Some(types) => Ok(types),
        None => bail!("Invalid types list '{text}'. Valid types are: {}", TYPES.join(", ")),
    }
}

/// Parses a list of names, ignoring case. An empty list means no filter.
fn known(text: &str, names: &[&str]) -> Option<Vec<String>> {
    if text.is_empty() {
        return Some(Vec::new());
    }
    let name = |wanted: &str| names.iter().find(|name| name.eq_ignore_ascii_case(wanted.trim()));
    text.split(',').map(|wanted| name(wanted).map(|name| (*name).to_owned())).collect()
}

/// Lists the groups' ids, one per line. Clients choose the ids, so terminal control characters are
/// not printed.
pub(super) fn plain(groups: &[ListedGroup]) -> String {
    groups.iter().map(|group| format!("{}\n", printable(&group.group_id))).collect()
}

/// The list of the tools for share groups and streams groups. With `states` it is a table of the
/// groups in these states, or of all if there are none.
pub(crate) fn in_states(groups: Vec<ListedGroup>, states: Option<&[String]>) -> String {
    let Some(states) = states else { return plain(&groups) };
    let mut table = Table::new(&[("GROUP", 15), ("STATE", 0)]);
    for ListedGroup { group_id, state, .. } in groups {
        if states.is_empty() || states.contains(&state) {
            table.row(vec![group_id, state]);
        }
    }
    // This table has no empty line before it.
    table.to_string().trim_start().to_owned()
}

/// Formats the table as Kafka does: the first column is ten wider than the widest id, and no empty
/// line comes first.
pub(super) fn table(groups: &[ListedGroup], with_type: bool, with_state: bool) -> String {
    let widest = groups.iter().map(|group| group.group_id.chars().count()).max();
    let width = widest.unwrap_or_default().max(15) + 10;
    let mut text = String::new();
    let mut line = |id: &str, group_type: &str, state: &str| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{id:<width$}");
        for (is_shown, cell) in [(with_type, group_type), (with_state, state)] {
            if is_shown {
                let _ = write!(text, " {cell:<20}");
            }
        }
        text.push('\n');
    };
    line("GROUP", "TYPE", "STATE");
    let or_unknown = |name: &str| if name.is_empty() { "Unknown" } else { name }.to_owned();
    for group in groups {
        line(&printable(&group.group_id), &type_name(&group.group_type), &or_unknown(&group.state));
    }
    text
}

/// Kafka's name of a type: brokers may write it in any case.
fn type_name(of: &str) -> String {
    let known = TYPES.iter().find(|name| name.eq_ignore_ascii_case(of));
    known.map_or("Unknown", |name| name).to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn group(id: &str, state: &str, group_type: &str) -> ListedGroup {
        ListedGroup {
            group_id: id.to_owned(),
            state: state.to_owned(),
            group_type: group_type.to_owned(),
        }
    }

    #[test]
    fn group_states_and_types_are_parsed_case_insensitively() {
        assert_eq!(states("stable, EMPTY").unwrap(), ["Stable", "Empty"]);
        assert_eq!(states("").unwrap(), [""; 0]);
        assert_eq!(types("consumer,Classic").unwrap(), ["Consumer", "Classic"]);
        for text in ["bad", "stable,", ","] {
            assert!(states(text).is_err(), "{text}");
        }
        let error = types("share").unwrap_err().to_string();
        assert_eq!(error, "Invalid types list 'share'. Valid types are: Classic, Consumer");
    }

    #[test]
    fn group_list_table_matches_kafka() {
        let groups = [group("orders-readers-1", "Stable", "classic"), group("b", "", "")];
        assert_eq!(
            table(&groups, true, true),
            "GROUP                      TYPE                 STATE               \n\
             orders-readers-1           Classic              Stable              \n\
             b                          Unknown              Unknown             \n"
        );
        assert_eq!(
            table(&groups[..1], false, true),
            "GROUP                      STATE               \norders-readers-1           Stable              \n"
        );
        assert_eq!(plain(&groups), "orders-readers-1\nb\n");
        assert_eq!(plain(&[group("\u{1b}[31mred", "", "")]), "\u{fffd}[31mred\n");
    }
}
