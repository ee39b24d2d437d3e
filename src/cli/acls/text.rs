//! Rules as Kafka's tool prints them.

use std::io::{self, Write};

use super::rules::{AccessEntry, Target};
use ottla_security::acl::{Acl, PatternFilter};
use ottla_types::text::printable;

/// The resources of a rule or of a filter.
pub(super) fn pattern(target: &Target) -> String {
    format!(
        "ResourcePattern(resourceType={}, name={}, patternType={})",
        target.resource_type.name(),
        printable(&target.name),
        target.pattern.name()
    )
}

fn entry(entry: &AccessEntry) -> String {
    format!(
        "(principal={}, host={}, operation={}, permissionType={})",
        printable(&entry.principal),
        printable(&entry.host),
        entry.operation.name(),
        entry.permission.name()
    )
}

fn target(acl: &Acl) -> Target {
    Target {
        resource_type: acl.resource_type,
        pattern: PatternFilter::Exactly(acl.pattern_type),
        name: acl.name.clone(),
    }
}

fn lines<'a>(entries: impl IntoIterator<Item = &'a AccessEntry>) -> String {
    let lines: Vec<String> = entries.into_iter().map(|it| format!("\t{}", entry(it))).collect();
    lines.join("\n")
}

/// Calls `print` for the rules of each resource. They have to be sorted.
fn by_resource(
    acls: &[Acl],
    mut print: impl FnMut(String, String) -> io::Result<()>,
) -> io::Result<()> {
    for acls in acls.chunk_by(|one, next| target(one) == target(next)) {
        let Some(first) = acls.first() else { continue };
        let entries: Vec<AccessEntry> = acls.iter().map(AccessEntry::of).collect();
        print(pattern(&target(first)), lines(&entries))?;
    }
    Ok(())
}

pub(super) fn list(out: &mut impl Write, acls: &[Acl]) -> io::Result<()> {
    by_resource(acls, |pattern, lines| {
        writeln!(out, "Current ACLs for resource `{pattern}`:\n{lines}\n")
    })
}

pub(super) fn adding(out: &mut impl Write, acls: &[Acl]) -> io::Result<()> {
    by_resource(acls, |pattern, lines| {
        writeln!(out, "Adding ACLs for resource `{pattern}`: \n {lines}\n")
    })
}

pub(super) fn exists(acl: &Acl) -> String {
    let (pattern, entry) = (pattern(&target(acl)), entry(&AccessEntry::of(acl)));
    format!("Acl (pattern={pattern}, entry={entry}) already exists.")
}

/// The question before rules are removed.
pub(super) fn question<'a>(
    target: &Target,
    entries: impl IntoIterator<Item = &'a AccessEntry>,
) -> String {
    let (pattern, lines) = (pattern(target), lines(entries));
    if lines.is_empty() {
        return format!(
            "Are you sure you want to delete all ACLs for resource filter `{pattern}`? (y/n)"
        );
    }
    format!(
        "Are you sure you want to remove ACLs: \n {lines}\n from resource filter `{pattern}`? (y/n)"
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::super::args::tests::args;
    use super::*;

    const TOPIC: &str = "ResourcePattern(resourceType=TOPIC, name=t, patternType=LITERAL)";
    const GROUP: &str = "ResourcePattern(resourceType=GROUP, name=g\u{fffd}, patternType=LITERAL)";
    const BOB: &str = "(principal=User:Bob, host=*, operation=READ, permissionType=ALLOW)";

    #[test]
    fn acls_output_matches_kafka() {
        let line = "--add --allow-principal User:Bob --consumer --topic t --group g\u{7}";
        let acls = args(line).added().unwrap();
        let describe = BOB.replace("READ", "DESCRIBE");
        for (print, begins, indent) in [
            (list as fn(&mut Vec<u8>, &[Acl]) -> io::Result<()>, "Current ACLs for resource", ""),
            (adding, "Adding ACLs for resource", " "),
        ] {
            let mut out = Vec::new();
            print(&mut out, &acls).unwrap();
            let expected = format!(
                "{begins} `{TOPIC}`:{indent}\n{indent}\t{BOB}\n\t{describe}\n\n\
                 {begins} `{GROUP}`:{indent}\n{indent}\t{BOB}\n\n"
            );
            assert_eq!(String::from_utf8(out).unwrap(), expected);
        }
        let already = format!("Acl (pattern={TOPIC}, entry={BOB}) already exists.");
        assert_eq!(exists(&acls[0]), already);
    }

    #[test]
    fn remove_confirmation_prompts_match_kafka() {
        let prompt = |line: &str| {
            let removed = args(line).removed().unwrap();
            question(&removed[0].0, &removed[0].1)
        };
        assert_eq!(
            prompt("--remove --topic t"),
            format!(
                "Are you sure you want to delete all ACLs for resource filter `{TOPIC}`? (y/n)"
            )
        );
        assert_eq!(
            prompt("--remove --topic t --allow-principal User:Bob --operation Read"),
            format!(
                "Are you sure you want to remove ACLs: \n \t{BOB}\n from resource filter \
                 `{TOPIC}`? (y/n)"
            )
        );
    }
}
