//! Tables as Kafka's tool prints them: padded columns with a tab behind each.

use std::fmt::Write as _;

use serde_json::Value;

use crate::output::json_text;
use ottla_types::text::printable;

/// Each row is a list of cells. In JSON it is an object, whose keys are the headings in snake case.
pub(super) fn table_or_json(
    header: &[&str],
    rows: impl IntoIterator<Item = Value>,
    as_json: bool,
) -> String {
    let rows = rows.into_iter().map(|row| row.as_array().cloned().unwrap_or_default());
    match as_json {
        true => json_text(
            &rows
                .map(|cells| Value::from_iter(header.iter().map(|it| key(it)).zip(cells)))
                .collect(),
        ),
        false => {
            table(header, &rows.map(|cells| cells.iter().map(cell).collect()).collect::<Vec<_>>())
        }
    }
}

/// `ProducerId` as `producer_id`, `Duration(min)` as `duration_min`.
fn key(heading: &str) -> String {
    let words = heading.trim_end_matches(')').chars().map(|letter| match letter {
        'A'..='Z' => format!("_{}", letter.to_ascii_lowercase()),
        '(' => "_".to_owned(),
        other => other.to_string(),
    });
    words.collect::<String>().trim_start_matches('_').to_owned()
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "None".to_owned(),
        Value::String(text) => printable(text).into_owned(),
        Value::Array(items) => items.iter().map(cell).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

pub(crate) fn table(header: &[&str], rows: &[Vec<String>]) -> String {
    let header: Vec<String> = header.iter().map(|&name| name.to_owned()).collect();
    let lines = || std::iter::once(&header).chain(rows);
    let width = |column: usize| {
        let cells = lines().filter_map(|line| line.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..header.len()).map(width).collect();
    let mut text = String::new();
    for line in lines() {
        for (cell, width) in line.iter().zip(&widths) {
            // Writing to a string cannot fail.
            let _ = write!(text, "{cell:<width$}\t");
        }
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_longest_cell() {
        let rows = [vec!["billing".to_owned(), "1".to_owned()]];
        assert_eq!(table(&["Id", "Node"], &rows), "Id     \tNode\t\nbilling\t1   \t\n");
        assert_eq!(table(&["Id"], &[]), "Id\t\n");
    }
}
