//! Durations in the forms of ISO 8601 that Kafka's tools accept.

use ottla_types::TimestampMs;
use ottla_types::datetime::{digits, fraction_ms};

/// A duration such as `P1DT2H`, counted back from now. A negative one leads into the future.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IsoDuration {
    pub(crate) ms: i64,
}

impl IsoDuration {
    /// The time that lies this duration before `now`.
    pub(super) fn before(self, now: TimestampMs) -> TimestampMs {
        TimestampMs(now.0.saturating_sub(self.ms))
    }
}

/// Parses `PnDTnHnMn.nS`. Each number may have a sign, and so may the whole duration.
pub(crate) fn parse_duration(text: &str) -> Result<IsoDuration, String> {
    duration(text).ok_or_else(|| "a duration is written PnDTnHnMnS, as P1DT12H or PT30M".to_owned())
}

fn duration(text: &str) -> Option<IsoDuration> {
    let upper = text.to_ascii_uppercase();
    let (sign, body) = match upper.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, upper.strip_prefix('+').unwrap_or(&upper)),
    };
    let body = body.strip_prefix('P')?;
    let (days, times) = match body.split_once('T') {
        Some((_, "")) => return None,
        Some((days, times)) => (days, times),
        None => (body, ""),
    };
    if days.is_empty() && times.is_empty() {
        return None;
    }
    let mut rest = days;
    let mut ms = take(&mut rest, 'D', 86_400_000)?;
    if !rest.is_empty() {
        return None;
    }
    rest = times;
    for (unit, length_ms) in [('H', 3_600_000), ('M', 60_000), ('S', 1_000)] {
        ms = ms.checked_add(take(&mut rest, unit, length_ms)?)?;
    }
    rest.is_empty().then_some(IsoDuration { ms: sign * ms })
}

/// Removes the number before `unit` from the text and returns it in milliseconds; 0 if `unit` does
/// not occur.
fn take(rest: &mut &str, unit: char, length_ms: i64) -> Option<i64> {
    let Some((number, after)) = rest.split_once(unit) else { return Some(0) };
    let (sign, number) = match number.strip_prefix('-') {
        Some(number) => (-1, number),
        None => (1, number.strip_prefix('+').unwrap_or(number)),
    };
    let (whole, fraction) = match number.split_once('.') {
        Some((whole, fraction)) if unit == 'S' => (whole, fraction_ms(fraction)?),
        Some(_) => return None,
        None => (number, 0),
    };
    *rest = after;
    Some(sign * digits(whole)?.checked_mul(length_ms)?.checked_add(fraction)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iso_durations_are_parsed_as_in_java() {
        for (text, expected) in [
            ("PT0S", Some(0)),
            ("PT1S", Some(1_000)),
            ("pt1.5s", Some(1_500)),
            ("PT0.0019S", Some(1)),
            ("PT2M", Some(120_000)),
            ("PT1H30M", Some(5_400_000)),
            ("P1D", Some(86_400_000)),
            ("P2DT3H4M5.006S", Some(183_845_006)),
            ("-PT1H", Some(-3_600_000)),
            ("PT-1H", Some(-3_600_000)),
            ("PT1H-1M", Some(3_540_000)),
            ("P", None),
            ("PT", None),
            ("P1DT", None),
            ("P1", None),
            ("1D", None),
            ("P1W", None),
            ("P1M", None),
            ("PT1.5H", None),
            ("PT1S1H", None),
            ("PT1H1", None),
            ("P1H", None),
            ("PTS", None),
            ("P99999999999999999D", None),
        ] {
            assert_eq!(parse_duration(text).ok().map(|duration| duration.ms), expected, "{text}");
        }
    }

    #[test]
    fn by_duration_counts_back_from_now() {
        assert_eq!(IsoDuration { ms: 1 }.before(TimestampMs(10)), TimestampMs(9));
        assert_eq!(IsoDuration { ms: -1 }.before(TimestampMs(10)), TimestampMs(11));
    }
}
