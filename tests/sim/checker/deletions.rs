//! Checks that deleted records stay away, and that nothing else goes.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_types::Offset;

use super::history::{Action, History, Log, Outcome};
use super::report::{Anomaly, Report};

pub fn check(history: &History, report: &mut Report) {
    // Acknowledged deletions: the operation, the time of its answer, and the new start of the log.
    let mut begins: BTreeMap<Log, Vec<(usize, Duration, Offset)>> = BTreeMap::new();
    // The highest offset that anybody asked to delete up to.
    let mut requested: BTreeMap<Log, Offset> = BTreeMap::new();
    for (place, operation) in history.operations.iter().enumerate() {
        let Action::DeleteRecords { log, before, outcome } = &operation.action else { continue };
        if let Outcome::Acknowledged(start) = outcome {
            begins.entry(*log).or_default().push((place, operation.completed, *start));
        }
        if *outcome != Outcome::Failed {
            let most = requested.entry(*log).or_default();
            *most = (*most).max(*before);
        }
    }
    for (place, operation) in history.operations.iter().enumerate() {
        let Action::Poll { outcome: Outcome::Acknowledged(polled), .. } = &operation.action else {
            continue;
        };
        for polled in polled {
            let Some((first, _)) = polled.records.first() else { continue };
            let begins = begins.get(&polled.log).into_iter().flatten();
            let deleted = |(_, since, start): &&(usize, Duration, Offset)| {
                *since < operation.invoked && first < start
            };
            if let Some((deletion, _, start)) = begins.into_iter().find(deleted) {
                report.add(Anomaly::DeletedRead, None, &[*deletion, place], || {
                    format!("{first} of {} was read, which had begun at {start}", polled.log)
                });
            }
        }
    }
    for (log, read) in &history.final_reads {
        let most = requested.get(log).copied().unwrap_or_default();
        if read.start > most {
            report.add(Anomaly::LostWrite, history.excuse(*log, None), &[], || {
                format!("{log} begins at {}, and nobody asked for more than {most}", read.start)
            });
        }
    }
}
