//! What it takes to ask whether a client may do something.
//!
//!     ./scripts/bench.sh access
//!
//! There are 10,000 ACLs: 100 users, each with 99 topics by their names and one by its beginning. A round asks
//! for each of 10,000 topics, in turn for one that the user may write to and one that nobody may. That is measured
//! once more with ACLs for three ranges of addresses around the client, and 1,000 ACLs that deny every topic to
//! other ranges.
#![allow(clippy::unwrap_used)]

use std::hint::black_box;
use std::time::Instant;

use ottla_security::acl::{
    AccessRequest, Acl, AclIndex, Operation, PatternType, Permission, ResourceType, Ruling,
};

const ROUNDS: usize = 501;
const TOPICS: usize = 10_000;

fn main() {
    let rules =
        |host: fn(usize) -> String| (0..TOPICS).map(move |number| allowing(number, host(number)));
    measure("for any address", &rules(|_| Acl::ANY.to_owned()).collect::<Vec<_>>());
    let around = rules(|number| format!("10.0.0.0/{}", 8 * (1 + number % 3)));
    let others = (0..1_000).map(|number| Acl {
        pattern_type: PatternType::Literal,
        name: Acl::ANY.to_owned(),
        principal: Acl::EVERYBODY.to_owned(),
        permission: Permission::Deny,
        ..allowing(number, format!("10.{}.{}.0/24", 1 + number / 250, number % 250))
    });
    measure("for ranges of addresses", &around.chain(others).collect::<Vec<_>>());
}

fn allowing(number: usize, host: String) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type: match number % 100 {
            0 => PatternType::Prefixed,
            _ => PatternType::Literal,
        },
        name: format!("shop.orders-{number:05}"),
        principal: format!("User:service-{}", number / 100),
        host,
        operation: Operation::Write,
        permission: Permission::Allow,
    }
}

fn measure(about: &str, rules: &[Acl]) {
    let index = AclIndex::new(rules);
    let requests: Vec<(&str, String)> = rules
        .iter()
        .take(TOPICS)
        .enumerate()
        .map(|(number, rule)| match number % 2 {
            0 => (rule.principal.as_str(), rule.name.clone()),
            _ => (rule.principal.as_str(), format!("shop.parcels-{number:05}")),
        })
        .collect();
    let mut rounds: Vec<f64> = (0..ROUNDS)
        .map(|_| {
            let begun = Instant::now();
            let allowed = requests.iter().filter(|(principal, name)| {
                let access_request = AccessRequest {
                    principal,
                    host: "10.0.0.7",
                    operation: Operation::Write,
                    resource_type: ResourceType::Topic,
                    name,
                };
                matches!(black_box(&index).rule(&access_request), Ruling::Allowed(_))
            });
            assert_eq!(allowed.count(), TOPICS / 2);
            begun.elapsed().as_secs_f64() * 1e9 / TOPICS as f64
        })
        .collect();
    rounds.sort_by(f64::total_cmp);
    println!(
        "{:.0} ns for each question with {} rules {about} (median of {ROUNDS} rounds; the slowest took {:.0} ns)",
        rounds[ROUNDS / 2],
        rules.len(),
        rounds[ROUNDS - 1]
    );
}
