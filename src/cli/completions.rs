//! `completions`: shell completions for commands and their flags. Not one of Kafka's tools.

use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use clap_complete::Shell;

use crate::output;

/// Print completions for your shell
#[derive(Debug, Clone, Args)]
pub struct CompletionsArgs {
    /// The shell that will read them
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

pub(super) fn run(args: &CompletionsArgs, mut line: clap::Command) -> anyhow::Result<ExitCode> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut line, "ottla", &mut script);
    output::raw_stdout().write_all(&script)?;
    Ok(ExitCode::SUCCESS)
}
