//! The first start as people do it: with Kafka's own file, and by `ottla dev` in a folder of any
//! name.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Stdio;

use crate::harness::{ChildProcess, eventually, free_port, ottla_command};

/// Starts `ottla` in `folder`; its output goes to the file `output` there.
fn start(folder: &Path, arguments: &[&str]) -> ChildProcess {
    ChildProcess::spawn_logged(
        ottla_command().args(arguments).current_dir(folder),
        &folder.join("output"),
    )
}

/// Runs a command with `input`, and returns what it prints.
fn ottla(server: &str, line: &str, input: &str) -> String {
    let mut process = ottla_command()
        .args(line.split(' '))
        .args(["--bootstrap-server", server])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    process.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = process.wait_with_output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{line}: {printed}");
    String::from_utf8(output.stdout).unwrap()
}

/// Creates, writes, reads and describes a topic.
fn serves(server: &str) {
    eventually("the broker to serve", || {
        let brokers = ottla_command()
            .args(["topics", "--list", "--bootstrap-server", server])
            .output()
            .unwrap();
        brokers.status.success().then_some(())
    });
    ottla(server, "topics --create --topic orders --partitions 1", "");
    ottla(server, "console-producer --topic orders", "ä first order\n");
    let read = "console-consumer --topic orders --from-beginning --max-messages 1";
    assert_eq!(ottla(server, read, ""), "ä first order\n");
    let described = ottla(server, "topics --describe --topic orders", "");
    assert!(described.contains("Leader: 1"), "{described}");
}

#[test]
fn kafkas_server_properties_starts_a_single_node_cluster() {
    let root = tempfile::tempdir().unwrap();
    let data = root.path().join("Müller/kraft-combined-logs");
    let (port, controller_port) = (free_port(), free_port());
    let text = format!(
        "process.roles=broker,controller\r\nnode.id=1\r\n\
         controller.quorum.bootstrap.servers=localhost:{controller_port}\r\n\
         listeners=PLAINTEXT://:{port},CONTROLLER://:{controller_port}\r\n\
         inter.broker.listener.name=PLAINTEXT\r\n\
         advertised.listeners=PLAINTEXT://localhost:{port},CONTROLLER://localhost:{controller_port}\r\n\
         controller.listener.names=CONTROLLER\r\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\r\n\
         num.io.threads=8\r\nlog.dirs={}\r\noffsets.topic.replication.factor=1\r\n",
        data.display()
    );
    // As the Windows editor saves it if it is asked for "Unicode".
    let utf16 = [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes);
    fs::write(root.path().join("server.properties"), utf16.collect::<Vec<u8>>()).unwrap();
    let _broker = start(root.path(), &["broker", "--config", "server.properties"]);
    serves(&format!("localhost:{port}"));
    assert!(data.join("orders-0").is_dir());
}

#[test]
fn ottla_dev_keeps_its_data_in_the_working_directory() {
    let root = tempfile::tempdir().unwrap();
    let folder = root.path().join("Müller, Söhne & Co/Straße #1");
    fs::create_dir_all(&folder).unwrap();
    let ports = [free_port(), free_port(), free_port()].map(|port| port.to_string());
    let [port, controller_port, http_port] = ports.each_ref().map(String::as_str);
    let _dev = start(
        &folder,
        &[
            "dev",
            "--brokers=1",
            "--port",
            port,
            "--controller-port",
            controller_port,
            "--http-port",
            http_port,
        ],
    );
    serves(&format!("127.0.0.1:{port}"));
    assert!(folder.join("ottla-data/broker-1/orders-0").is_dir());
    let beside: Vec<_> = fs::read_dir(root.path()).unwrap().map(|it| it.unwrap().path()).collect();
    assert_eq!(beside, [root.path().join("Müller, Söhne & Co")], "data lies elsewhere, too");
}
