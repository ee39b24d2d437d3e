"""The chart's clusters at work; run.sh starts these tests."""

import base64
import itertools
import re
import ssl
import sys
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from named_tests import run_tests, tests_of
from release import DOMAIN, NAMESPACE, Release, kubernetes
from waiting import until

PARTITIONS = 6
PASSWORDS = "ottla-user-passwords"
# What must survive a shell, a properties file, a login module and a list of users.
AWKWARD = """a "b\\' $(c) ]=;d"""


def signed_in(mechanism: str, user: str, password: str) -> dict:
    return {"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password}


@contextmanager
def load(release: Release, client: dict) -> Iterator[None]:
    """Produces without a pause meanwhile. Afterwards every record must be there once, and in its order."""
    release.ottla(f"topics --create --topic orders --partitions {PARTITIONS}")
    client = {**client, "log_level": 0, "reconnect.backoff.max.ms": 500, "broker.address.ttl": 0}
    producer, stopping, results = Producer({**client, "enable.idempotence": True}), threading.Event(), []

    def produce() -> None:
        for number in itertools.count():
            producer.produce("orders", str(number), partition=number % PARTITIONS, on_delivery=lambda error, _: results.append(error))
            producer.poll(0)
            if stopping.wait(0.002):
                return

    producing = threading.Thread(target=produce)
    producing.start()
    try:
        until("the first acknowledgements", lambda: len(results) > 100)
        yield
    finally:
        stopping.set()
        producing.join()
    assert producer.flush(60) == 0 and set(results) == {None}, set(map(str, results))
    consumer, found = Consumer({**client, "group.id": "checker"}), [[] for _ in range(PARTITIONS)]
    consumer.assign([TopicPartition("orders", partition, 0) for partition in range(PARTITIONS)])

    def read() -> None:
        for record in consumer.consume(10_000, 0.1):
            found[record.partition()].append(int(record.value()))

    until(f"{len(results)} records", lambda: sum(map(len, found)) >= len(results), read)
    consumer.close()
    assert found == [list(range(partition, len(results), PARTITIONS)) for partition in range(PARTITIONS)]
    print(f"  {len(results)} records were acknowledged, and read once each")


def scrape(url: str, password: str | None, authority: str | None = None) -> str | int:
    headers = {"Authorization": "Basic " + base64.b64encode(f"prometheus:{password}".encode()).decode()} if password else {}
    try:
        tls = ssl.create_default_context(cadata=authority)
        with urllib.request.urlopen(urllib.request.Request(f"{url}/metrics/jmx", headers=headers), context=tls, timeout=30) as page:
            return page.read().decode()
    except urllib.error.HTTPError as error:
        return error.code


def test_cluster_grows_rolls_to_a_new_version_and_shrinks_under_load(folder: Path) -> None:
    with kubernetes(folder) as release:
        passwords = {"client-passwords": "secret", "inter-broker-password": "first", "controller-password": "second"}
        release.plane.request("POST", f"/api/v1/namespaces/{NAMESPACE}/secrets", {"metadata": {"name": "own"}, "stringData": passwords})
        release.install({"image": {"tag": "released"}, "sasl": {"enabledMechanisms": "PLAIN", "existingSecret": "own"}})
        client = {"bootstrap.servers": f"ottla.{DOMAIN}:9092", "security.protocol": "SASL_PLAINTEXT"}
        with load(release, client | signed_in("PLAIN", "user1", "secret")):
            first = release.pod_ids()
            release.upgrade("broker.replicaCount=1")
            assert first < release.pod_ids(), "growth has restarted pods"
            release.ottla("balance --execute")
            assert re.search(r"Replicas: [\d,]*3", release.ottla("topics --describe --topic orders"))

            first, release.kubelet.most_unready = release.pod_ids(), 0
            notes = release.upgrade("image.tag=today")
            assert not first & release.pod_ids() and release.kubelet.most_unready == 1
            budget = f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets/ottla-broker"
            until("the budget to allow one disruption", lambda: release.plane.request("GET", budget)["status"]["disruptionsAllowed"] == 1)

            assert "ottla brokers --decommission 3" in release.refused_upgrade("broker.replicaCount=0")
            assert "controller.replicaCount is 3 in the cluster" in release.refused_upgrade("controller.replicaCount=5")
            release.follow(notes.partition("To shrink")[2])
            assert not re.search(r"Replicas: [\d,]*3", release.ottla("topics --describe"))
            assert "take it off that list" in release.refused_upgrade("broker.replicaCount=1")


def test_closed_cluster_has_racks_load_balancers_and_renews_its_certificate(folder: Path) -> None:
    with kubernetes(folder) as release:
        balancers = [release.kubelet.balancer(f"ottla-broker-{pod}") for pod in range(3)]
        release.install({
            "controller": {"controllerOnly": True},
            "broker": {"replicaCount": 3},
            "listeners": {name: {"protocol": "SASL_SSL"} for name in ("client", "controller", "interbroker", "external")},
            "sasl": {"controllerMechanism": "PLAIN", "controller": {"password": AWKWARD}, "interbroker": {"password": AWKWARD},
                     "client": {"users": ["ada", "bob"], "passwords": [AWKWARD, "other"]}},
            "tls": {"autoGenerated": {"customAltNames": balancers}},
            "brokerRackAwareness": {"enabled": True},
            "externalAccess": {"enabled": True, "broker": {"service": {"ports": {"external": 9095}}}},
        })
        brokers = release.ottla("brokers --list", pod="ottla-controller-0")
        assert all(re.search(rf"^10{pod}\s.*zone-{pod}", brokers, re.MULTILINE) for pod in range(3)), brokers
        authority = release.secret("ottla-tls", "ca.crt")
        outside = {"bootstrap.servers": f"{balancers[0]}:9095", "security.protocol": "SASL_SSL", "ssl.ca.pem": authority}
        listed = Producer(outside | signed_in("PLAIN", "ada", AWKWARD)).list_topics(timeout=30)
        assert sorted(broker.host for broker in listed.brokers.values()) == balancers
        with load(release, outside | signed_in("SCRAM-SHA-256", "ada", AWKWARD)):
            first, controller = release.pod_ids(), release.kubelet.pods["ottla-controller-0"].address
            release.upgrade(f"tls.autoGenerated.customAltNames={{{','.join([*balancers, controller])}}}")

            def page_with_new_certificate() -> str | int | None:
                try:
                    return scrape(f"https://{controller}:8080", release.secret(PASSWORDS, "prometheus-password"), authority)
                except urllib.error.URLError:
                    return None

            page = until("the new certificate", page_with_new_certificate).replace("{}", "")
            assert "\nkafka_controller_kafkacontroller_activebrokercount 3" in page and "\nkafka_server_replicamanager_leadercount" not in page
            assert first == release.pod_ids()


def test_default_cluster_asks_clients_and_prometheus_for_passwords_that_upgrades_keep(folder: Path) -> None:
    with kubernetes(folder) as release:
        release.install({})
        user, prometheus = release.secret(PASSWORDS, "client-passwords"), release.secret(PASSWORDS, "prometheus-password")
        assert "must stay as it is" in release.refused_upgrade("sasl.interbroker.password=new")
        client = {"bootstrap.servers": f"ottla.{DOMAIN}:9092", "security.protocol": "SASL_PLAINTEXT"}
        with load(release, client | signed_in("SCRAM-SHA-512", "user1", user)):
            release.upgrade("sasl.client.users={ada,user1}")
        assert release.secret(PASSWORDS, "client-passwords").split(",")[1] == user
        release.kubelet.pods["ottla-broker-0"].fails_probes = True
        brokers = f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/ottla-broker"
        until("a pod that is not ready", lambda: release.plane.request("GET", brokers)["status"]["readyReplicas"] == 2)
        assert "only 2 of the 3 pods" in release.refused_upgrade("image.tag=released")
        url = f"http://ottla-http.{DOMAIN}:8080"
        assert scrape(url, None) == 401
        assert "kafka_server_kafkaserver_brokerstate 3" in scrape(url, prometheus).replace("{}", "")


def test_no_broker_is_evicted_or_upgraded_while_no_controller_is_ready(folder: Path) -> None:
    with kubernetes(folder) as release:
        def budget() -> tuple[int, int]:
            status = release.plane.request("GET", f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets/ottla-broker")["status"]
            return status["currentHealthy"], status["disruptionsAllowed"]

        release.install({"controller": {"controllerOnly": True}, "broker": {"replicaCount": 3}})
        until("the budget to allow one disruption", lambda: budget() == (6, 1))
        for pod in range(3):
            release.kubelet.pods[f"ottla-controller-{pod}"].fails_probes = True
        until("the budget to allow none", lambda: budget() == (3, 0))
        controllers = f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/ottla-controller"
        until("no ready controller", lambda: not release.plane.request("GET", controllers)["status"].get("readyReplicas"))
        assert "only 0 of the 3 pods of ottla-controller" in release.refused_upgrade("image.tag=released")


def test_clients_and_nodes_sign_in_with_certificates(folder: Path) -> None:
    with kubernetes(folder) as release:
        listeners = {name: {"protocol": "SSL"} for name in ("client", "controller", "interbroker")}
        release.install({"listeners": listeners, "acl": {"superUsers": ["User:CN=ottla"], "allowEveryoneIfNoAclFound": False}})
        files = {"ssl.ca.pem": "ca.crt", "ssl.certificate.pem": "tls.crt", "ssl.key.pem": "tls.key"}
        client = {"bootstrap.servers": f"ottla.{DOMAIN}:9092", "security.protocol": "SSL"}
        with load(release, client | {setting: release.secret("ottla-tls", key) for setting, key in files.items()}):
            pass


def test_trial_is_one_open_node_without_a_volume(folder: Path) -> None:
    with kubernetes(folder) as release:
        listeners = {name: {"protocol": "PLAINTEXT"} for name in ("client", "controller", "interbroker")}
        notes = release.install({"trial": True, "listeners": listeners, "controller": {"replicaCount": 1, "persistence": {"enabled": False}}})
        assert "This is a trial" in notes
        with load(release, {"bootstrap.servers": f"ottla.{DOMAIN}:9092"}):
            assert "ottla_node_ready" in scrape(f"http://ottla-http.{DOMAIN}:8080", None)


run_tests(tests_of(sys.modules[__name__]), sys.argv[1:])
