//! The types and ranges of configuration keys. The keys of brokers and groups use them too.

use std::time::Duration;

use ottla_types::sleepers::Backoff;

/// A key's type and range.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Kind {
    /// `true` or `false`.
    Boolean,
    /// A 32-bit number in the range, inclusive.
    Int(i64, i64),
    /// A 32-bit number in the range of the first two, inclusive, or the third.
    IntOr(i64, i64, i64),
    /// A 64-bit number in the range, inclusive.
    Long(i64, i64),
    /// A fraction in the range, inclusive.
    Double(f64, f64),
    /// One of these texts.
    Text(&'static [&'static str]),
    /// One of these texts, in any letter case.
    Name(&'static [&'static str]),
    /// Where a share group begins to read: `earliest`, `latest`, or a time back in ISO 8601's form,
    /// such as `by_duration:PT1H`.
    Beginning,
    /// The pauses of a share group's back-off: milliseconds, separated by commas.
    Pauses,
    /// Any of these texts, separated by commas; any text at all if none are listed.
    List(&'static [&'static str]),
    /// Any text, which is never shown.
    Secret,
    /// Replicas as partition:broker, separated by commas, or `*`.
    Replicas,
}

impl Kind {
    /// True if values can be appended to it and removed from it.
    pub fn is_list(self) -> bool {
        matches!(self, Self::List(_) | Self::Replicas)
    }

    /// Validates `value` for the key `name`. Errors are in Kafka's words.
    ///
    /// # Errors
    /// One sentence.
    pub fn judge(self, name: &str, value: &str) -> Result<(), String> {
        let invalid = |why: &str| format!("Invalid value {value} for configuration {name}: {why}");
        let trimmed = value.trim();
        let int = || -> Result<i64, String> {
            let number: Result<i32, _> = trimmed.parse();
            number.map(i64::from).map_err(|_| invalid("Not a number of type INT"))
        };
        match self {
            Self::Boolean => {
                let is_boolean = ["true", "false"].iter().any(|b| trimmed.eq_ignore_ascii_case(b));
                let fault = || invalid("Expected value to be either true or false");
                is_boolean.then_some(()).ok_or_else(fault)
            }
            Self::Int(min, max) => in_range(int()?, min, max).map_err(|why| invalid(&why)),
            Self::IntOr(min, max, other) => {
                let number = int()?;
                let fits = (min..=max).contains(&number) || number == other;
                let fault = || {
                    invalid(&format!("Value must be between {min} and {max} or equal to {other}"))
                };
                fits.then_some(()).ok_or_else(fault)
            }
            Self::Long(min, max) => {
                let number: i64 =
                    trimmed.parse().map_err(|_| invalid("Not a number of type LONG"))?;
                in_range(number, min, max).map_err(|why| invalid(&why))
            }
            Self::Double(min, max) => {
                let number: f64 =
                    trimmed.parse().map_err(|_| invalid("Not a number of type DOUBLE"))?;
                if number.is_nan() {
                    return Err(invalid("Not a number of type DOUBLE"));
                }
                in_range(number, min, max).map_err(|why| invalid(&why))
            }
            Self::Text(allowed) => one_of(allowed, trimmed).map_err(|why| invalid(&why)),
            Self::Name(allowed) => {
                let is_known = allowed.iter().any(|name| name.eq_ignore_ascii_case(trimmed));
                let fault = || {
                    invalid(&format!(
                        "String must be one of (case insensitive): {}",
                        allowed.join(", ")
                    ))
                };
                is_known.then_some(()).ok_or_else(fault)
            }
            Self::Beginning => {
                let fits =
                    ["earliest", "latest"].contains(&trimmed) || time_back(trimmed).is_some();
                let fault = || {
                    invalid(
                        "The value must be either 'earliest', 'latest' or of the format \
                         'by_duration:<PnDTnHnMn.nS>'.",
                    )
                };
                fits.then_some(()).ok_or_else(fault)
            }
            Self::Pauses => Backoff::parse(value).map(drop).map_err(|why| invalid(&why)),
            Self::List(allowed) => {
                items(value).filter(|_| !allowed.is_empty()).try_for_each(|item| {
                    let message =
                        |why| format!("Invalid value {item} for configuration {name}: {why}");
                    one_of(allowed, item).map_err(message)
                })
            }
            Self::Secret => Ok(()),
            Self::Replicas => {
                let is_replica = |item: &str| {
                    item.split_once(':').is_some_and(|(partition, broker)| {
                        partition.parse::<u32>().is_ok() && broker.parse::<u32>().is_ok()
                    })
                };
                if trimmed == "*" || items(value).all(is_replica) {
                    return Ok(());
                }
                Err(invalid(&format!(
                    "{name} must be the literal '*' or a list of replicas in the following format: \
                     [partitionId]:[brokerId],[partitionId]:[brokerId],..."
                )))
            }
        }
    }
}

fn in_range<T: PartialOrd + std::fmt::Display>(number: T, min: T, max: T) -> Result<(), String> {
    if number < min {
        Err(format!("Value must be at least {min}"))
    } else if number > max {
        Err(format!("Value must be no more than {max}"))
    } else {
        Ok(())
    }
}

fn one_of(allowed: &[&str], text: &str) -> Result<(), String> {
    if allowed.contains(&text) {
        Ok(())
    } else {
        Err(format!("String must be one of: {}", allowed.join(", ")))
    }
}

/// The time of a value like `by_duration:P1DT2H30M0.5S`, which is written as in ISO 8601 and Java.
/// It is at most `i64::MAX` milliseconds.
pub fn time_back(value: &str) -> Option<Duration> {
    let text = value.strip_prefix("by_duration:")?.to_ascii_uppercase();
    let parts = text.strip_prefix('P').filter(|it| !it.is_empty() && !it.ends_with('T'))?;
    let (days, time) = parts.split_once('T').unwrap_or((parts, ""));
    let days = milliseconds(days, &[('D', 86_400_000)])?;
    let time = milliseconds(time, &[('H', 3_600_000), ('M', 60_000), ('S', 1_000)])?;
    Some(Duration::from_millis(days.saturating_add(time).unsigned_abs()))
}

/// Adds up numbers that are each followed by one of `units`, in that order. Only seconds have fractions.
fn milliseconds(mut rest: &str, units: &[(char, i64)]) -> Option<i64> {
    let mut sum: i64 = 0;
    for (unit, unit_ms) in units {
        let Some((number, next)) = rest.split_once(*unit) else { continue };
        let (whole, fraction) =
            number.split_once('.').filter(|_| *unit == 'S').unwrap_or((number, ""));
        if whole.is_empty() || !whole.bytes().chain(fraction.bytes()).all(|it| it.is_ascii_digit())
        {
            return None;
        }
        let whole_ms = whole.parse().unwrap_or(i64::MAX).saturating_mul(*unit_ms);
        let fraction_ms: i64 = format!("{fraction:0<3.3}").parse().ok()?;
        sum = sum.saturating_add(whole_ms).saturating_add(fraction_ms);
        rest = next;
    }
    rest.is_empty().then_some(sum)
}

/// The items of a comma-separated list.
pub(super) fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}
