"""confluent-kafka and its serializers with the schema registry that every node has, and topics that demand schemas."""

import json
import os

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from kafka import KafkaProducer
from kafka.errors import InvalidRecordError

from expected import BOOTSTRAP, new_name

# One client for each node. A version or an id is found at any node at once; lists and latest versions, at the one
# that wrote them, since others may be a moment late.
first, second, third = [SchemaRegistryClient({"url": url}) for url in os.environ["CONSOLES"].split(",")]
producer = Producer({"bootstrap.servers": BOOTSTRAP})


def create(prefix: str, **config) -> str:
    name = new_name(prefix)
    admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
    admin.create_topics([NewTopic(name, 1, 3, config=config)], operation_timeout=30)[name].result(30)
    return name


def send(topic: str, value: bytes) -> KafkaError | None:
    """The error with which the record was refused, if it was."""
    errors = []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0
    return errors[0]


def round_trip(topic: str, value, serializer, deserializer):
    """What a consumer makes of a value."""
    context = SerializationContext(topic, MessageField.VALUE)
    error = send(topic, serializer(value, context))
    assert error is None, error
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "not-used"})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    message = consumer.poll(30)
    consumer.close()
    assert message is not None and message.error() is None, message and message.error()
    return deserializer(message.value(), context)


def refused(code: int, place: str, call, *arguments) -> None:
    """Fails unless the registry refuses with that code, and names the place."""
    try:
        answer = call(*arguments)
    except SchemaRegistryError as error:
        assert error.error_code == code and place in error.error_message, error
        return
    raise AssertionError(f"answered {answer} instead of refused with {code}")


def record(*fields: str, name: str = "Order") -> Schema:
    """An Avro record of strings. `note=` has a default, `note` has none."""
    fields = [{"name": field.rstrip("="), "type": "string"} | ({"default": ""} if field.endswith("=") else {})
              for field in fields]
    return Schema(json.dumps({"type": "record", "name": name, "fields": fields}), "AVRO")


def avro() -> None:
    topic = create("avro")
    subject = f"{topic}-value"
    old, new = record("id"), record("id", "note=")
    assert round_trip(topic, {"id": "a"}, AvroSerializer(first, old), AvroDeserializer(second, new)) == {
        "id": "a", "note": ""}
    number = first.register_schema(subject, new)
    assert second.get_version(subject, 2).schema_id == number
    refused(40901, "`price`", third.register_schema, subject, record("id", "price"))
    assert first.get_latest_version(subject).version == 2


def json_schema() -> None:
    topic = create("json")
    subject = f"{topic}-value"
    schema = {"type": "object", "title": "Order", "properties": {"id": {"type": "integer"}}}
    text = json.dumps(schema)
    assert round_trip(topic, {"id": 7}, JSONSerializer(text, first), JSONDeserializer(text)) == {"id": 7}
    schema["properties"]["id"]["type"] = "number"
    second.register_schema(subject, Schema(json.dumps(schema), "JSON"))
    schema["properties"]["id"]["type"] = "string"
    refused(40901, "id", third.register_schema, subject, Schema(json.dumps(schema), "JSON"))


def protobuf() -> None:
    """An order has an item, whose message stands in a file of its own."""
    topic = create("protobuf")
    field = descriptor_pb2.FieldDescriptorProto
    item = descriptor_pb2.FileDescriptorProto(name="shop/item.proto", package="shop", syntax="proto3")
    item.message_type.add(name="Item").field.add(name="name", number=1, label=1, type=field.TYPE_STRING)
    order = descriptor_pb2.FileDescriptorProto(name="shop/order.proto", package="shop", syntax="proto3",
                                               dependency=[item.name])
    order.message_type.add(name="Order").field.add(name="item", number=1, label=1, type=field.TYPE_MESSAGE,
                                                   type_name=".shop.Item")
    pool = descriptor_pool.DescriptorPool()
    for file in (item, order):
        pool.AddSerializedFile(file.SerializeToString())
    kind = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    tea = kind(item={"name": "tea"})
    serializer = ProtobufSerializer(kind, first, {"use.deprecated.format": False})
    deserializer = ProtobufDeserializer(kind, {"use.deprecated.format": False}, second)
    assert round_trip(topic, tea, serializer, deserializer) == tea

    registered = third.get_latest_version(f"{topic}-value")
    assert [it.name for it in registered.schema.references] == ["shop/item.proto"], registered
    broken = Schema('syntax = "proto3"; package shop; message Item { int32 name = 1; }', "PROTOBUF")
    refused(40901, "name", first.register_schema, "shop/item.proto", broken)


def references() -> None:
    item, order = new_name("item"), new_name("order")
    first.register_schema(item, record("name", name="Item"))
    text = json.dumps({"type": "record", "name": "Order", "fields": [{"name": "item", "type": "Item"}]})
    refused(42201, "Item", first.register_schema, order, Schema(text, "AVRO"))
    schema = Schema(text, "AVRO", [SchemaReference("Item", item, 1)])
    number = second.register_schema(order, schema)
    assert second.get_referenced_by(item, 1) == [number]
    refused(42206, item, third.delete_version, item, 1)
    context = SerializationContext("any", MessageField.VALUE)
    settings = {"auto.register.schemas": False, "subject.name.strategy": lambda *_: order}
    value = AvroSerializer(first, schema, conf=settings)({"item": {"name": "tea"}}, context)
    assert AvroDeserializer(third)(value, context) == {"item": {"name": "tea"}}


def compatibility_levels_decide_which_changes_pass() -> None:
    """Which changes pass at which level, after two versions."""
    subject = new_name("levels")
    first.register_schema(subject, record("id", "kind"))
    first.register_schema(subject, record("id", "kind=", "note="))
    changes = {
        "adds": record("id", "kind=", "note=", "price"),
        "removes": record("kind=", "note="),
        # These two fit the latest version, but not the first.
        "demands": record("id", "kind=", "note"),
        "drops": record("id"),
    }
    for level, passing in {
        "NONE": ["adds", "removes", "demands", "drops"],
        "BACKWARD": ["removes", "demands", "drops"],
        "BACKWARD_TRANSITIVE": ["removes", "drops"],
        "FORWARD": ["adds", "demands", "drops"],
        "FORWARD_TRANSITIVE": ["adds", "demands"],
        "FULL": ["demands", "drops"],
        "FULL_TRANSITIVE": [],
    }.items():
        first.set_compatibility(subject, level)
        found = [name for name, schema in changes.items() if first.test_compatibility_all_versions(subject, schema)]
        assert found == passing, f"{level}: {found} pass instead of {passing}"


def schema_validation_refuses_invalid_records() -> None:
    topic = create("contract", **{"confluent.value.schema.validation": "true"})
    assert send(topic, b"plain").code() == KafkaError.INVALID_RECORD
    other = first.register_schema(new_name("other"), record("of_another_topic"))
    # confluent-kafka hands on the code alone, kafka-python the broker's sentence. With idempotence, it would
    # answer all later records with the first refusal.
    telling = KafkaProducer(bootstrap_servers=BOOTSTRAP, enable_idempotence=False)
    for value, sentence in {
        b"plain": "the value names no schema",
        b"\0" + other.to_bytes(4, "big") + b"\2a": f"not registered under {topic}-value",
    }.items():
        try:
            sent = telling.send(topic, value).get(30)
        except InvalidRecordError as error:
            assert sentence in str(error), error
        else:
            raise AssertionError(f"{value} was not refused, but is at {sent.offset}")
    telling.close()
    serializer, deserializer = AvroSerializer(first, record("id")), AvroDeserializer(second)
    assert round_trip(topic, {"id": "a"}, serializer, deserializer) == {"id": "a"}


avro()
json_schema()
protobuf()
references()
compatibility_levels_decide_which_changes_pass()
schema_validation_refuses_invalid_records()
