//! The file of `--export` and `--from-file`: `topic,partition,offset`, preceded by the group if
//! there are several. Spreadsheets change such files: they add semicolons or tabs, a title line,
//! empty rows. Anything ambiguous about an offset is refused.

mod cells;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use cells::Row;
use ottla_metadata::topic_name;
use ottla_types::{Offset, TopicPartition};

/// The new offsets, by group and partition.
pub(crate) type Plan = BTreeMap<String, BTreeMap<TopicPartition, Offset>>;

/// The separators to try. The first that fits is used.
const SEPARATORS: [char; 3] = [',', ';', '\t'];
/// The title line must be within this many rows from the top.
const TITLES_WITHIN: usize = 5;
/// The end of most error messages.
const FORM: &str = "a line is topic,partition,offset or group,topic,partition,offset";

/// Writes a plan as CSV. Group names are left out if only one group was asked for.
pub(crate) fn write(plan: &Plan, is_single_group: bool) -> String {
    let mut text = String::new();
    for (group, offsets) in plan {
        for (TopicPartition { topic, partition }, offset) in offsets {
            if !is_single_group {
                text.push_str(&quoted(group));
                text.push(',');
            }
            text.push_str(&format!("{},{partition},{offset}\n", quoted(topic.as_str())));
        }
    }
    text
}

fn quoted(field: &str) -> String {
    if field.contains([',', '"', '\n', '\r']) || field.trim() != field || field.is_empty() {
        format!("\"{}\"", field.replace('"', "\"\""))
    } else {
        field.to_owned()
    }
}

/// Reads a file. Lines without a group belong to `group`, the only one that was asked for.
///
/// # Errors
/// The first line that cannot be parsed, with its text and the expected form.
pub(super) fn read(text: &str, group: Option<&str>) -> Result<Plan, String> {
    if let Some((separator, rest)) = named_separator(text) {
        return plan(&cells::rows(rest, separator, 2)?, group);
    }
    let mut complaint: Option<(usize, String)> = None;
    for separator in SEPARATORS {
        let rows = cells::rows(text, separator, 1);
        let cells = rows.iter().flatten().map(|row| row.cells.len()).max().unwrap_or_default();
        match rows.and_then(|rows| plan(&rows, group)) {
            Ok(plan) => return Ok(plan),
            // Report the error for the separator that yields most cells: it is probably the right
            // one.
            Err(reason) if complaint.as_ref().is_none_or(|(most, _)| cells > *most) => {
                complaint = Some((cells, reason));
            }
            Err(_) => {}
        }
    }
    Err(complaint.map_or_else(String::new, |(_, reason)| reason))
}

/// Reads the separator from a first line such as `sep=;`, which spreadsheets write.
fn named_separator(text: &str) -> Option<(char, &str)> {
    let rest = text.strip_prefix("sep=")?;
    let separator = rest.chars().next()?;
    let rest = rest.strip_prefix(separator)?;
    let rest = rest.strip_prefix("\r\n").or_else(|| rest.strip_prefix('\n'))?;
    Some((separator, rest))
}

fn plan(rows: &[Row], group: Option<&str>) -> Result<Plan, String> {
    let (columns, rows) = match titles(rows) {
        Some((at, columns)) => (Some(columns?), &rows[at + 1..]),
        None => (None, rows),
    };
    let width = rows.iter().map(Row::width).max().unwrap_or_default();
    let mut plan = Plan::new();
    for row in rows {
        let columns = match columns {
            Some(columns) => columns,
            None => Columns::by_count(row, width)?,
        };
        let (group, partition, offset) = columns.read(row, group)?;
        match plan.entry(group).or_default().entry(partition) {
            Entry::Vacant(entry) => {
                entry.insert(offset);
            }
            Entry::Occupied(entry) if *entry.get() == offset => {}
            Entry::Occupied(entry) => {
                let (partition, first) = (entry.key(), entry.get());
                return Err(row.complain(format!(
                    "{partition} has a second offset, {offset}; above it has {first}"
                )));
            }
        }
    }
    Ok(plan)
}

/// The position of each field in a row.
#[derive(Debug, Clone, Copy)]
struct Columns {
    group: Option<usize>,
    topic: usize,
    partition: usize,
    offset: usize,
}

/// Finds the line with the column titles, if there is one. Headings of a single cell may precede
/// it.
fn titles(rows: &[Row]) -> Option<(usize, Result<Columns, String>)> {
    let plain = |cell: &str| cell.to_lowercase().replace([' ', '-', '_'], "");
    for (at, row) in rows.iter().take(TITLES_WITHIN).enumerate() {
        let names: Vec<String> = row.cells.iter().map(|cell| plain(cell)).collect();
        let is_data = names.iter().any(|name| name.parse::<i64>().is_ok());
        let find = |wanted: &[&str]| names.iter().position(|name| wanted.contains(&name.as_str()));
        let titles = (find(&["topic"]), find(&["partition"]));
        if let ((Some(topic), Some(partition)), false) = (titles, is_data) {
            let group = find(&["group", "groupid"]);
            let columns = find(&["offset", "newoffset"])
                .map(|offset| Columns { group, topic, partition, offset })
                .ok_or_else(|| row.complain("no column is called 'offset' or 'new-offset'".into()));
            return Some((at, columns));
        }
        if row.cells.iter().filter(|cell| !cell.is_empty()).count() > 1 {
            return None;
        }
    }
    None
}

impl Columns {
    /// Derives the columns from the number of cells, if there is no title line. Spreadsheets append
    /// empty cells to short rows; if other rows have a value there, the offset is missing.
    fn by_count(row: &Row, width: usize) -> Result<Self, String> {
        match (row.width(), row.cells.len()) {
            (3, cells) if cells == 3 || width == 3 => {
                Ok(Columns { group: None, topic: 0, partition: 1, offset: 2 })
            }
            (4, _) => Ok(Columns { group: Some(0), topic: 1, partition: 2, offset: 3 }),
            _ => Err(row.complain(format!("that is no offset of a partition; {FORM}"))),
        }
    }

    fn read(
        self,
        row: &Row,
        only_group: Option<&str>,
    ) -> Result<(String, TopicPartition, Offset), String> {
        let cell = |at: usize| row.cells.get(at).map(String::as_str).unwrap_or_default();
        let group = match self.group.map(cell) {
            Some("") => return Err(row.complain("the group is missing".to_owned())),
            Some(group) => group,
            None => only_group.ok_or_else(|| {
                row.complain(format!("it names no group, and there are several; {FORM}"))
            })?,
        };
        let topic = cell(self.topic);
        topic_name::validate(topic).map_err(|why| row.complain(why))?;
        let partition = number(cell(self.partition), "a partition")
            .and_then(|number| {
                let known = i32::try_from(number).ok().filter(|number| *number >= 0);
                known.ok_or_else(|| format!("'{number}' is not a partition; {FORM}"))
            })
            .map_err(|why| row.complain(why))?;
        let offset = number(cell(self.offset), "an offset").map_err(|why| row.complain(why))?;
        Ok((group.to_owned(), TopicPartition::new(topic, partition), Offset(offset)))
    }
}

/// Parses an integer such as `12`, or `12.0` as some programs write it.
fn number(text: &str, what: &str) -> Result<i64, String> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let whole = text.strip_suffix(".00").or_else(|| text.strip_suffix(".0")).unwrap_or(text);
    if is_digits(whole.strip_prefix('-').unwrap_or(whole)) {
        return whole.parse().map_err(|_| format!("'{text}' is too large for {what}"));
    }
    let digits = text.replace([',', '.', ' ', '\u{a0}', '\u{202f}', '\'', '’'], "");
    if is_digits(&digits) {
        return Err(format!("'{text}' may mean several numbers; write it in digits only, as 1234"));
    }
    match text.to_ascii_uppercase().split_once('E') {
        Some((mantissa, exponent))
            if is_digits(&mantissa.replace([',', '.'], ""))
                && is_digits(exponent.trim_start_matches(['+', '-'])) =>
        {
            Err(format!(
                "'{text}' is a rounded number; let the spreadsheet show the column without decimals \
                 and save it again"
            ))
        }
        _ => Err(format!("'{text}' is not {what}; {FORM}")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn plan(groups: &[&str]) -> Plan {
        let offsets = [("a", 0, 5), ("b", 12, 0)].map(|(topic, partition, offset)| {
            (TopicPartition::new(topic, partition), Offset(offset))
        });
        groups.iter().map(|group| ((*group).to_owned(), offsets.clone().into())).collect()
    }

    #[test]
    fn exported_offsets_csv_round_trips() {
        let one = plan(&["g"]);
        assert_eq!(write(&one, true), "a,0,5\nb,12,0\n");
        assert_eq!(read(&write(&one, true), Some("g")).unwrap(), one);
        let odd = plan(&[
            "plain",
            "with,comma",
            "with;semicolon",
            "with \"quotes\"",
            " spaced ",
            "two\r\nlines",
            "",
            "sep=;",
            "partition",
            "Jürgen",
        ]);
        // Lines cannot name a group whose name is empty.
        let named: Plan = odd.into_iter().filter(|(group, _)| !group.is_empty()).collect();
        assert_eq!(read(&write(&named, false), None).unwrap(), named);
        assert_eq!(read(&write(&named, false), Some("other")).unwrap(), named);
    }

    #[test]
    fn spreadsheet_csv_variants_parse_like_the_plain_file() {
        let clean = plan(&["g"]);
        for text in [
            "a,0,5\nb,12,0",
            "a,0,5\r\nb,12,0\r\n",
            "a,0,5\rb,12,0\r",
            "\n\na,0,5\n\n,,\n  \nb,12,0\n\n",
            "a;0;5\nb;12;0\n",
            "a\t0\t5\nb\t12\t0\n",
            "sep=;\r\na;0;5\r\nb;12;0\r\n",
            " a , 0 , 5 \n b , 12 , 0 \n",
            "\"a\",\"0\",\"5\"\n \"b\" , \"12\",\"0\" \n",
            "a,0,5,\nb,12,0,,\n",
            "g,a,0,5\ng,b,12,0\n",
            "g,a,0,5\nb,12,0\n",
            "a,0,5\na,0,5\nb,12,0\n",
            "a,0.0,5.0\nb,12.0,0.00\n",
            "topic,partition,offset\na,0,5\nb,12,0\n",
            "GROUP;TOPIC;PARTITION;NEW-OFFSET\ng;a;0;5\ng;b;12;0\n",
            "Back to Monday,,,\n\nOffset,Topic,Partition,Why\n5,a,0,\n0,b,12,\"broken, twice\"\n",
        ] {
            assert_eq!(read(text, Some("g")), Ok(clean.clone()), "{text:?}");
        }
    }

    #[test]
    fn malformed_or_ambiguous_csv_lines_are_refused() {
        for (text, group, says) in [
            ("t,0,1", None, "line 1, 't,0,1': it names no group"),
            ("t,0", Some("g"), "line 1, 't,0': that is no offset of a partition; a line is topic,"),
            ("t,0,1\n\nt,x,1", Some("g"), "line 3, 't,x,1': 'x' is not a partition"),
            ("t,-1,1", Some("g"), "'-1' is not a partition"),
            ("t,0,x", Some("g"), "'x' is not an offset"),
            ("t;0;x", Some("g"), "line 1, 't;0;x': 'x' is not an offset"),
            ("\"t,0,1", Some("g"), "line 1: the quotes are not closed"),
            ("t,0,1.000", Some("g"), "'1.000' may mean several numbers"),
            ("t;0;1,234", Some("g"), "'1,234' may mean several numbers"),
            ("t,0,\"1,234\"", Some("g"), "'1,234' may mean several numbers"),
            ("t;0;1 234", Some("g"), "'1 234' may mean several numbers"),
            ("t;0;1,23E+11", Some("g"), "'1,23E+11' is a rounded number"),
            ("t,0,99999999999999999999", Some("g"), "is too large for an offset"),
            (
                "t,0,1\nt,0,2",
                Some("g"),
                "line 2, 't,0,2': t-0 has a second offset, 2; above it has 1",
            ),
            // It must not be read as topic 1 of the group, partition 2, offset 3.
            ("1,2,3,4\n1,2,3,", Some("g"), "line 2, '1,2,3,': that is no offset"),
            (",t,0,5", Some("g"), "the group is missing"),
            ("my topic,0,5", Some("g"), "Topic name is invalid: 'my topic'"),
            ("topic,partition,lag\nt,0,5", Some("g"), "no column is called 'offset'"),
            ("topic,partition,offset\nt,0,", Some("g"), "'' is not an offset"),
            ("{\"version\": 1}", Some("g"), "that is no offset of a partition"),
        ] {
            let said = read(text, group).unwrap_err();
            assert!(said.contains(says), "{text:?}: {said}");
        }
        assert_eq!(read("", Some("g")), Ok(Plan::new()));
    }
}
