//! `ssl.principal.mapping.rules` (KIP-371): rules that shorten a certificate's subject to a name.
//!
//! A rule reads `RULE:pattern/replacement/`, then perhaps `L` or `U` for lower or upper case. The
//! first rule whose pattern matches the whole subject gives the name. `DEFAULT` takes every subject
//! as it is. The patterns are Java's: they are translated, or refused if that cannot be done.

use std::iter::Peekable;
use std::str::Chars;

use regex::{Captures, Regex, RegexBuilder};
use thiserror::Error;

/// Far more than anybody writes. These three limits bound memory and time.
const MAX_TEXT_BYTES: usize = 16 * 1024;
const MAX_RULES: usize = 100;
const MAX_PATTERN_BYTES: usize = 512 * 1024;
/// The longest subject that is mapped, and the longest name that comes of it.
const MAX_NAME_BYTES: usize = 16 * 1024;

/// Why a text is no list of mapping rules.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MappingRuleError {
    #[error("the mapping rules are longer than {MAX_TEXT_BYTES} bytes")]
    TextTooLong,
    #[error("there are more than {MAX_RULES} mapping rules")]
    TooManyRules,
    #[error(
        "mapping rule {rule} is neither DEFAULT nor RULE:pattern/replacement/ with L, U or nothing \
         after it"
    )]
    NoRule { rule: usize },
    #[error("the pattern of mapping rule {rule} cannot be used: {reason}")]
    Pattern { rule: usize, reason: String },
    #[error(
        "the replacement of mapping rule {rule} has a $ that names no group of the pattern, or a \
         backslash at its end"
    )]
    Replacement { rule: usize },
}

/// Why a subject has no name. Its client cannot be let in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum UnmappedSubject {
    #[error("no mapping rule matches the subject of the certificate")]
    NoMatch,
    #[error("the subject of the certificate, or its name, is longer than {MAX_NAME_BYTES} bytes")]
    TooLong,
}

/// The rules in their order. They are equal if their texts are.
#[derive(Debug, Clone)]
pub struct MappingRules {
    text: String,
    rules: Vec<Rule>,
}

#[derive(Debug, Clone)]
enum Rule {
    Default,
    Replace(Box<Replace>),
}

#[derive(Debug, Clone)]
struct Replace {
    /// Matches whole subjects only.
    whole: Regex,
    /// Finds what is replaced. That can be less than the whole subject.
    part: Regex,
    replacement: Vec<Piece>,
    case: Option<Case>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Piece {
    Character(char),
    Group(usize),
}

#[derive(Debug, Clone, Copy)]
enum Case {
    Lower,
    Upper,
}

impl Default for MappingRules {
    fn default() -> Self {
        Self { text: "DEFAULT".to_owned(), rules: vec![Rule::Default] }
    }
}

impl PartialEq for MappingRules {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for MappingRules {}

impl MappingRules {
    /// Reads rules with commas between them. Patterns and replacements can contain commas too.
    ///
    /// # Errors
    /// If a rule cannot be read, or does not mean the same here as in Java.
    pub fn parse(text: &str) -> Result<Self, MappingRuleError> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(MappingRuleError::TextTooLong);
        }
        let mut rules = Vec::new();
        let mut rest = text.trim_matches(|character| character <= ' ');
        while !rest.is_empty() {
            // Nothing between two commas is no rule.
            if let Some(after) = rest.strip_prefix(',') {
                rest = after.trim_start_matches(is_space);
                continue;
            }
            let number = rules.len() + 1;
            if number > MAX_RULES {
                return Err(MappingRuleError::TooManyRules);
            }
            let (rule, after) =
                split_rule(rest).ok_or(MappingRuleError::NoRule { rule: number })?;
            rules.push(rule.map_or(Ok(Rule::Default), |rule| rule.compile(number))?);
            rest = after;
        }
        Ok(Self { text: text.to_owned(), rules })
    }

    /// The name of a principal, without `User:`, for the subject of its certificate.
    ///
    /// # Errors
    /// If no rule matches. Kafka refuses such a client as well.
    pub fn name(&self, subject: &str) -> Result<String, UnmappedSubject> {
        if subject.len() > MAX_NAME_BYTES {
            return Err(UnmappedSubject::TooLong);
        }
        for rule in &self.rules {
            match rule {
                Rule::Default => return Ok(subject.to_owned()),
                Rule::Replace(rule) if rule.whole.is_match(subject) => return rule.apply(subject),
                Rule::Replace(_) => {}
            }
        }
        Err(UnmappedSubject::NoMatch)
    }
}

fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

/// The parts of a rule as they are written.
struct RuleText<'a> {
    pattern: &'a str,
    replacement: &'a str,
    case: Option<Case>,
}

/// Splits off the first rule, which is None for `DEFAULT`, and what follows its comma.
fn split_rule(text: &str) -> Option<(Option<RuleText<'_>>, &str)> {
    let (rule, rest) = if let Some(rest) = text.strip_prefix("DEFAULT") {
        (None, rest)
    } else {
        let (pattern, rest) = split_at_slash(text.strip_prefix("RULE:")?)?;
        let (replacement, rest) = split_at_slash(rest)?;
        let (case, rest) = match rest.split_at_checked(1) {
            Some(("L", rest)) => (Some(Case::Lower), rest),
            Some(("U", rest)) => (Some(Case::Upper), rest),
            _ => (None, rest),
        };
        (Some(RuleText { pattern, replacement, case }), rest)
    };
    let rest = rest.trim_start_matches(is_space);
    (rest.is_empty() || rest.starts_with(',')).then_some((rule, rest))
}

/// Splits at the first slash that has no backslash before it.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut escaped = false;
    let slash = text.find(|character| {
        let found = character == '/' && !escaped;
        escaped = character == '\\' && !escaped;
        found
    })?;
    Some((text.get(..slash)?, text.get(slash + 1..)?))
}

impl RuleText<'_> {
    fn compile(&self, rule: usize) -> Result<Rule, MappingRuleError> {
        let pattern_error = |reason| MappingRuleError::Pattern { rule, reason };
        let pattern = translate(self.pattern).map_err(|reason| pattern_error(reason.to_owned()))?;
        let compile = |pattern: &str| {
            RegexBuilder::new(pattern)
                .size_limit(MAX_PATTERN_BYTES)
                .dfa_size_limit(MAX_PATTERN_BYTES)
                .build()
                .map_err(|error| pattern_error(last_line(&error.to_string())))
        };
        let part = compile(&pattern)?;
        let whole = compile(&format!(r"\A(?:{pattern})\z"))?;
        let replacement =
            replacement(self.replacement, &part).ok_or(MappingRuleError::Replacement { rule })?;
        Ok(Rule::Replace(Box::new(Replace { whole, part, replacement, case: self.case })))
    }
}

/// The crate draws the pattern with an arrow first. The reason is on the last line.
fn last_line(error: &str) -> String {
    let line = error.lines().last().unwrap_or_default();
    line.strip_prefix("error: ").unwrap_or(line).to_owned()
}

impl Replace {
    /// Replaces every match, as Java's `replaceAll`. An empty match may follow another match.
    fn apply(&self, subject: &str) -> Result<String, UnmappedSubject> {
        let mut name = String::new();
        let mut copied = 0;
        let mut start = 0;
        while let Some(captures) = self.part.captures_at(subject, start) {
            let found = captures.get_match();
            name.push_str(subject.get(copied..found.start()).unwrap_or_default());
            self.push_replacement(&captures, &mut name)?;
            copied = found.end();
            start = found.end();
            if found.is_empty() {
                let Some(next) = subject.get(start..).and_then(|rest| rest.chars().next()) else {
                    break;
                };
                start += next.len_utf8();
            }
        }
        name.push_str(subject.get(copied..).unwrap_or_default());
        Ok(match self.case {
            Some(Case::Lower) => name.to_lowercase(),
            Some(Case::Upper) => name.to_uppercase(),
            None => name,
        })
    }

    fn push_replacement(
        &self,
        captures: &Captures<'_>,
        name: &mut String,
    ) -> Result<(), UnmappedSubject> {
        for piece in &self.replacement {
            match piece {
                Piece::Character(character) => name.push(*character),
                Piece::Group(group) => {
                    name.push_str(captures.get(*group).map_or("", |group| group.as_str()));
                }
            }
            if name.len() > MAX_NAME_BYTES {
                return Err(UnmappedSubject::TooLong);
            }
        }
        Ok(())
    }
}

/// Reads a replacement as Java's `Matcher` does. None if that would fail.
fn replacement(text: &str, pattern: &Regex) -> Option<Vec<Piece>> {
    let groups = pattern.captures_len() - 1;
    let mut rest = text.chars().peekable();
    let mut pieces = Vec::new();
    while let Some(character) = rest.next() {
        pieces.push(match character {
            '\\' => Piece::Character(rest.next()?),
            '$' if rest.next_if_eq(&'{').is_some() => {
                let name: String = rest.by_ref().take_while(|next| *next != '}').collect();
                Piece::Group(pattern.capture_names().position(|group| group == Some(&name))?)
            }
            '$' => {
                let mut group = digit(*rest.peek()?)?;
                if group > groups {
                    // Kafka takes it for plain text, but only if there is a group at all.
                    pieces.push(Piece::Character((groups > 0).then_some('$')?));
                    continue;
                }
                rest.next();
                // More digits belong to the number as long as there is such a group.
                let longer = |group: usize, next: &char| {
                    digit(*next).map(|digit| group * 10 + digit).filter(|group| *group <= groups)
                };
                while let Some(next) = rest.peek().and_then(|next| longer(group, next)) {
                    group = next;
                    rest.next();
                }
                Piece::Group(group)
            }
            _ => Piece::Character(character),
        });
    }
    Some(pieces)
}

fn digit(character: char) -> Option<usize> {
    character.to_digit(10).and_then(|digit| usize::try_from(digit).ok())
}

/// Writes a pattern of Java for the `regex` crate, which refuses most of what it does not know.
/// What it would take for something else is refused here.
fn translate(pattern: &str) -> Result<String, &'static str> {
    let mut rest = pattern.chars().peekable();
    let mut translated = String::new();
    let mut classes = 0_usize;
    let mut repeated = false;
    while let Some(character) = rest.next() {
        let was_repeated = std::mem::take(&mut repeated);
        match character {
            '\\' => {
                translated.push_str(&translate_escape(&mut rest)?);
                continue;
            }
            '[' => {
                classes += 1;
                translated.push('[');
                translated.extend(rest.next_if_eq(&'^'));
                if rest.peek().is_some_and(|next| matches!(next, ']' | ':')) {
                    return Err("a class that starts with ] or : needs a backslash there");
                }
                continue;
            }
            ']' => classes = classes.saturating_sub(1),
            '-' | '~' if classes > 0 && rest.peek() == Some(&character) => {
                return Err("-- and ~~ in a class need backslashes");
            }
            _ if classes > 0 => {}
            '.' => {
                translated.push_str(r"[^\n\r\x{85}\x{2028}\x{2029}]");
                continue;
            }
            '*' | '+' | '{' if was_repeated => {
                return Err("possessive and repeated quantifiers are not supported");
            }
            '*' | '+' | '?' | '}' => repeated = true,
            '(' if rest.next_if_eq(&'?').is_some() => {
                translated.push_str("(?");
                while let Some(flag) = rest.next_if(char::is_ascii_alphabetic) {
                    if !matches!(flag, 'i' | 'u') {
                        return Err("of the flags, only i and u are supported");
                    }
                    translated.push(flag);
                }
                continue;
            }
            _ => {}
        }
        translated.push(character);
    }
    Ok(translated)
}

/// Translates what follows a backslash. Java's classes are ASCII where the crate's are Unicode.
fn translate_escape(rest: &mut Peekable<Chars<'_>>) -> Result<String, &'static str> {
    let escaped = rest.next().ok_or("it ends with a backslash")?;
    Ok(match escaped {
        'd' => "[0-9]".to_owned(),
        'D' => "[^0-9]".to_owned(),
        's' => r"[\t-\r ]".to_owned(),
        'S' => r"[^\t-\r ]".to_owned(),
        'w' => "[0-9A-Za-z_]".to_owned(),
        'W' => "[^0-9A-Za-z_]".to_owned(),
        'v' => return Err(r"\v is not supported"),
        'x' | 'p' | 'P' if rest.next_if_eq(&'{').is_some() => {
            let name: String = rest.by_ref().take_while(|next| *next != '}').collect();
            if escaped != 'x' && name.len() > 2 && !name.starts_with("Is") {
                return Err(r"of the classes \p, only categories such as \p{Lu} are supported");
            }
            format!(r"\{escaped}{{{name}}}")
        }
        _ if escaped.is_ascii_alphanumeric() => format!(r"\{escaped}"),
        // Any other character stands for itself, which the crate does not grant to all of them.
        _ => format!(r"\x{{{:x}}}", u32::from(escaped)),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const ADA: &str = "CN=Ada,OU=ServiceUsers,O=Org,C=DE";

    /// What the class `SslPrincipalMapper` of Kafka 4.4.0 answers. None if no rule matches.
    #[test]
    fn ssl_principal_mapping_matches_kafka() {
        for (rules, subject, expected) in [
            ("DEFAULT", ADA, Some(ADA)),
            ("", ADA, None),
            (" , ,DEFAULT ,", ADA, Some(ADA)),
            ("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L,DEFAULT", ADA, Some("ada")),
            ("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L,DEFAULT", "CN=Bob", Some("CN=Bob")),
            (
                "RULE:^CN=(.*?),O=(.*),C=(.*)$/$1@$2/U , RULE:.*/x/",
                ADA,
                Some("ADA,OU=SERVICEUSERS@ORG"),
            ),
            // The whole subject must match, but then only what is found is replaced.
            ("RULE:CN=Ada/x/", ADA, None),
            ("RULE:CN=(.*?)/$1/", "CN=Ada", Some("Ada")),
            ("RULE:CN=(.*?)/<$1>/", "CN=Ada", Some("<>Ada")),
            ("RULE:.*/x/", ADA, Some("xx")),
            ("RULE:x*|.*/-/", "aä", Some("-a-ä-")),
            (r"RULE:(.*)\/(.*)/$2\/\$1$12$3$0/", "a/b", Some("b/$1a2$3a/b")),
            ("RULE:^CN=(?<name>[^,]*).*/${name}/", ADA, Some("Ada")),
            (r"RULE:^CN=\w+$/x/", "CN=Ä", None),
            (r"RULE:^[\w=]{2,}\<\p{L}\x{41}+$/x/", "CN=<ÄA", Some("x")),
            ("RULE:^.*$/x/", "CN=a\rb", None),
        ] {
            let name = MappingRules::parse(rules).expect(rules).name(subject);
            assert_eq!(name.as_deref(), expected.ok_or(&UnmappedSubject::NoMatch), "{rules}");
        }
    }

    #[test]
    fn invalid_principal_mapping_rules_are_refused() {
        for (rules, expected) in [
            ("DEFAULT,default", "mapping rule 2 is neither DEFAULT nor"),
            ("DEFAULT DEFAULT", "mapping rule 1 is neither"),
            ("RULE:a/b", "mapping rule 1 is neither"),
            ("RULE:a/b/LU", "mapping rule 1 is neither"),
            ("RULE:a/$1/", "the replacement of mapping rule 1 has a $"),
            ("RULE:(a)/$/", "the replacement of mapping rule 1 has a $"),
            ("RULE:(a/b/", "the pattern of mapping rule 1 cannot be used: unclosed group"),
            ("RULE:(?!a)/b/", "cannot be used: look-around"),
            (r"RULE:(a)\1/b/", "cannot be used: backreferences are not supported"),
            (r"RULE:a\Z/b/", "cannot be used: unrecognized escape sequence"),
            ("RULE:a*+/b/", "cannot be used: possessive"),
            ("RULE:(?s)a/b/", "cannot be used: of the flags"),
            ("RULE:[[:alpha:]]/b/", "cannot be used: a class that starts with"),
            (r"RULE:\p{Alpha}/b/", "cannot be used: of the classes"),
            (r"RULE:(\w{999}){999}/b/", "cannot be used: "),
            (&"RULE:a/b/,".repeat(101), "there are more than 100"),
            (&" ".repeat(MAX_TEXT_BYTES + 1), "the mapping rules are longer"),
        ] {
            let error = MappingRules::parse(rules).expect_err(rules).to_string();
            assert!(error.contains(expected) && !error.contains('\n'), "{error}");
        }
    }

    #[test]
    fn mapped_name_length_is_limited_and_rules_compare_by_text() {
        let rules = MappingRules::parse("RULE:(.*)/$1$1$1/").unwrap();
        assert_eq!(rules.name(&"a".repeat(6000)), Err(UnmappedSubject::TooLong));
        assert_eq!(MappingRules::parse("DEFAULT").unwrap(), MappingRules::default());
        assert_ne!(rules, MappingRules::default());
    }
}
