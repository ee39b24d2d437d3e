"""One round of the soak's clients. Each name is new, and the process ends without a word to any broker.

    python churn.py BROKERS ROUND

Prints each kind of work that has succeeded.
"""

import contextlib
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, NewTopic
from heartbeats import Coordinator
from waiting import until

BROKERS, ROUND = sys.argv[1], int(sys.argv[2])
CLIENT = {"bootstrap.servers": BROKERS, "log_level": 0}
PATIENCE_S = 20
# A client that is collected would say goodbye.
vanishing = []


def produce(producer, topic, partitions, size=100):
    errors = []
    for partition in range(partitions):
        producer.produce(topic, os.urandom(size), partition=partition, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(PATIENCE_S) == 0 and not any(errors), errors


def topics():
    admin = AdminClient(CLIENT)
    names = [f"topic-{ROUND}-{number}" for number in range(4)]
    tiered = {"remote.storage.enable": "true", "segment.ms": "1", "local.retention.ms": "1"}
    created = admin.create_topics([NewTopic(name, 3, 3, config={} if name != names[0] else tiered) for name in names])
    try:
        for future in created.values():
            future.result(PATIENCE_S)
        producer = Producer(CLIENT)
        for name in names * 2:
            produce(producer, name, 3)
        consumer = Consumer(CLIENT | {"group.id": f"of-deleted-{ROUND}", "auto.offset.reset": "earliest"})
        vanishing.append(consumer)
        consumer.subscribe(names)
        until("a record", lambda: consumer.poll(0.1), seconds=PATIENCE_S)
        consumer.commit(asynchronous=False)
    finally:
        for future in admin.delete_topics(names).values():
            future.result(PATIENCE_S)


def producers():
    for _ in range(8):
        vanishing.append(Producer(CLIENT | {"enable.idempotence": True}))
        produce(vanishing[-1], "steady", 12)


def transactions():
    for ending in ("commit", "abort", "vanish"):
        producer = Producer(CLIENT | {"transactional.id": f"{ending}-{ROUND}", "transaction.timeout.ms": 10_000})
        vanishing.append(producer)
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        produce(producer, "transactional", 3)
        if ending != "vanish":
            getattr(producer, f"{ending}_transaction")(PATIENCE_S)


def tiered_segments():
    produce(Producer(CLIENT), "tiered", 3, 300_000)


def consumer_groups():
    for protocol in ("classic", "consumer"):
        settings = {"group.protocol": protocol} | ({"session.timeout.ms": 10_000} if protocol == "classic" else {})
        for topic in ("steady", "tiered"):
            consumer = Consumer(CLIENT | settings | {"group.id": f"{protocol}-{topic}-{ROUND}", "auto.offset.reset": "earliest"})
            vanishing.append(consumer)
            consumer.subscribe([topic])
            until("a record", lambda consumer=consumer: consumer.poll(0.1), seconds=PATIENCE_S)
            consumer.commit(asynchronous=False)
            if topic == "tiered":
                consumer.close()


def share_groups():
    consumer, producer = ShareConsumer(CLIENT | {"group.id": f"share-{ROUND}"}), Producer(CLIENT)
    vanishing.append(consumer)
    consumer.subscribe(["queue"])
    until("a job", lambda: list(consumer.poll(0.5)), lambda: produce(producer, "queue", 3), seconds=PATIENCE_S)


def streams_groups():
    def joins():
        for address in BROKERS.split(","):
            with contextlib.suppress(OSError):
                return Coordinator(address, f"streams-{ROUND}").join_streams("thread", "steady")
        return None

    until("a streams group", joins, lambda: time.sleep(0.2), seconds=PATIENCE_S)


KINDS = [topics, producers, transactions, tiered_segments, consumer_groups, share_groups, streams_groups]


def attempt(kind):
    kind()
    os.write(1, f"{kind.__name__}\n".encode())


threads = [threading.Thread(target=attempt, args=[kind]) for kind in KINDS]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
os._exit(0)
