//! The headers that delay a record for share groups, and the time at which it is due.
//!
//! A value is decimal text, or 8 big-endian bytes of which the first is 0: no text begins so. Of one name
//! the last header counts, of both names the later time.

use memchr::memmem;

use ottla_types::TimestampMs;
use ottla_types::text::printable;

/// The header with the time at which a record is due, in milliseconds since 1970.
pub const DELIVER_AT: &str = "ottla.deliver.at";
/// The header with the milliseconds from a record's timestamp until it is due.
pub const DELAY_MS: &str = "ottla.delay.ms";
/// What both names begin with.
const STEM: &[u8] = b"ottla.del";

/// As milliseconds this is 1973, as seconds the year 5138.
const MAX_SECONDS: i64 = 100_000_000_000;
/// Ten years, with their leap days.
const MAX_AHEAD_MS: i64 = 3_653 * 86_400_000;
/// The most bytes of a value that an error repeats.
const SHOWN_BYTES: usize = 32;

/// The reason why a record's headers give no time. Each is a sentence with its mend.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DelayError {
    #[error(
        "The header {header} is {shown}, which is not a whole number of milliseconds. Write it as \
         decimal text, or as 8 big-endian bytes."
    )]
    Unreadable { header: &'static str, shown: String },
    #[error(
        "The header {DELIVER_AT} is {0}, so the record would be due in {year}. It counts milliseconds \
         since 1970: multiply seconds by 1000, or use {DELAY_MS} for a duration.",
        year = year(*.0)
    )]
    InSeconds(i64),
    #[error(
        "The header {DELIVER_AT} is {0}, so the record would be due in the year {year}, more than 10 \
         years ahead. It counts milliseconds since 1970: divide microseconds by 1000, nanoseconds by \
         1000000.",
        year = year(*.0)
    )]
    TooLate(i64),
    #[error(
        "The header {DELAY_MS} is {delay_ms}, so the record would be due in the year {year}, more than \
         10 years ahead. It counts milliseconds from the record's timestamp, {timestamp}: use \
         {DELIVER_AT} for a point in time.",
        year = year(.timestamp.0.saturating_add(*.delay_ms))
    )]
    TooLong { delay_ms: i64, timestamp: TimestampMs },
    #[error(
        "The header {DELAY_MS} is {0}, but the record has no timestamp to count from. Give it one, or \
         use {DELIVER_AT}."
    )]
    NoTimestamp(i64),
}

/// True if `name` is that of one of the two headers. Nearly all others differ in length already.
#[inline(always)]
pub fn is_delay_header(name: &[u8]) -> bool {
    matches!(name, b"ottla.deliver.at" | b"ottla.delay.ms")
}

/// False if no record in `content`, the unpacked content of a batch, has one of the two headers. This is
/// much quicker than reading the records.
pub fn may_have_delay(content: &[u8]) -> bool {
    memmem::find(content, STEM).is_some()
}

/// Returns the time at which a record with these headers and this timestamp is due; none if it has neither
/// header. The time may be in the past, but not before 1970.
pub fn due_of<'a>(
    headers: impl IntoIterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    timestamp: TimestampMs,
    now: TimestampMs,
) -> Result<Option<TimestampMs>, DelayError> {
    let (mut at, mut delay) = (None, None);
    for (name, value) in headers {
        if name == DELIVER_AT.as_bytes() {
            at = Some(value);
        } else if name == DELAY_MS.as_bytes() {
            delay = Some(value);
        }
    }
    let at = at.map(|value| due_at(number(DELIVER_AT, value)?, now)).transpose()?;
    let after = delay.map(|value| due_after(number(DELAY_MS, value)?, timestamp, now));
    Ok(at.max(after.transpose()?).map(|due| TimestampMs(due.max(0))))
}

fn due_at(at: i64, now: TimestampMs) -> Result<i64, DelayError> {
    match at {
        1..=MAX_SECONDS => Err(DelayError::InSeconds(at)),
        _ if is_too_far(at, now) => Err(DelayError::TooLate(at)),
        _ => Ok(at),
    }
}

fn due_after(delay_ms: i64, timestamp: TimestampMs, now: TimestampMs) -> Result<i64, DelayError> {
    let due = timestamp.0.saturating_add(delay_ms);
    if delay_ms < 0 {
        // At once, even if the producer's clock is ahead.
        Ok(due.min(now.0))
    } else if timestamp.0 < 0 {
        Err(DelayError::NoTimestamp(delay_ms))
    } else if is_too_far(due, now) {
        Err(DelayError::TooLong { delay_ms, timestamp })
    } else {
        Ok(due)
    }
}

fn is_too_far(due: i64, now: TimestampMs) -> bool {
    due.saturating_sub(now.0) > MAX_AHEAD_MS
}

fn number(header: &'static str, value: Option<&[u8]>) -> Result<i64, DelayError> {
    let read = |value: &[u8]| match <[u8; 8]>::try_from(value) {
        Ok(bytes @ [0, ..]) => Some(i64::from_be_bytes(bytes)),
        _ => std::str::from_utf8(value.trim_ascii()).ok()?.parse().ok(),
    };
    value.and_then(read).ok_or_else(|| DelayError::Unreadable { header, shown: shown(value) })
}

/// Returns the beginning of a value as text that is safe in logs and terminals.
fn shown(value: Option<&[u8]>) -> String {
    let Some(value) = value else { return "null".to_owned() };
    let (first, rest) = value.split_at(value.len().min(SHOWN_BYTES));
    let more = if rest.is_empty() { "" } else { "..." };
    match std::str::from_utf8(first) {
        Ok(text) if printable(text) == text => format!("'{text}{more}'"),
        _ => {
            let digits: Vec<String> = first.iter().map(|byte| format!("{byte:02x}")).collect();
            format!("0x{}{more}", digits.concat())
        }
    }
}

fn year(ms: i64) -> String {
    let date = TimestampMs(ms).date();
    date.split('-').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// In November 2023.
    const NOW: i64 = 1_700_000_000_000;

    fn due(headers: &[(&str, &[u8])], timestamp: i64) -> Result<Option<i64>, DelayError> {
        let headers = headers.iter().map(|(name, value)| (name.as_bytes(), Some(*value)));
        Ok(due_of(headers, TimestampMs(timestamp), TimestampMs(NOW))?.map(|due| due.0))
    }

    #[test]
    fn one_delay_header_gives_the_due_time() {
        for (name, value, timestamp, expected) in [
            (DELIVER_AT, &b"1700000005000"[..], NOW, Some(NOW + 5_000)),
            (DELIVER_AT, &(NOW + 7).to_be_bytes(), -1, Some(NOW + 7)),
            (DELIVER_AT, b"100000000001", NOW, Some(MAX_SECONDS + 1)),
            (DELIVER_AT, b"0", NOW, Some(0)),
            (DELIVER_AT, b"-9223372036854775808", NOW, Some(0)),
            (DELAY_MS, b" 250\n", NOW - 50, Some(NOW + 200)),
            // Eight digits are text.
            (DELAY_MS, b"86400000", NOW, Some(NOW + 86_400_000)),
            (DELAY_MS, &60_000_i64.to_be_bytes(), NOW, Some(NOW + 60_000)),
            (DELAY_MS, &MAX_AHEAD_MS.to_be_bytes(), NOW, Some(NOW + MAX_AHEAD_MS)),
            (DELAY_MS, b"0", NOW, Some(NOW)),
            (DELAY_MS, b"-1", NOW + 9_000, Some(NOW)),
            (DELAY_MS, b"-9223372036854775808", -1, Some(0)),
            ("ottla.delay.MS", b"5", NOW, None),
            ("ottla.delay.ms2", b"x", NOW, None),
        ] {
            assert_eq!(due(&[(name, value)], timestamp), Ok(expected), "{name} {value:?}");
            assert_eq!(is_delay_header(name.as_bytes()), expected.is_some(), "{name}");
        }
    }

    #[test]
    fn last_delay_header_of_a_name_counts_and_the_later_of_both_names() {
        let at: (&str, &[u8]) = (DELIVER_AT, b"1700000000500");
        for (headers, expected) in [
            ([(DELAY_MS, &b"900"[..]), (DELAY_MS, b"100")], 100),
            ([(DELAY_MS, b"soon"), (DELAY_MS, b"100")], 100),
            ([at, (DELAY_MS, b"100")], 500),
            ([(DELAY_MS, b"900"), at], 900),
        ] {
            assert_eq!(due(&headers, NOW), Ok(Some(NOW + expected)), "{headers:?}");
        }
        assert!(due(&[at, (DELAY_MS, b"soon")], NOW).is_err());
    }

    #[test]
    fn faulty_delay_header_gets_a_sentence() {
        for (name, value, timestamp, says) in [
            (DELAY_MS, &b"10s"[..], NOW, "ottla.delay.ms is '10s', which is not a whole number"),
            (DELAY_MS, b"", NOW, "is '', which"),
            (DELIVER_AT, b"1700000005000.5", NOW, "ottla.deliver.at is '1700000005000.5', which"),
            (DELAY_MS, &5_000_i32.to_be_bytes(), NOW, "is 0x00001388, which"),
            (DELAY_MS, &5_i64.to_le_bytes(), NOW, "is 0x0500000000000000, which"),
            (DELAY_MS, b"\x1b[2J", NOW, "is 0x1b5b324a, which"),
            (DELAY_MS, &[b'9'; 999], NOW, "is '99999999999999999999999999999999...', which"),
            (DELIVER_AT, b"1700000005", NOW, "is 1700000005, so the record would be due in 1970."),
            (DELIVER_AT, b"1", NOW, "multiply seconds by 1000"),
            (DELIVER_AT, b"100000000000", NOW, "due in 1973."),
            (DELIVER_AT, b"1700000005000000", NOW, "due in the year 55840, more than 10 years"),
            (DELIVER_AT, b"9223372036854775807", NOW, "divide microseconds by 1000"),
            (DELAY_MS, b"1700000005000", NOW, "due in the year 2077, more than 10 years"),
            (DELAY_MS, &(MAX_AHEAD_MS + 1).to_be_bytes(), NOW, "due in the year 2033"),
            (DELAY_MS, b"9223372036854775807", NOW, "use ottla.deliver.at for a point in time"),
            (DELAY_MS, b"5", -1, "is 5, but the record has no timestamp"),
        ] {
            let sentence = due(&[(name, value)], timestamp).unwrap_err().to_string();
            assert!(sentence.contains(says), "{sentence}");
        }
        let null = due_of([(DELAY_MS.as_bytes(), None)], TimestampMs(NOW), TimestampMs(NOW));
        assert!(null.unwrap_err().to_string().contains("is null, which"));
    }

    #[test]
    fn quick_search_finds_both_delay_headers() {
        for (name, expected) in [(DELIVER_AT, true), (DELAY_MS, true), ("ottla.redrive", false)] {
            assert_eq!(may_have_delay(format!("\0\0\x02{name}\x021").as_bytes()), expected);
        }
    }
}
