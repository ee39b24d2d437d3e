//! `schemas`: the schema registry from the command line.
//!
//! - [`file`]: a schema in a file; [`comparison`]: what two versions can read of each other
//! - [`codec`]: the console tools' records with schemas

pub(crate) mod codec;
mod comparison;
pub(crate) mod file;

use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, json_text};
use crate::transactions::table::table;
use file::FileArgs;
use ottla_client::options::ConsumerOptions;
use ottla_client::{Cluster, ClusterOptions};
use ottla_schema::layout::laid_out;
use ottla_schema::registry::{
    Change, ChangeResponse, Deleted, Page, Registry, SchemaFilter, SchemaVersion, Version,
};
use ottla_types::text::printable;

/// List, show, register, compare, check and delete schemas
#[derive(Debug, Clone, Args)]
pub struct SchemasArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// List subjects with their latest versions
    List {
        /// Also those that were deleted, but not for good
        #[arg(long)]
        deleted: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the text of a schema
    #[command(disable_version_flag = true)]
    Show {
        /// The subject
        #[arg(long, required_unless_present = "id")]
        subject: Option<String>,
        /// Which version; otherwise the latest
        #[arg(long, default_value = "latest", conflicts_with = "id")]
        version: String,
        /// The schema with this id, whatever its subject
        #[arg(long, conflicts_with = "subject")]
        id: Option<i32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Register a schema as the next version of a subject, if it is compatible
    Register {
        /// The subject, such as orders-value for the values of the topic orders
        #[arg(long)]
        subject: String,
        #[command(flatten)]
        file: FileArgs,
    },
    /// Say whether a schema could be registered
    Check {
        /// The subject
        #[arg(long)]
        subject: String,
        #[command(flatten)]
        file: FileArgs,
    },
    /// Show what two versions cannot read of each other
    Compare {
        /// The subject
        #[arg(long)]
        subject: String,
        /// The earlier version
        earlier: String,
        /// The later version
        later: String,
    },
    /// Delete a version, or all of a subject; records that name them can still be read
    #[command(disable_version_flag = true)]
    Delete {
        /// The subject
        #[arg(long)]
        subject: String,
        /// Only this version
        #[arg(long)]
        version: Option<String>,
        /// For good, after a first deletion: records that name the schema cannot be read any more
        #[arg(long)]
        permanent: bool,
    },
}

/// The client id that brokers see.
const CLIENT: &str = "ottla-schemas";

/// Runs the action. What it prints goes to stdout.
pub(super) async fn run(args: SchemasArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, CLIENT, &properties)?;
    let reading = ConsumerOptions::from_properties(&properties)?;
    let cluster = connect(options).await?;
    let registry = || async {
        let registry = cluster.schemas(&reading).await;
        registry.context("cannot read the topic _schemas")
    };
    let mut code = ExitCode::SUCCESS;
    // A schema may be saved, and registered again.
    let mut out: Box<dyn Write> = if matches!(args.action, Action::Show { .. }) {
        output::data_stdout()
    } else {
        Box::new(output::stdout())
    };
    let text = match args.action {
        Action::List { deleted, json } => list(&registry().await?, deleted, json),
        Action::Show { subject, version, id, json } => {
            let registry = registry().await?;
            let found = match (subject, id) {
                (Some(subject), _) => {
                    registry.version(&subject, Version::parse(&version)?, true)?
                }
                (None, id) => registry.schema_by_id(id.unwrap_or_default(), None)?,
            };
            if json { json_text(&to_json(&found)) } else { laid_out(&found.content) + "\n" }
        }
        Action::Register { subject, file } => {
            let schema = file.read()?;
            let change = Change::Register { subject, schema, normalize: false, force: false };
            let registered = match decide(&cluster, &change).await? {
                ChangeResponse::Schema(registered) => registered,
                other => bail!("the registry gave another answer: {other:?}"),
            };
            let SchemaVersion { subject, version, id, .. } = registered;
            format!("Version {version} of {} has the id {id}.\n", printable(&subject))
        }
        Action::Check { subject, file } => {
            let answer =
                registry().await?.test_compatibility(&subject, None, &file.read()?, false, true)?;
            if !answer.is_compatible {
                code = ExitCode::FAILURE;
            }
            checked(&subject, &answer.messages.unwrap_or_default())
        }
        Action::Compare { subject, earlier, later } => {
            let registry = registry().await?;
            let version = |text: &str| registry.version(&subject, Version::parse(text)?, true);
            comparison::compare(&registry, &version(&earlier)?, &version(&later)?)?
        }
        Action::Delete { subject, version, permanent } => {
            let change = match version {
                Some(version) => {
                    let version = Version::parse(&version)?;
                    Change::DeleteVersion { subject, version, permanent }
                }
                None => Change::DeleteSubject { subject, permanent },
            };
            deleted(&decide(&cluster, &change).await?)
        }
    };
    out.write_all(text.as_bytes())?;
    Ok(code)
}

/// Has a change decided by the leader of `_schemas`.
pub(crate) async fn decide(cluster: &Cluster, change: &Change) -> anyhow::Result<ChangeResponse> {
    let changed = cluster.alter_schemas(Some(change)).await?;
    Ok(changed.outcome.ok_or_else(|| anyhow!("the registry has not answered"))??)
}

fn to_json(it: &SchemaVersion) -> Value {
    json!({
        "subject": it.subject, "version": it.version, "id": it.id, "type": it.content.schema_type.name(), "deleted": it.deleted,
        "schema": laid_out(&it.content),
    })
}

fn list(registry: &Registry, deleted: bool, as_json: bool) -> String {
    let deleted = if deleted { Deleted::Included } else { Deleted::Hidden };
    let filter = SchemaFilter { deleted, latest_only: true, ..SchemaFilter::default() };
    let listed = registry.schemas(&filter, Page::default());
    if as_json {
        return json_text(&listed.iter().map(to_json).collect());
    }
    if listed.is_empty() {
        return "No schema is registered.\n".to_owned();
    }
    let rows = listed.into_iter().map(|it| {
        let state = if it.deleted { "deleted" } else { "" };
        vec![
            printable(&it.subject).into_owned(),
            it.version.to_string(),
            it.id.to_string(),
            it.content.schema_type.to_string(),
            state.to_owned(),
        ]
    });
    table(&["Subject", "LatestVersion", "Id", "Type", ""], &rows.collect::<Vec<_>>())
}

fn checked(subject: &str, reasons: &[String]) -> String {
    let subject = printable(subject);
    if reasons.is_empty() {
        return format!("The schema fits the earlier versions of {subject}.\n");
    }
    let mut text = format!("The schema does not fit the earlier versions of {subject}:\n");
    for reason in reasons {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {}", printable(reason));
    }
    text
}

fn deleted(answer: &ChangeResponse) -> String {
    match answer {
        ChangeResponse::Version(version) => format!("Version {version} is deleted.\n"),
        ChangeResponse::Versions(versions) => {
            let versions: Vec<String> = versions.iter().map(ToString::to_string).collect();
            format!("Deleted versions: {}\n", versions.join(", "))
        }
        _ => "It is deleted.\n".to_owned(),
    }
}
