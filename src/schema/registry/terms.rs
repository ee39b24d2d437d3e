//! Words of the API in which clients say what they want to see.

use serde::{Deserialize, Serialize};

use super::error::RegistryError;

/// A version, as a client names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Version {
    /// The highest that is not deleted.
    Latest,
    Number(i32),
}

impl Version {
    /// Reads a number, `latest`, or -1, which means the same.
    ///
    /// # Errors
    /// It is none of these.
    pub fn parse(text: &str) -> Result<Self, RegistryError> {
        match text.trim() {
            "-1" => Ok(Self::Latest),
            latest if latest.eq_ignore_ascii_case("latest") => Ok(Self::Latest),
            number => match number.parse() {
                Ok(number) if number > 0 => Ok(Self::Number(number)),
                _ => Err(RegistryError::invalid_version(text)),
            },
        }
    }
}

/// Which versions a list has: those that are not deleted, or others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Deleted {
    #[default]
    Hidden,
    Included,
    Only,
    /// Included, but with negative numbers.
    Negative,
}

impl Deleted {
    pub(super) fn shows(self, deleted: bool) -> bool {
        match self {
            Self::Hidden => !deleted,
            Self::Included | Self::Negative => true,
            Self::Only => deleted,
        }
    }
}

/// A part of a list.
#[derive(Debug, Clone, Copy, Default)]
pub struct Page {
    pub offset: usize,
    /// Without a limit, and with one that is 0 or too large, the configured default holds.
    pub limit: Option<usize>,
}

/// How many items a list has at most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    pub default: usize,
    pub max: usize,
}

impl Limit {
    pub const NONE: Self = Self { default: usize::MAX, max: usize::MAX };
}

impl Page {
    pub(super) fn of<T>(self, items: impl Iterator<Item = T>, limit: Limit) -> Vec<T> {
        let length = self.limit.filter(|wanted| (1..=limit.max).contains(wanted));
        items.skip(self.offset).take(length.unwrap_or(limit.default)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_numbers_from_one_or_latest() {
        for (text, version) in [
            ("latest", Some(Version::Latest)),
            (" LATEST", Some(Version::Latest)),
            ("-1", Some(Version::Latest)),
            ("7", Some(Version::Number(7))),
            ("0", None),
            ("-2", None),
            ("2147483648", None),
            ("", None),
        ] {
            assert_eq!(Version::parse(text).ok(), version, "{text}");
        }
    }

    #[test]
    fn page_size_is_bounded_by_the_default_and_maximum_limit() {
        let limit = Limit { default: 3, max: 4 };
        for (offset, wanted, shown) in [
            (0, None, 3),
            (0, Some(0), 3),
            (0, Some(4), 4),
            (0, Some(5), 3),
            (8, None, 2),
            (11, None, 0),
        ] {
            assert_eq!(Page { offset, limit: wanted }.of(0..10, limit).len(), shown);
        }
    }
}
