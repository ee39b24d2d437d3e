//! The form of rule sets. The registry keeps rules; clients carry them out.

use super::error::RegistryError;
use super::metadata::members;
use crate::document::Document;

const LONGEST_NAME: usize = 256;
/// The lists of a rule set, with the modes that rules in them may have.
const LISTS: [(&str, [&str; 3]); 3] = [
    ("migrationRules", ["UPGRADE", "DOWNGRADE", "UPDOWN"]),
    ("domainRules", ["WRITE", "READ", "WRITEREAD"]),
    ("encodingRules", ["WRITE", "READ", "WRITEREAD"]),
];

/// Checks the names, types and modes of all rules.
pub(super) fn check_rules(rule_set: &Document) -> Result<(), RegistryError> {
    members(rule_set, "ruleSet")?;
    let mut names = Vec::new();
    for (list, modes) in LISTS {
        let rules = match rule_set.get(list) {
            None | Some(Document::Null) => continue,
            Some(Document::List(rules)) => rules,
            Some(_) => return Err(invalid(format!("`ruleSet.{list}` must be a list"))),
        };
        for rule in rules {
            let name = check_rule(rule, list, modes)?;
            if names.contains(&name) {
                return Err(invalid(format!("Found rule with duplicate name '{name}'")));
            }
            names.push(name);
        }
    }
    Ok(())
}

fn check_rule<'a>(
    rule: &'a Document,
    list: &str,
    modes: [&str; 3],
) -> Result<&'a str, RegistryError> {
    let text = |member| rule.get(member).and_then(Document::as_str);
    let name = text("name").ok_or_else(|| invalid(format!("Missing rule name in `{list}`")))?;
    if !is_name(name) {
        return Err(invalid(format!(
            "Illegal rule name '{name}': it must begin with a letter or _, go on with letters, \
             digits, - and _, and have at most {LONGEST_NAME} characters"
        )));
    }
    if text("type").is_none() {
        return Err(invalid(format!("Missing rule type in rule '{name}'")));
    }
    let mode = text("mode").unwrap_or("WRITEREAD");
    if !modes.contains(&mode) {
        return Err(invalid(format!(
            "Rule '{name}' has the mode {mode}; in `{list}` it can only be {}",
            modes.join(", ")
        )));
    }
    let is_double = matches!(mode, "WRITEREAD" | "UPDOWN");
    if !is_double && ["onSuccess", "onFailure"].iter().any(|action| has_two(text(action))) {
        return Err(invalid(format!(
            "Multiple actions only valid with WRITEREAD and UPDOWN, but rule '{name}' has them"
        )));
    }
    Ok(name)
}

fn has_two(action: Option<&str>) -> bool {
    action.is_some_and(|action| action.contains(','))
}

fn is_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name.chars().all(|letter| letter.is_alphanumeric() || "_-".contains(letter))
        && name.chars().count() <= LONGEST_NAME
}

fn invalid(message: String) -> RegistryError {
    RegistryError::new(42210, message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn invalid_rule_sets_are_refused() {
        for (rules, fault) in [
            (
                r#"{"domainRules":[{"name":"a","type":"CEL"},{"name":"b","type":"CEL","mode":"READ"}]}"#,
                "",
            ),
            (
                r#"{"migrationRules":[{"name":"a","type":"J","mode":"UPGRADE"}],"domainRules":null}"#,
                "",
            ),
            (r#"{"domainRules":{}}"#, "must be a list"),
            (r#"{"domainRules":[{"type":"CEL"}]}"#, "Missing rule name"),
            (r#"{"domainRules":[{"name":"a"}]}"#, "Missing rule type"),
            (r#"{"domainRules":[{"name":"1a","type":"CEL"}]}"#, "Illegal rule name '1a'"),
            (r#"{"migrationRules":[{"name":"a","type":"J"}]}"#, "can only be UPGRADE"),
            (
                r#"{"domainRules":[{"name":"a","type":"C"}],"encodingRules":[{"name":"a","type":"C"}]}"#,
                "duplicate",
            ),
            (
                r#"{"domainRules":[{"name":"a","type":"C","mode":"READ","onFailure":"x,y"}]}"#,
                "Multiple actions",
            ),
        ] {
            match check_rules(&Document::parse(rules).unwrap()) {
                Ok(()) => assert_eq!(fault, "", "{rules}"),
                Err(error) => {
                    assert!(!fault.is_empty() && error.message.contains(fault), "{rules}: {error}");
                }
            }
        }
    }
}
