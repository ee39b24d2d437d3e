//! Rows of text that remember when each cell last changed.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_types::Monotonic;

/// The time for which a changed cell flashes.
pub const FLASH: Duration = Duration::from_millis(1500);

/// Rows by key, such as a broker's id.
#[derive(Debug, Clone)]
pub struct Table<K> {
    rows: BTreeMap<K, Vec<Cell>>,
    /// True once the table was filled. The first contents do not count as changes.
    is_filled: bool,
    changed_at: Option<Monotonic>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cell {
    pub text: String,
    /// The time of the last change, if there was one since the table was first filled.
    pub changed_at: Option<Monotonic>,
}

impl<K: Ord> Default for Table<K> {
    fn default() -> Self {
        Self { rows: BTreeMap::new(), is_filled: false, changed_at: None }
    }
}

impl Cell {
    pub fn is_flashing(&self, now: Monotonic) -> bool {
        self.changed_at.is_some_and(|at| now.since(at) < FLASH)
    }
}

impl<K: Ord> Table<K> {
    /// Replaces all rows, and marks the cells that changed.
    pub fn fill(&mut self, now: Monotonic, rows: impl IntoIterator<Item = (K, Vec<String>)>) {
        let mut before = std::mem::take(&mut self.rows);
        let mut has_changed = false;
        for (key, texts) in rows {
            let known = before.remove(&key);
            let cells = texts.into_iter().enumerate().map(|(column, text)| {
                let known = known.as_ref().and_then(|cells| cells.get(column));
                if let Some(same) = known.filter(|cell| cell.text == text) {
                    return same.clone();
                }
                has_changed = true;
                Cell { text, changed_at: self.is_filled.then_some(now) }
            });
            let cells = cells.collect();
            self.rows.insert(key, cells);
        }
        if self.is_filled && (has_changed || !before.is_empty()) {
            self.changed_at = Some(now);
        }
        self.is_filled = true;
    }

    /// The rows, ordered by key.
    pub fn rows(&self) -> impl Iterator<Item = (&K, &[Cell])> {
        self.rows.iter().map(|(key, cells)| (key, &cells[..]))
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// True while a cell flashes, and for a moment after, so that the end of the flash is drawn.
    pub fn is_restless(&self, now: Monotonic) -> bool {
        self.changed_at.is_some_and(|at| now.since(at) < FLASH * 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_cells_flash_and_initial_ones_do_not() {
        let at = |ms| Monotonic(Duration::from_millis(ms));
        let row = |key: u8, texts: [&str; 2]| (key, texts.map(str::to_owned).to_vec());
        let mut table = Table::default();
        let flashing = |table: &Table<u8>, now| -> Vec<(u8, Vec<bool>)> {
            let of = |cells: &[Cell]| cells.iter().map(|cell| cell.is_flashing(now)).collect();
            table.rows().map(|(key, cells)| (*key, of(cells))).collect()
        };
        table.fill(at(0), [row(1, ["a", "b"])]);
        assert_eq!(flashing(&table, at(0)), [(1, vec![false, false])]);
        table.fill(at(1000), [row(1, ["a", "c"]), row(2, ["d", "e"])]);
        let news = [(1, vec![false, true]), (2, vec![true, true])];
        assert_eq!(flashing(&table, at(1000)), news);
        table.fill(at(2000), [row(1, ["a", "c"]), row(2, ["d", "e"])]);
        assert_eq!(flashing(&table, at(2499)), news, "it goes on although nothing new was seen");
        assert_eq!(flashing(&table, at(2500)), [(1, vec![false; 2]), (2, vec![false; 2])]);
        assert!(table.is_restless(at(2500)) && !table.is_restless(at(4000)));
        table.fill(at(5000), [row(2, ["d", "e"])]);
        assert_eq!(flashing(&table, at(5000)), [(2, vec![false; 2])]);
        assert!(table.is_restless(at(5000)), "a row is gone");
    }
}
