//! Shows the schemas of a topic's records, with what changed between their versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::Visible;
use ottla_protocol::own::SCHEMAS;
use ottla_schema::layout::laid_out;
use ottla_schema::registry::{Deleted, Page, Reference, Registry, SchemaVersion, Version};
use ottla_schema::{Parsed, Roles};

/// The most versions of one subject that are shown: the latest ones.
const MOST_VERSIONS: usize = 20;

/// The schemas of a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct TopicSchemas {
    /// The subjects whose names begin with the topic's name and a hyphen.
    subjects: Vec<Subject>,
}

#[derive(Debug, Serialize, ToSchema)]
struct Subject {
    name: String,
    /// The compatibility level that new versions must meet.
    compatibility: String,
    /// The latest first, at most 20.
    versions: Vec<SchemaView>,
}

/// A version of a subject.
#[derive(Debug, Serialize, ToSchema)]
struct SchemaView {
    version: i32,
    id: i32,
    #[serde(rename = "type")]
    schema_type: &'static str,
    /// The schema, pretty-printed.
    text: String,
    /// The schemas that it refers to, as the registry's API has them.
    #[schema(value_type = Vec<Object>)]
    references: Vec<Reference>,
    /// Backward incompatibilities: why readers with this version cannot read records of the previous one.
    cannot_read_earlier: Vec<String>,
    /// Forward incompatibilities: why readers with the previous version cannot read records of this one.
    unreadable_for_earlier: Vec<String>,
}

/// Shows the schemas that are registered for a topic.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/schemas",
    tag = "topics",
    params(("name" = String, Path)),
    responses((status = 200, body = TopicSchemas), (status = "default", body = Refused))
)]
pub(super) async fn of_topic(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(name): Named<String>,
) -> Result<Json<TopicSchemas>, ApiError> {
    rights.require_read(SCHEMAS)?;
    node.known_topic(&rights, &name)?;
    let registry = node.schemas.view();
    let beginning = registry.subjects(Some(&format!("{name}-")), Deleted::Hidden, Page::default());
    let subjects = beginning
        .iter()
        .filter(|subject| visible.text(subject))
        .map(|subject| view(&registry, subject))
        .collect();
    Ok(Json(TopicSchemas { subjects }))
}

fn view(registry: &Registry, subject: &Arc<str>) -> Subject {
    let numbers = registry.versions(subject, Deleted::Hidden, Page::default()).unwrap_or_default();
    let numbers: BTreeSet<i32> = numbers.into_iter().collect();
    // One more than is shown, to compare the first one with.
    let latest = numbers.into_iter().rev().take(MOST_VERSIONS + 1);
    let known: Vec<(SchemaVersion, Option<Parsed>)> = latest
        .filter_map(|number| registry.version(subject, Version::Number(number), false).ok())
        .map(|version| {
            let parsed = registry.parse(&version).ok();
            (version, parsed)
        })
        .collect();
    let versions = known.iter().take(MOST_VERSIONS).enumerate();
    let versions = versions.map(|(index, it)| shown(it, known.get(index + 1))).collect();
    let config = registry.config(Some(subject), true).ok().map(|config| config.as_request());
    let level = config.as_ref().and_then(|config| config.get("compatibility")?.as_str());
    Subject {
        name: subject.to_string(),
        compatibility: level.unwrap_or_default().to_owned(),
        versions,
    }
}

type Known = (SchemaVersion, Option<Parsed>);

fn shown((version, parsed): &Known, earlier: Option<&Known>) -> SchemaView {
    let name = |version: &SchemaVersion| format!("version {}", version.version);
    let compared = parsed.as_ref().zip(earlier).and_then(|(new, (before, old))| {
        let (old, new_name, old_name) = (old.as_ref()?, name(version), name(before));
        let forth = new.cannot_read(old, Roles { reader: &new_name, writer: &old_name });
        let back = old.cannot_read(new, Roles { reader: &old_name, writer: &new_name });
        let messages = |all: Vec<ottla_schema::Difference>| all.into_iter().map(|it| it.message);
        Some((messages(forth).collect(), messages(back).collect()))
    });
    let (cannot_read_earlier, unreadable_for_earlier) = compared.unwrap_or_default();
    SchemaView {
        version: version.version,
        id: version.id,
        schema_type: version.content.schema_type.name(),
        text: laid_out(&version.content),
        references: version.content.references.clone(),
        cannot_read_earlier,
        unreadable_for_earlier,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_schema::registry::{Change, NewSchema};

    #[test]
    fn each_schema_version_is_compared_with_the_previous_one() {
        let mut registry = Registry::default();
        for fields in [
            r#"{"name":"id","type":"long"}"#,
            r#"{"name":"id","type":"long"},{"name":"what","type":"string","default":""}"#,
            r#"{"name":"what","type":"string","default":""}"#,
        ] {
            let text = format!(r#"{{"type":"record","name":"Order","fields":[{fields}]}}"#);
            let change = Change::Register {
                subject: "orders-value".to_owned(),
                schema: NewSchema { schema: Some(text), ..NewSchema::default() },
                normalize: false,
                force: false,
            };
            for record in registry.decide(change).unwrap().records {
                registry.apply(&record).unwrap();
            }
        }
        let shown = view(&registry, &"orders-value".into());
        assert_eq!(shown.compatibility, "BACKWARD");
        let counts: Vec<_> = shown
            .versions
            .iter()
            .map(|it| (it.version, it.cannot_read_earlier.len(), it.unreadable_for_earlier.len()))
            .collect();
        assert_eq!(counts, [(3, 0, 1), (2, 0, 0), (1, 0, 0)]);
        assert!(shown.versions[0].unreadable_for_earlier[0].contains("`id`"));
    }
}
