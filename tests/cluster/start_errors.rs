//! A start that cannot succeed says what is wrong and what to do, in one line for each fault.

use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;

use crate::harness::{Cluster, eventually, free_port, ottla_command};

fn properties(directory: &Path, port: u16, controller_port: u16) -> String {
    format!(
        "process.roles=broker,controller\nnode.id=1\n\
         controller.quorum.voters=1@127.0.0.1:{controller_port}\n\
         listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}\n\
         controller.listener.names=CONTROLLER\nlog.dirs={}\n",
        directory.display()
    )
}

/// Starts a broker that must refuse, and returns the one line on its error output.
fn refused(text: &str) -> String {
    let message = refused_saying(text);
    assert_eq!(message.trim_end().lines().count(), 1, "more than one line: {message}");
    message
}

fn refused_saying(text: &str) -> String {
    let root = tempfile::tempdir().unwrap();
    let config = root.path().join("server.properties");
    std::fs::write(&config, text).unwrap();
    let mut process = ottla_command()
        .arg("broker")
        .arg("--config")
        .arg(&config)
        .env("OTTLA_LOG", "off")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let status = eventually("the broker to refuse", || process.try_wait().unwrap());
    let output = process.wait_with_output().unwrap();
    let message = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!status.success(), "it started: {message}");
    message
}

#[test]
fn unknown_config_key_fails_the_start_and_suggests_the_nearest_key() {
    let root = tempfile::tempdir().unwrap();
    let text = properties(root.path(), free_port(), free_port()) + "num.partition=3\n";
    let message = refused(&text);
    assert!(message.contains("server.properties:7: num.partition is"), "{message}");
    assert!(message.contains("num.partition"), "{message}");
    assert!(message.contains("num.partitions"), "{message}");
}

#[test]
fn invalid_config_value_fails_the_start_and_names_key_and_value() {
    let root = tempfile::tempdir().unwrap();
    let text = properties(root.path(), free_port(), free_port()) + "num.partitions=none\n";
    let message = refused(&text);
    assert!(message.contains("num.partitions") && message.contains("none"), "{message}");
}

#[test]
fn each_config_error_is_reported_on_its_own_line() {
    let root = tempfile::tempdir().unwrap();
    let text = properties(root.path(), 1, 2) + "num.partition=3\nnum.partitions=none\n";
    let message = refused_saying(&text);
    let lines: Vec<&str> = message.lines().collect();
    assert_eq!(lines.len(), 2, "{message}");
    for (line, place) in lines.iter().zip(["server.properties:7: ", "server.properties:8: "]) {
        assert!(line.starts_with("Error: ") && line.contains(place), "{message}");
    }
}

#[test]
fn port_in_use_fails_the_start_and_is_named() {
    let root = tempfile::tempdir().unwrap();
    let port = free_port();
    let _held = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let message = refused(&properties(root.path(), port, free_port()));
    assert!(message.contains(&port.to_string()), "{message}");
}

#[test]
fn locked_log_dir_fails_the_start_and_is_named() {
    let cluster = Cluster::start(1, "");
    let directory = &cluster.node(1).directory;
    let message = refused(&properties(directory, free_port(), free_port()));
    assert!(message.contains(&directory.display().to_string()), "{message}");
    assert!(message.contains("lock"), "{message}");
}

#[test]
fn log_dir_that_is_a_file_fails_the_start_and_is_named() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("file");
    std::fs::write(&path, "not a directory").unwrap();
    let message = refused(&properties(&path, free_port(), free_port()));
    assert!(message.contains(&path.display().to_string()), "{message}");
}

#[test]
fn log_dir_of_kafkas_without_meta_properties_fails_the_start_and_is_left_unchanged() {
    let root = tempfile::tempdir().unwrap();
    let metadata = root.path().join("__cluster_metadata-0");
    std::fs::create_dir(&metadata).unwrap();
    let snapshot = metadata.join("00000000000000000000-0000000000.checkpoint");
    std::fs::write(&snapshot, "Kafka's").unwrap();
    let message = refused(&properties(root.path(), free_port(), free_port()));
    assert!(message.contains("meta.properties cannot be read: it is missing"), "{message}");
    assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 1, "something was written");
}

#[test]
fn a_foreign_cluster_id_is_refused() {
    let mut cluster = Cluster::start(1, "");
    cluster.terminate(1);
    let directory = cluster.node(1).directory.clone();
    let meta = std::fs::read_to_string(directory.join("meta.properties")).unwrap();
    let other: String = meta
        .lines()
        .map(|line| match line.starts_with("cluster.id=") {
            true => "cluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n".to_owned(),
            false => format!("{line}\n"),
        })
        .collect();
    assert_ne!(meta, other, "meta.properties names no cluster id: {meta}");
    std::fs::write(directory.join("meta.properties"), other).unwrap();
    let message = refused(&properties(&directory, free_port(), free_port()));
    assert!(message.contains("cluster.id") || message.contains("cluster id"), "{message}");
}
