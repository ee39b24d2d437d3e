//! Prints changes as lines, for pipes and files. The timeline covers partitions; brokers and groups
//! get lines of their own.

use std::collections::BTreeMap;

use crate::watch::table::Cell;
use crate::watch::view::View;
use ottla_types::text::printable;
use ottla_types::{NodeId, TimestampMs};

/// The state as of the last printed lines.
#[derive(Debug, Default)]
pub struct Printed {
    /// The number of events.
    events: usize,
    brokers: BTreeMap<NodeId, String>,
    groups: BTreeMap<String, String>,
    trouble: Option<String>,
}

impl Printed {
    /// Returns the lines for everything that has changed.
    pub fn changes(&mut self, view: &View) -> Vec<String> {
        let mut lines = Vec::new();
        let events: Vec<_> = view.shown_of_newest(view.events_seen - self.events).collect();
        self.events = view.events_seen;
        for event in events.into_iter().rev() {
            let at = TimestampMs(event.facts.at_ms);
            let (date, time) = (at.date(), at.time_of_day());
            lines.push(format!("{date} {time} UTC  {}", event.sentence));
        }
        for (node, cells) in view.brokers.rows() {
            let state = match text(cells, 0) {
                "" => text(cells, 1).to_owned(),
                address => format!("{} ({address})", text(cells, 1)),
            };
            if self.brokers.get(node) != Some(&state) {
                lines.push(format!("broker {node}: {state}"));
                self.brokers.insert(*node, state);
            }
        }
        for (group, cells) in view.groups.rows() {
            // The lag of a busy group changes all the time, so only a change between none and some
            // is reported.
            let lag = match text(cells, 2) {
                "0" => "has read everything",
                "-" => "lag not counted",
                _ => "is behind",
            };
            let state = format!("{}, {lag}", text(cells, 0));
            if self.groups.get(group) != Some(&state) {
                let records = text(cells, 2);
                let by =
                    if lag == "is behind" { format!(" (lag {records})") } else { String::new() };
                lines.push(format!("group {group}: {state}{by}"));
                self.groups.insert(group.clone(), state);
            }
        }
        self.groups.retain(|group, _| {
            let is_there = view.groups.rows().any(|(known, _)| known == group);
            if !is_there {
                lines.push(format!("group {group}: gone"));
            }
            is_there
        });
        let old = || view.age.map(|_| "out of date, as no active controller is heard".to_owned());
        let trouble = view.trouble.iter().flatten().next().cloned().or_else(old);
        if self.trouble != trouble {
            lines.extend(trouble.iter().map(|trouble| format!("trouble: {trouble}")));
            self.trouble = trouble;
        }
        // Clients choose the names of groups, which may contain control characters.
        lines.iter().map(|line| printable(line).into_owned()).collect()
    }
}

fn text(cells: &[Cell], column: usize) -> &str {
    cells.get(column).map_or("", |cell| cell.text.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::watch::view::tests::{at, counted, polled, view};

    #[test]
    fn each_change_is_printed_once() {
        let (mut view, mut printed) = (view(), Printed::default());
        let first = printed.changes(&view);
        assert_eq!(first.len(), 5, "{first:#?}");
        assert!(
            first[0].ends_with("UTC  orders-0: leader 1 → 3, because broker 1's connection broke")
        );
        assert_eq!(first[1], "broker 1: up (b1:9092)");
        assert_eq!(first[4], "group bar: Stable, is behind (lag 7)");
        assert!(printed.changes(&view).is_empty());

        view.update(at(1), Ok(polled(&[2, 3])));
        view.count(at(1), Ok(counted(0)));
        let next = printed.changes(&view);
        assert_eq!(next[1..], ["broker 1: DOWN (b1:9092)", "group bar: gone"], "{next:#?}");
        assert!(printed.changes(&view).is_empty());
    }

    #[test]
    fn control_characters_in_group_ids_are_replaced() {
        let (mut view, mut printed) = (view(), Printed::default());
        printed.changes(&view);
        let mut groups = counted(1);
        groups[0].id = "\x1b]0;mine\x07\nbroker 1: DOWN".to_owned();
        view.count(at(1), Ok(groups));
        assert_eq!(
            printed.changes(&view),
            [
                "group \u{fffd}]0;mine\u{fffd}\u{fffd}broker 1: DOWN: Stable, is behind (lag 7)",
                "group bar: gone",
            ]
        );
    }
}
