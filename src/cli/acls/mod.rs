//! `acls`: `kafka-acls.sh` by its flags and its output, and `--explain`.
//!
//! - [`args`]: the flags and their valid combinations; [`rules`]: what they say as rules and filters
//! - [`text`]: rules as Kafka's tool prints them

mod args;
mod rules;
#[cfg(test)]
mod tests;
mod text;

use std::collections::BTreeSet;
use std::io::{BufWriter, Write};
use std::process::ExitCode;

use anyhow::{Context, bail};
use serde_json::json;

use crate::connection::connect;
use crate::kafka_name;
use crate::output::{self, print_json};
pub use args::AclsArgs;
use args::Action;
use ottla_client::{ClientFailure, Cluster};
use ottla_security::acl::{Acl, AclFilter, Explainer, Question, is_nowhere};
use ottla_types::ErrorCode;
use ottla_types::text::printable;
use rules::{AccessEntry, Target};

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: AclsArgs) -> anyhow::Result<ExitCode> {
    let outcome = act(&args).await;
    if let (Err(error), true) = (&outcome, kafka_name::is_used()) {
        let mut causes = error.chain();
        if let Some(failure) = causes.find_map(|cause| cause.downcast_ref::<ClientFailure>()) {
            let words = kafka_name::as_java_has_it(failure);
            writeln!(output::stdout(), "Error while executing ACL command: {words}")?;
        }
    }
    outcome
}

async fn act(args: &AclsArgs) -> anyhow::Result<ExitCode> {
    match args.action()? {
        Action::List => {
            let cluster = connect(args.options()?).await?;
            list(&cluster, args).await
        }
        Action::Add => {
            let acls = args.added()?;
            let cluster = connect(args.options()?).await?;
            add(&cluster, acls).await
        }
        Action::Remove => {
            let removed = args.removed()?;
            let cluster = connect(args.options()?).await?;
            remove(&cluster, &removed, args.force).await
        }
        Action::Explain => {
            let questions = args.questions()?;
            let cluster = connect(args.options()?).await?;
            explain(&cluster, &questions, &args.connection_flags(), args.json).await
        }
    }
}

/// Says what to do where brokers keep no rules, or do not tell them.
fn hinted<T>(outcome: Result<T, ClientFailure>) -> anyhow::Result<T> {
    let hint = match outcome.as_ref().err().and_then(ClientFailure::code) {
        Some(ErrorCode::SecurityDisabled) => "there are no ACLs until authorizer.class.name is set",
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            "authenticate as a user who may describe and alter ACLs, with --command-config FILE"
        }
        _ => return Ok(outcome?),
    };
    outcome.context(hint)
}

/// Returns the rules that any of the filters selects, sorted.
async fn find(cluster: &Cluster, filters: &[AclFilter]) -> anyhow::Result<Vec<Acl>> {
    let mut found = BTreeSet::new();
    for filter in filters {
        found.extend(hinted(cluster.describe_acls(filter).await)?);
    }
    Ok(found.into_iter().collect())
}

async fn list(cluster: &Cluster, args: &AclsArgs) -> anyhow::Result<ExitCode> {
    let acls = find(cluster, &args.listed()).await?;
    if args.json {
        let wanted = acls
            .iter()
            .filter(|it| args.principal.is_empty() || args.principal.contains(&it.principal));
        let values = wanted.map(|it| {
            json!({
                "resource_type": it.resource_type.name(), "name": it.name, "pattern_type": it.pattern_type.name(),
                "principal": it.principal, "host": it.host, "operation": it.operation.name(), "permission": it.permission.name(),
            })
        });
        print_json(&values.collect())?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut out = BufWriter::new(output::stdout());
    if args.principal.is_empty() {
        text::list(&mut out, &acls)?;
    }
    for principal in &args.principal {
        let own: Vec<Acl> = acls.iter().filter(|it| it.principal == *principal).cloned().collect();
        writeln!(out, "ACLs for principal `{}`", printable(principal))?;
        text::list(&mut out, &own)?;
    }
    out.flush()?;
    Ok(ExitCode::SUCCESS)
}

async fn add(cluster: &Cluster, acls: Vec<Acl>) -> anyhow::Result<ExitCode> {
    let present = find(cluster, &[AclFilter::default()]).await?;
    let (known, new): (Vec<Acl>, Vec<Acl>) =
        acls.iter().cloned().partition(|acl| present.binary_search(acl).is_ok());
    let mut out = output::stdout();
    for acl in &known {
        writeln!(out, "{}", text::exists(acl))?;
    }
    let hosts: BTreeSet<&str> = new.iter().map(|acl| acl.host.as_str()).collect();
    for host in hosts.into_iter().filter(|host| is_nowhere(host)) {
        let host = printable(host);
        eprintln!("WARN an ACL for '{host}' never applies: write an IP address, or * for any");
    }
    if !new.is_empty() {
        text::adding(&mut out, &new)?;
    }
    sent(cluster.create_acls(&acls).await, new.is_empty())?;
    Ok(ExitCode::SUCCESS)
}

async fn remove(
    cluster: &Cluster,
    removed: &[(Target, BTreeSet<AccessEntry>)],
    force: bool,
) -> anyhow::Result<ExitCode> {
    for (target, entries) in removed {
        if !force && !is_confirmed(&text::question(target, entries))? {
            continue;
        }
        let of_entry = |entry: &AccessEntry| AclFilter {
            principal: Some(entry.principal.clone()),
            host: Some(entry.host.clone()),
            operation: Some(entry.operation),
            permission: Some(entry.permission),
            ..target.filter()
        };
        let filters: Vec<AclFilter> = match entries.is_empty() {
            true => vec![target.filter()],
            false => entries.iter().map(of_entry).collect(),
        };
        let present = find(cluster, &[target.filter()]).await?;
        let is_gone = !present.iter().any(|acl| filters.iter().any(|filter| filter.matches(acl)));
        sent(cluster.delete_acls(&filters).await, is_gone)?;
        if is_gone {
            let pattern = text::pattern(target);
            eprintln!("No such ACL for {pattern}; 'ottla acls --list' shows those that there are");
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// A change is sent even if it seems to be made: one broker's list may be old, and others may lack the change.
/// Then the user needs no right to make it.
fn sent(result: Result<(), ClientFailure>, seems_made: bool) -> anyhow::Result<()> {
    match result {
        Err(it) if seems_made && it.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Ok(()),
        result => hinted(result),
    }
}

fn is_confirmed(question: &str) -> anyhow::Result<bool> {
    writeln!(output::stdout(), "{question}")?;
    let mut typed = String::new();
    if std::io::stdin().read_line(&mut typed)? == 0 {
        bail!("nothing was removed, since nobody answered; --force removes without a question");
    }
    Ok(typed.trim().eq_ignore_ascii_case("y"))
}

async fn explain(
    cluster: &Cluster,
    questions: &[Question],
    connection: &[String],
    as_json: bool,
) -> anyhow::Result<ExitCode> {
    let print = |answers: Vec<(bool, &str)>| match as_json {
        true => print_json(
            &answers
                .iter()
                .map(|(allowed, text)| json!({"allowed": allowed, "text": text}))
                .collect(),
        ),
        false => answers.iter().try_for_each(|(_, text)| writeln!(output::stdout(), "{text}")),
    };
    let rules = match cluster.describe_acls(&AclFilter::default()).await {
        Err(failure) if failure.code() == Some(ErrorCode::SecurityDisabled) => {
            let text = "Everybody may do everything: the brokers have no authorizer.class.name.";
            print(vec![(true, text)])?;
            return Ok(ExitCode::SUCCESS);
        }
        rules => hinted(rules)?,
    };
    let facts = hinted(cluster.access_facts(rules).await)?;
    let explainer = Explainer::new(&facts, connection);
    let mut answers: Vec<_> = questions.iter().map(|question| explainer.answer(question)).collect();
    // Of a super user there is only one thing to say.
    answers.dedup();
    print(answers.iter().map(|answer| (answer.is_allowed, answer.text.as_str())).collect())?;
    let is_allowed = answers.iter().all(|answer| answer.is_allowed);
    Ok(if is_allowed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
