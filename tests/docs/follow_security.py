"""docs/security.md, and what docs/metrics.md says about ACLs."""

import base64
import re

from machines import TRIO, Machines, follow
from page import Page
from waiting import until

PAGE, METRICS = Page("security.md"), Page("metrics.md")
SECURED_NODE = PAGE.block("process.roles=")
CLIENT = PAGE.block("security.protocol=SASL_SSL\nssl.truststore")
REFUSED = "AUTHORIZATION_FAILED"


def make_certificates(here: Machines) -> None:
    here.run(PAGE.block("openssl req -x509 -newkey"))
    (here.work / "node.properties").write_text(CLIENT)


def write_client_file(here: Machines, user: str) -> None:
    (here.work / f"{user}.properties").write_text(CLIENT.replace('"node', f'"{user}'))


def make_users(here: Machines, *users: str) -> None:
    for user in users:
        here.run(PAGE.line("ottla configs --command-config node.properties").replace("admin", user))
        write_client_file(here, user)


def produce(user: str, topic: str = "orders") -> str:
    return f"echo by-{user} | ottla console-producer --topic {topic} --command-config {user}.properties"


def consume(user: str) -> str:
    return f"ottla console-consumer --topic orders --group billing --from-beginning --max-messages 1 --command-config {user}.properties"


def basic_authentication(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def secured_node(here: Machines) -> None:
    make_certificates(here)
    here.configure(1, SECURED_NODE)
    here.configure(1, PAGE.line("ottla.http.listeners=https"))
    here.configure(1, PAGE.block("delegation.token.secret.key="))
    here.start(1)
    here.tool_options = " --command-config node.properties"
    here.await_health(1)
    make_users(here, "admin", "ada", "bob")
    here.tool_options = " --command-config admin.properties"
    here.run(PAGE.line("ottla health --security"), "No security problems found")
    here.run("ottla topics --create --topic orders")


def acls(here: Machines) -> None:
    here.run(produce("ada"), REFUSED, code=1)
    here.run(PAGE.line("ottla acls --add --allow-principal User:ada --producer"))
    here.run(PAGE.line("ottla acls --add --allow-principal User:bob --consumer"))
    here.run(PAGE.line("ottla acls --explain"), "may not Write", code=1)
    here.run(PAGE.line("ottla acls --add --deny-principal"))
    here.run_until(produce("ada"))
    here.run(consume("bob"), "by-ada")
    here.run(produce("bob"), REFUSED, code=1)
    here.run("ottla acls --explain --principal User:ada --operation Write --topic orders --host 10.20.0.1", code=1)
    here.run_until(PAGE.line("ottla timeline"), "User:bob")
    here.run(PAGE.line("ottla configs --alter --user ada"))
    here.run_until("ottla configs --describe --user ada", "producer_byte_rate=1048576")


def audit_log(here: Machines) -> None:
    here.run_until(PAGE.line("ottla audit --resource"), 'create Topic "orders" by CreateTopics')
    here.run(PAGE.line("ottla audit --json"), '"class_uid":6003')
    as_bob = "ottla audit --result denied --command-config bob.properties"
    here.run(as_bob, "requires the permission Read on the topic __ottla_audit", code=1)
    here.run(PAGE.line("ottla acls --add --allow-principal User:bob --operation Read --topic __ottla_audit"))
    here.run_until(as_bob, "User:ada from 127.0.0.1")
    here.run("ottla topics --delete --topic __ottla_audit", "cannot be deleted", code=1)


def console_for_a_team(here: Machines) -> None:
    def topics() -> str:
        return here.get(1, "/api/v1/topics", basic_authentication("ada", "ada-secret"))[1]

    here.run("ottla topics --create --topic shop.carts")
    assert "orders" in topics() and "shop.carts" not in topics()
    here.run(PAGE.line("ottla acls --add --allow-principal User:ada --operation All"))
    until("the team's topic", lambda: "shop.carts" in topics())


def delegation_tokens(here: Machines) -> None:
    table = here.run(PAGE.line("ottla delegation-tokens --create")).split("TOKENID")[1].splitlines()
    token, hmac = next(row for row in table[1:] if row.strip()).split()[:2]
    login = PAGE.block("tokenauth").replace("TOKENID", token).replace("HMAC", hmac)
    (here.work / "token.properties").write_text(f"{CLIENT}\n{login}")
    here.run_until(produce("token"))
    here.run(f"ottla delegation-tokens {PAGE.line('--renew')} --hmac {hmac} --command-config bob.properties")
    here.run(f"ottla delegation-tokens {PAGE.line('--expire')} --hmac {hmac} --command-config bob.properties")
    here.run_until(produce("token"), code=1)


def scraping(here: Machines) -> None:
    user, password = re.search(r"username: (\S+), password: (\S+) ", METRICS.text).groups()
    credentials = basic_authentication(user, password)
    assert here.get(1, "/metrics")[0] == 401 and here.get(1, "/readyz")[0] == 200
    here.run(METRICS.line("ottla configs"))
    until("a user without the permission to be refused", lambda: here.get(1, "/metrics", credentials)[0] == 403)
    here.run(METRICS.line("ottla acls"))
    until("the metrics", lambda: "ottla_node_ready 1" in here.get(1, "/metrics", credentials)[1])
    here.run(METRICS.line("ottla mirror status"), "Nothing is mirrored")
    here.run(METRICS.line("ottla remote --describe"), "no topic is tiered")


def plain(here: Machines) -> None:
    here.configure(1, "sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN")
    here.restart_one_by_one(PAGE.block("PlainLoginModule"))
    client = (here.work / "ada.properties").read_text().replace("SCRAM-SHA-512", "PLAIN")
    (here.work / "plain.properties").write_text(client.replace("scram.ScramLoginModule", "plain.PlainLoginModule"))
    here.run(produce("plain"))


def jaas_file(here: Machines) -> None:
    settings, _, login = CLIENT.partition("sasl.jaas.config=")
    (here.work / "client.properties").write_text(settings)
    (here.work / "client.jaas").write_text("KafkaClient {\n" + login.replace("\\\n", "\n") + "\n};\n")
    here.run(PAGE.line("KAFKA_OPTS=-Djava.security.auth.login.config=client.jaas"), "orders")


def client_certificates(here: Machines) -> None:
    """The page's second command makes ada's certificate, too."""
    command = PAGE.line("openssl req -x509 -CA").replace("/O=Shop/CN=node-1", PAGE.line("/O=Shop/CN=ada"))
    here.run(command.replace("node.", "ada.") + " && cat ada.key ada.crt > ada.pem")
    here.restart_one_by_one("\n".join([
        f"listeners={here.settings[1]['listeners']},SSL://localhost:9094",
        f"listener.security.protocol.map={here.settings[1]['listener.security.protocol.map']},SSL:SSL",
        PAGE.line("listener.name.ssl.ssl.client.auth"),
        f"ssl.principal.mapping.rules={PAGE.line('RULE:')}",
    ]))
    client = "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=authority.pem\n"
    (here.work / "certified.properties").write_text(client + "ssl.keystore.type=PEM\nssl.keystore.location=ada.pem\n")
    here.client_port = 9094
    here.run(produce("certified"))


def securing_a_running_cluster(here: Machines) -> None:
    """tests/clients/with_closing_cluster.py shows that a producer continues meanwhile."""
    here.start_trio()
    for topic in ("orders", "other"):
        here.run(f"ottla topics --create --topic {topic} --replication-factor 3")
    make_certificates(here)
    stores_and_login = "\n".join(line for line in SECURED_NODE.splitlines() if line.startswith(("ssl.", "sasl.", " ")))
    here.restart_one_by_one(PAGE.block("listeners=PLAINTEXT://node-1") + "\n" + stores_and_login)
    here.client_port, here.tool_options = 9094, " --command-config admin.properties"
    make_users(here, "admin", "ada", "bob")
    here.run_until(produce("bob"))
    here.restart_one_by_one(PAGE.block("inter.broker.listener.name=SECURED"))
    here.restart_one_by_one(PAGE.block("listeners=SECURED://node-1"))
    here.run(produce("bob"))

    # What the page warns of.
    for_ada = PAGE.line("ottla acls --add --allow-principal User:ada --producer")
    here.run(for_ada)
    here.run_until(produce("bob"), REFUSED, code=1)
    here.run(produce("bob", "other"))

    here.run(PAGE.line("ottla acls --add --allow-principal 'User:*'"))
    here.run_until(produce("bob"))
    here.run(PAGE.line("ottla acls --add --allow-principal User:bob --consumer"))
    here.run(PAGE.line("ottla acls --remove"))
    here.restart_one_by_one(PAGE.line("allow.everyone.if.no.acl.found"))
    here.run(produce("ada"))
    here.run(consume("bob"), "by-bob")
    here.run(produce("bob", "other"), REFUSED, code=1)
    here.run(PAGE.line("ottla health --security"), "No security problems found")


def rotating_the_inter_broker_password(here: Machines) -> None:
    logged_before = {node: len((here.folder(node) / "log").read_text()) for node in TRIO}
    for command in PAGE.block("--user node-b").splitlines():
        here.run(command)
    here.restart_one_by_one(PAGE.block("User:node-b"))
    here.restart_one_by_one(PAGE.block('username="node-b"'))
    here.run(PAGE.line("ottla configs --alter --user node --delete-config"))
    here.run(produce("ada"))
    for node, length in logged_before.items():
        refusals = re.findall(r"did not let in .*password.*", (here.folder(node) / "log").read_text()[length:])
        assert not refusals, f"node {node}: {refusals}"
    here.run_until("ottla topics --list --command-config node.properties", code=1)


follow(
    [secured_node, acls, audit_log, console_for_a_team, delegation_tokens, scraping, plain, jaas_file, client_certificates],
    [securing_a_running_cluster, rotating_the_inter_broker_password],
)
PAGE.assert_all_followed(
    # These take an issuer of tokens. The tests of src/net/secure have one.
    "sasl.mechanism=OAUTHBEARER", "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.", "sasl.oauthbearer.",
    # These take Amazon MSK. The tests of src/net/secure have a stand-in.
    "sasl.mechanism=AWS_MSK_IAM", "sasl.jaas.config=software.amazon.",
    # These take a provider. tests/console/single_sign_on_in_a_browser.py has one.
    "ottla.http.oidc.", "ottla.http.host.names=", "ottla acls --add --allow-principal User:ada@example.com",
    # This takes brokers that are no controllers. tests/cluster/outages.rs has them.
    "The change is stored",
    # The text of a link to another page.
    "ottla dlq --group",
)
METRICS.assert_all_followed()
