//! Clients of the schema registry. Each schema must have one id for ever, and each id one schema: that
//! also shows that no schema is lost, since a lost one would get another id.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_protocol::own::SCHEMAS;
use ottla_protocol::own::alter_schemas::AlterSchemasRequest;
use ottla_schema::registry::{Change, ChangeResponse, NewSchema, RegistryError};
use ottla_types::Random;
use parking_lot::Mutex;

use super::Surroundings;
use crate::client::Client;

/// Each schema is registered under so many subjects.
const SUBJECTS: u64 = 2;
/// The longest pause between two requests, in milliseconds.
const PAUSE_MS: u64 = 80;

/// The ids that were given to schemas.
#[derive(Debug, Default)]
pub struct Given(Mutex<(BTreeMap<String, i32>, BTreeMap<i32, String>)>);

impl Given {
    /// Draws the number of a schema. Half of them are new, so that each leader has ids to give; the
    /// others come again, so that lost ones are missed.
    fn draw(&self, random: &dyn Random) -> u64 {
        let known = self.0.lock().0.len() as u64;
        match random.below(2) {
            0 => known + random.below(3),
            _ => random.below(known + 1),
        }
    }

    /// Notes an acknowledged id.
    fn note(&self, schema: &str, id: i32) -> Result<(), String> {
        let mut given = self.0.lock();
        let (ids, schemas) = &mut *given;
        let first = *ids.entry(schema.to_owned()).or_insert(id);
        if first != id {
            return Err(format!("{schema} had the id {first}, and now has {id}"));
        }
        let owner = schemas.entry(id).or_insert_with(|| schema.to_owned());
        match owner == schema {
            true => Ok(()),
            false => Err(format!("the id {id} was given to {owner} and to {schema}")),
        }
    }
}

/// Registers schemas until `until`.
pub async fn run(around: Surroundings, number: u32, until: Duration) -> turmoil::Result {
    let name = format!("s{number}");
    let (random, mut client) = (around.random(&name), around.client(&name));
    while around.trace.now() < until {
        let number = around.schemas.draw(&*random);
        let (schema, change) = some_schema(number, random.below(SUBJECTS));
        if let Some(id) = register(&mut client, change).await? {
            around.recorder.answered();
            around.trace.note(&name, format_args!("{schema} has the id {id}"));
            around.schemas.note(&schema, id)?;
        }
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
    }
    Ok(())
}

fn some_schema(schema: u64, subject: u64) -> (String, Change) {
    let text = format!(r#"{{"type":"fixed","name":"f{schema}","size":1}}"#);
    let change = Change::Register {
        subject: format!("f{schema}-{subject}"),
        schema: NewSchema { schema: Some(text), ..NewSchema::default() },
        normalize: false,
        force: false,
    };
    (format!("f{schema}"), change)
}

/// Returns the id, or none if the outcome is not known.
async fn register(client: &mut Client, change: Change) -> Result<Option<i32>, String> {
    let leader = client.leader(SCHEMAS, 0).await.map(|(_, address)| address);
    let address = leader.unwrap_or_else(|| client.any());
    let change = serde_json::to_vec(&change).expect("a change is JSON");
    let request = AlterSchemasRequest { change: Some(change.into()) };
    let answered = match client.connect(&address).await {
        Ok(connection) => connection.call_at(0, &request).await,
        Err(error) => Err(error),
    };
    let Ok(answer) = answered else {
        client.hang_up(&address);
        client.forget(SCHEMAS);
        return Ok(None);
    };
    if answer.error_code != 0 {
        client.forget(SCHEMAS);
        return Ok(None);
    }
    let outcome = answer.outcome.unwrap_or_default();
    let outcome: Result<ChangeResponse, RegistryError> =
        serde_json::from_slice(&outcome).map_err(|error| error.to_string())?;
    match outcome {
        Ok(ChangeResponse::Schema(registered)) => Ok(Some(registered.id)),
        other => Err(format!("a schema was refused: {other:?}")),
    }
}
