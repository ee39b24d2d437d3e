"""A node with secured listeners and ACLs, as clients meet it: who gets in and how, what the others
are told, and what those inside may do."""

import asyncio
import contextlib
import functools
import io
import logging
import pathlib
import shutil
import tempfile

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaConnectionError
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import (
    AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AdminClient, NewTopic, ResourcePatternType,
    ResourceType, ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion,
)
from kafka import KafkaProducer
from kafka.errors import KafkaTimeoutError

from free_ports import free_ports
from launcher import Node, cluster, running
from round_trips import (
    VALUES, for_python, with_aiokafka, with_confluent, with_kafka_python, with_kcat,
)
from secured import Authority, Issuer, plain_users
from waiting import PATIENCE_S, all_at_once, until

WORK = pathlib.Path(tempfile.mkdtemp())
AUTHORITY, STRANGER = Authority(WORK, "authority"), Authority(WORK, "stranger")
HOSTS = ["localhost", "127.0.0.1"]
ISSUER = Issuer(WORK / "keys.json", "https://issuer.example", "ottla")
# The first three are in the launcher's order.
USERS, CONTROLLER, HTTP, CERTIFICATES, EXPIRED, ELSEWHERE = free_ports(6)


def node() -> Node:
    listeners = {"USERS": USERS, "CERTIFICATES": CERTIFICATES, "EXPIRED": EXPIRED, "ELSEWHERE": ELSEWHERE,
                 "CONTROLLER": CONTROLLER}
    [one] = cluster(WORK, 1, {
        "inter.broker.listener.name": "USERS",
        "listeners": ",".join(f"{name}://localhost:{port}" for name, port in listeners.items()),
        "listener.security.protocol.map":
            "USERS:SASL_SSL,CERTIFICATES:SSL,EXPIRED:SSL,ELSEWHERE:SSL,CONTROLLER:SASL_SSL",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "plain.sasl.jaas.config": plain_users("root", {user: f"{user}-secret" for user in ("root", "ada", "finn")}),
        **ISSUER.settings(),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": AUTHORITY.issue("node", "CN=node", HOSTS),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": AUTHORITY.path,
        "listener.name.certificates.ssl.client.auth": "required",
        "listener.name.certificates.ssl.principal.mapping.rules": "RULE:^CN=([^,]+),.*$/$1/L",
        "listener.name.expired.ssl.keystore.location": AUTHORITY.issue("expired", "CN=node", HOSTS, days=-1),
        "listener.name.elsewhere.ssl.keystore.location": AUTHORITY.issue("elsewhere", "CN=node", ["elsewhere.example"]),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:root",
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
    }, host="localhost", first_port=USERS)
    return one


# Clients' settings, by librdkafka's names.

def over_tls(port: int, certificate=None, authority: Authority = AUTHORITY) -> dict:
    own = {"ssl.certificate.location": str(certificate), "ssl.key.location": str(certificate)} if certificate else {}
    return {"bootstrap.servers": f"localhost:{port}", "security.protocol": "SSL",
            "ssl.ca.location": str(authority.path), "log_level": 0, **own}


def by_password(user: str, mechanism: str = "PLAIN", password: str = "") -> dict:
    return {**over_tls(USERS), "security.protocol": "SASL_SSL", "sasl.mechanism": mechanism,
            "sasl.username": user, "sasl.password": password or f"{user}-secret"}


def by_token(make_token) -> dict:
    return {**over_tls(USERS), "security.protocol": "SASL_SSL", "sasl.mechanism": "OAUTHBEARER",
            "oauth_cb": lambda _: make_token()}


ROOT = by_password("root")


@functools.cache  # A client that is dropped answers nothing more.
def admin(user: str) -> AdminClient:
    return AdminClient(by_password(user))


def wait_for(futures: dict) -> list:
    return [future.result(PATIENCE_S) for future in futures.values()]


def create_topics(*names: str) -> None:
    wait_for(admin("root").create_topics([NewTopic(name, 1, 1) for name in names], operation_timeout=PATIENCE_S))


def rule(user: str, operation: AclOperation, resource: ResourceType, name: str,
         permission=AclPermissionType.ALLOW) -> AclBinding:
    """About one resource, or about all whose names begin with a name that ends in `-`."""
    pattern = ResourcePatternType.PREFIXED if name.endswith("-") else ResourcePatternType.LITERAL
    return AclBinding(resource, name, pattern, f"User:{user}", "*", operation, permission)


def rules_of(user: str) -> AclBindingFilter:
    return AclBindingFilter(ResourceType.ANY, None, ResourcePatternType.ANY, f"User:{user}", None, AclOperation.ANY,
                            AclPermissionType.ANY)


def make_users() -> None:
    """Those of PLAIN are in the node's configuration; and who signs in may do nothing yet."""
    wait_for(admin("root").alter_user_scram_credentials([
        UserScramCredentialUpsertion("ben", ScramCredentialInfo(mechanism, 4096), b"ben-secret")
        for mechanism in (ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512)
    ]))
    wait_for(admin("root").create_acls([
        rule(user, AclOperation.ALL, resource, f"{user}-")
        for user in ("ada", "ben", "cleo", "dan") for resource in (ResourceType.TOPIC, ResourceType.GROUP)
    ]))


def every_client_authenticates_with_every_mechanism() -> None:
    clients = {"confluent": with_confluent, "kafka-python": with_kafka_python, "aiokafka": with_aiokafka}
    ways = {
        "ada-plain": by_password("ada"),
        "ben-256": by_password("ben", "SCRAM-SHA-256"),
        "ben-512": by_password("ben", "SCRAM-SHA-512"),
        # The subject is CN=Cleo,OU=Tests, from which a rule makes the user's name.
        "cleo-tls": over_tls(CERTIFICATES, AUTHORITY.issue("cleo", "CN=Cleo,OU=Tests")),
    }
    runs = {f"{way}-{client}": (run, ways[way]) for way in ways for client, run in clients.items()}
    if shutil.which("kcat"):
        runs |= {f"{way}-kcat": (with_kcat, ways[way]) for way in ways}
    create_topics(*runs)

    def scenario(topic: str, run, settings: dict) -> None:
        found = run(settings, topic)
        assert found == VALUES, found

    all_at_once([(topic, scenario, topic, *run) for topic, run in runs.items()])


# What clients are refused for; then what librdkafka says, kafka-python and aiokafka; and the node.
REFUSED = [
    (by_password("ada", password="wrong"),
     "Invalid username or password", "Authentication failed", "Authentication failed",
     "the user ada is not known, or the password is wrong"),
    (by_password("eve", "SCRAM-SHA-512"),
     "invalid credentials", "Authentication failed", "Authentication failed",
     "there is no user eve for SCRAM-SHA-512"),
    (over_tls(EXPIRED),
     "certificate verify failed", "certificate has expired", "certificate has expired",
     "has this node's certificate expired?"),
    (over_tls(ELSEWHERE),
     "certificate verify failed", "Hostname mismatch", "Hostname mismatch",
     "for the host to which it connects?"),
    (over_tls(USERS, authority=STRANGER),
     "certificate verify failed", "unable to get local issuer", "unable to get local issuer",
     "does it trust the CA of this node's certificate?"),
    ({"bootstrap.servers": f"localhost:{USERS}", "security.protocol": "PLAINTEXT"},
     "Disconnected", "disconnected", "closed",
     "it speaks no TLS, and this listener does: check its security.protocol"),
    (over_tls(USERS),
     "Disconnected", "disconnected", "closed",
     "it has not authenticated: its first request was Metadata, so check its security.protocol"),
    (over_tls(CERTIFICATES),
     "certificate required", "CERTIFICATE_REQUIRED", "closed",
     "it shows no certificate, and ssl.client.auth asks for one"),
]


# For clients that do not connect again at once: the node logs no more than 20 refusals in 10 s.
PATIENT = {"reconnect.backoff.ms": 3000}


def confluent_connects(settings: dict, has_logged_reason) -> None:
    producer = Producer({**settings, **PATIENT, "log_level": 6}, logger=logging.getLogger("confluent"))
    until("librdkafka to say what is wrong", has_logged_reason, lambda: producer.poll(0.05))


def kafka_python_connects(settings: dict, has_logged_reason) -> None:
    def connect() -> None:
        with contextlib.suppress(KafkaTimeoutError):
            KafkaProducer(**for_python(settings), bootstrap_timeout_ms=500)
            raise AssertionError("it got in")

    until("kafka-python to say what is wrong", has_logged_reason, connect)


def aiokafka_connects(settings: dict, _) -> None:
    async def connect() -> None:
        producer = AIOKafkaProducer(**for_python(settings))
        try:
            await producer.start()
            raise AssertionError("it got in")
        except KafkaConnectionError:
            pass
        finally:
            await producer.stop()

    asyncio.run(asyncio.wait_for(connect(), PATIENCE_S))


def client_logs_why_it_is_refused(logger: str, connect, column: int) -> None:
    """Lets a client fail to authenticate for each reason, and reads what it logs."""
    said = io.StringIO()
    log = logging.getLogger(logger)
    log.addHandler(logging.StreamHandler(said))
    log.setLevel(logging.INFO)
    log.propagate = False
    for case in REFUSED:
        said.seek(0)
        said.truncate()
        connect(case[0], lambda: case[column] in said.getvalue())
        assert case[column] in said.getvalue(), f"not '{case[column]}', but {said.getvalue()}"


def a_wrong_token_is_refused(make_token) -> None:
    said = []
    producer = Producer({**by_token(make_token), **PATIENT, "error_cb": said.append})
    until("a refusal", lambda: said, lambda: producer.poll(0.05))
    assert said[0].code() == KafkaError._AUTHENTICATION, said


def failed_authentication_reports_its_reason(own: Node) -> None:
    forger = Issuer(WORK / "other.json", ISSUER.name, ISSUER.audience)
    tokens = {
        "than `sasl.oauthbearer.expected.audience`": lambda: ISSUER.token("dan", aud="others"),
        "than `sasl.oauthbearer.expected.issuer`": lambda: ISSUER.token("dan", iss="https://other.example"),
        "the token's signature is wrong": lambda: forger.token("dan"),
    }
    all_at_once([
        ("confluent", client_logs_why_it_is_refused, "confluent", confluent_connects, 1),
        *((reason, a_wrong_token_is_refused, make_token) for reason, make_token in tokens.items()),
    ])
    for reason in [case[-1] for case in REFUSED] + list(tokens):
        until(f"the node to log: {reason}", lambda: reason in own.log())
    all_at_once([
        ("kafka-python", client_logs_why_it_is_refused, "kafka", kafka_python_connects, 2),
        ("aiokafka", client_logs_why_it_is_refused, "aiokafka", aiokafka_connects, 3),
    ])


def refusal(call) -> int:
    """The code of the error with which librdkafka answers."""
    try:
        found = call()
    except KafkaException as error:
        return error.args[0].code()
    raise AssertionError(f"it was not refused, but answered {found}")


def first_error(settings: dict, topic: str, group: str) -> int:
    consumer = Consumer({**settings, "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = until(f"an answer to {group}", lambda: consumer.poll(1), lambda: None)
    consumer.close()
    return message.error() and message.error().code()


def send(settings: dict, topic: str) -> int:
    """The code of the error, or 0."""
    codes = []
    producer = Producer(settings)
    producer.produce(topic, b"x", on_delivery=lambda error, _: codes.append(error.code() if error else 0))
    producer.flush(PATIENCE_S)
    return codes[0]


def acls_limit_what_a_user_may_do() -> None:
    root, finn, settings = admin("root"), admin("finn"), by_password("finn")
    create_topics("shown", "hidden")
    assert send(ROOT, "shown") == send(ROOT, "hidden") == 0
    assert finn.list_topics(timeout=PATIENCE_S).topics == {}

    rules = [rule("finn", AclOperation.READ, ResourceType.TOPIC, "shown"),
             rule("finn", AclOperation.READ, ResourceType.GROUP, "finn-")]
    wait_for(root.create_acls(rules))
    found = root.describe_acls(rules_of("finn")).result(PATIENCE_S)
    assert sorted(found) == sorted(rules), found
    assert list(finn.list_topics(timeout=PATIENCE_S).topics) == ["shown"]
    assert first_error(settings, "shown", "finn-readers") is None
    assert first_error(settings, "shown", "others") == KafkaError.GROUP_AUTHORIZATION_FAILED
    assert first_error(settings, "hidden", "finn-readers") == KafkaError.TOPIC_AUTHORIZATION_FAILED
    assert first_error(ROOT, "shown", "roots") is None
    listed = lambda client: {group.group_id for group in client.list_consumer_groups().result(PATIENCE_S).valid}
    assert listed(finn) == {"finn-readers"}
    assert listed(root) >= {"finn-readers", "roots"}

    assert send(settings, "shown") == send(settings, "hidden") == KafkaError.TOPIC_AUTHORIZATION_FAILED
    # Nobody reads its log, which would call the refusal fatal.
    transactional = Producer({**settings, "transactional.id": "t"}, logger=logging.getLogger("unread"))
    code = refusal(lambda: transactional.init_transactions(PATIENCE_S))
    assert code == KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    code = refusal(lambda: wait_for(finn.create_topics([NewTopic("new", 1, 1)])))
    assert code == KafkaError.TOPIC_AUTHORIZATION_FAILED
    code = refusal(lambda: wait_for(finn.create_acls(rules)))
    assert code == KafkaError.CLUSTER_AUTHORIZATION_FAILED

    # A rule that denies outdoes those that allow.
    denied = rule("finn", AclOperation.ALL, ResourceType.TOPIC, "shown", AclPermissionType.DENY)
    wait_for(root.create_acls([denied]))
    assert finn.list_topics(timeout=PATIENCE_S).topics == {}
    (deleted,) = wait_for(root.delete_acls([rules_of("finn")]))
    assert len(deleted) == 3, deleted
    assert root.describe_acls(rules_of("finn")).result(PATIENCE_S) == []
    assert first_error(settings, "shown", "finn-readers") == KafkaError.GROUP_AUTHORIZATION_FAILED


def oauthbearer_token_authenticates() -> None:
    create_topics("dan-tokens")
    found = with_confluent(by_token(lambda: ISSUER.token("dan")), "dan-tokens")
    assert found == VALUES, found


def client_reconnects_with_a_new_token_after_expiry() -> None:
    """The node ends a connection with its token, and librdkafka connects again."""
    create_topics("dan-for-long")
    made, failures = [], []
    producer = Producer(by_token(lambda: made.append(1) or ISSUER.token("dan", lasts_s=2)))

    def produce() -> None:
        producer.produce("dan-for-long", b"x", on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(PATIENCE_S) == 0 and not failures, failures

    until("a third token", lambda: len(made) > 2, produce)
    produce()


try:
    started = node()
    with running([started]):
        make_users()
        all_at_once([
            ("who gets in", every_client_authenticates_with_every_mechanism),
            ("who does not", failed_authentication_reports_its_reason, started),
            ("rights", acls_limit_what_a_user_may_do),
            ("a token", oauthbearer_token_authenticates),
            ("the next token", client_reconnects_with_a_new_token_after_expiry),
        ])
finally:
    shutil.rmtree(WORK)
