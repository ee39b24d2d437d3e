//! JSON text without the space between its parts.
//!
//! It is rewritten as text, not as a parsed tree, because a tree would round long numbers.

/// The same JSON on one line. Characters that need no escape stand for themselves.
pub(super) fn compact(json: &str) -> String {
    let mut written = String::with_capacity(json.len());
    let mut rest = json;
    while let Some(quote) = rest.find('"') {
        push_without_space(&rest[..quote], &mut written);
        let (string, behind) = rest.split_at(quote + string_length(&rest[quote..]));
        push_string(&string[quote..], &mut written);
        rest = behind;
    }
    push_without_space(rest, &mut written);
    written
}

/// Compact JSON with the members of all objects in the order of their keys.
pub(super) fn sorted(compact: &str) -> String {
    let mut written = String::with_capacity(compact.len());
    push_sorted(compact, &mut written);
    written
}

/// The beginning of a text, for a sentence.
pub(super) fn excerpt(text: &str, characters: usize) -> String {
    match text.char_indices().nth(characters) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

fn push_without_space(json: &str, written: &mut String) {
    written.extend(json.chars().filter(|character| !character.is_ascii_whitespace()));
}

fn push_string(string: &str, written: &mut String) {
    let plain = match string.contains('\\') {
        true => {
            serde_json::from_str::<String>(string).and_then(|text| serde_json::to_string(&text))
        }
        false => Ok(string.to_owned()),
    };
    // Half of a surrogate pair is no text, so it keeps its escape.
    written.push_str(plain.as_deref().unwrap_or(string));
}

/// The length of the string with which the text begins, with both quotes.
fn string_length(json: &str) -> usize {
    let mut escaped = false;
    for (place, byte) in json.bytes().enumerate().skip(1) {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => return place + 1,
            _ => {}
        }
    }
    json.len()
}

fn push_sorted(value: &str, written: &mut String) {
    let inner = value.get(1..value.len().saturating_sub(1)).unwrap_or_default();
    match value.as_bytes().first() {
        Some(b'{') => {
            let mut members: Vec<_> = parts(inner).into_iter().map(key_and_value).collect();
            // Java's order of strings, in which the registry's other implementation sorts.
            members.sort_by(|(one, _), (other, _)| one.encode_utf16().cmp(other.encode_utf16()));
            push_all('{', members, '}', written, |(key, value), written| {
                written.push_str(key);
                written.push(':');
                push_sorted(value, written);
            });
        }
        Some(b'[') => push_all('[', parts(inner), ']', written, push_sorted),
        _ => written.push_str(value),
    }
}

fn push_all<T>(
    open: char,
    parts: Vec<T>,
    close: char,
    written: &mut String,
    push: impl Fn(T, &mut String),
) {
    written.push(open);
    for (place, part) in parts.into_iter().enumerate() {
        if place > 0 {
            written.push(',');
        }
        push(part, written);
    }
    written.push(close);
}

fn key_and_value(member: &str) -> (&str, &str) {
    let (key, value) = member.split_at(string_length(member));
    (key, value.strip_prefix(':').unwrap_or(value))
}

/// The text between the commas that stand in no inner value.
fn parts(inner: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let (mut start, mut place, mut depth) = (0, 0, 0_usize);
    while let Some(byte) = inner.as_bytes().get(place) {
        match byte {
            b'"' => place += string_length(&inner[place..]) - 1,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            b',' if depth == 0 => {
                parts.push(&inner[start..place]);
                start = place + 1;
            }
            _ => {}
        }
        place += 1;
    }
    if start < inner.len() {
        parts.push(&inner[start..]);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compact_and_sorted_change_only_whitespace_escapes_and_key_order() {
        for (json, one_line, by_key) in [
            (
                r#" { "b" : [ 1 , 2.50 ] , "a" : { } } "#,
                r#"{"b":[1,2.50],"a":{}}"#,
                r#"{"a":{},"b":[1,2.50]}"#,
            ),
            (
                r#"{"b":{"d":1,"c":"},{"},"a":[]}"#,
                r#"{"b":{"d":1,"c":"},{"},"a":[]}"#,
                r#"{"a":[],"b":{"c":"},{","d":1}}"#,
            ),
            (r#""a \"b\" \u00e9\/""#, r#""a \"b\" é/""#, r#""a \"b\" é/""#),
            (
                "123456789012345678901234567890.10",
                "123456789012345678901234567890.10",
                "123456789012345678901234567890.10",
            ),
            (r#"["\ud800", true ]"#, r#"["\ud800",true]"#, r#"["\ud800",true]"#),
        ] {
            assert_eq!(compact(json), one_line);
            assert_eq!(sorted(one_line), by_key);
        }
    }
}
