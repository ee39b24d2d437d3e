//! Dates and times between ISO 8601 and their stored form. Only the years 1 to 9999 have a text.

use chrono::{DateTime, Datelike, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Timelike};

const NANOS: i64 = 1_000_000_000;

/// What a stored time counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Millis,
    Micros,
    Nanos,
}

impl Unit {
    fn per_second(self) -> i64 {
        match self {
            Unit::Millis => 1_000,
            Unit::Micros => 1_000_000,
            Unit::Nanos => NANOS,
        }
    }

    /// Seconds and nanoseconds.
    fn split(self, count: i64) -> Option<(i64, u32)> {
        let nanos = count.rem_euclid(self.per_second()) * (NANOS / self.per_second());
        Some((count.div_euclid(self.per_second()), nanos.try_into().ok()?))
    }

    fn join(self, seconds: i64, nanos: u32) -> Result<i64, String> {
        let (nanos, step) = (i64::from(nanos), NANOS / self.per_second());
        if nanos % step != 0 {
            let digits = self.per_second().ilog10();
            return Err(format!("its seconds have more than {digits} digits after the point"));
        }
        let count = i128::from(seconds) * i128::from(self.per_second()) + i128::from(nanos / step);
        count.try_into().map_err(|_| "nanoseconds reach only from 1677 to 2262".to_owned())
    }
}

/// What a stored number stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Temporal {
    /// Days since 1970.
    Date,
    /// Since midnight.
    Time(Unit),
    /// Since 1970, in UTC.
    Timestamp(Unit),
    /// The same on a clock without a time zone.
    LocalTimestamp(Unit),
}

impl Temporal {
    /// None if the number is out of range.
    pub fn text(self, count: i64) -> Option<String> {
        let moment = |(seconds, nanos)| {
            let at = DateTime::from_timestamp(seconds, nanos)?.naive_utc();
            (1..=9999).contains(&at.year()).then_some(at)
        };
        Some(match self {
            Temporal::Date => moment((count.checked_mul(86_400)?, 0))?.date().to_string(),
            Temporal::Time(unit) => {
                let (seconds, nanos) = unit.split(count)?;
                NaiveTime::from_num_seconds_from_midnight_opt(seconds.try_into().ok()?, nanos)?
                    .to_string()
            }
            Temporal::Timestamp(unit) => Temporal::LocalTimestamp(unit).text(count)? + "Z",
            Temporal::LocalTimestamp(unit) => {
                let at = moment(unit.split(count)?)?;
                format!("{}T{}", at.date(), at.time())
            }
        })
    }

    /// The number for a text.
    pub fn count(self, text: &str) -> Result<i64, String> {
        match self {
            Temporal::Date => Ok(date(text)?.to_epoch_days().into()),
            Temporal::Time(unit) => {
                let time = time(text)?;
                unit.join(time.num_seconds_from_midnight().into(), time.nanosecond())
            }
            Temporal::Timestamp(unit) => {
                let (at, zone) = zoned(text)?;
                unit.join(at.and_utc().timestamp() - i64::from(zone), at.nanosecond())
            }
            Temporal::LocalTimestamp(unit) => {
                let like = "a local timestamp is written like \"2027-01-31T12:00:00\"";
                match timestamp(text).ok_or(like)? {
                    (at, None) => unit.join(at.and_utc().timestamp(), at.nanosecond()),
                    (_, Some(_)) => Err("a local timestamp cannot keep a time zone".to_owned()),
                }
            }
        }
    }
}

pub(crate) fn date(text: &str) -> Result<NaiveDate, &'static str> {
    // chrono would take 01-02-03 for a day of the year 1.
    let has_year = text.find('-') == Some(4);
    let date = NaiveDate::parse_from_str(text, "%Y-%m-%d").ok().filter(|_| has_year);
    date.ok_or("a date is written like \"2027-01-31\"")
}

pub(crate) fn time(text: &str) -> Result<NaiveTime, &'static str> {
    let mut times = ["%H:%M:%S%.f", "%H:%M"].into_iter();
    let time = times.find_map(|format| NaiveTime::parse_from_str(text, format).ok());
    // A leap second has no number, and chrono drops a tenth digit.
    let time = time.filter(|time| {
        i64::from(time.nanosecond()) < NANOS && text.len() <= "00:00:00.123456789".len()
    });
    time.ok_or("a time is written like \"23:59:59.5\"")
}

/// Like [`timestamp`], for one that needs a time zone.
pub(crate) fn zoned(text: &str) -> Result<(NaiveDateTime, i32), &'static str> {
    let (at, zone) =
        timestamp(text).ok_or("a timestamp is written like \"2027-01-31T12:00:00Z\"")?;
    Ok((at, zone.ok_or("it needs a time zone: add Z for UTC, or e.g. +01:00")?))
}

/// The date and time as written, and the seconds by which their zone is ahead of UTC.
fn timestamp(text: &str) -> Option<(NaiveDateTime, Option<i32>)> {
    let (day, rest) = text.split_once(['T', 't', ' '])?;
    let (clock, zone) = rest.split_at(rest.find(['Z', 'z', '+', '-']).unwrap_or(rest.len()));
    let zone = match zone {
        "" => None,
        "Z" | "z" => Some(0),
        // chrono ignores what follows an offset.
        zone if zone.len() > "+01:00".len() => return None,
        zone => Some(zone.parse::<FixedOffset>().ok()?.local_minus_utc()),
    };
    Some((date(day).ok()?.and_time(time(clock).ok()?), zone))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use proptest::prelude::*;

    use super::Temporal::{Date, LocalTimestamp, Time, Timestamp};
    use super::Unit::{Micros, Millis, Nanos};

    #[test]
    fn times_that_are_unclear_or_would_be_rounded_are_refused() {
        for (kind, text, expected) in [
            (Date, "2027-01-31", Ok(20_849)),
            (Date, "1969-12-31", Ok(-1)),
            (Date, "01-02-03", Err("written like")),
            (Date, "2027-02-30", Err("written like")),
            (Time(Millis), "00:01", Ok(60_000)),
            (Time(Micros), "00:00:01.5", Ok(1_500_000)),
            (Time(Millis), "00:00:01.0005", Err("more than 3 digits")),
            (Time(Millis), "23:59:60", Err("written like")),
            (Timestamp(Millis), "1970-01-01T01:00:00+01:00", Ok(0)),
            (Timestamp(Millis), "1969-12-31 23:59:59.999Z", Ok(-1)),
            (Timestamp(Millis), "1970-01-01T00:00-0130", Ok(5_400_000)),
            (Timestamp(Millis), "1970-01-01T00:00:00+01:00:30", Err("written like")),
            (Timestamp(Millis), "1970-01-01T00:00:00", Err("needs a time zone")),
            (Timestamp(Nanos), "2300-01-01T00:00:00Z", Err("2262")),
            (LocalTimestamp(Micros), "1970-01-01T00:00:01", Ok(1_000_000)),
            (LocalTimestamp(Micros), "1970-01-01T00:00:01Z", Err("time zone")),
        ] {
            match (kind.count(text), expected) {
                (Err(error), Err(part)) => assert!(error.contains(part), "{text}: {error}"),
                (count, expected) => assert_eq!(count.ok(), expected.ok(), "{text}"),
            }
        }
    }

    proptest! {
        #[test]
        fn stored_time_survives_its_text(count: i64, shift in 0..64) {
            let kinds = [Millis, Micros, Nanos].map(|it| [Date, Time(it), Timestamp(it), LocalTimestamp(it)]);
            for kind in kinds.concat() {
                if let Some(text) = kind.text(count >> shift) {
                    prop_assert_eq!(kind.count(&text), Ok(count >> shift));
                }
            }
        }
    }
}
