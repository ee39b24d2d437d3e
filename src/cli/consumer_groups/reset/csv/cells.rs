//! Rows and cells of a CSV file (RFC 4180), with the deviations that programs make.

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    /// The cells, without the spaces around them unless these are quoted.
    pub(super) cells: Vec<String>,
    /// The line where the row begins, counted from 1.
    line: usize,
    separator: char,
}

impl Row {
    /// The number of cells up to the last one that is not empty.
    pub(super) fn width(&self) -> usize {
        self.cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1)
    }

    /// An error message with the row's line number and text.
    pub(super) fn complain(&self, why: String) -> String {
        let all = self.cells.join(&self.separator.to_string());
        let shown: String = all.chars().take(80).collect();
        let more = if shown.len() < all.len() { "..." } else { "" };
        format!("line {}, '{shown}{more}': {why}", self.line)
    }
}

/// Parses the rows of a text whose first line has the number `line`. Empty rows are left out.
///
/// # Errors
/// Quotes are not closed, or text follows the closing quotes.
pub(super) fn rows(text: &str, separator: char, mut line: usize) -> Result<Vec<Row>, String> {
    let mut rows = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let mut row = Row { cells: Vec::new(), line, separator };
        loop {
            let (cell, after) =
                cell(rest, separator).map_err(|why| format!("line {line}: {why}"))?;
            let raw = &rest[..rest.len() - after.len()];
            row.cells.push(cell);
            line += line_ends(raw);
            rest = after;
            match rest.strip_prefix(separator) {
                Some(next) => rest = next,
                None => break,
            }
        }
        for end in ["\r\n", "\n", "\r"] {
            if let Some(next) = rest.strip_prefix(end) {
                rest = next;
                line += 1;
                break;
            }
        }
        if row.width() > 0 {
            rows.push(row);
        }
    }
    Ok(rows)
}

fn line_ends(text: &str) -> usize {
    let returns = text.matches('\r').count() - text.matches("\r\n").count();
    text.matches('\n').count() + returns
}

/// Parses the first cell. Also returns the rest, which begins with a separator or a line end, or is
/// empty.
fn cell(text: &str, separator: char) -> Result<(String, &str), &'static str> {
    let ends = |letter: char| letter == separator || letter == '\n' || letter == '\r';
    let is_space = |letter: char| letter.is_whitespace() && !ends(letter);
    let Some(mut rest) = text.trim_start_matches(is_space).strip_prefix('"') else {
        let (cell, rest) = text.split_at(text.find(ends).unwrap_or(text.len()));
        return Ok((cell.trim().to_owned(), rest));
    };
    let mut cell = String::new();
    loop {
        let (within, after) = rest.split_once('"').ok_or("the quotes are not closed")?;
        cell.push_str(within);
        match after.strip_prefix('"') {
            Some(after) => {
                cell.push('"');
                rest = after;
            }
            None => {
                rest = after.trim_start_matches(is_space);
                break;
            }
        }
    }
    if rest.is_empty() || rest.starts_with(ends) {
        Ok((cell, rest))
    } else {
        Err("something follows the closing quotes")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn csv_is_split_into_cells_respecting_quotes() {
        for (text, expected) in [
            ("a,b", &[(1, &["a", "b"][..])][..]),
            ("a,\r\n\r\nb\r", &[(1, &["a", ""]), (3, &["b"])]),
            ("\"a\nb\",c\nd", &[(1, &["a\nb", "c"]), (3, &["d"])]),
            ("\"a \"\"b\"\"\" , c", &[(1, &["a \"b\"", "c"])]),
            ("a\"b", &[(1, &["a\"b"])]),
            (",,\n", &[]),
            ("", &[]),
        ] {
            let rows = rows(text, ',', 1).unwrap();
            let found: Vec<_> = rows.iter().map(|row| (row.line, row.cells.clone())).collect();
            let expected: Vec<(usize, Vec<String>)> = expected
                .iter()
                .map(|(line, cells)| (*line, cells.iter().map(|cell| (*cell).to_owned()).collect()))
                .collect();
            assert_eq!(found, expected, "{text:?}");
        }
        assert_eq!(
            rows("a\n\"b\" c", ',', 1),
            Err("line 2: something follows the closing quotes".into())
        );
        assert_eq!(rows("a\n\"b", ',', 1), Err("line 2: the quotes are not closed".into()));
    }
}
