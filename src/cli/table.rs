//! Tables as Kafka's tools print them: each column is as wide as its widest cell or its minimum
//! width, left-aligned, with one space between columns and an empty line before the heading.

use std::fmt;

use ottla_types::text::printable;

#[derive(Debug, Clone)]
pub(super) struct Table {
    columns: Vec<Column>,
    rows: Vec<Vec<String>>,
}

#[derive(Debug, Clone)]
struct Column {
    heading: &'static str,
    /// 0 for a column that is not padded, which must be the last.
    width: usize,
}

impl Table {
    /// Creates an empty table. Each column has a heading and a minimum width; 0 means that the
    /// column is not padded.
    pub(super) fn new(columns: &[(&'static str, usize)]) -> Self {
        let columns = columns.iter().map(|&(heading, width)| Column { heading, width }).collect();
        Self { columns, rows: Vec::new() }
    }

    /// Adds a row, one cell per column. Clients choose the names of groups and of themselves, so
    /// terminal control characters are not printed.
    pub(super) fn row(&mut self, mut cells: Vec<String>) {
        for cell in &mut cells {
            *cell = printable(cell).into_owned();
        }
        for (column, cell) in self.columns.iter_mut().zip(&cells) {
            if column.width > 0 {
                column.width = column.width.max(cell.chars().count());
            }
        }
        self.rows.push(cells);
    }

    /// Adds a line of details below the last row.
    pub(super) fn detail(&mut self, line: &str) {
        if let Some(cell) = self.rows.last_mut().and_then(|row| row.last_mut()) {
            *cell += &format!("\n    {}", printable(line));
        }
    }
}

/// Formats a table without the columns whose headings are `hidden`.
pub(super) fn table<const N: usize>(
    columns: [(&'static str, usize); N],
    rows: impl IntoIterator<Item = [String; N]>,
    hidden: &[&str],
) -> String {
    let is_shown = |column: &(&str, usize)| !hidden.contains(&column.0);
    let mut table = Table::new(&columns.into_iter().filter(is_shown).collect::<Vec<_>>());
    for row in rows {
        let cells = columns.iter().zip(row).filter(|(column, _)| is_shown(column));
        table.row(cells.map(|(_, cell)| cell).collect());
    }
    table.to_string()
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f)?;
        let headings = self.columns.iter().map(|column| column.heading.to_owned()).collect();
        for row in std::iter::once(&headings).chain(&self.rows) {
            let cells: Vec<String> = self
                .columns
                .iter()
                .zip(row)
                .map(|(column, cell)| format!("{cell:<width$}", width = column.width))
                .collect();
            writeln!(f, "{}", cells.join(" "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_widen_to_their_longest_cell() {
        let mut table = Table::new(&[("GROUP", 6), ("TOPIC", 6), ("HOST", 0)]);
        for row in [["g", "a-long-topic", "h"], ["h", "t", ""]] {
            table.row(row.map(str::to_owned).to_vec());
        }
        assert_eq!(
            table.to_string(),
            "\nGROUP  TOPIC        HOST\n\
             g      a-long-topic h\n\
             h      t            \n"
        );
    }

    #[test]
    fn control_characters_in_cells_are_replaced() {
        let mut table = Table::new(&[("GROUP", 6), ("HOST", 0)]);
        table.row(["a\nb\x1b[2J", "h\n"].map(str::to_owned).to_vec());
        assert_eq!(table.to_string(), "\nGROUP   HOST\na\u{fffd}b\u{fffd}[2J h\u{fffd}\n");
    }
}
