"""What each Kafka module of Testcontainers does to its container, step by step. real_modules.sh runs some of the modules themselves."""

from clients import SCRAM, STORE_PASSWORD, TRUST, certificate, round_trip, sign_in
from container import wait_until

CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
STEPS = "/etc/confluent/docker"
RUNNING = "Transitioning from RECOVERY to RUNNING"
STARTED = "[KafkaServer id=1] started"

# Clients come to port 9093, and brokers to 9092.
WITHOUT_KRAFT = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
}
ZOOKEEPER = {**WITHOUT_KRAFT, "KAFKA_ZOOKEEPER_CONNECT": "localhost:2181"}
KRAFT = {
    **WITHOUT_KRAFT,
    "CLUSTER_ID": CLUSTER_ID,
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": WITHOUT_KRAFT["KAFKA_LISTENERS"] + ",CONTROLLER://0.0.0.0:9094",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": WITHOUT_KRAFT["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] + ",CONTROLLER:PLAINTEXT",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
}

ADVERTISE = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9093,BROKER://kafka:9092"
ADVERTISE_ADDRESS = ADVERTISE.replace("BROKER://kafka", "BROKER://$(hostname -i)")
FORGET_ZOOKEEPER = f"sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' {STEPS}/configure"
SKIP_CHECKS = f"echo '' > {STEPS}/ensure"
STEP_BY_STEP = [f". {STEPS}/bash-config", f"{STEPS}/configure", f"{STEPS}/launch"]


def append_format(cluster_id: str, more: str = "") -> str:
    return f"echo 'kafka-storage format --ignore-formatted -t \"{cluster_id}\" -c /etc/kafka/kafka.properties {more}' >> {STEPS}/configure"


def start_zookeeper(file: str = "zookeeper.properties") -> list[str]:
    return [f"echo clientPort=2181 > {file}", f"echo dataDir=/var/lib/zookeeper/data >> {file}", f"zookeeper-server-start {file} &"]


def start(network, env: dict, lines: list[str], path="/tmp/testcontainers_start.sh", shell="", replaces_entrypoint=False, files=None):
    """Starts a shell that waits for a script, and then copies the script in."""
    wait = ["sh", "-c", f"until [ -f {path} ]; do sleep 0.1; done; {shell} {path}"]
    kafka = network.run(env=env, files=files, **({"entrypoint": wait[:1], "command": wait[1:]} if replaces_entrypoint else {"command": wait}))
    # A step that fails would go unnoticed, as it does in the modules.
    kafka.copy(path, "\n".join(["#!/bin/bash", "set -e", *lines]).encode(), 0o755)
    return kafka


def serves(network, kafka, line: str) -> None:
    kafka.wait_for_line(line)
    round_trip(network.client(), "kafka:9093")
    assert kafka.logs()[0].count(line) == 1


def test_java_apache(network):
    serves(network, start(network, KRAFT, [ADVERTISE, "/etc/kafka/docker/run"]), RUNNING)


def test_java_confluent_with_another_listener(network):
    env = {
        **KRAFT,
        "KAFKA_LISTENERS": "TC-0://kafka:19092," + KRAFT["KAFKA_LISTENERS"],
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "TC-0:PLAINTEXT," + KRAFT["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"],
    }
    start(network, env, [ADVERTISE + ",TC-0://kafka:19092", f"{STEPS}/run"]).wait_for_line(RUNNING)
    round_trip(network.client(), "kafka:19092")


def test_older_java_with_kraft(network):
    kafka = start(network, KRAFT, [ADVERTISE, FORGET_ZOOKEEPER, append_format(CLUSTER_ID), f"{STEPS}/run"], replaces_entrypoint=True)
    serves(network, kafka, RUNNING)
    assert CLUSTER_ID in kafka.exec("kafka-cluster cluster-id --bootstrap-server localhost:9092")


def test_older_java_with_zookeeper(network):
    lines = [ADVERTISE, SKIP_CHECKS, *start_zookeeper("/tmp/zookeeper.properties"), f"{STEPS}/run"]
    serves(network, start(network, ZOOKEEPER, lines, replaces_entrypoint=True), STARTED)


def test_python_with_kraft(network):
    lines = [FORGET_ZOOKEEPER, append_format(CLUSTER_ID), ADVERTISE_ADDRESS, *STEP_BY_STEP]
    serves(network, start(network, KRAFT, lines, "/tc-start.sh", "sh"), "Kafka Server started")


def test_python_with_zookeeper(network):
    lines = [*start_zookeeper(), "export KAFKA_ZOOKEEPER_CONNECT=localhost:2181", ADVERTISE_ADDRESS, *STEP_BY_STEP]
    serves(network, start(network, WITHOUT_KRAFT, lines, "/tc-start.sh", "sh"), STARTED)


def test_go(network):
    # It formats with a random id, also where the test has chosen one.
    env = {**KRAFT, "CLUSTER_ID": "test-cluster", "KAFKA_REST_BOOTSTRAP_SERVERS": KRAFT["KAFKA_LISTENERS"]}
    lines = [STEP_BY_STEP[0], ADVERTISE, FORGET_ZOOKEEPER, append_format("$(kafka-storage random-uuid)"), SKIP_CHECKS, *STEP_BY_STEP[1:]]
    serves(network, start(network, env, lines, "/usr/sbin/testcontainers_start.sh", "bash", replaces_entrypoint=True), RUNNING)


def test_node_with_zookeeper(network):
    env = {**ZOOKEEPER, "KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE": "false"}
    kafka = start(network, env, [ADVERTISE, SKIP_CHECKS, *start_zookeeper(), f"{STEPS}/run"], replaces_entrypoint=True)
    client = network.client()
    # It waits for no line, but for each port: from inside, and from outside.
    for port in 2181, 9093:
        listed = f"cat /proc/net/tcp* | awk '{{print $2}}' | grep -i :{port:04x}"
        wait_until(f"port {port}", lambda: kafka.attempt(listed).returncode == 0)
        client.exec(f"nc -vz -w 1 kafka {port} && bash -c '</dev/tcp/kafka/{port}'")
    round_trip(client, "kafka:9093")
    client.exec("cub zk-ready kafka:2181 5")
    assert "needs no ZooKeeper" in kafka.logs()[0]


def test_node_with_scram_and_tls(network):
    store, trusted = certificate("kafka")
    env = {
        **KRAFT,
        "KAFKA_LISTENERS": "SECURE://0.0.0.0:9096," + KRAFT["KAFKA_LISTENERS"],
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "SECURE:SASL_SSL," + KRAFT["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"],
        "KAFKA_SSL_PROTOCOL": "TLSv1.2",
        "KAFKA_SSL_KEYSTORE_LOCATION": "/etc/kafka/secrets/server.keystore.pfx",
        "KAFKA_SSL_KEYSTORE_PASSWORD": STORE_PASSWORD,
        "KAFKA_SSL_KEYSTORE_TYPE": "PKCS12",
        "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
        # A name with hyphens, which some shells do not pass on.
        "KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG": f"{SCRAM} required;",
    }
    user = '--add-scram "SCRAM-SHA-512=[name=ada,password=ada-secret]"'
    lines = [ADVERTISE + ",SECURE://kafka:9096", append_format(CLUSTER_ID, user), f"{STEPS}/run"]
    start(network, env, lines, replaces_entrypoint=True, files={env["KAFKA_SSL_KEYSTORE_LOCATION"]: store}).wait_for_line()
    client = network.client({"/tmp/trusted.pem": trusted, "/tmp/ada": sign_in("ada", "ada-secret", "SCRAM-SHA-512", "SASL_SSL") + TRUST})
    round_trip(client, "kafka:9096", "/tmp/ada")


def test_dotnet_apache(network):
    lines = [ADVERTISE_ADDRESS + ",", "exec /etc/kafka/docker/run"]
    serves(network, start(network, KRAFT, lines, "/testcontainers.sh", replaces_entrypoint=True), RUNNING)


def test_dotnet_confluent(network):
    lines = [SKIP_CHECKS, *start_zookeeper(), ADVERTISE_ADDRESS + ",", f"exec {STEPS}/run"]
    serves(network, start(network, ZOOKEEPER, lines, "/testcontainers.sh", replaces_entrypoint=True), STARTED)


def test_rust_apache(network):
    path = "/opt/kafka/testcontainers_start.sh"
    env = {name: value for name, value in KRAFT.items() if name != "KAFKA_NODE_ID"}
    kafka = network.run(env=env, entrypoint=["bash"], command=["-c", f"until [ -s {path} ]; do sleep 0.1; done; chmod 755 {path} && {path}"])
    # The image's user writes the script.
    kafka.exec(f"echo '#!/usr/bin/env bash\n{ADVERTISE}\n/etc/kafka/docker/run' > {path}.new && mv {path}.new {path}")
    serves(network, kafka, "Kafka Server started")


def test_rust_confluent(network):
    env = {**ZOOKEEPER, "CLUSTER_ID": CLUSTER_ID, "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9093,BROKER://localhost:9092"}
    kafka = network.run(env=env, command=["/bin/bash", "-c", "\n".join([*start_zookeeper(), " && ".join(STEP_BY_STEP)])])
    kafka.wait_for_line("Creating new log file")
    change = "advertised.listeners=[PLAINTEXT://kafka:9093,BROKER://localhost:9092]"
    broker = ["--bootstrap-server", "0.0.0.0:9092", "--entity-type", "brokers", "--entity-name", "1"]
    assert "Completed updating" in kafka.exec(["kafka-configs", "--alter", *broker, "--add-config", change])
    kafka.wait_for_line("Checking need to trigger auto leader balancing")
    # Another container would not find the broker at the address that it began with.
    round_trip(network.client(), "kafka:9093")
