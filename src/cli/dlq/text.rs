//! Records' bytes as text for a terminal. Producers choose them, so no control character is printed.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Value, json};

use ottla_client::dead_letters::letter::Content;
use ottla_record::Header;
use ottla_schema::Notation;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_types::text::printable;

/// Bytes for `--json`, as the HTTP API has them.
pub(crate) fn data_json(data: Option<&[u8]>) -> Value {
    data.map_or(Value::Null, |bytes| match str::from_utf8(bytes) {
        Ok(text) => json!({"text": text}),
        Err(_) => json!({"base64": STANDARD.encode(bytes)}),
    })
}

/// The readable JSON of the key and the value, where they have schemas.
pub(super) fn decoded(content: &Content, schemas: &mut Reader) -> [Option<String>; 2] {
    [(&content.key, KEY_HEADER), (&content.value, VALUE_HEADER)].map(|(field, header)| {
        let header = Header::last_value(&content.headers, header).map(|value| &**value);
        Some(schemas.decode_in(Notation::Readable, field.as_deref()?, header)?.json)
    })
}

/// The record with that JSON in place of its key and value.
pub(super) fn readable(content: &Content, schemas: &mut Reader) -> Content {
    let [key, value] = decoded(content, schemas).map(|json| json.map(Bytes::from));
    Content {
        key: key.or(content.key.clone()),
        value: value.or(content.value.clone()),
        headers: content.headers.clone(),
    }
}

/// The beginning of a key or a value, in one line of at most `most` characters.
pub(super) fn brief(data: Option<&Bytes>, most: usize) -> String {
    let Some(bytes) = data else { return "null".to_owned() };
    let Ok(text) = std::str::from_utf8(bytes) else {
        return format!("({} bytes, binary)", bytes.len());
    };
    let spaced = text.chars().map(|char| if char.is_whitespace() { ' ' } else { char });
    let mut line: Vec<char> = spaced.take(most + 1).collect();
    if line.len() > most {
        line.truncate(most - 1);
        line.push('…');
    }
    printable(&String::from_iter(line)).into_owned()
}

/// All of a key or a value. Further lines begin with `indent`.
fn whole(data: Option<&Bytes>, indent: &str) -> String {
    let Some(bytes) = data else { return "null".to_owned() };
    match std::str::from_utf8(bytes) {
        Ok(text) => text.lines().map(printable).collect::<Vec<_>>().join(&format!("\n{indent}")),
        Err(_) => format!("(base64) {}", STANDARD.encode(bytes)),
    }
}

/// A line with a label.
pub(super) fn labelled(label: &str, text: &str) -> String {
    format!("{label:<12}{text}\n")
}

/// A record's key, value and headers, each with a label.
pub(super) fn content(content: &Content) -> String {
    let indent = " ".repeat(12);
    let mut lines = labelled("Key", &whole(content.key.as_ref(), &indent));
    lines += &labelled("Value", &whole(content.value.as_ref(), &indent));
    for header in &content.headers {
        let value = whole(header.value.as_ref(), &indent);
        lines += &labelled("Header", &format!("{}={value}", printable(&header.name())));
    }
    lines
}

/// `1 letter`, `2 letters`.
pub(super) fn letters(count: u64) -> String {
    format!("{count} letter{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_shown_without_control_characters() {
        for (bytes, in_brief, in_whole) in [
            (None, "null", "null"),
            (Some(&b"12345"[..]), "12345", "12345"),
            (Some("grüner".as_bytes()), "grün…", "grüner"),
            (Some(b"a\n\x1b[m"), "a \u{fffd}[m", "a\n>\u{fffd}[m"),
            (Some(b"\xff\x00"), "(2 bytes, binary)", "(base64) /wA="),
        ] {
            let data = bytes.map(Bytes::from_static);
            assert_eq!(brief(data.as_ref(), 5), in_brief);
            assert_eq!(whole(data.as_ref(), ">"), in_whole);
        }
    }
}
