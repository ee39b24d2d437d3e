//! What the tools print. Clients choose the names in it, so no control character gets through, except line ends and
//! tabs. Only records and files go to [`raw_stdout`] or [`data_stdout`].

use std::io::{self, IsTerminal, Write};

use serde_json::Value;

use ottla_types::text::printable;

/// Take the place of the standard macros in this crate. If nobody reads, there is nobody to tell.
macro_rules! println {
    ($($text:tt)*) => {
        _ = std::io::Write::write_all(&mut $crate::output::stdout(), (format!($($text)*) + "\n").as_bytes())
    };
}
macro_rules! eprintln {
    ($($text:tt)*) => {
        _ = std::io::Write::write_all(&mut $crate::output::stderr(), (format!($($text)*) + "\n").as_bytes())
    };
}

/// Replaces control characters. Each write must have whole characters.
pub(crate) struct Printable<W>(W);

pub(crate) fn stdout() -> Printable<io::Stdout> {
    Printable(io::stdout())
}

pub(crate) fn stderr() -> Printable<io::Stderr> {
    Printable(io::stderr())
}

/// For bytes that a program must get as they are.
pub(crate) fn raw_stdout() -> io::Stdout {
    io::stdout()
}

/// For data with names in it. A file or a pipe gets it as it is.
pub(crate) fn data_stdout() -> Box<dyn Write> {
    if io::stdout().is_terminal() { Box::new(stdout()) } else { Box::new(raw_stdout()) }
}

impl<W: Write> Write for Printable<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut safe = String::with_capacity(bytes.len());
        for part in String::from_utf8_lossy(bytes).split_inclusive(['\n', '\t']) {
            let text = part.trim_end_matches(['\n', '\t']);
            safe.extend([&*printable(text), &part[text.len()..]]);
        }
        self.0.write_all(safe.as_bytes()).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The output of `--json`.
pub(crate) fn json_text(value: &Value) -> String {
    escaped(&format!("{value:#}\n"))
}

pub(crate) fn print_json(value: &Value) -> io::Result<()> {
    stdout().write_all(json_text(value).as_bytes())
}

/// The same JSON, safe for a terminal: its encoder leaves some control characters as they are.
pub(crate) fn escaped(json: &str) -> String {
    let mut safe = String::with_capacity(json.len());
    for letter in json.chars() {
        match letter < '\u{7f}' || !printable(letter.encode_utf8(&mut [0; 4])).contains('\u{fffd}')
        {
            true => safe.push(letter),
            false => safe += &format!("\\u{:04x}", u32::from(letter)),
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn text_loses_control_characters_and_json_keeps_them_escaped() {
        let name = "ü\x1b[2J\r\u{9b}\u{202e}\x7f\u{fffd}";
        let mut out = Printable(Vec::new());
        write!(out, "a\t{name}\n\n{}", json_text(&name.into())).unwrap();
        let text = String::from_utf8(out.0).unwrap();
        let (plain, json) = text.split_once("\n\n").unwrap();
        assert_eq!(plain, "a\tü\u{fffd}[2J\u{fffd}\u{fffd}\u{fffd}\u{fffd}\u{fffd}");
        assert_eq!(serde_json::from_str::<String>(json).unwrap(), name);
    }
}
