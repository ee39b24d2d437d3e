//! Times in the format of `--date-format`: the numeric letters of Java's `SimpleDateFormat`, in
//! UTC.

use std::str::FromStr;

use ottla_types::TimestampMs;

/// A parsed pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DateFormat(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(String),
    /// A letter, and the number of its repetitions.
    Number(char, usize),
}

impl FromStr for DateFormat {
    type Err = String;

    fn from_str(pattern: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut rest = pattern;
        while let Some(first) = rest.chars().next() {
            let length = if let Some(behind) = rest.strip_prefix("''") {
                parts.push(Part::Text("'".to_owned()));
                rest.len() - behind.len()
            } else if let Some(quoted) = rest.strip_prefix('\'') {
                let end = end_of_quote(quoted).ok_or("a quote does not end")?;
                parts.push(Part::Text(quoted[..end].replace("''", "'")));
                end + 2
            } else if first.is_ascii_alphabetic() {
                let count = rest.chars().take_while(|letter| *letter == first).count();
                let is_name = first == 'M' && count > 2;
                if is_name || !"yMdHhmsS".contains(first) {
                    let letters = &rest[..count];
                    return Err(format!(
                        "'{letters}' is not available: y, M, d, H, h, m, s and S are"
                    ));
                }
                parts.push(Part::Number(first, count));
                count
            } else {
                parts.push(Part::Text(first.to_string()));
                first.len_utf8()
            };
            rest = &rest[length..];
        }
        Ok(Self(parts))
    }
}

/// Finds the closing quote. Two quotes in a row stand for a quote in the text.
fn end_of_quote(quoted: &str) -> Option<usize> {
    let mut from = 0;
    loop {
        let at = from + quoted[from..].find('\'')?;
        if !quoted[at..].starts_with("''") {
            return Some(at);
        }
        from = at + 2;
    }
}

impl DateFormat {
    /// Formats `time`.
    pub(super) fn text(&self, time: TimestampMs) -> String {
        let (date, clock) = (time.date(), time.time_of_day());
        let numbers: Vec<i64> = date
            .split('-')
            .chain(clock.split([':', '.']))
            .map(|number| number.parse().unwrap_or_default())
            .collect();
        let part = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            Part::Number(letter, count) => {
                let number = match letter {
                    'y' if *count == 2 => numbers[0] % 100,
                    'y' => numbers[0],
                    'M' => numbers[1],
                    'd' => numbers[2],
                    'H' => numbers[3],
                    'h' => (numbers[3] + 11) % 12 + 1,
                    'm' => numbers[4],
                    's' => numbers[5],
                    _ => numbers[6],
                };
                format!("{number:0count$}")
            }
        };
        self.0.iter().map(part).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn date_format_patterns_match_java() {
        let time = TimestampMs(1_709_251_199_007);
        for (pattern, text) in [
            ("yyyy-MM-dd HH:mm:ss:SSS", "2024-02-29 23:59:59:007"),
            ("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", "2024-02-29T23:59:59.007Z"),
            ("d.M.yy, h 'o''clock'", "29.2.24, 11 o'clock"),
            ("HH 'Uhr' · ss", "23 Uhr · 59"),
            ("", ""),
        ] {
            let format: DateFormat = pattern.parse().unwrap();
            assert_eq!(format.text(time), text, "{pattern}");
        }
        for pattern in ["EEE", "MMM d", "yyyy 'x", "HH:mm z"] {
            assert!(pattern.parse::<DateFormat>().is_err(), "{pattern}");
        }
    }
}
