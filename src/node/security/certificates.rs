//! Warns of certificates that are not valid, or not for long.

use std::collections::BTreeMap;

use ottla_net::secure::Times;
use ottla_types::TimestampMs;

/// Certificates that end within this time are warned of.
const WARNED_BEFORE_S: i64 = 30 * DAY_S;
const DAY_S: i64 = 86_400;
const HOUR_S: i64 = 3_600;

/// Warns of a listener's certificates, if there is a reason.
pub fn warning(listener: &str, times: Times, now_s: i64) -> Option<String> {
    let certificate = format!("the certificate of the listener {listener}");
    let shown = times.shown?;
    if let Some(unused) = times.unused {
        let why = match unused.ends_s < now_s {
            true => format!("expired on {}", date(unused.ends_s)),
            false => format!("is valid only from {} on", date(unused.begins_s)),
        };
        let left = left(shown.ends_s - now_s);
        return Some(format!(
            "{certificate} in the key store {why}, so the one before stays in use, which ends in \
             {left}: replace it before this node starts again"
        ));
    }
    match shown.ends_s - now_s {
        ..0 => Some(format!(
            "{certificate} has expired, on {}: clients refuse it; renew it",
            date(shown.ends_s)
        )),
        _ if now_s < shown.begins_s => Some(format!(
            "{certificate} is valid only from {} on: clients refuse it until then; check the clocks",
            date(shown.begins_s)
        )),
        seconds if seconds < WARNED_BEFORE_S => {
            Some(format!("{certificate} expires in {}: renew it", left(seconds)))
        }
        _ => None,
    }
}

fn left(seconds: i64) -> String {
    match seconds {
        seconds if seconds >= 2 * DAY_S => format!("{} days", seconds / DAY_S),
        seconds if seconds >= 2 * HOUR_S => format!("{} hours", seconds / HOUR_S),
        seconds => format!("{} minutes", seconds / 60),
    }
}

fn date(second: i64) -> String {
    TimestampMs(second.saturating_mul(1_000)).date()
}

/// What was warned of, so that the same is said once a day.
#[derive(Default)]
pub struct IssuedWarnings(BTreeMap<String, (Times, bool, i64)>);

impl IssuedWarnings {
    /// Returns what is to be said now: at once of other certificates than before and of those that
    /// have ceased to be valid.
    pub fn new_warnings(&mut self, all: &BTreeMap<String, Times>, now_s: i64) -> Vec<String> {
        let mut warnings = Vec::new();
        for (listener, times) in all {
            let are_good = times.are_good(now_s);
            let is_repeated = self.0.get(listener).is_some_and(|(warned_of, were_good, at_s)| {
                (warned_of, *were_good) == (times, are_good) && now_s - at_s < DAY_S
            });
            if !is_repeated && let Some(warning) = warning(listener, *times, now_s) {
                self.0.insert(listener.clone(), (*times, are_good, now_s));
                warnings.push(warning);
            }
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_security::certificate::Validity;

    const NOW_S: i64 = 1_800_000_000;

    fn validity(begins_s: i64, ends_s: i64) -> Option<Validity> {
        Some(Validity { begins_s: NOW_S + begins_s, ends_s: NOW_S + ends_s })
    }

    #[test]
    fn certificate_warnings_name_the_problem_and_its_time() {
        for (shown, unused, expected) in [
            (validity(-9, 40 * DAY_S), None, None),
            (validity(-9, 9 * DAY_S), None, Some("expires in 9 days: renew it")),
            (validity(-9, 5 * HOUR_S), None, Some("expires in 5 hours: renew it")),
            (validity(-9, 300), None, Some("expires in 5 minutes: renew it")),
            (validity(-9, -1), None, Some("has expired, on 2027-01-15: clients refuse it")),
            (validity(DAY_S, 99 * DAY_S), None, Some("is valid only from 2027-01-16 on: clients")),
            (
                validity(-9, 40 * DAY_S),
                validity(-9, -1),
                Some("in the key store expired on 2027-01-15, so the one before stays in use"),
            ),
        ] {
            let warning = warning("A", Times { shown, unused }, NOW_S);
            assert_eq!(warning.is_some(), expected.is_some(), "{warning:?}");
            assert!(
                warning.unwrap_or_default().contains(expected.unwrap_or_default()),
                "{expected:?}"
            );
        }
    }

    #[test]
    fn certificate_warning_is_immediate_on_change_and_otherwise_daily() {
        let mut issued = IssuedWarnings::default();
        let mut says = |ends_s: i64, now_s: i64| {
            let shown = validity(-9, ends_s);
            let all = BTreeMap::from([("A".to_owned(), Times { shown, unused: None })]);
            issued.new_warnings(&all, NOW_S + now_s).len()
        };
        assert_eq!([says(HOUR_S, 0), says(HOUR_S, 10)], [1, 0]);
        assert_eq!([says(2 * HOUR_S, 20), says(2 * HOUR_S, 30)], [1, 0], "it was replaced");
        assert_eq!([says(2 * HOUR_S, 2 * HOUR_S + 1), says(2 * HOUR_S, DAY_S)], [1, 0], "it ended");
        assert_eq!(says(2 * HOUR_S, 3 * DAY_S), 1, "a day later");
    }
}
