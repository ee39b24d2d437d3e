//! The flags that name the scenario of a reset.

use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use crate::consumer_groups::reset::scenario::Scenario;
use crate::consumer_groups::reset::time::{IsoDuration, parse_duration};
use ottla_types::datetime::parse_datetime;
use ottla_types::{Offset, TimestampMs};

#[derive(Debug, Clone, Args)]
pub(crate) struct ScenarioArgs {
    /// Reset to the first record there is
    #[arg(long)]
    to_earliest: bool,
    /// Reset to the end
    #[arg(long)]
    to_latest: bool,
    /// Reset to what is committed, and where nothing is, to the end
    #[arg(long)]
    to_current: bool,
    /// Reset to this offset
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true)]
    to_offset: Option<i64>,
    /// Go on by so many offsets, or back by a negative number
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset to the first record from then on: YYYY-MM-DDTHH:mm:SS.sss, with Z or +hh:mm (default: UTC)
    #[arg(long, value_name = "DATETIME", value_parser = parse_datetime)]
    to_datetime: Option<TimestampMs>,
    /// Reset to the first record that is no older than this: PnDTnHnMnS
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, allow_hyphen_values = true)]
    by_duration: Option<IsoDuration>,
    /// Reset to the offsets in a CSV file as --export writes it
    #[arg(long, value_name = "FILE")]
    from_file: Option<PathBuf>,
}

impl ScenarioArgs {
    /// The scenarios that the flags name, each with its flag.
    pub(crate) fn given(&self) -> Vec<(&'static str, Scenario)> {
        [
            ("to-earliest", self.to_earliest.then_some(Scenario::ToEarliest)),
            ("to-latest", self.to_latest.then_some(Scenario::ToLatest)),
            ("to-current", self.to_current.then_some(Scenario::ToCurrent)),
            ("to-offset", self.to_offset.map(|offset| Scenario::ToOffset(Offset(offset)))),
            ("shift-by", self.shift_by.map(Scenario::ShiftBy)),
            ("to-datetime", self.to_datetime.map(Scenario::ToDatetime)),
            ("by-duration", self.by_duration.map(Scenario::ByDuration)),
            ("from-file", self.from_file.clone().map(Scenario::FromFile)),
        ]
        .into_iter()
        .filter_map(|(name, scenario)| Some((name, scenario?)))
        .collect()
    }

    /// Fails unless the flags name exactly one scenario.
    pub(crate) fn only(&self) -> anyhow::Result<Scenario> {
        let mut given = self.given();
        let (Some((_, scenario)), true) = (given.pop(), given.is_empty()) else {
            bail!(
                "--reset-offsets requires exactly one of: --to-earliest, --to-latest, \
                 --to-current, --to-offset, --shift-by, --to-datetime, --by-duration, --from-file"
            );
        };
        Ok(scenario)
    }
}
