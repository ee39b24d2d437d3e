//! The rights that each API demands of a client: a table against which the guards and the manual are
//! held.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::dialogues::documented;
use super::requests;
use super::world::{Still, context, image, topic_id};
use ottla_config::security::AccessConfig;
use ottla_handlers::guards::{Guarded, Right, Verdict};
use ottla_metadata::{AccessRecord, MetadataRecord};
use ottla_node::security::{Authority, Notices, Rights};
use ottla_protocol::{ApiKey, Message, Writer, own};
use ottla_security::ANONYMOUS;
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::clock::SystemClock;
use ottla_types::{ErrorCode, NodeId};

/// The rights of a client for whom there are these rules, on a topic, a group and a transactional id.
pub fn rights(granted: &[Right], super_users: &[&str]) -> Rights {
    let mut image = (*image(&[("t", &[1])])).clone();
    for (operation, resource_type) in granted {
        let name = match resource_type {
            ResourceType::Topic => "t",
            ResourceType::Group => "g",
            ResourceType::TransactionalId => "x",
            ResourceType::User => "User:ada",
            _ => Acl::CLUSTER,
        };
        let names = if name == "t" { vec!["t", "gone", own::SCHEMAS] } else { vec![name] };
        for name in names {
            let acl = Acl {
                resource_type: *resource_type,
                pattern_type: match resource_type {
                    ResourceType::Group => PatternType::Prefixed,
                    _ => PatternType::Literal,
                },
                name: name.to_owned(),
                principal: ANONYMOUS.to_owned(),
                host: Acl::ANY.to_owned(),
                operation: *operation,
                permission: Permission::Allow,
            };
            let record = AccessRecord::Acl { acl, is_there: true };
            image.apply(&MetadataRecord::Access(record)).unwrap();
        }
    }
    let config = AccessConfig {
        super_users: super_users.iter().map(|user| (*user).to_owned()).collect(),
        allows_without_rules: false,
    };
    let metadata = Arc::new(Still(Arc::new(image)));
    let notices = Arc::new(Notices::new(NodeId(1)));
    let clock = Arc::new(SystemClock::new());
    Arc::new(Authority::new(config, metadata, clock, notices)).rights(&context())
}

/// Returns the errors that a request's guard puts into its answer.
pub fn guard_errors<R: Guarded>(mut request: R, version: i16, rights: &Rights) -> BTreeSet<i16> {
    let mut response = R::Response::default();
    match request.guard(version, rights) {
        Verdict::Pass => {}
        Verdict::Refuse(refusal) => response = refusal,
        Verdict::Amend(complete) => complete(&mut response),
        Verdict::Close(reason) => panic!("{reason}"),
    }
    let mut writer = Writer::new();
    response.encode(&mut writer, version).unwrap();
    writer.errors().iter().map(|(code, _)| *code).collect()
}

/// A row of the table.
struct Row {
    api: ApiKey,
    needs: &'static [&'static [Right]],
    /// The errors without any right, with the first right of each group, and for a super user.
    guard_errors: [BTreeSet<i16>; 3],
    expected: Option<ErrorCode>,
}

struct Rows(Vec<Row>);

impl requests::Table for Rows {
    fn row<R: Guarded + Sync>(
        &mut self,
        expected: Option<ErrorCode>,
        request: impl Fn(i16) -> R + Send + Sync + 'static,
    ) {
        let enough: Vec<Right> = R::NEEDS.iter().flat_map(|group| group.iter().copied()).collect();
        let clients = [rights(&[], &[]), rights(&enough, &[]), rights(&[], &[ANONYMOUS])];
        let newest = *R::VERSIONS.end();
        let guard_errors =
            clients.each_ref().map(|rights| guard_errors(request(newest), newest, rights));
        self.0.push(Row { api: R::API, needs: R::NEEDS, guard_errors, expected });
    }
}

fn table() -> Vec<Row> {
    let mut rows = Rows(Vec::new());
    requests::fill(&mut rows, topic_id(0).0);
    rows.0
}

#[test]
fn each_api_is_refused_to_those_without_its_rights_and_to_nobody_else() {
    for Row { api, guard_errors: [nobody, enough, super_user], expected, .. } in table() {
        let expected: BTreeSet<i16> = expected.iter().map(|code| code.code()).collect();
        assert_eq!(nobody, expected, "{api:?} without any right");
        assert_eq!(enough, BTreeSet::new(), "{api:?} with its rights");
        assert_eq!(super_user, BTreeSet::new(), "{api:?} for a super user");
    }
}

#[test]
fn only_who_may_describe_the_cluster_learns_the_url_of_the_store() {
    use own::describe_remote_logs::{DescribeRemoteLogsRequest, DescribeRemoteLogsResponse};
    for (resource_type, learns) in [(ResourceType::Topic, false), (ResourceType::Cluster, true)] {
        let rights = rights(&[(Operation::Describe, resource_type)], &[]);
        let store_url = Some("s3://bucket".into());
        let mut response = DescribeRemoteLogsResponse { store_url, ..Default::default() };
        if let Verdict::Amend(complete) = DescribeRemoteLogsRequest::default().guard(0, &rights) {
            complete(&mut response);
        }
        assert_eq!(response.store_url.is_some(), learns, "{resource_type:?}");
    }
}

#[test]
fn every_served_api_has_a_row_in_the_table_of_requests() {
    let own = ApiKey::ALL.iter().filter(|api| api.is_ottlas_own()).map(|api| api.code());
    let served: BTreeSet<i16> = documented().into_keys().chain(own).collect();
    let listed: BTreeSet<i16> = table().iter().map(|row| row.api.code()).collect();
    assert_eq!(listed, served);
}

/// The manual's table of rights, as the guards say it.
fn manual() -> String {
    let mut lines: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for row in table() {
        let group = |group: &&[Right]| {
            let rights = group.iter().map(|(operation, resource_type)| {
                let resource = match resource_type {
                    ResourceType::Topic => "topic",
                    ResourceType::Group => "group",
                    ResourceType::TransactionalId => "transactional id",
                    ResourceType::User => "user",
                    ResourceType::DelegationToken => "delegation token",
                    _ => "cluster",
                };
                format!("{} on the {resource}", operation.title())
            });
            rights.collect::<Vec<_>>().join(" or ")
        };
        let needs: Vec<String> = row.needs.iter().map(group).collect();
        let needs = if needs.is_empty() { "nothing".to_owned() } else { needs.join("; ") };
        lines.entry(needs).or_default().push(row.api.name());
    }
    let line = |(needs, apis): (String, Vec<&str>)| format!("| {} | {needs} |\n", apis.join(", "));
    lines.into_iter().map(line).collect()
}

#[test]
fn security_md_lists_the_rights_of_every_api() {
    let page = include_str!("../../../docs/security.md");
    let expected = manual();
    assert!(page.contains(&expected), "docs/security.md has to have this table:\n{expected}");
}

/// 0.2.0 stored ranges of addresses without reading them.
#[test]
fn stored_acl_with_an_address_range_denies_and_an_invalid_one_is_reported() {
    let mut image = (*image(&[("t", &[1])])).clone();
    for host in ["127.0.0.0/8", "10.0.0.0/99"] {
        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: "t".to_owned(),
            principal: Acl::EVERYBODY.to_owned(),
            host: host.to_owned(),
            operation: Operation::Read,
            permission: Permission::Deny,
        };
        let record = AccessRecord::Acl { acl, is_there: true };
        image.apply(&MetadataRecord::Access(record)).unwrap();
    }
    let config = AccessConfig { super_users: BTreeSet::new(), allows_without_rules: true };
    let notices = Arc::new(Notices::new(NodeId(1)));
    let clock = Arc::new(SystemClock::new());
    let metadata = Arc::new(Still(Arc::new(image)));
    let authority = Arc::new(Authority::new(config, metadata, clock, Arc::clone(&notices)));
    let from = |host: &str| authority.rights_of(ANONYMOUS.into(), host.parse().unwrap());
    assert!(!from("127.0.0.1").sees(Operation::Read, ResourceType::Topic, "t"));
    assert!(!from("::ffff:127.0.0.1").sees(Operation::Read, ResourceType::Topic, "t"));
    let warnings = notices.waiting();
    assert!(matches!(&warnings[..], [one] if one.contains("from 10.0.0.0/99")), "{warnings:?}");
}
