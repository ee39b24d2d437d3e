"""The image's commands: health checks and tools as people type them, the entry point, the start scripts."""

import re

from container import wait_until
from environment_tests import ONE_NODE

HEALTH_CHECKS = [
    "kafka-topics --bootstrap-server localhost:9092 --list",
    "kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --list",
    "/opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092",
    "./opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092",
    "/opt/bitnami/kafka/bin/kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status",
    "/bin/kafka-consumer-groups --bootstrap-server localhost:9092 --list",
    "nc -z localhost 9092",
    "bash -c 'printf \"\" > /dev/tcp/127.0.0.1/9092'",
    "timeout 5 sh -c '</dev/tcp/localhost/9092'",
    "netstat -ltn | grep -P ':9092\\s'",
    "cub kafka-ready -b localhost:9092 1 5",
    "ub kafka-ready 1 5 --bootstrap-servers=localhost:9092",
    "dub wait localhost 9092 5",
    "ottla health",
]


def test_health_checks(network):
    kafka = network.run(env=ONE_NODE).wait_for_line()
    for check in HEALTH_CHECKS:
        kafka.exec(check)
    # The broker collects no orphans, so each would stay for ever.
    assert "Z" not in kafka.exec("cut -d ' ' -f 3 /proc/[0-9]*/stat").split()
    assert "1 of 2 brokers" in kafka.refusal("cub kafka-ready -b localhost:9092 2 2")


def test_every_tool_has_every_name(network):
    client = network.client()
    tools = client.exec("cd /opt/kafka/bin && ls").split()
    assert {"kafka-topics.sh", "kafka-storage.sh", "kafka-server-start.sh", "zookeeper-server-start.sh"} <= set(tools)
    for tool in tools:
        client.exec(f"test -x /usr/bin/{tool.removesuffix('.sh')} && test -x /opt/bitnami/kafka/bin/{tool} && which {tool}")
    for tool in client.exec("find /opt/kafka/bin -type l | while read -r it; do ! readlink $it | grep -q kafka-tool || echo $it; done").split():
        client.exec([tool, "--help"])
    assert "--time" in client.exec("kafka-run-class kafka.tools.GetOffsetShell --help")


def test_scripts_refuse_bad_input(network):
    client = network.client({"/tmp/zookeeper.properties": "clientPort=21a1\n"})
    for command, said in [
        ("cub kafka-ready -b localhost:9092 1 1", "0 of 1 brokers answer at localhost:9092"),
        ("cub kafka-ready -b localhost:9092 one 1", "BROKERS is 'one'"),
        ("cub kafka-ready -b localhost:9092 1", "the seconds to wait"),
        ("cub kafka-ready 1 1 -b", "-b needs a value"),
        ("cub kafka-ready -z localhost:2181 1 1", "name a broker with -b"),
        ("cub zk-ready localhost/kafka 0", "nothing listens at localhost:2181"),
        ("dub ensure KAFKA_NODE_ID", "KAFKA_NODE_ID is not set"),
        ("dub ensure PATH && dub path /tmp writable && dub path /etc/passwd writable", "/etc/passwd is not writable"),
        ("dub template a b", "not among the commands"),
        ("zookeeper-server-start /tmp/zookeeper.properties", "'21a1'"),
        ("zookeeper-server-start /tmp/none", "cannot be read"),
        ("kafka-server-start.sh", "no file is named"),
        ("kafka-server-start.sh /tmp/none", "/tmp/none"),
        ("kafka-server-stop.sh", "No kafka server to stop"),
        ("kafka-run-class kafka.tools.Other", "no JVM"),
        # Only what must be is open to the image's user.
        ("test -w /usr/local/bin/ottla || touch /usr/bin/new || touch /opt/kafka/bin/new || echo >> /etc/confluent/docker/run", "denied"),
    ]:
        refusal = client.refusal(command)
        assert said in refusal, f"{command} said: {refusal}"


def test_entry_point(network):
    status, listed = network.run("help", command=["--help"]).wait_for_end()
    commands = re.findall(r"^  ([a-z][a-z-]+)  ", listed, re.M)
    assert status == 0 and {"broker", "topics", "watch"} <= set(commands), listed
    # A program of the same name would run instead of Ottla's command.
    assert network.client().attempt(["which", *commands]).stdout == ""
    for command, status, said in [
        (["topics", "--help"], 0, "--replication-factor"),
        (["topcs"], 1, "'topics'"),
        (["bash", "-c", "echo foreign; exit 7"], 7, "foreign"),
        (["/__cacert_entrypoint.sh", "/opt/bitnami/scripts/kafka/entrypoint.sh", "echo", "passed on"], 0, "passed on"),
    ]:
        ended = network.run("once", command=command).wait_for_end()
        assert ended[0] == status and said in ended[1], f"{command}: {ended}"


OWN_FILE = """process.roles=broker,controller
node.id=7
controller.quorum.voters=7@localhost:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://localhost:9192,CONTROLLER://localhost:9093
log.dirs=/var/lib/ottla
"""


def test_ottlas_own_file(network):
    for name, path, command in [
        ("named", "/own.properties", ["broker", "--config", "own.properties"]),
        ("replaced", "/etc/ottla/server.properties", []),
    ]:
        # Kafka's environment is not read.
        node = network.run(name, {"KAFKA_NODE_ID": "1"}, command=command, files={path: OWN_FILE})
        node.exec("cub kafka-ready -b localhost:9192 1 30")
        assert "(id: 7 " in node.exec("ottla broker-api-versions --bootstrap-server localhost:9192")
        assert command or "does not read KAFKA_NODE_ID;" in node.logs()[1]
        node.stop()


def test_start_scripts(network):
    for number, script in enumerate(["/etc/kafka/docker/run", "/etc/confluent/docker/run", "/run.sh", "start-kafka.sh"]):
        network.run(f"kafka-{number}", ONE_NODE, command=[script]).wait_for_line().stop()


def test_kafkas_quickstart(network):
    shell = network.client()
    cluster_id = shell.exec("kafka-storage.sh random-uuid").strip()
    shell.exec(f"cd /opt/kafka && bin/kafka-storage.sh format --standalone -t {cluster_id} -c config/server.properties")
    assert cluster_id in shell.exec("kafka-storage.sh info -c /opt/kafka/config/server.properties")
    shell.exec("cd /opt/kafka && bin/kafka-server-start.sh -daemon config/server.properties --override num.partitions=5")
    shell.exec("cub kafka-ready -b localhost:9092 1 30 && kafka-topics.sh --bootstrap-server localhost:9092 --create --topic orders")
    assert "PartitionCount: 5" in shell.exec("kafka-topics.sh --bootstrap-server localhost:9092 --describe --topic orders")
    assert cluster_id in shell.exec("kafka-cluster.sh cluster-id --bootstrap-server localhost:9092")
    shell.exec("kafka-server-stop.sh")
    wait_until("the broker to stop", lambda: shell.attempt("nc -z localhost 9092").returncode != 0)


def test_size(network):
    client = network.client()
    listed = client.exec("find / -xdev -type f ! -path /usr/local/bin/ottla -exec stat -c %s {} +; true")
    megabytes = sum(map(int, listed.split())) / 1e6
    # The image may have 70 MB, and a release's binary has up to 45.
    assert 5 < megabytes < 25, f"beside the binary, the image has {megabytes} MB"
