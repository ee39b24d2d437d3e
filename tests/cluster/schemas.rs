//! The schema registry while its leaders are killed.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use ottla::client::options::ClusterOptions;
use ottla::client::properties::Properties;
use ottla::client::{ClientFailure, Cluster as Client};
use ottla::schema::registry::{Change, ChangeResponse, NewSchema};

use crate::harness::{Cluster, eventually, free_port};

const TOPIC: &str = "_schemas";
/// The number of schemas between two kills.
const SCHEMAS: usize = 5;

#[test]
fn schema_ids_are_stable_while_registry_leaders_are_killed() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let mut cluster = Cluster::start(3, "");
    let options =
        ClusterOptions::from_properties(&cluster.bootstrap(), "test", &Properties::default());
    let client = runtime.block_on(Client::connect(options.expect("options"))).expect("a client");
    let register = |number: usize| {
        eventually("a schema to be registered", || runtime.block_on(id_of(&client, number)).ok())
    };
    let mut ids = BTreeMap::new();
    for round in 0..3 {
        for number in round * SCHEMAS..(round + 1) * SCHEMAS {
            let before = ids.insert(register(number), number);
            assert_eq!(before, None, "its id was given before");
        }
        let leader = cluster.leader(TOPIC, 0);
        cluster.kill(leader);
        for (&id, &number) in &ids {
            assert_eq!(register(number), id, "schema {number} after the death of broker {leader}");
        }
        cluster.spawn(leader);
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
    }
    read_without_a_leader(&mut cluster, &ids);
}

/// Two of three nodes are dead, and there is neither a leader nor a majority.
fn read_without_a_leader(cluster: &mut Cluster, ids: &BTreeMap<i32, usize>) {
    let leader = cluster.leader(TOPIC, 0);
    let left = (1..=3).find(|id| *id != leader).expect("a follower");
    let port = free_port();
    let mut properties = fs::read_to_string(&cluster.node(left).config).expect("the properties");
    writeln!(properties, "ottla.http.listeners=http://127.0.0.1:{port}").expect("a line");
    fs::write(&cluster.node(left).config, properties).expect("the properties");
    cluster.kill(left);
    cluster.spawn(left);
    let schema = |id: &i32| get(port, &format!("/schemas/ids/{id}"));
    for (id, number) in ids {
        let text = eventually("a schema", || schema(id).ok().filter(|it| it.contains(" 200 ")));
        assert!(text.contains(&format!("f{number}\\")), "schema {number}: {text}");
    }
    (1..=3).filter(|id| *id != left).for_each(|id| cluster.kill(id));
    for (id, number) in ids {
        let text = schema(id).expect("an answer");
        assert!(text.contains(&format!("f{number}\\")), "without a leader: {text}");
    }
}

fn get(port: u16, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// Registers a schema, which returns its id if it is registered already.
pub async fn id_of(client: &Arc<Client>, number: usize) -> Result<i32, ClientFailure> {
    let schema = format!(r#"{{"type":"fixed","name":"f{number}","size":1}}"#);
    let change = Change::Register {
        subject: format!("f{number}"),
        schema: NewSchema { schema: Some(schema), ..NewSchema::default() },
        normalize: false,
        force: false,
    };
    match client.alter_schemas(Some(&change)).await?.outcome {
        Some(Ok(ChangeResponse::Schema(registered))) => Ok(registered.id),
        other => panic!("the registry answers {other:?}"),
    }
}
