//! Dates with a time of the day in the forms of ISO 8601 that Kafka's tools accept. Without a time
//! zone, UTC is assumed.

use crate::TimestampMs;

/// Parses `YYYY-MM-DDTHH:mm:SS.sss`, optionally followed by `Z`, `+hh`, `+hhmm` or `+hh:mm`. The
/// fraction is optional.
pub fn parse_datetime(text: &str) -> Result<TimestampMs, String> {
    datetime(text).ok_or_else(|| {
        "a date and time is written YYYY-MM-DDTHH:mm:SS.sss, perhaps with Z or +hh:mm".to_owned()
    })
}

fn datetime(text: &str) -> Option<TimestampMs> {
    let (date, rest) = text.split_once('T')?;
    let at = rest.find(['Z', '+', '-']).unwrap_or(rest.len());
    let (time, zone) = rest.split_at(at);
    let [year, month, day] = split(date, '-', [4, 2, 2])?;
    let (clock, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let [hour, minute, second] = split(clock, ':', [2, 2, 2])?;
    let is_real = (1..=12).contains(&month)
        && (1..=days_in_month(year, month)).contains(&day)
        && hour < 24
        && minute < 60
        && second < 60;
    if !is_real || year == 0 {
        return None;
    }
    let seconds = (days_since_epoch(year, month, day) * 24 + hour) * 3600 + minute * 60 + second;
    Some(TimestampMs((seconds - zone_seconds(zone)?) * 1000 + fraction_ms(fraction)?))
}

/// Parses three numbers of exactly these widths, with separators between them.
fn split(text: &str, separator: char, widths: [usize; 3]) -> Option<[i64; 3]> {
    let mut numbers = [0; 3];
    let mut parts = text.split(separator);
    for (number, width) in numbers.iter_mut().zip(widths) {
        *number = digits(parts.next().filter(|part| part.len() == width)?)?;
    }
    parts.next().is_none().then_some(numbers)
}

/// Parses a number without a sign.
pub fn digits(text: &str) -> Option<i64> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { text.parse().ok() } else { None }
}

/// The offset of a time zone from UTC, in seconds.
fn zone_seconds(zone: &str) -> Option<i64> {
    let sign = match zone.chars().next() {
        None => return Some(0),
        Some('Z') => return (zone.len() == 1).then_some(0),
        Some('-') => -1,
        Some(_) => 1,
    };
    let number = zone.get(1..)?.replacen(':', "", 1);
    let (hours, minutes) = match number.len() {
        2 => (digits(&number)?, 0),
        4 => (digits(number.get(..2)?)?, digits(number.get(2..)?)?),
        _ => return None,
    };
    (hours < 24 && minutes < 60).then_some(sign * (hours * 3600 + minutes * 60))
}

/// The first three digits of a fraction of a second, as milliseconds.
pub fn fraction_ms(digits_after: &str) -> Option<i64> {
    let first: String = digits_after.chars().chain("000".chars()).take(3).collect();
    digits(digits_after).and_then(|_| digits(&first))
}

fn is_leap(year: i64) -> bool {
    (year % 4 == 0 && year % 100 != 0) || year % 400 == 0
}

fn days_in_month(year: i64, month: i64) -> i64 {
    match month {
        2 if is_leap(year) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// The days from 1970-01-01 to a date of the Gregorian calendar.
fn days_since_epoch(year: i64, month: i64, day: i64) -> i64 {
    let leap_days = |before: i64| before / 4 - before / 100 + before / 400;
    let years = (year - 1970) * 365 + leap_days(year - 1) - leap_days(1969);
    let months: i64 = (1..month).map(|earlier| days_in_month(year, earlier)).sum();
    years + months + day - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iso_8601_datetimes_parse_as_in_kafkas_tools() {
        for (text, expected) in [
            ("1970-01-01T00:00:00.000", Some(0)),
            ("1970-01-01T00:00:00", Some(0)),
            ("1970-01-01T00:00:00.5", Some(500)),
            ("1969-12-31T23:59:59.999Z", Some(-1)),
            ("2000-02-29T12:00:00.000", Some(951_825_600_000)),
            ("2000-03-01T00:00:00.000", Some(951_868_800_000)),
            ("2026-11-21T14:00:00.123Z", Some(1_795_269_600_123)),
            ("2026-11-21T14:00:00.123+02:00", Some(1_795_262_400_123)),
            ("2026-11-21T14:00:00.123+0200", Some(1_795_262_400_123)),
            ("2026-11-21T14:00:00.123-05", Some(1_795_287_600_123)),
            ("2026-11-21", None),
            ("2026-11-21 14:00:00.000", None),
            ("2026-13-01T00:00:00.000", None),
            ("2026-02-29T00:00:00.000", None),
            ("2026-11-21T24:00:00.000", None),
            ("2026-11-21T14:60:00.000", None),
            ("2026-11-21T14:00.000", None),
            ("2026-11-21T14:00:00.", None),
            ("2026-11-21T14:00:00.x", None),
            ("2026-11-21T14:00:00.000+2", None),
            ("2026-11-21T14:00:00.000Zulu", None),
            ("+026-11-21T14:00:00.000", None),
            ("", None),
            ("T", None),
        ] {
            assert_eq!(parse_datetime(text).ok().map(|at| at.0), expected, "{text}");
        }
    }
}
