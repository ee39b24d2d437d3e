//! `dump-log`: `kafka-dump-log.sh` by its flags and its output. It changes nothing, can read
//! segment files of a running broker, and reports damage in them instead of stopping.
//!
//! Kafka keeps some data in files beside a segment, Ottla in its catalog. `--files` accepts Kafka's
//! names of these files, and directories.
//!
//! | `--files`                  | shows                                                   |
//! |----------------------------|---------------------------------------------------------|
//! | `N.log`                    | the segment's batches; their records with further flags |
//! | `N.index`, `N.timeindex`   | the segment's index                                     |
//! | `N.snapshot`, `N.txnindex` | the log's producers, its aborted transactions           |
//! | `leader-epoch-checkpoint`  | the log's leader epochs                                 |
//! | `N-E.checkpoint`           | a snapshot of the metadata, Ottla's or Kafka's          |
//! | a partition's directory    | all of the above, segment by segment                    |
//! | a data directory           | the catalog's data on each log in it                    |
//!
//! - `target`: the meaning of a path; `segment`: batches and records; `decoder`: keys and values as
//!   text
//! - `offsets`, `transactions`, `share_state`, `metadata`: the records of `__consumer_offsets`, of
//!   `__transaction_state`, of `__share_group_state` and of the metadata log; `streams`: those of
//!   streams groups among the first
//! - `catalog`: reads the catalog of a broker that is not running; `facts`: prints its data

mod catalog;
mod decoder;
mod facts;
mod metadata;
pub(crate) mod offsets;
mod segment;
pub(crate) mod share_state;
mod streams;
mod target;
#[cfg(test)]
mod tests;
pub(crate) mod transactions;

use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;

use crate::dump_log::decoder::{Contents, PlainDecoder};
use crate::dump_log::target::Target;
use crate::output;
use ottla_storage::FileDisk;
use ottla_takeover::own_root;

/// Print what log files hold: batches, records, indexes
#[derive(Debug, Clone, Args)]
pub struct DumpLogArgs {
    /// Segments (N.log), Kafka's names of what belongs to them (N.index, N.timeindex, N.snapshot,
    /// N.txnindex, leader-epoch-checkpoint), or directories of partitions or of a broker
    #[arg(long, value_name = "FILES", value_delimiter = ',', required = true, num_args = 1..)]
    files: Vec<PathBuf>,
    /// Print the records' keys and values too
    #[arg(long)]
    print_data_log: bool,
    /// Print the records of each batch
    #[arg(long)]
    deep_iteration: bool,
    /// Compare indexes with their segments, and print only what does not fit
    #[arg(long)]
    verify_index_only: bool,
    /// Check only that indexes can be used
    #[arg(long)]
    index_sanity_check: bool,
    /// The largest batch to look for after corrupt data
    #[arg(long, value_name = "BYTES", default_value_t = 5 << 20)]
    max_message_size: u64,
    /// Read at most so many bytes of each file
    #[arg(long, value_name = "BYTES")]
    max_bytes: Option<u64>,
    /// How to print values: StringDecoder, IntegerDecoder, LongDecoder or DefaultDecoder
    #[arg(long, value_name = "DECODER", num_args = 0..=1, default_missing_value = "StringDecoder")]
    value_decoder_class: Option<PlainDecoder>,
    /// How to print keys
    #[arg(long, value_name = "DECODER", num_args = 0..=1, default_missing_value = "StringDecoder")]
    key_decoder_class: Option<PlainDecoder>,
    /// The files are of __consumer_offsets: print commits and groups
    #[arg(long, conflicts_with = "cluster_metadata_decoder")]
    offsets_decoder: bool,
    /// The files are of __transaction_state: print the transactions
    #[arg(long, conflicts_with_all = ["offsets_decoder", "cluster_metadata_decoder"])]
    transaction_log_decoder: bool,
    /// The files are of __share_group_state: print the snapshots and updates of share partitions
    #[arg(long, conflicts_with_all = ["offsets_decoder", "transaction_log_decoder", "cluster_metadata_decoder"])]
    share_group_state_decoder: bool,
    /// The files are of the metadata log: print its entries and the changes in them
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Leave the records' offsets, sizes and sequences out
    #[arg(long)]
    skip_record_metadata: bool,
}

impl DumpLogArgs {
    fn contents(&self) -> Contents {
        if self.offsets_decoder {
            Contents::Offsets
        } else if self.transaction_log_decoder {
            Contents::Transactions
        } else if self.share_group_state_decoder {
            Contents::ShareState
        } else if self.cluster_metadata_decoder {
            Contents::Metadata
        } else {
            let key = self.key_decoder_class.unwrap_or_default();
            Contents::Plain { key, value: self.value_decoder_class.unwrap_or_default() }
        }
    }

    fn prints_data(&self) -> bool {
        self.print_data_log
            || self.value_decoder_class.is_some()
            || self.key_decoder_class.is_some()
            || self.offsets_decoder
            || self.transaction_log_decoder
            || self.share_group_state_decoder
            || self.cluster_metadata_decoder
    }

    fn prints_records(&self) -> bool {
        self.deep_iteration || self.prints_data()
    }
}

pub(super) fn run(args: &DumpLogArgs) -> anyhow::Result<ExitCode> {
    let mut out = BufWriter::with_capacity(64 * 1024, output::data_stdout());
    let mut complaints = Vec::new();
    for path in &args.files {
        dump(path, args, &mut out, &mut complaints)?;
    }
    out.flush()?;
    // Kafka's tool, too, prints inconsistencies after everything else.
    for line in complaints {
        eprintln!("{line}");
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints the data that one path stands for. Inconsistencies go to `complaints`.
fn dump(
    path: &Path,
    args: &DumpLogArgs,
    out: &mut impl Write,
    complaints: &mut Vec<String>,
) -> anyhow::Result<()> {
    writeln!(out, "Dumping {}", path.display())?;
    match target::of(path)? {
        Target::Segment { base_offset } => {
            segment::dump(path, base_offset, args, out, complaints)?;
        }
        Target::Fact { directory, fact } => {
            facts::dump(path, &directory, fact, args, out, complaints)?;
        }
        Target::Snapshot => match metadata::kafkas_snapshot(path) {
            Some(position) => {
                writeln!(out, "Snapshot end offset: {}, epoch: {}", position.end, position.epoch)?;
                segment::dump_batches(path, args, out, complaints)?;
            }
            None => metadata::dump_snapshot(path, out)?,
        },
        Target::Log => dump_log(path, args, out, complaints)?,
        Target::DataDirectory => {
            // Of Kafka's directory it is said there that it has no catalog.
            let root = own_root(&FileDisk, path);
            facts::dump_all(root.as_deref().unwrap_or(path), out)?;
        }
        Target::Unknown => complaints.push(format!("Ignoring unknown file {}", path.display())),
    }
    Ok(())
}

/// Prints everything on one partition: the catalog's data, then the segments.
fn dump_log(
    directory: &Path,
    args: &DumpLogArgs,
    out: &mut impl Write,
    complaints: &mut Vec<String>,
) -> anyhow::Result<()> {
    facts::dump_log(directory, args, out, complaints)?;
    if args.verify_index_only || args.index_sanity_check {
        return Ok(());
    }
    for path in ottla_log::inspect::segment_files(&ottla_storage::FileDisk, directory)? {
        writeln!(out, "Dumping {}", path.display())?;
        if let Target::Segment { base_offset } = target::of(&path)? {
            segment::dump(&path, base_offset, args, out, complaints)?;
        }
    }
    Ok(())
}
