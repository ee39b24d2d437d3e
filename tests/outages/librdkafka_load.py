"""The clients of quorum_drill.py, which says what they print. tests/java/src/OutageLoad.java does the same."""

import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer
from waiting import PATIENCE_S, pause
from whole_topics import send

SETTINGS = {"bootstrap.servers": os.environ["BOOTSTRAP"], "log_level": 0}
PARTITIONS = range(int(sys.argv[1]))
*PLAIN, TRANSACTIONS = TOPICS = sys.argv[2:]


def report(*words: object) -> None:
    os.write(1, f"{time.time_ns() // 1_000_000} {threading.current_thread().name} {' '.join(map(str, words))}\n".encode())


def report_records(kind: str, messages: list) -> None:
    for it in messages:
        if it.error():
            report("error", it.error())
        else:
            report(kind, it.topic(), it.partition(), it.offset(), it.value().decode())


def report_offsets(partitions: list) -> None:
    for it in partitions:
        if it.error:
            report("error", it.error)
        else:
            report("committed", it.topic, it.partition, it.offset)


def repeat(client: str, step) -> None:
    def run() -> None:
        while True:
            try:
                step()
            except (AssertionError, KafkaException) as error:
                report("error", error)
            pause()

    threading.Thread(target=run, name=client).start()


def write(topic: str, partition: int) -> None:
    producer = Producer(SETTINGS | {"enable.idempotence": True})
    repeat(f"{topic}-{partition}", lambda: report_records("acknowledged", send(producer, topic, [partition], str(time.monotonic_ns()))))


def transact() -> None:
    """Runs until an error. The next producer ends the open transaction."""
    producer = Producer(SETTINGS | {"transactional.id": TRANSACTIONS})
    producer.init_transactions(PATIENCE_S)
    while True:
        producer.begin_transaction()
        send(producer, TRANSACTIONS, PARTITIONS, "aborted")
        producer.abort_transaction(PATIENCE_S)
        producer.begin_transaction()
        messages = send(producer, TRANSACTIONS, PARTITIONS, str(time.monotonic_ns()))
        producer.commit_transaction(PATIENCE_S)
        report_records("acknowledged", messages)
        pause()


def consume() -> None:
    messages = member.consume(500, 0.1)
    report_records("read", messages)
    if messages:
        report_offsets(member.committed(member.assignment(), PATIENCE_S))
        report_offsets([it for it in member.commit(asynchronous=False) if it.offset >= 0])


for place in itertools.product(PLAIN, PARTITIONS):
    write(*place)
repeat(TRANSACTIONS, transact)
member = Consumer(SETTINGS | {"group.id": "librdkafka", "auto.offset.reset": "earliest", "enable.auto.commit": False})
member.subscribe(TOPICS)
repeat("librdkafka-group", consume)
