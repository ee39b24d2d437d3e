"""All controllers are killed, and clients go on. The controllers know nothing of the brokers' secured listener."""

import contextlib

from confluent_kafka import Consumer, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, NewTopic
from launcher import addresses, ottla, running, scratch, separate_cluster, start
from secured import Authority, secure_listeners
from waiting import PATIENCE_S, until
from whole_topics import (
    client_settings,
    create,
    read_committed,
    send,
    wait_for_whole_isrs,
)

PARTITIONS = range(3)
PRODUCERS = [{"acks": 0}, {"acks": 1}, {"acks": "all"}, {"enable.idempotence": True}, {"transactional.id": "a"}]
SETTINGS = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "group.share.min.heartbeat.interval.ms": 500,
    "group.share.heartbeat.interval.ms": 500,
}


def contents(messages: list) -> list:
    assert not any(it.error() for it in messages), [it.error() for it in messages]
    return sorted((it.partition(), it.value().decode()) for it in messages)


def expect(poll, records: list) -> None:
    messages = []
    until(f"the records {records}", lambda: len(messages) >= len(records), lambda: messages.extend(poll()))
    assert contents(messages) == sorted(records), contents(messages)


def exchange(phase: str) -> list:
    """All clients are new. So the groups get just this phase's records only if their last commits hold."""
    # They stay open: with acks=0, records may still be on their way.
    producers, records = [Producer(settings | own) for own in PRODUCERS], []
    for producer, own in zip(producers, PRODUCERS, strict=True):
        if "transactional.id" in own:
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
        records += contents(send(producer, "t", PARTITIONS, f"{phase} {own}"))
        if "transactional.id" in own:
            producer.commit_transaction(PATIENCE_S)
    with contextlib.closing(Consumer(settings | {"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False})) as member:
        member.subscribe(["t"])
        expect(lambda: member.consume(100, 0.05), records)
        assert not any(it.error for it in member.commit(asynchronous=False))
    with ShareConsumer(settings | {"group.id": "queue"}) as worker:
        worker.subscribe(["t"])
        expect(lambda: worker.poll(0.05), records)
        assert not any(worker.commit_sync(PATIENCE_S).values())
    return records


def fetch_producer_ids() -> None:
    """A new topic ends a broker's block of ids, and the next is prefetched only later. Each broker coordinates one of these."""
    for name in "xyz":
        Producer(settings | {"transactional.id": name}).init_transactions(PATIENCE_S)


def creation_is_refused() -> None:
    admin = AdminClient(settings)
    refusal = admin.create_topics([NewTopic("refused", 1, 3)], operation_timeout=30)["refused"].exception(PATIENCE_S)
    assert "needs a controller" in str(refusal), refusal


def count_without_controller() -> int:
    return sum("serves without a controller" in node.readiness() for node in brokers)


with scratch() as work:
    controllers, brokers = separate_cluster(work, ["127.0.0.1"] * 6, SETTINGS)
    authority, settings = Authority(work, "authority"), client_settings(brokers)
    for node in brokers:
        secure_listeners(node, authority, {"CONTROLLER": "PLAINTEXT", "INTERNAL": "SASL_SSL"})
    with running(controllers + brokers):
        ottla("configs", "--bootstrap-server", addresses(brokers), "--alter", "--group", "queue", "--add-config", "share.auto.offset.reset=earliest")
        create(brokers, "t", 3)
        written = exchange("before")
        fetch_producer_ids()

        for node in controllers:
            node.kill()
        until("all brokers to report the outage", lambda: count_without_controller() == len(brokers))
        written += exchange("during")
        creation_is_refused()

        start(*controllers)
        until("all brokers to have a controller", lambda: count_without_controller() == 0)
        wait_for_whole_isrs(brokers)
        written += exchange("after")
        assert contents(read_committed(brokers, "t")) == sorted(written)
