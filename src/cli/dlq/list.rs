//! `dlq list` and `dlq show`.

use std::io::Write;
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::dlq::selection::{FilterArgs, Letters, warn_of_unsearched};
use crate::dlq::text::{self, brief, data_json, labelled};
use crate::output::{self, print_json, raw_stdout};
use crate::table::Table;
use ottla_client::dead_letters::letter::{Letter, LetterId, Origin};
use ottla_client::dead_letters::scan::Extent;
use ottla_schema::reader::Reader;
use ottla_types::TimestampMs;
use ottla_types::text::printable;

const COLUMNS: [(&str, usize); 7] = [
    ("LETTER", 8),
    ("DIED-UTC", 19),
    ("SOURCE", 12),
    ("DELIVERIES", 10),
    ("STATE", 8),
    ("KEY", 10),
    ("VALUE", 0),
];

/// List dead letters that were not redriven: partition by partition, the oldest first
#[derive(Debug, Clone, Args)]
pub(super) struct ListArgs {
    #[command(flatten)]
    filter: FilterArgs,
    /// Begin at this dead letter
    #[arg(long, value_name = "PARTITION:OFFSET")]
    from: Option<LetterId>,
    /// The most dead letters to list
    #[arg(long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: u32,
    /// Print JSON, with whole records
    #[arg(long)]
    json: bool,
}

/// Show one dead letter: why it failed, and its record
#[derive(Debug, Clone, Args)]
pub(super) struct ShowArgs {
    /// The dead letter, as 'list' names it
    #[arg(long = "dead-letter", visible_alias = "letter", value_name = "PARTITION:OFFSET")]
    letter: LetterId,
    /// Print only these bytes, unchanged, e.g. to edit them for 'redrive --value-file'
    #[arg(long, value_name = "PART")]
    raw: Option<RawPart>,
    /// With --raw: print the JSON that its schema makes of them, which 'redrive' encodes again
    #[arg(long, requires = "raw")]
    decoded: bool,
    /// Print JSON
    #[arg(long, conflicts_with = "raw")]
    json: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum RawPart {
    Key,
    Value,
}

pub(super) async fn list(letters: &Letters, args: &ListArgs) -> anyhow::Result<ExitCode> {
    let mut scan = letters.scan(Extent::From(args.from.unwrap_or_default()), &args.filter).await?;
    let (mut table, mut values, mut count) = (Table::new(&COLUMNS), Vec::new(), 0);
    let mut schemas = letters.schemas().await?;
    while count < args.limit && scan.position().is_some() {
        if let Some(letter) = scan.step().await? {
            match args.json {
                true => values.push(to_json(&letter, &mut schemas)),
                false => table.row(row(&readable(letter, &mut schemas))),
            }
            count += 1;
        }
    }
    warn_of_unsearched(&scan);
    let mut out = output::stdout();
    match count {
        _ if args.json => print_json(&values.into())?,
        0 => writeln!(out, "No dead letters.")?,
        _ => write!(out, "{table}")?,
    }
    if let Some(next) = scan.position() {
        eprintln!("There may be more: go on with --from {next}");
    }
    Ok(ExitCode::SUCCESS)
}

fn readable(letter: Letter, schemas: &mut Reader) -> Letter {
    Letter { content: letter.content.map(|content| text::readable(&content, schemas)), ..letter }
}

fn to_json(letter: &Letter, schemas: &mut Reader) -> Value {
    let source = letter.origin.as_ref().map(|it| {
        json!({
            "topic": it.source.topic, "partition": it.source.partition, "offset": it.offset, "group": it.group,
            "deliveries": it.delivery_count, "reason": it.reason,
        })
    });
    let record = letter.content.as_ref().ok().map(|it| {
        let headers = it.headers.iter().map(|it| json!([it.name(), data_json(it.value.as_deref())]));
        let [key_decoded, value_decoded] = text::decoded(it, schemas);
        json!({
            "key": data_json(it.key.as_deref()), "value": data_json(it.value.as_deref()), "headers": Value::from_iter(headers),
            "key_decoded": key_decoded, "value_decoded": value_decoded,
        })
    });
    json!({
        "dead_letter": letter.id.to_string(), "time_ms": letter.written_at, "state": state(letter), "source": source,
        "record": record, "error": letter.content.as_ref().err().map(ToString::to_string),
    })
}

fn row(letter: &Letter) -> Vec<String> {
    let origin = letter.origin.as_ref();
    let (key, value) = match &letter.content {
        Ok(content) => (brief(content.key.as_ref(), 24), brief(content.value.as_ref(), 60)),
        Err(obstacle) => ("-".to_owned(), format!("({})", printable(&obstacle.to_string()))),
    };
    vec![
        letter.id.to_string(),
        time(letter.written_at),
        origin.map_or("-".to_owned(), |it| format!("{}:{}", it.source, it.offset)),
        origin.and_then(|it| it.delivery_count).map_or("-".to_owned(), |it| it.to_string()),
        state(letter).to_owned(),
        key,
        value,
    ]
}

fn state(letter: &Letter) -> &'static str {
    match (letter.is_redriven, &letter.origin) {
        (true, _) => "redriven",
        (false, Some(_)) => "dead",
        (false, None) => "foreign",
    }
}

/// To the second.
fn time(at: TimestampMs) -> String {
    let time_of_day = at.time_of_day();
    format!("{} {}", at.date(), time_of_day.split('.').next().unwrap_or_default())
}

pub(super) async fn show(letters: &Letters, args: &ShowArgs) -> anyhow::Result<ExitCode> {
    let scan = letters.scan(Extent::One(args.letter), &FilterArgs::default()).await?;
    let letter = scan.only(args.letter).await?;
    match args.raw {
        None if args.json => print_json(&to_json(&letter, &mut letters.schemas().await?))?,
        None => write!(
            output::stdout(),
            "{}",
            details(&readable(letter, &mut letters.schemas().await?))
        )?,
        Some(part) => {
            let letter =
                if args.decoded { readable(letter, &mut letters.schemas().await?) } else { letter };
            let content = letter.content.with_context(|| format!("dead letter {}", letter.id))?;
            let bytes = match part {
                RawPart::Key => content.key.context("its key is null")?,
                RawPart::Value => content.value.context("its value is null")?,
            };
            raw_stdout().write_all(&bytes)?;
            raw_stdout().flush()?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn details(letter: &Letter) -> String {
    let mut facts = vec![
        ("Letter", format!("{} ({})", letter.id, state(letter))),
        ("Died", format!("{} UTC", time(letter.written_at))),
    ];
    if let Some(Origin { source, offset, group, delivery_count, reason }) = &letter.origin {
        facts.push(("Source", format!("{source}, offset {offset}")));
        facts.push(("Group", group.clone()));
        facts.extend(delivery_count.map(|count| ("Deliveries", count.to_string())));
        facts.extend(reason.clone().map(|reason| ("Reason", reason)));
    }
    let record = match &letter.content {
        Ok(_) if letter.is_copy => "as the letter has it".to_owned(),
        Ok(_) => "read from its source; the letter has only headers".to_owned(),
        Err(obstacle) => obstacle.to_string(),
    };
    facts.push(("Record", record));
    let facts = facts.iter().map(|(label, fact)| labelled(label, &printable(fact)));
    facts.chain(letter.content.iter().map(text::content)).collect()
}
