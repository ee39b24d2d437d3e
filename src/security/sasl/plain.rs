//! The message of PLAIN (RFC 4616): whom to act for, user and password, with zeros in between.

/// A user's message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PlainMessage<'a> {
    /// Whom the user wants to act for; mostly empty.
    pub authorization_id: &'a str,
    pub user: &'a str,
    pub password: &'a str,
}

impl<'a> PlainMessage<'a> {
    /// Reads a message. Faults are in Kafka's words.
    ///
    /// # Errors
    /// A sentence without anything of the message.
    pub fn read(bytes: &'a [u8]) -> Result<Self, String> {
        let text = std::str::from_utf8(bytes)
            .map_err(|_| "Invalid SASL/PLAIN response: it is no valid UTF-8".to_owned())?;
        let parts: Vec<&str> = text.split('\0').collect();
        let [authorization_id, user, password] = parts[..] else {
            let count = parts.len();
            return Err(format!("Invalid SASL/PLAIN response: expected 3 tokens, got {count}"));
        };
        if user.is_empty() {
            return Err("Authentication failed: username not specified".to_owned());
        }
        if password.is_empty() {
            return Err("Authentication failed: password not specified".to_owned());
        }
        Ok(Self { authorization_id, user, password })
    }
}

/// The message of a user who acts for himself.
#[must_use]
pub fn write(user: &str, password: &str) -> Vec<u8> {
    format!("\0{user}\0{password}").into_bytes()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn plain_message_needs_three_parts_with_user_and_password() {
        let bytes = write("ada", "se\u{e9}cret");
        let read = PlainMessage::read(&bytes).map(|it| (it.authorization_id, it.user, it.password));
        assert_eq!(read, Ok(("", "ada", "se\u{e9}cret")));
        for (bytes, said) in [
            (&b""[..], "expected 3 tokens, got 1"),
            (b"\0ada", "got 2"),
            (b"\0a\0b\0c", "got 4"),
            (b"\0\0x", "username not specified"),
            (b"\0x\0", "password not specified"),
            (b"\0\xff\0x", "UTF-8"),
        ] {
            let error = PlainMessage::read(bytes).err().unwrap();
            assert!(error.contains(said), "{error}");
        }
    }
}
