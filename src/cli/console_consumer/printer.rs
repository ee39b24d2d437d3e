//! Prints records to stdout, by the flags that both console consumers have.

use std::collections::BTreeMap;
use std::io::{self, BufWriter, Stdout, Write};
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;

use crate::console_consumer::formatter::{Formatter, PrintError};
use crate::output;
use crate::schemas::codec::{Decoder, JsonEncoding};
use ottla_client::Cluster;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::offset_lookups::{Position, Withheld};
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;
use ottla_schema::Notation;
use ottla_types::TopicPartition;

const OUTCOMES_AHEAD: i64 = 500;

/// How records are printed.
#[derive(Debug, Clone, Args)]
pub(crate) struct FormatterArgs {
    /// What is printed: DefaultMessageFormatter, LoggingMessageFormatter (also logs it), NoOpMessageFormatter
    /// (only counts); of __consumer_offsets OffsetsMessageFormatter and GroupMetadataMessageFormatter
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// How to print: print.key, print.value, print.timestamp, print.partition, print.offset,
    /// print.delivery, print.epoch, print.headers, print.transaction (true or false), key.separator, line.separator,
    /// headers.separator, null.literal, key.deserializer, value.deserializer, headers.deserializer
    #[arg(long, value_name = "KEY=VALUE", visible_alias = "property")]
    formatter_property: Vec<String>,
    /// A properties file with the same keys
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// What keys are: StringDeserializer, LongDeserializer, IntegerDeserializer, ShortDeserializer,
    /// DoubleDeserializer, FloatDeserializer, BooleanDeserializer, UUIDDeserializer, BytesDeserializer, or
    /// one of these with Kafka's package (default: bytes, printed as they are; as JSON if they name a
    /// registered schema)
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// What values are; as --key-deserializer
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// How keys and values with a schema are printed (default: standard, with the escapes that console-producer needs to read it back)
    #[arg(long, value_name = "ENCODING")]
    json_encoding: Option<JsonEncoding>,
}

impl FormatterArgs {
    /// The formatter's properties. Pairs override flags, which override the file.
    fn properties(&self) -> anyhow::Result<Properties> {
        let file = self.formatter_config.as_deref().map(Properties::from_file).transpose()?;
        let mut properties = file.unwrap_or_default();
        for (key, class) in [
            ("key.deserializer", &self.key_deserializer),
            ("value.deserializer", &self.value_deserializer),
        ] {
            if let Some(class) = class {
                properties.set(key, class);
            }
        }
        properties.extend(Properties::from_pairs(&self.formatter_property)?);
        Ok(properties)
    }
}

pub(crate) struct Printer {
    formatter: Formatter,
    notation: Notation,
    decoder: Option<Decoder>,
    marks_transactions: bool,
    /// Tells the outcomes of transactions, if they are marked.
    leaders: Option<Arc<Cluster>>,
    outcomes: BTreeMap<Position, Option<Withheld>>,
    out: BufWriter<Stdout>,
}

impl Printer {
    pub(crate) fn new(args: &FormatterArgs) -> anyhow::Result<Self> {
        let properties = args.properties()?;
        let (formatter, unknown) = Formatter::new(args.formatter.as_deref(), &properties)?;
        for key in unknown {
            eprintln!("WARN The formatter has no property '{key}'.");
        }
        Ok(Self {
            formatter,
            notation: args.json_encoding.map_or(Notation::Either, Notation::from),
            decoder: None,
            marks_transactions: properties.is_true("print.transaction", false),
            leaders: None,
            outcomes: BTreeMap::new(),
            out: BufWriter::with_capacity(64 * 1024, output::raw_stdout()),
        })
    }

    /// Prints keys and values that name a schema of this cluster as JSON.
    pub(crate) fn with_schemas_of(self, cluster: &Arc<Cluster>) -> anyhow::Result<Self> {
        let reading = ConsumerOptions::from_properties(&Properties::default())?;
        let decoder = self
            .formatter
            .decodes()
            .then(|| Decoder::new(Arc::clone(cluster), reading, self.notation));
        let leaders = self.marks_transactions.then(|| Arc::clone(cluster));
        Ok(Self { decoder, leaders, ..self })
    }

    /// The inner error says why this record cannot be printed. After the outer one, none can.
    pub(crate) async fn print(
        &mut self,
        record: ConsumedRecord,
        delivery_count: Option<i16>,
    ) -> anyhow::Result<Result<(), String>> {
        let record = match &mut self.decoder {
            Some(decoder) => decoder.decode(record).await?,
            None => record,
        };
        let printed = match self.withheld(&record).await? {
            None => self.formatter.print(&mut self.out, &record, delivery_count),
            Some(withheld) => {
                let mut line = format!("Transaction:{}\t", withheld.name()).into_bytes();
                self.formatter
                    .print(&mut line, &record, delivery_count)
                    .and_then(|()| Ok(self.out.write_all(&line)?))
            }
        };
        match printed {
            Ok(()) => Ok(Ok(())),
            Err(PrintError::Output(error)) => Err(error.into()),
            Err(PrintError::Record(why)) => {
                let ConsumedRecord { topic, partition, offset, .. } = record;
                Ok(Err(format!(
                    "cannot print the record at offset {offset} of {topic}-{partition}: {why}"
                )))
            }
        }
    }

    /// Asks for the next records too: a request for each would be slow.
    async fn withheld(&mut self, record: &ConsumedRecord) -> anyhow::Result<Option<Withheld>> {
        let Some(leaders) = &self.leaders else { return Ok(None) };
        let partition = TopicPartition { topic: record.topic.clone(), partition: record.partition };
        let position = |ahead| (partition.clone(), record.offset.plus(ahead));
        if !self.outcomes.contains_key(&position(0)) {
            self.outcomes = leaders.withheld((0..OUTCOMES_AHEAD).map(position)).await?;
        }
        Ok(self.outcomes.remove(&position(0)).flatten())
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
