//! Java's properties files, read as `java.util.Properties` reads them.

/// The blanks that separate a key from its value, like `=` and `:`, and are ignored at a line's
/// start.
const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// One `key=value` of a properties text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Property {
    /// The number of its first line, counted from 1.
    pub line: usize,
    /// The key; unescaped only if its escapes are valid.
    pub key: String,
    pub value: Result<String, BadEscape>,
}

/// A `\u` without four hexadecimal digits behind it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'\\{0}' is no \\uXXXX escape; where a backslash is meant, write two")]
pub struct BadEscape(String);

/// Reads all pairs in `text`, in their order. As in Java, the last of several lines for one key
/// counts.
pub fn read(text: &str) -> impl Iterator<Item = Property> {
    let mut lines = natural_lines(text).zip(1..);
    std::iter::from_fn(move || {
        loop {
            let (begin, number) = lines.next()?;
            let begin = begin.trim_start_matches(BLANKS);
            if begin.is_empty() || begin.starts_with(['#', '!']) {
                continue;
            }
            let mut line = begin.to_owned();
            while ends_with_escape(&line) {
                line.pop();
                // The line had no text besides the backslash, so the next one may be a comment.
                let Some((next, _)) = lines.next().filter(|_| !line.is_empty()) else { break };
                line.push_str(next.trim_start_matches(BLANKS));
            }
            if !line.is_empty() {
                return Some(property(number, &line));
            }
        }
    })
}

/// Escapes `value` so that it reads back the same behind a key.
pub fn escape(value: &str) -> String {
    let mut escaped = String::with_capacity(value.len());
    for letter in value.chars() {
        match letter {
            '\\' => escaped.push_str("\\\\"),
            '\t' => escaped.push_str("\\t"),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\x0c' => escaped.push_str("\\f"),
            ' ' if escaped.is_empty() => escaped.push_str("\\ "),
            letter => escaped.push(letter),
        }
    }
    escaped
}

/// Splits text into lines that end as on Unix, on Windows or on old Macs.
fn natural_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n').flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

/// True if the line ends in a backslash that is not itself escaped: the next line continues it.
fn ends_with_escape(line: &str) -> bool {
    (line.len() - line.trim_end_matches('\\').len()) % 2 == 1
}

fn property(line: usize, text: &str) -> Property {
    let mut is_escaped = false;
    let ends_key = |letter: char| {
        let ends = !is_escaped && (BLANKS.contains(&letter) || letter == '=' || letter == ':');
        is_escaped = !is_escaped && letter == '\\';
        ends
    };
    let (key, rest) = text.split_at(text.find(ends_key).unwrap_or(text.len()));
    let rest = rest.trim_start_matches(BLANKS);
    let value = rest.strip_prefix(['=', ':']).map_or(rest, |rest| rest.trim_start_matches(BLANKS));
    Property {
        line,
        key: without_escapes(key).unwrap_or_else(|_| key.to_owned()),
        value: without_escapes(value),
    }
}

fn without_escapes(text: &str) -> Result<String, BadEscape> {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, escape)) = rest.split_once('\\') {
        plain.push_str(before);
        if escape.starts_with('u') {
            let (units, after) = utf16_units(escape)?;
            plain.push_str(&String::from_utf16_lossy(&units));
            rest = after;
            continue;
        }
        let mut letters = escape.chars();
        plain.extend(letters.next().map(|letter| match letter {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\x0c',
            other => other,
        }));
        rest = letters.as_str();
    }
    plain.push_str(rest);
    Ok(plain)
}

/// Reads the `uXXXX` that follow each other, and returns the rest behind them. Some characters take
/// two.
fn utf16_units(escape: &str) -> Result<(Vec<u16>, &str), BadEscape> {
    let mut units = Vec::new();
    let mut next = escape;
    loop {
        let digits = next.get(1..5).filter(|it| it.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let unit = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok());
        units.push(unit.ok_or_else(|| BadEscape(next.chars().take(5).collect()))?);
        let rest = &next[5..];
        match rest.strip_prefix('\\') {
            Some(escape) if escape.starts_with('u') => next = escape,
            _ => return Ok((units, rest)),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn pairs(text: &str) -> Vec<(usize, String, String)> {
        read(text).map(|it| (it.line, it.key, it.value.unwrap())).collect()
    }

    #[test]
    fn properties_lines_parse_as_in_java() {
        // The expected values are those of java.util.Properties.
        for (text, key, value) in [
            ("a=b", "a", "b"),
            ("a:b", "a", "b"),
            ("a b", "a", "b"),
            ("\t a \t=\x0c b ", "a", "b "),
            ("a==b", "a", "=b"),
            ("a = = b", "a", "= b"),
            ("a", "a", ""),
            ("a=", "a", ""),
            ("=b", "", "b"),
            ("a=b#c!d:e=f", "a", "b#c!d:e=f"),
            ("a\\ b\\=c\\:d=e", "a b=c:d", "e"),
            ("a=\\t\\n\\r\\f\\\\\\q\\\"", "a", "\t\n\r\x0c\\q\""),
            ("a=J\\u00fcrgen", "a", "Jürgen"),
            ("a=Jürgen", "a", "Jürgen"),
            ("a=\\uD83D\\uDE00!\\u0041", "a", "😀!A"),
            ("a=\\uD83D", "a", "\u{fffd}"),
            ("a=b\\\n  c", "a", "bc"),
            ("a=b\\\r\n  #c", "a", "b#c"),
            ("a=b\\\n\n", "a", "b"),
            ("a=b\\", "a", "b"),
            ("a=b\\\\", "a", "b\\"),
            ("a=b\\\\\\\n\\\\", "a", "b\\\\"),
        ] {
            assert_eq!(pairs(text), [(1, key.to_owned(), value.to_owned())], "{text:?}");
        }
    }

    #[test]
    fn escaped_property_values_round_trip() {
        for value in
            ["", " a ", "C:\\users\\u00fc", "#!=:", "a\nb\r\tc\x0c", "Müller/Straße 😀", "\\"]
        {
            let text = format!("key={}\nnext=1", escape(value));
            assert_eq!(pairs(&text)[0].2, value, "{text}");
        }
    }

    #[test]
    fn line_numbers_count_comments_empty_and_continued_lines() {
        let text = "# C:\\users\\u\n\n  ! b\\\na=1\\\n  2\nc=3";
        for end in ["\n", "\r\n", "\r"] {
            let pairs = pairs(&text.replace('\n', end));
            let expected = [(4, "a", "12"), (6, "c", "3")];
            assert_eq!(pairs, expected.map(|(line, key, it)| (line, key.into(), it.into())));
        }
    }

    #[test]
    fn bad_unicode_escape_is_reported_and_other_lines_still_parse() {
        for (text, escape) in [
            ("a=C:\\users\\me\nb=1", "\\users"),
            ("a=\\u12\nb=1", "\\u12"),
            ("a=\\u+123\nb=1", "\\u+123"),
            ("a=\\u00fc\\uüüüü\nb=1", "\\uüüüü"),
        ] {
            let read: Vec<Property> = read(text).collect();
            let said = read[0].value.clone().unwrap_err().to_string();
            assert!(said.starts_with(&format!("'{escape}' is no \\uXXXX escape")), "{said}");
            assert_eq!((read[1].line, read[1].key.as_str()), (2, "b"));
        }
    }
}
