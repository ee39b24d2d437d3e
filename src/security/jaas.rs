//! Login modules with their options: one in a value of `sasl.jaas.config`, several in a JAAS file.
//!
//! Kafka reads them with Java's `StreamTokenizer`, so these rules are that class's: a slash outside
//! of quotes starts a comment, and a value that starts with a digit must stand in quotes.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Peekable;
use std::str::Chars;

use thiserror::Error;

/// The words that may follow the login module. With one module they all mean the same.
const CONTROL_FLAGS: [&str; 4] = ["REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL"];
/// The start of an option that holds the password of a user.
const USER_PREFIX: &str = "user_";

/// Why a text is no login module with its options.
///
/// Parts of the text are never quoted: without quotes, a password can end up in any place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum JaasError {
    #[error("the JAAS configuration does not start with the name of a login module")]
    NoModule,
    #[error(
        "the word after the login module must be required, requisite, sufficient or optional in \
         the JAAS configuration"
    )]
    NoControlFlag,
    #[error(
        "option {option} of the JAAS configuration is not name=\"value\"; names and values that \
         do not start with a letter need quotes"
    )]
    NoOption { option: usize },
    #[error("the JAAS configuration does not end with a semicolon after option {options}")]
    NoEnd { options: usize },
    #[error("the JAAS configuration goes on after the semicolon that ends its login module")]
    SecondModule,
    #[error("a section of a JAAS file is written as Name {{ login modules }};")]
    NoSection,
}

/// Why a JAAS file cannot be read, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("line {line}: {error}")]
pub struct JaasFileError {
    pub line: usize,
    pub error: JaasError,
}

/// A login module and its options.
#[derive(Clone, PartialEq, Eq)]
pub struct JaasConfig {
    /// The name of the Java class.
    pub module: String,
    /// The options by their names. Many of them are secrets.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for JaasConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.options.keys().collect();
        f.debug_struct("JaasConfig").field("module", &self.module).field("options", &names).finish()
    }
}

impl JaasConfig {
    /// Reads a value of `sasl.jaas.config`.
    ///
    /// # Errors
    /// If the text is not exactly one login module with its options.
    pub fn parse(text: &str) -> Result<Self, JaasError> {
        let mut tokens = Tokens { rest: text.chars().peekable() };
        let config = Self::read(tokens.next(), &mut tokens)?;
        if tokens.next().is_some() {
            return Err(JaasError::SecondModule);
        }
        Ok(config)
    }

    /// Reads a login module that begins with `first`, up to its semicolon.
    fn read(first: Option<Token>, tokens: &mut Tokens<'_>) -> Result<Self, JaasError> {
        let Some(Token::Word(module)) = first.filter(|token| !token.is_empty()) else {
            return Err(JaasError::NoModule);
        };
        match tokens.next() {
            Some(Token::Word(flag)) if CONTROL_FLAGS.contains(&flag.to_uppercase().as_str()) => {}
            _ => return Err(JaasError::NoControlFlag),
        }
        let mut options = BTreeMap::new();
        for option in 1.. {
            match tokens.next() {
                Some(Token::Word(name)) => {
                    let (Some(Token::Sign('=')), Some(Token::Word(value))) =
                        (tokens.next(), tokens.next())
                    else {
                        return Err(JaasError::NoOption { option });
                    };
                    options.insert(name, value);
                }
                Some(Token::Sign(';')) => break,
                Some(Token::Sign('}')) | None => {
                    return Err(JaasError::NoEnd { options: option - 1 });
                }
                Some(Token::Sign(_)) => return Err(JaasError::NoOption { option }),
            }
        }
        Ok(Self { module, options })
    }

    /// The value of an option.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    /// The users and their passwords: `user_ada="secret"` is `("ada", "secret")`.
    pub fn users(&self) -> impl Iterator<Item = (&str, &str)> {
        self.options
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(USER_PREFIX)?, value.as_str())))
    }
}

/// The sections of a JAAS file, such as `KafkaClient { … };`, each with its login modules.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JaasFile(BTreeMap<String, Vec<JaasConfig>>);

impl JaasFile {
    /// The variable in which Kafka's scripts take options for Java.
    pub const VARIABLE: &str = "KAFKA_OPTS";

    /// Returns the path of the JAAS file that options for Java name. The last one counts.
    #[must_use]
    pub fn path_in(options: &str) -> Option<&str> {
        let (before, value) = options.rsplit_once("-Djava.security.auth.login.config=")?;
        // With a second `=` Java reads no other file.
        let value = value.strip_prefix('=').unwrap_or(value);
        // Quotes stand around the whole option or around the path.
        let quotes = ['"', '\''];
        let opening = [before.chars().next_back(), value.chars().next()];
        let path = match opening.into_iter().flatten().find(|sign| quotes.contains(sign)) {
            Some(quote) => value.trim_start_matches(quote).split(quote).next(),
            None => value.split(char::is_whitespace).next(),
        }?;
        let path = path.strip_prefix("file://").or(path.strip_prefix("file:")).unwrap_or(path);
        (!path.is_empty()).then_some(path)
    }

    /// Reads the text of a file.
    ///
    /// # Errors
    /// The first mistake, with its line.
    pub fn parse(text: &str) -> Result<Self, JaasFileError> {
        let mut tokens = Tokens { rest: text.chars().peekable() };
        Self::read(&mut tokens).map_err(|error| {
            let unread: usize = tokens.rest.map(char::len_utf8).sum();
            let read = text.get(..text.len() - unread).unwrap_or(text);
            JaasFileError { line: read.trim_end().lines().count().max(1), error }
        })
    }

    fn read(tokens: &mut Tokens<'_>) -> Result<Self, JaasError> {
        let mut file = Self::default();
        while let Some(first) = tokens.next() {
            let name = match first {
                Token::Word(name) => name,
                // It follows each section.
                Token::Sign(';') => continue,
                Token::Sign(_) => return Err(JaasError::NoSection),
            };
            let Some(Token::Sign('{')) = tokens.next() else { return Err(JaasError::NoSection) };
            let modules = file.0.entry(name).or_default();
            loop {
                match tokens.next() {
                    Some(Token::Sign('}')) => break,
                    None => return Err(JaasError::NoSection),
                    first => modules.push(JaasConfig::read(first, tokens)?),
                }
            }
        }
        Ok(file)
    }

    /// The login modules of a section; none if there is no such section.
    #[must_use]
    pub fn section(&self, name: &str) -> &[JaasConfig] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }
}

enum Token {
    /// A word, or a text in quotes.
    Word(String),
    /// Any other character. The first one of a number stands for it, since no number is allowed.
    Sign(char),
}

impl Token {
    fn is_empty(&self) -> bool {
        matches!(self, Self::Word(word) if word.is_empty())
    }
}

struct Tokens<'a> {
    rest: Peekable<Chars<'a>>,
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        loop {
            match self.rest.next()? {
                '\0'..=' ' => {}
                '/' => self.skip_comment(),
                quote @ ('"' | '\'') => return Some(Token::Word(self.quoted(quote))),
                first if starts_word(first) => return Some(Token::Word(self.word(first))),
                sign => return Some(Token::Sign(sign)),
            }
        }
    }
}

fn starts_word(character: char) -> bool {
    matches!(character, 'a'..='z' | 'A'..='Z' | '_' | '$' | '\u{a0}'..)
}

impl Tokens<'_> {
    /// Skips a comment after its first slash. One slash is enough for a comment of one line.
    fn skip_comment(&mut self) {
        if self.rest.next() == Some('*') {
            let mut before = ' ';
            while let Some(character) = self.rest.next()
                && (before, character) != ('*', '/')
            {
                before = character;
            }
        } else {
            while self.rest.next_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
        }
    }

    fn word(&mut self, first: char) -> String {
        let mut word = String::from(first);
        let goes_on = |next: &char| starts_word(*next) || matches!(next, '0'..='9' | '.' | '-');
        while let Some(next) = self.rest.next_if(goes_on) {
            word.push(next);
        }
        word
    }

    /// Reads up to the quote that ends the text. The end of the line ends it too.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(next) = self.rest.next_if(|next| !matches!(next, '\n' | '\r')) {
            match next {
                '\\' => text.extend(self.escaped()),
                _ if next == quote => break,
                _ => text.push(next),
            }
        }
        text
    }

    /// The character that an escape stands for, after its backslash.
    fn escaped(&mut self) -> Option<char> {
        Some(match self.rest.next()? {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            first @ '0'..='7' => {
                // Up to \377, so that the number fits into a byte.
                let more = if first <= '3' { 2 } else { 1 };
                let mut number = octal(first);
                for _ in 0..more {
                    let Some(digit) = self.rest.next_if(|next| matches!(next, '0'..='7')) else {
                        break;
                    };
                    number = number * 8 + octal(digit);
                }
                char::from(number)
            }
            other => other,
        })
    }
}

fn octal(digit: char) -> u8 {
    digit.to_digit(8).and_then(|digit| u8::try_from(digit).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    /// What the class `JaasContext` of Kafka 4.4.0 reads.
    #[test]
    fn jaas_options_are_parsed_as_in_kafka() {
        for (text, expected) in [
            ("", vec![]),
            (
                r#"username="admin" password="a\"b""#,
                vec![("password", "a\"b"), ("username", "admin")],
            ),
            (
                r#"a='"' b="'" c = "" d="x"e="y""#,
                vec![("a", "\""), ("b", "'"), ("c", ""), ("d", "x"), ("e", "y")],
            ),
            (r#"a="1" a="2""#, vec![("a", "2")]),
            (r#""1 2"="3;=/4""#, vec![("1 2", "3;=/4")]),
            (r#"a="\n\t\101\1012\477\8\é""#, vec![("a", "\n\tAA2'78é")]),
            (
                "a=b-1.c$_ä /* d=\"e\" **/ f=g // h=\"i\"\n/j\nk=l/m\n",
                vec![("a", "b-1.c$_ä"), ("f", "g"), ("k", "l")],
            ),
            ("a=\"b\nc=\"d\\\ne\"", vec![("a", "b"), ("c", "d\ne")]),
            // A slash at the end of a line hides the next line.
            ("a=b /\nc=d\ne=f", vec![("a", "b"), ("e", "f")]),
        ] {
            let config = JaasConfig::parse(&format!(" x.Y Required {text};\n// end")).expect(text);
            assert_eq!(config.module, "x.Y");
            let options: Vec<_> = config
                .options
                .iter()
                .map(|(name, value)| (name.as_str(), value.as_str()))
                .collect();
            assert_eq!(options, expected, "{text}");
        }
    }

    #[test]
    fn invalid_jaas_config_is_refused_without_quoting_it() {
        for (text, expected) in [
            ("", JaasError::NoModule),
            ("\"\" required;", JaasError::NoModule),
            ("1 required;", JaasError::NoModule),
            ("x", JaasError::NoControlFlag),
            ("x secret;", JaasError::NoControlFlag),
            ("x required", JaasError::NoEnd { options: 0 }),
            ("x required a=\"secret;", JaasError::NoEnd { options: 1 }),
            ("x required a=b/secret;", JaasError::NoEnd { options: 1 }),
            ("x required a=b secret;", JaasError::NoOption { option: 2 }),
            ("x required a=1secret;", JaasError::NoOption { option: 1 }),
            ("x required a=-secret;", JaasError::NoOption { option: 1 }),
            ("x required a=;", JaasError::NoOption { option: 1 }),
            ("x required a=secret+;", JaasError::NoOption { option: 2 }),
            ("x required;;", JaasError::SecondModule),
            ("x required; y required;", JaasError::SecondModule),
        ] {
            assert_eq!(JaasConfig::parse(text), Err(expected), "{text}");
        }
    }

    #[test]
    fn jaas_file_has_sections_of_login_modules() {
        let text = "// nodes\r\nsasl_ssl.KafkaServer {\r\n a.A required x=\"};\";\r\n b.B optional;\r\n};\r\n\
                    /* tools */ KafkaClient{c.C required\n\tusername=ada;}";
        let file = JaasFile::parse(text).unwrap();
        let parsed = |text| JaasConfig::parse(text).unwrap();
        let of_server = [parsed("a.A required x=\"};\";"), parsed("b.B optional;")];
        assert_eq!(file.section("sasl_ssl.KafkaServer"), of_server);
        assert_eq!(file.section("KafkaClient"), [parsed("c.C required username=ada;")]);
        assert!(file.section("Client").is_empty());
    }

    #[test]
    fn jaas_file_error_names_the_line() {
        for (text, line, error) in [
            ("a.A required;", 1, JaasError::NoSection),
            ("K {\n a.A required;\n\n", 2, JaasError::NoSection),
            ("K {\n a.A required\n x=\"ä\"\n};", 4, JaasError::NoEnd { options: 1 }),
            ("K {\n a.A required\n x=1secret;\n};", 3, JaasError::NoOption { option: 1 }),
            ("K {\n a.A x=\"y\";\n};", 2, JaasError::NoControlFlag),
        ] {
            assert_eq!(JaasFile::parse(text), Err(JaasFileError { line, error }), "{text}");
        }
    }

    #[test]
    fn jaas_file_path_is_found_among_options_for_java() {
        for (options, path) in [
            ("-Xmx1g @=/a/b.conf -Dx=y", Some("/a/b.conf")),
            ("@=first @==second", Some("second")),
            ("@=\"/my files/b\" -Dx=y", Some("/my files/b")),
            ("'@=/my files/b' -Dx=y", Some("/my files/b")),
            ("@=file:///a/b", Some("/a/b")),
            ("@= -Dx=y", None),
            ("-Xmx1g", None),
        ] {
            let options = options.replace('@', "-Djava.security.auth.login.config");
            assert_eq!(JaasFile::path_in(&options), path, "{options}");
        }
    }

    #[test]
    fn jaas_users_are_listed_and_debug_hides_passwords() {
        let text = r#"x required username="admin" user_admin="secret" user_ada="secret2";"#;
        let config = JaasConfig::parse(text).unwrap();
        assert_eq!(config.option("username"), Some("admin"));
        assert_eq!(config.option("password"), None);
        assert_eq!(config.users().collect::<Vec<_>>(), [("ada", "secret2"), ("admin", "secret")]);
        assert!(!format!("{config:?}").contains("secret"), "{config:?}");
    }
}
