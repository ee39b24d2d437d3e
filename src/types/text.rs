//! Reads text in the encodings that people's programs save it in: UTF-8, UTF-16, Latin-1 and
//! Windows-1252, with or without a byte-order mark. Every file that a user writes is read by this.

use std::borrow::Cow;
use std::net::IpAddr;

/// The characters of Windows-1252 from 0x80 on. Latin-1 has control characters there, which nobody
/// means.
const WINDOWS: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}',
    '\u{90}', '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

/// The reason why bytes are not text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// UTF-32, an encoding that nobody saves files in.
    #[error("it is saved as UTF-32; save it as UTF-8")]
    Utf32,
    /// The byte-order mark of UTF-16, but not its contents.
    #[error("it begins as UTF-16 and is broken at byte {0}; save it as UTF-8")]
    BrokenUtf16(usize),
    /// A zero byte, which text never has.
    #[error("it is no text: byte {0} is zero")]
    Binary(usize),
}

/// Reads text in any encoding. A line that is not valid UTF-8 is read as Windows-1252, which
/// includes Latin-1, so that one old comment does not change the other lines.
///
/// # Errors
/// The reason why the bytes are not text.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(NotText::Utf32),
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes, 2),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes, 2),
        [0xef, 0xbb, 0xbf, rest @ ..] => by_line(rest, 3),
        // UTF-16 without a byte-order mark, which begins with a letter of a Western language.
        [1..=255, 0, 1..=255, 0, ..] => utf16(bytes, u16::from_le_bytes, 0),
        [0, 1..=255, 0, 1..=255, ..] => utf16(bytes, u16::from_be_bytes, 0),
        _ => by_line(bytes, 0),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16, begins_at: usize) -> Result<String, NotText> {
    let (pairs, odd) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(bytes.len());
    let mut at = begins_at;
    for read in char::decode_utf16(pairs.iter().map(|pair| unit(*pair))) {
        match read {
            Ok('\0') => return Err(NotText::Binary(at)),
            Ok(letter) => {
                text.push(letter);
                at += 2 * letter.len_utf16();
            }
            Err(_) => return Err(NotText::BrokenUtf16(at)),
        }
    }
    if odd.is_empty() { Ok(text) } else { Err(NotText::BrokenUtf16(at)) }
}

fn by_line(bytes: &[u8], begins_at: usize) -> Result<String, NotText> {
    if let Some(zero) = bytes.iter().position(|byte| *byte == 0) {
        return Err(NotText::Binary(begins_at + zero));
    }
    let mut text = String::with_capacity(bytes.len());
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        match std::str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) => text.push_str(&windows_1252(line)),
        }
    }
    Ok(text)
}

/// Lists up to `most` names, and says how many more there are.
pub fn first_of(names: impl IntoIterator<Item = impl ToString>, most: usize) -> String {
    let mut names = names.into_iter();
    let shown: Vec<String> = names.by_ref().take(most).map(|name| name.to_string()).collect();
    match names.count() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Returns "1 topic" or "2 topics".
#[must_use]
pub fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Returns "1.5 GiB" and the like.
#[must_use]
pub fn size(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(shift, _)| bytes >> shift > 0) {
        Some((shift, unit)) => {
            let tenths = (u128::from(bytes) * 10) >> shift;
            format!("{}.{} {unit}", tenths / 10, tenths % 10)
        }
        None => format!("{bytes} bytes"),
    }
}

/// Returns the first few names, and the number of the others.
#[must_use]
pub fn some_of(names: &[String]) -> String {
    const MOST_NAMES: usize = 5;
    first_of(names, MOST_NAMES)
}

/// Makes text that people or clients chose safe to print to a terminal. Characters that would move
/// the cursor, change colours, begin a line or turn the direction of writing become U+FFFD.
pub fn printable(text: &str) -> Cow<'_, str> {
    let is_command = |it: char| {
        it.is_control()
            || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{200e}' | '\u{200f}')
    };
    if text.contains(is_command) {
        text.replace(is_command, "\u{fffd}").into()
    } else {
        text.into()
    }
}

/// An option with its value, for a command that people copy into a shell.
#[must_use]
pub fn shell_option(option: &str, value: &str) -> String {
    let word = if !value.is_empty()
        && value.chars().all(|it| it.is_ascii_alphanumeric() || "_.:-".contains(it))
    {
        value.to_owned()
    } else if printable(value) == value {
        format!("'{}'", value.replace('\'', "'\\''"))
    } else {
        format!("$'{}'", value.as_bytes().escape_ascii())
    };
    // A word with a dash would pass for another option.
    format!("{option}{}{word}", if value.starts_with('-') { '=' } else { ' ' })
}

/// The most characters of a client's id that its name has.
const LONGEST_CLIENT_ID: usize = 100;

/// Returns a client's name for people, as `adminclient-1 at 10.0.0.5`.
pub fn client_name(id: Option<&str>, address: IpAddr) -> String {
    let id = id.filter(|id| !id.is_empty()).unwrap_or("a client");
    // Control characters are removed because the name is printed to terminals.
    let id: String = id.chars().filter(|it| !it.is_control()).take(LONGEST_CLIENT_ID).collect();
    format!("{id} at {}", address.to_canonical())
}

/// Reads any bytes as Windows-1252.
pub fn windows_1252(bytes: &[u8]) -> String {
    let letter = |byte: &u8| match byte {
        0x80..=0x9f => WINDOWS[usize::from(byte - 0x80)],
        byte => char::from(*byte),
    };
    bytes.iter().map(letter).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn option_is_one_word_of_a_shell() {
        for (value, expected) in [
            ("a.b-c", "--group a.b-c"),
            ("", "--group ''"),
            ("it's; ü", r"--group 'it'\''s; ü'"),
            ("-x", "--group=-x"),
            ("a'\x1b\n", r"--group $'a\'\x1b\n'"),
        ] {
            assert_eq!(shell_option("--group", value), expected);
        }
    }

    /// Encodes `text` as UTF-16.
    fn wide(text: &str, bytes_of: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes_of).collect()
    }

    #[test]
    fn text_decodes_the_same_from_every_encoding() {
        let text = "log.dirs=/home/Jürgen/Straße\r\n";
        let marked = |mark: &[u8], rest: Vec<u8>| [mark.to_vec(), rest].concat();
        for (saved_as, bytes) in [
            ("UTF-8", text.as_bytes().to_vec()),
            ("UTF-8 with a mark", marked(&[0xef, 0xbb, 0xbf], text.as_bytes().to_vec())),
            ("Latin-1", text.chars().map(|letter| u8::try_from(letter).unwrap()).collect()),
            ("UTF-16", marked(&[0xff, 0xfe], wide(text, u16::to_le_bytes))),
            ("UTF-16, big-endian", marked(&[0xfe, 0xff], wide(text, u16::to_be_bytes))),
            ("UTF-16 without a mark", wide(text, u16::to_le_bytes)),
            ("UTF-16, big-endian, without a mark", wide(text, u16::to_be_bytes)),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text), "{saved_as}");
        }
    }

    #[test]
    fn mixed_encodings_are_detected_line_by_line() {
        let mixed = b"# K\xf6ln, 5 \x80\nname=K\xc3\xb6ln\n";
        assert_eq!(decode(mixed).unwrap(), "# Köln, 5 €\nname=Köln\n");
    }

    #[test]
    fn short_and_empty_texts_decode_unchanged() {
        for text in ["", "a", "ab", "\n"] {
            assert_eq!(decode(text.as_bytes()).as_deref(), Ok(text));
        }
    }

    #[test]
    fn binary_utf32_and_broken_utf16_are_refused_as_not_text() {
        for (bytes, what) in [
            (&b"\xff\xfe\0\0a\0\0\0"[..], NotText::Utf32),
            (b"\xff\xfea\0\0\xd8b\0", NotText::BrokenUtf16(4)),
            (b"\xff\xfea\0b", NotText::BrokenUtf16(4)),
            (b"\x7fELF\0", NotText::Binary(4)),
            (b"\xef\xbb\xbfab\0", NotText::Binary(5)),
            (b"a\0b\0\0\0", NotText::Binary(4)),
        ] {
            assert_eq!(decode(bytes), Err(what), "{bytes:?}");
        }
    }

    #[test]
    fn printable_replaces_terminal_control_characters() {
        for (text, shown) in [
            ("Grüße, 世界 👋", "Grüße, 世界 👋"),
            ("g\n\x1b[2J", "g\u{fffd}\u{fffd}[2J"),
            ("a\tb\r\u{7f}\u{9b}1m", "a\u{fffd}b\u{fffd}\u{fffd}\u{fffd}1m"),
            ("txt.\u{202e}gpj", "txt.\u{fffd}gpj"),
        ] {
            assert_eq!(printable(text), shown);
        }
    }
}
