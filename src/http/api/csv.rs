//! Cells of a table for spreadsheets. A text in a message stays the same text there.
//!
//! Spreadsheets run cells that look like a formula, and convert those that look like a number or a
//! date: `007` becomes 7, a card's last digits become zeros, `3.14` becomes a day in March. Such
//! cells get a leading apostrophe. So do cells that already begin with one: a program that removes
//! one apostrophe from each cell restores the original text.

/// The characters that begin a formula, including the full-width ones typed in East Asia. Some
/// programs skip leading whitespace.
const FORMULAS: [char; 12] = ['=', '+', '-', '@', '＝', '＋', '－', '＠', '\t', '\r', '\n', '\''];
/// No program takes a longer text for a number or a date.
const LONGEST_NUMBER: usize = 40;
/// The number of digits that spreadsheets preserve.
const SAFE_DIGITS: usize = 15;

/// Writes `text` as a cell.
pub(super) fn cell(out: &mut String, text: &str, separator: char) {
    let is_guarded = needs_apostrophe(text);
    let is_quoted = text.contains(['"', '\n', '\r', ',', ';', '\t'])
        || text.contains(separator)
        || text.starts_with(' ')
        || text.ends_with(' ');
    if is_quoted {
        out.push('"');
    }
    if is_guarded {
        out.push('\'');
    }
    match is_quoted {
        true => {
            out.push_str(&text.replace('"', "\"\""));
            out.push('"');
        }
        false => out.push_str(text),
    }
}

fn needs_apostrophe(text: &str) -> bool {
    let start = text.trim_start_matches(' ');
    let Some(first) = start.chars().next() else { return false };
    if FORMULAS.contains(&first) {
        return true;
    }
    let may_be_number = first.is_ascii_digit() || first == '.' || first == ',';
    may_be_number && text.len() <= LONGEST_NUMBER && !is_plain_number(text)
}

/// True if every spreadsheet shows the number exactly as written.
fn is_plain_number(text: &str) -> bool {
    text.len() <= SAFE_DIGITS
        && text.bytes().all(|byte| byte.is_ascii_digit())
        && (text.len() == 1 || !text.starts_with('0'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_cells_are_quoted_and_formulas_escaped() {
        for (text, expected) in [
            ("", ""),
            ("plain text", "plain text"),
            ("grün 日本", "grün 日本"),
            ("=1+1", "'=1+1"),
            ("  =1+1", "\"'  =1+1\""),
            ("+49 30", "'+49 30"),
            ("-5", "'-5"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("＝1+1", "'＝1+1"),
            ("\t=1", "\"'\t=1\""),
            ("\r=1", "\"'\r=1\""),
            ("'tis", "''tis"),
            ("=HYPERLINK(\"http://x\",\"y\")", "\"'=HYPERLINK(\"\"http://x\"\",\"\"y\"\")\""),
            ("42", "42"),
            ("0", "0"),
            ("007", "'007"),
            ("1234567890123456", "'1234567890123456"),
            ("3.14", "'3.14"),
            (".5", "'.5"),
            ("1e5", "'1e5"),
            ("2026-12-21", "'2026-12-21"),
            (
                "2 of the orders were sent twice, it seems",
                "\"2 of the orders were sent twice, it seems\"",
            ),
            ("a,b", "\"a,b\""),
            ("a;b", "\"a;b\""),
            ("say \"yes\"", "\"say \"\"yes\"\"\""),
            ("two\nlines", "\"two\nlines\""),
            (" blank ", "\" blank \""),
        ] {
            let mut out = String::new();
            cell(&mut out, text, ',');
            assert_eq!(out, expected, "{text:?}");
        }
    }
}
