"""Services of people's compose files, with only the image's name changed."""

import re
import subprocess
import tempfile
import textwrap
from pathlib import Path

from clients import PLAIN, STORE_PASSWORD, TRUST, certificate, consume, produce, round_trip, sign_in
from container import wait_until

# Kafka lets a new group wait 3 s for more members.
NO_DELAY = {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}
ONE_NODE = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    **NO_DELAY,
}
WITH_ZOOKEEPER = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    **NO_DELAY,
}
BITNAMI = {
    "KAFKA_CFG_NODE_ID": "0",
    "KAFKA_CFG_PROCESS_ROLES": "controller,broker",
    "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "0@localhost:9093",
    "KAFKA_CFG_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_CFG_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
    "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "ALLOW_PLAINTEXT_LISTENER": "yes",
    "KAFKA_KRAFT_CLUSTER_ID": "local-tests-2026",
}


def with_outside_listener(protocol: str) -> dict:
    """One node that other containers reach at kafka:9094."""
    return {
        **ONE_NODE,
        "KAFKA_LISTENERS": f"PLAINTEXT://:9092,CONTROLLER://:9093,{protocol}://:9094",
        "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://localhost:9092,{protocol}://kafka:9094",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": f"CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,{protocol}:{protocol}",
    }


def test_three_nodes(network):
    def start(node: int):
        env = {
            "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
            "KAFKA_NODE_ID": str(node),
            "KAFKA_PROCESS_ROLES": "broker,controller",
            "KAFKA_LISTENERS": "PLAINTEXT://:19092,CONTROLLER://:9093",
            "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://kafka-{node}:19092",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093",
            "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "3",
            **NO_DELAY,
        }
        return network.run(f"kafka-{node}", env)

    nodes = [start(node) for node in (1, 2, 3)]
    client = network.client()
    client.exec("cub kafka-ready -b kafka-1:19092 3 30")
    client.exec("kafka-topics --bootstrap-server kafka-1:19092 --create --topic orders --partitions 1 --replication-factor 3")
    produce(client, "kafka-2:19092")
    consume(client, "kafka-3:19092")
    assert "ReplicationFactor: 3" in client.exec("kafka-topics --bootstrap-server kafka-1:19092 --describe --topic __consumer_offsets")
    assert "4L6g3nShT-eMCtK--X86sw" in client.exec("kafka-cluster cluster-id --bootstrap-server kafka-3:19092")
    nodes[0].stop()


def test_nothing_set(network):
    kafka = network.run().wait_for_line()
    round_trip(kafka, "localhost:9092")
    kafka.exec(["ottla", "health"])
    assert kafka.exec("id -u; cat /proc/1/comm").split() == ["65532", "ottla"]
    kafka.stop()


def test_inside_and_outside(network):
    env = {
        **ONE_NODE,
        "KAFKA_LISTENERS": "CONTROLLER://localhost:9091,HOST://0.0.0.0:9092,DOCKER://0.0.0.0:9093",
        "KAFKA_ADVERTISED_LISTENERS": "HOST://localhost:9092,DOCKER://kafka:9093",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,DOCKER:PLAINTEXT,HOST:PLAINTEXT",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9091",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "DOCKER",
    }
    del env["KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"]
    kafka = network.run(env=env).wait_for_line()
    client = network.client()
    produce(client, "kafka:9093")
    consume(kafka, "localhost:9092")
    # The console asks nobody who he is.
    client.refusal("nc -z kafka 8080")


def test_console_beside_kafkas_settings(network):
    env = {**ONE_NODE, "OTTLA_HTTP_LISTENERS": "http://:8080", "OTTLA_HTTP_ALLOW_ANONYMOUS": "true"}
    network.run(env=env).wait_for_line()
    network.client().exec("ottla health --url http://kafka:8080 && wget -q -O - http://kafka:8080/readyz")


def test_with_zookeeper_and_created_topics(network):
    network.run(env={**WITH_ZOOKEEPER, "KAFKA_CREATE_TOPICS": "orders:3:1,prices:1:1:compact"}).wait_for_line("[KafkaServer id=1] started")
    client = network.client()
    describe = "kafka-topics.sh --bootstrap-server kafka:9092 --describe --topic "
    assert "PartitionCount: 3" in client.exec(describe + "orders")
    assert "cleanup.policy=compact" in client.exec(describe + "prices")
    round_trip(client, "kafka:9092")


def test_brokers_that_share_a_zookeeper_are_refused(network):
    env = {**WITH_ZOOKEEPER, "KAFKA_BROKER_ID": "2", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "3"}
    status, said = network.run(env=env).wait_for_end()
    assert status != 0 and "KAFKA_CONTROLLER_QUORUM_VOTERS" in said, said


def test_sasl_by_jaas_file(network):
    env = {
        **with_outside_listener("SASL_PLAINTEXT"),
        "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
        "KAFKA_OPTS": "-Djava.security.auth.login.config=/etc/kafka/kafka_server_jaas.conf",
    }
    jaas = f'KafkaServer {{\n  {PLAIN} required\n  user_ada="ada-secret";\n}};\n'
    network.run(env=env, files={"/etc/kafka/kafka_server_jaas.conf": jaas}).wait_for_line()
    client = network.client({"/tmp/ada": sign_in("ada", "ada-secret"), "/tmp/wrong": sign_in("ada", "guessed")})
    client.exec("cub kafka-ready -b kafka:9094 -c /tmp/ada 1 20")
    round_trip(client, "kafka:9094", "/tmp/ada")
    assert "uthentication" in client.refusal("kafka-topics --bootstrap-server kafka:9094 --command-config /tmp/wrong --list")


def test_tls_by_names_of_secrets(network):
    store, trusted = certificate("kafka")
    env = {
        **with_outside_listener("SSL"),
        "KAFKA_SSL_KEYSTORE_FILENAME": "kafka.keystore.p12",
        "KAFKA_SSL_KEYSTORE_TYPE": "PKCS12",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": "keystore_creds",
        "KAFKA_SSL_KEY_CREDENTIALS": "keystore_creds",
    }
    files = {"/etc/kafka/secrets/kafka.keystore.p12": store, "/etc/kafka/secrets/keystore_creds": STORE_PASSWORD + "\n"}
    network.run(env=env, files=files).wait_for_line()
    round_trip(network.client({"/tmp/trusted.pem": trusted, "/tmp/tls": "security.protocol=SSL\n" + TRUST}), "kafka:9094", "/tmp/tls")


def test_bitnamis_users(network):
    env = {
        **BITNAMI,
        "KAFKA_CFG_LISTENERS": "INTERNAL://:9092,CONTROLLER://:9093,CLIENT://:9094",
        "KAFKA_CFG_ADVERTISED_LISTENERS": "INTERNAL://localhost:9092,CLIENT://kafka:9094",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT",
        "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "INTERNAL",
        "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "KAFKA_CLIENT_LISTENER_NAME": "CLIENT",
        "KAFKA_CLIENT_USERS": "ada,bob",
        "KAFKA_CLIENT_PASSWORDS_FILE": "/run/secrets/passwords",
        "KAFKA_INTER_BROKER_USER": "broker",
        "KAFKA_INTER_BROKER_PASSWORD": "broker-secret",
    }
    network.run(env=env, files={"/run/secrets/passwords": "ada-secret,bob-secret\n"}).wait_for_line()
    logins = {"ada": sign_in("ada", "ada-secret"), "bob": sign_in("bob", "bob-secret", "SCRAM-SHA-256"), "wrong": sign_in("bob", "ada-secret")}
    client = network.client({f"/tmp/{name}": login for name, login in logins.items()})
    produce(client, "kafka:9094", "/tmp/ada")
    consume(client, "kafka:9094", "/tmp/bob")
    assert "uthentication" in client.refusal("kafka-topics.sh --bootstrap-server kafka:9094 --command-config /tmp/wrong --list")


def test_mounted_server_properties(network):
    files = {"/mnt/shared/config/server.properties": "advertised.listeners=PLAINTEXT://kafka:9099\nnum.partitions=4\nmessage.max.bytes=5000\n"}
    network.run(env={"KAFKA_NUM_PARTITIONS": "2"}, files=files).wait_for_line()
    settings = network.client().exec("kafka-configs --bootstrap-server kafka:9099 --describe --all --entity-type brokers --entity-name 1")
    assert " num.partitions=2 " in settings and " message.max.bytes=5000 " in settings, settings


def survives_in_volume(network, env: dict, path: str, user: str | None = None):
    first = network.run(env=env, volumes={path: "data"}, user=user).wait_for_line()
    produce(first, "localhost:9092")
    first.stop()
    second = network.run(env=env, volumes={path: "data"}, user=user).wait_for_line()
    consume(second, "localhost:9092")
    return second


def test_confluents_volume(network):
    survives_in_volume(network, ONE_NODE, "/var/lib/kafka/data")


def test_bitnamis_volume_and_user(network):
    kafka = survives_in_volume(network, BITNAMI, "/bitnami", user="1001")
    assert "local-tests-2026" in kafka.exec("/opt/bitnami/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092")


def test_bitnamis_first_scripts(network):
    script = "(cub kafka-ready -b localhost:9092 1 30 && kafka-topics.sh --bootstrap-server localhost:9092 --create --topic first) &\n"
    started = {"env": BITNAMI, "volumes": {"/bitnami/kafka": "data"}, "files": {"/docker-entrypoint-initdb.d/topics.sh": script}}
    network.run(**started).wait_for_line("Created topic first").stop()
    assert "topics.sh" not in network.run(**started).wait_for_line().logs()[0]


def test_unwritable_volume(network):
    # The image has no such folder, so the volume is root's.
    status, said = network.run(env={**ONE_NODE, "KAFKA_LOG_DIRS": "/data"}, volumes={"/data": "data"}).wait_for_end()
    assert status != 0 and "chown" in said and "65532" in said, said


def test_kafkas_data_is_taken_over(network):
    volumes = {"/var/lib/kafka/data": "data"}
    archive = (Path(__file__).parent.parent / "takeover" / "kafka-3.9.tar.gz").read_bytes()
    writer = network.run("writer", command=["sleep", "infinity"], volumes=volumes, files={"/tmp/kafka.tar.gz": archive}, user="1000")
    writer.exec("cd /tmp && tar -xzf kafka.tar.gz && cp -r disk1/. /var/lib/kafka/data")
    kafka = network.run(env=ONE_NODE, volumes=volumes, user="1000").wait_for_line()
    assert "orders:2:50" in kafka.exec("kafka-get-offsets --bootstrap-server localhost:9092 --topic orders")
    assert "Deleted Kafka's files" in kafka.exec("ottla takeover --finish --kafka-environment")


def test_projects_compose_file(network):
    def start(node: int):
        env = {
            "OTTLA_NODE_ID": str(node),
            "OTTLA_BOOTSTRAP_SERVER": "ottla-1:19092,ottla-2:19092,ottla-3:19092",
            "OTTLA_ADVERTISED_LISTENERS": f"INTERNAL://ottla-{node}:19092,EXTERNAL://localhost:{9091 + node}",
            # As Kubernetes sets it beside a service called kafka.
            "KAFKA_PORT": "tcp://10.0.0.1:9092",
        }
        return network.run(f"ottla-{node}", env, volumes={"/var/lib/ottla": f"ottla-{node}"})

    nodes = [start(node) for node in (1, 2, 3)]
    for node in nodes:
        wait_until(f"{node.name} to be healthy", lambda: node.attempt(["ottla", "health"]).returncode == 0)
    nodes[0].exec("ottla topics --create --topic orders --replication-factor 3")
    # The image's file is complete for the first node.
    nodes[0].stop()
    network.run("ottla-1", volumes={"/var/lib/ottla": "ottla-1"}).exec("cub kafka-ready -b localhost:19092 3 30")


def test_three_closed_nodes_start_as_installing_md_and_its_compose_file_say(network):
    project = Path(__file__).resolve().parents[2]
    section = (project / "docs/installing.md").read_text().partition("## A secured three-node cluster")[2]
    making, creating = map(textwrap.dedent, re.findall(r"(?:^    .*\n)+", section, re.MULTILINE)[:2])
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["sh", "-ec", making], cwd=folder, check=True, capture_output=True)
        files = {f"/etc/ottla/secrets/{file.name}": file.read_bytes() for file in Path(folder, "secrets").iterdir()}
        files["/home/appuser/admin.properties"] = Path(folder, "admin.properties").read_text().replace(folder, "/etc/ottla")
    files["/etc/ottla/server.properties"] = (project / "deploy/closed/server.properties").read_bytes()
    shared, *services = re.split(r"^    hostname: ", (project / "deploy/closed/compose.yml").read_text(), flags=re.MULTILINE)
    nodes = [network.run(it.split()[0], dict(re.findall(r"(OTTLA_\w+): (.*)", shared + it)), files=files) for it in services]
    wait_until("three nodes to be ready", lambda: all(node.attempt("ottla health").returncode == 0 for node in nodes))
    nodes[0].exec(creating)
    assert "ReplicationFactor: 3" in nodes[1].exec("ottla topics --describe --command-config admin.properties")
    nodes[2].exec("ottla health --security --command-config admin.properties")
