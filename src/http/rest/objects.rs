//! Splits a stream of JSON objects, without parsing them, as its bytes arrive.

use bytes::{Bytes, BytesMut};

use crate::rest::error::RestError;
use crate::rest::extract::{MAX_BODY_BYTES, too_large};

/// The objects whose bytes have arrived, and the beginning of the next one.
#[derive(Debug, Default)]
pub(super) struct Objects {
    buffer: BytesMut,
    /// The part of the buffer that was looked at.
    seen: usize,
    /// The number of objects and lists that are open there.
    depth: usize,
    is_in_text: bool,
    is_escaped: bool,
}

impl Objects {
    pub fn add(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Frees the memory of the objects that were taken. Returns the length of what is left.
    pub fn shrink(&mut self) -> usize {
        self.buffer = BytesMut::from(&self.buffer[..]);
        self.buffer.len()
    }

    /// Takes the next whole object, if there is one.
    pub fn next(&mut self) -> Result<Option<Bytes>, RestError> {
        while let Some(&byte) = self.buffer.get(self.seen) {
            self.seen += 1;
            if self.is_in_text {
                self.is_in_text = byte != b'"' || self.is_escaped;
                self.is_escaped = byte == b'\\' && !self.is_escaped;
                continue;
            }
            match byte {
                b'{' | b'[' if self.depth > 0 || byte == b'{' => self.depth += 1,
                b'}' | b']' if self.depth > 0 => {
                    self.depth -= 1;
                    if self.depth == 0 {
                        let object = self.buffer.split_to(self.seen).freeze();
                        self.seen = 0;
                        return Ok(Some(object));
                    }
                }
                b'"' if self.depth > 0 => self.is_in_text = true,
                _ if self.depth > 0 || byte.is_ascii_whitespace() => {}
                _ => return Err(RestError::new(400, "each record must be a JSON object")),
            }
        }
        match self.buffer.len() > MAX_BODY_BYTES {
            true => Err(too_large()),
            false => Ok(None),
        }
    }

    /// Checks at the end of the stream that no object is missing its end.
    pub fn end(&self) -> Result<(), RestError> {
        match self.depth {
            0 => Ok(()),
            _ => Err(RestError::new(400, "the last record is incomplete")),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    /// The objects of `text`, which arrives in pieces of `length` bytes, and the error at the end.
    fn split(text: &str, length: usize) -> (Vec<String>, Option<u32>) {
        let (mut objects, mut found) = (Objects::default(), Vec::new());
        for piece in text.as_bytes().chunks(length) {
            objects.add(piece);
            loop {
                match objects.next() {
                    Ok(Some(object)) => {
                        found.push(String::from_utf8(object.to_vec()).unwrap().trim().to_owned());
                    }
                    Ok(None) => break,
                    Err(error) => return (found, Some(error.code)),
                }
            }
        }
        (found, objects.end().err().map(|error| error.code))
    }

    #[test]
    fn json_stream_is_split_into_objects_across_chunks() {
        let strange = r#"{"a}\"{": [{"b": "\\"}, "]"]}"#;
        for (text, expected, error) in [
            ("", vec![], None),
            ("{} {}\n\n{}", vec!["{}", "{}", "{}"], None),
            (strange, vec![strange], None),
            ("{\"a\":1}{\"a\"", vec!["{\"a\":1}"], Some(400)),
            ("{} 7 {}", vec!["{}"], Some(400)),
            ("[{}]", vec![], Some(400)),
            ("}", vec![], Some(400)),
        ] {
            for length in [1, 2, 3, 1000] {
                let expected = expected.iter().map(|it| (*it).to_owned()).collect();
                assert_eq!(split(text, length), (expected, error), "{text} by {length}");
            }
        }
    }

    #[test]
    fn oversized_json_object_is_refused_with_413() {
        let text = format!("{{\"a\":\"{}", "x".repeat(MAX_BODY_BYTES));
        assert_eq!(split(&text, 100_000), (vec![], Some(413)));
    }
}
