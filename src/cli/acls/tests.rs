//! Tests `--explain`, from its flags to its words.
#![allow(clippy::unwrap_used, clippy::panic)]

use super::args::tests::args;
use ottla_security::acl::{AclExplanation, Explainer, Facts};

fn facts(lines: &[&str], allows_without_rules: bool) -> Facts {
    let rules = lines.iter().flat_map(|line| args(&format!("--add {line}")).added().unwrap());
    Facts {
        rules: rules.collect(),
        super_users: "User:admin; User:root".to_owned(),
        allows_without_rules,
    }
}

fn explain(facts: &Facts, line: &str) -> AclExplanation {
    let questions = args(&format!("--explain {line}")).questions().unwrap();
    Explainer::new(facts, &["--bootstrap-server".to_owned(), "a:1".to_owned()])
        .answer(&questions[0])
}

#[test]
fn explain_names_the_deciding_acl_or_config() {
    let rules = [
        "--allow-principal User:ada --operation Read --topic or --resource-pattern-type prefixed",
        "--deny-principal User:* --deny-host 10.0.0.7 --topic orders",
        "--allow-principal User:bob --allow-host 10.0.0.8 --operation Write --topic orders",
    ];
    let own = facts(&rules, false);
    let open = facts(&rules, true);
    let may = "User:ada may Read the topic \"orders\": ";
    let may_not = "User:ada may not Read the topic \"orders\": ";
    for (facts, line, is_allowed, expected) in [
        (
            &own,
            "--principal User:ada --operation Read --topic orders --host 10.0.0.9",
            true,
            format!(
                "{may}User:ada is allowed Read on topics that begin with \"or\" from any host."
            ),
        ),
        (
            &own,
            "--principal User:ada --operation Read --topic orders",
            true,
            format!(
                "{may}User:ada is allowed Read on topics that begin with \"or\" from any host.\n\
                 From 10.0.0.7 the answer is another: --host 10.0.0.7 explains it."
            ),
        ),
        (
            &own,
            "--principal User:ada --operation Read --topic orders --host 10.0.0.7",
            false,
            format!(
                "{may_not}Everybody is denied every operation on the topic \"orders\" from \
                 10.0.0.7, whatever other ACLs allow. To remove that ACL:\n  \
                 ottla acls --remove --deny-principal 'User:*' --deny-host 10.0.0.7 --operation \
                 All --topic orders --bootstrap-server a:1"
            ),
        ),
        (
            &own,
            "--principal User:ada --operation Read --group it's",
            false,
            "User:ada may not Read the group \"it's\": no ACL allows it. To add one:\n  \
             ottla acls --add --allow-principal User:ada --operation Read --group 'it'\\''s' \
             --bootstrap-server a:1"
                .to_owned(),
        ),
        (
            &own,
            "--principal User:root --operation Alter --cluster",
            true,
            "User:root may do everything: it is one of the brokers' super.users.".to_owned(),
        ),
        (
            &open,
            "--principal User:ada --operation Read --topic new",
            true,
            "User:ada may Read the topic \"new\": there is no ACL for it, and \
             allow.everyone.if.no.acl.found is true."
                .to_owned(),
        ),
        (
            &open,
            "--principal User:eve --operation Read --topic orders --host 10.0.0.9",
            false,
            "User:eve may not Read the topic \"orders\": no ACL allows it, and \
             allow.everyone.if.no.acl.found counts only where there are none. To add one:\n  \
             ottla acls --add --allow-principal User:eve --operation Read --topic orders \
             --bootstrap-server a:1"
                .to_owned(),
        ),
    ] {
        assert_eq!(explain(facts, line), AclExplanation { is_allowed, text: expected }, "{line}");
    }
}

#[test]
fn explain_proposes_a_command_that_adds_the_missing_acl() {
    let none = facts(&[], false);
    for line in [
        "--operation Read --topic orders",
        "--operation IdempotentWrite --cluster",
        "--operation Write --transactional-id billing",
        "--operation Describe --delegation-token t",
        "--operation CreateTokens --user-principal User:b",
    ] {
        let line = format!("--principal User:ada {line}");
        let explanation = explain(&none, &line);
        let (_, command) = explanation.text.split_once("ottla acls --add ").unwrap();
        assert!(!explanation.is_allowed);
        assert!(explain(&facts(&[command], false), &line).is_allowed, "{command}");
    }
}
