"""Testcontainers for Python starts the image, with ZooKeeper and with KRaft, and a group reads a record from it."""

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer

for name, container in ("ZooKeeper", KafkaContainer("ottla:8.0.0")), ("KRaft", KafkaContainer("ottla:8.0.0").with_kraft()):
    with container:
        server = {"bootstrap.servers": container.get_bootstrap_server()}
        producer = Producer(server)
        producer.produce("orders", b"one")
        assert producer.flush(30) == 0
        del producer
        consumer = Consumer({**server, "group.id": "readers", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        assert consumer.poll(30).value() == b"one"
        consumer.close()
    print(f"Python, {name}: ok")
