"""What Confluent's serializers write, Ottla shows as people read it. What people type, their deserializers read back."""

import json
import sys
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from pathlib import Path
from uuid import UUID

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.confluent.type import decimal_pb2
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
    decimal_to_protobuf,
    protobuf_to_decimal,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from expected import new_name
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    message_factory,
    timestamp_pb2,
    wrappers_pb2,
)
from google.type import date_pb2, timeofday_pb2
from named_tests import run_tests, tests_of
from tools import Tools

tools = Tools.of_run()
registry = SchemaRegistryClient({"url": tools.url})
ID = "123e4567-e89b-12d3-a456-426614174000"


def logical(name: str, kind: str, /, **more: object) -> dict:
    return {"type": kind, "logicalType": name, **more}


def local(text: str) -> tuple[datetime, str]:
    return datetime.fromisoformat(text), text


def amounts(*texts: str) -> list[tuple[Decimal, str]]:
    return [(Decimal(text), text) for text in texts]


MONEY = logical("decimal", "bytes", precision=12, scale=2)
# For each field: its type, and values as programs have them and as people read them.
AVRO = {
    "amount": (MONEY, amounts("19.99", "-0.01", "0.00", "1.28", "-1.28", "9999999999.99")),
    "whole": (logical("decimal", "bytes", precision=38), amounts("5", "-129", "9" * 38)),
    "fixed": (logical("decimal", "fixed", name="Fixed", size=8, precision=18, scale=4), amounts("19.9900", "-0.0001")),
    "id": (logical("uuid", "string"), [(UUID(ID), ID)]),
    "day": (logical("date", "int"), [(date.fromisoformat(it), it) for it in ["2027-01-31", "1969-12-31", "0001-01-01", "9999-12-31"]]),
    "time_ms": (logical("time-millis", "int"), [(time(23, 59, 59, 999_000), "23:59:59.999"), (time(), "00:00:00")]),
    "time_us": (logical("time-micros", "long"), [(time(8, 30, 0, 1), "08:30:00.000001")]),
    "at_ms": (logical("timestamp-millis", "long"), [local("2027-01-31T08:30:00.123Z"), local("1969-12-31T23:59:59.999Z")]),
    "at_us": (logical("timestamp-micros", "long"), [local("2027-01-31T08:30:00.123456Z"), local("1900-01-01T00:00:00Z")]),
    "local_ms": (logical("local-timestamp-millis", "long"), [local("2027-01-31T08:30:00.123")]),
    "local_us": (logical("local-timestamp-micros", "long"), [local("2027-01-31T08:30:00.123456")]),
    "note": (["null", "string"], [("Müller", "Müller"), (None, None)]),
    "discount": (["null", MONEY], [(None, None), *amounts("2.50")]),
    "days": ({"type": "array", "items": ["null", logical("date", "int")]}, [([date(2024, 2, 29), None], ["2024-02-29", None])]),
    "prices": ({"type": "map", "values": MONEY}, [({"string": Decimal("3.10")}, {"string": "3.10"})]),
}
PROTOBUF = {
    "at": (timestamp_pb2.Timestamp, [(datetime(2027, 1, 31, 8, 30, 0, 123_000, UTC), "2027-01-31T08:30:00.123Z"), ({"seconds": -1, "nanos": 1}, "1969-12-31T23:59:59.000000001Z")]),
    "took": (duration_pb2.Duration, [(timedelta(seconds=1.5), "1.500s"), ({"nanos": -1}, "-0.000000001s")]),
    "day": (date_pb2.Date, [({"year": 2024, "month": 2, "day": 29}, "2024-02-29"), ({"month": 12, "day": 24}, {"year": 0, "month": 12, "day": 24})]),
    "opens": (timeofday_pb2.TimeOfDay, [({"hours": 8, "minutes": 30, "nanos": 5_000_000}, "08:30:00.005"), ({}, "00:00:00")]),
    "amount": (decimal_pb2.Decimal, [(decimal_to_protobuf(it, 2), text) for it, text in amounts("19.99", "-1.28", "1.28", "0.00")]),
    "text": (wrappers_pb2.StringValue, [({"value": it}, it) for it in ["Müller", ""]]),
    "flag": (wrappers_pb2.BoolValue, [({"value": it}, it) for it in [True, False]]),
    "int32": (wrappers_pb2.Int32Value, [({"value": it}, it) for it in [-7, 0]]),
    "uint32": (wrappers_pb2.UInt32Value, [({"value": 2**32 - 1}, 2**32 - 1)]),
    "int64": (wrappers_pb2.Int64Value, [({"value": -(2**63)}, str(-(2**63)))]),
    "uint64": (wrappers_pb2.UInt64Value, [({"value": 2**64 - 1}, str(2**64 - 1))]),
    "float": (wrappers_pb2.FloatValue, [({"value": 0.1}, 0.1)]),
    "double": (wrappers_pb2.DoubleValue, [({"value": 19.99}, 19.99)]),
    "blob": (wrappers_pb2.BytesValue, [({"value": b"\xff\0"}, "/wA=")]),
}


def rows(table: dict) -> tuple[list[dict], list[dict]]:
    """As many records as take every value of the table, in both forms."""
    count = max(len(pairs) for _, pairs in table.values())
    values, typed = ([{name: pairs[row % len(pairs)][form] for name, (_, pairs) in table.items()} for row in range(count)] for form in (0, 1))
    return values, typed


def avro_record(name: str, fields: dict) -> dict:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def serialized(prefix: str, serializer, values: list) -> tuple[str, SerializationContext]:
    """A new topic with these values."""
    topic = tools.create(new_name(prefix))
    context = SerializationContext(topic, MessageField.VALUE)
    tools.send(topic, *({"value": serializer(value, context)} for value in values))
    return topic, context


def same(found: list[dict], expected: list[dict], what: str) -> None:
    for one, other in zip(found, expected, strict=True):
        differences = {name: (one.get(name), other.get(name)) for name in one | other if one.get(name, ...) != other.get(name, ...)}
        assert not differences, f"{what}: found and expected differ in {differences}"


def both_directions(prefix: str, serializer, deserializer, values: list, typed: list[dict], fields=lambda value: value) -> None:
    topic, context = serialized(prefix, serializer, values)
    same([json.loads(line) for line in tools.printed(topic, len(values), "--json-encoding", "readable")], typed, "console-consumer")
    decoded = [it["value"]["decoded"] for it in tools.api(f"topics/{topic}/messages", **{"from": "start"})["messages"]]
    same([json.loads(it.get("readable", it["json"])) for it in decoded], typed, "decoded.readable")

    lines = "".join(json.dumps(it) + "\n" for it in typed)
    produce = partial(tools.run, "console-producer", "--topic", topic, "--value-schema", f"{topic}-value")
    produce("--json-encoding", "readable", stdin="\ufeff" + lines.replace("\n", "\r\n\r\n"))
    for line in lines.splitlines():
        tools.api(f"topics/{topic}/messages", {"value": {"encode": {"json": line, "schema_id": decoded[0]["schema_id"]}}})
    produce("--json-encoding", "standard", stdin="".join(it["json"] + "\n" for it in decoded))
    read = [fields(deserializer(it.value(), context)) for it in tools.read(topic, 4 * len(values))]
    for turn, what in enumerate(["console-producer", "encode", "standard JSON"], 1):
        same(read[turn * len(values) :][: len(values)], [fields(it) for it in values], what)


def test_avro_logical_types(_: Path) -> None:
    schema = json.dumps(avro_record("Order", {name: kind for name, (kind, _) in AVRO.items()}))
    both_directions("logical", AvroSerializer(registry, schema), AvroDeserializer(registry), *rows(AVRO))


def test_protobuf_well_known_types(_: Path) -> None:
    field = descriptor_pb2.FieldDescriptorProto
    imports = sorted({kind.DESCRIPTOR.file.name for kind, _ in PROTOBUF.values()})
    file = descriptor_pb2.FileDescriptorProto(name="known.proto", package="shop", syntax="proto3", dependency=imports)
    message = file.message_type.add(name="Known")
    for number, (name, (kind, _)) in enumerate(PROTOBUF.items(), 1):
        message.field.add(name=name, number=number, label=1, type=field.TYPE_MESSAGE, type_name=f".{kind.DESCRIPTOR.full_name}")
    known = message_factory.GetMessageClass(descriptor_pool.Default().AddSerializedFile(file.SerializeToString()).message_types_by_name["Known"])

    def fields(value) -> dict:
        # Writers need not agree on a decimal's precision.
        return {it.name: part for it, part in value.ListFields()} | {"amount": str(protobuf_to_decimal(value.amount))}

    values, typed = rows(PROTOBUF)
    both_directions("known", ProtobufSerializer(known, registry), ProtobufDeserializer(known, {}, registry), [known(**it) for it in values], typed, fields)


def test_typed_values_are_stored_exactly_or_refused_by_name(folder: Path) -> None:
    for name, typed, stored in [
        ("amount", '"19.99"', Decimal("19.99")),
        ("amount", "19.9", Decimal("19.90")),
        ("whole", json.dumps("9" * 38), Decimal("9" * 38)),
        # A parser of JSON may have rounded it.
        ("whole", "9" * 38, None),
        ("at_ms", '"2027-01-31T09:30:00+01:00"', datetime(2027, 1, 31, 8, 30, tzinfo=UTC)),
        ("note", '"tea"', "tea"),
        ("note", '{"string": "tea"}', "tea"),
        ("amount", '"19.999"', None),
        ("amount", '"19,99"', None),
        ("amount", '"10000000000.00"', None),
        # As Avro's bytes, this is 0.53.
        ("amount", '"5"', None),
        ("day", '"2027-02-29"', None),
        ("day", '"01/02/2027"', None),
        ("time_ms", '"08:30:00.0001"', None),
        ("at_ms", '"2027-01-31T08:30:00"', None),
        ("local_ms", '"2027-01-31T08:30:00+01:00"', None),
        ("id", '"123"', None),
    ]:
        topic, schema = new_name("typed"), folder / "typed.avsc"
        schema.write_text(json.dumps(avro_record("Typed", {name: AVRO[name][0]})))
        done = tools.attempt("console-producer", "--topic", topic, "--value-schema", schema, stdin=f'{{"{name}": {typed}}}\n')
        if stored is None:
            assert done.returncode != 0 and name in done.stderr, (typed, done)
        else:
            assert done.returncode == 0, (typed, done)
            read = AvroDeserializer(registry)(tools.read(topic, 1)[0].value(), SerializationContext(topic, MessageField.VALUE))
            assert read == {name: stored}, (typed, read)


def test_debezium_records_are_found_by_path(_: Path) -> None:
    born = {"type": "int", "connect.name": "io.debezium.time.Date"}
    row = avro_record("shop.customers.Value", {"city": ["null", "string"], "balance": MONEY, "born": born})
    envelope = avro_record("shop.customers.Envelope", {"before": ["null", row], "after": ["null", row["name"]], "op": "string"})
    cologne = {"city": "Köln", "balance": Decimal("19.99"), "born": 0}
    berlin, nowhere = cologne | {"city": "Berlin", "balance": Decimal("5.00")}, cologne | {"city": None, "born": 365}
    changes = [(None, cologne, "c"), (cologne, berlin, "u"), (berlin, None, "d"), (None, nowhere, "c")]
    values = [dict(zip(["before", "after", "op"], it, strict=True)) for it in changes]
    topic, _ = serialized("debezium", AvroSerializer(registry, json.dumps(envelope)), values)
    for path, query, expected in [
        ("after.city", "köln", [0]),
        ("after.city", "Berlin", [1]),
        ("before.city", "Köln", [1]),
        ("after.city", "Paris", []),
        ("after.balance", "19.99", [0, 3]),
        ("after.born", "1971-01-01", [3]),
        ("", "Köln", [0, 1]),
    ]:
        lines = tools.http(f"api/v1/topics/{topic}/search", json_path=path, query=query).decode().splitlines()
        events = [json.loads(line.removeprefix("data:")) for line in lines if line.startswith("data:")]
        assert events[-1]["reason"] == "end", events
        assert [it["offset"] for it in events if "offset" in it] == expected, (path, query, events)


def test_dead_letters_are_edited_by_their_schema(_: Path) -> None:
    schema = json.dumps(avro_record("Order", {"amount": MONEY, "note": ["null", "string"]}))
    topic, context = serialized("letters", AvroSerializer(registry, schema), [{"amount": Decimal("-19.99"), "note": "tea"}])
    tools.reject(topic, topic)
    letter = ["--group", topic, "--dead-letter", "0:0"]
    assert '"-19.99"' in tools.run("dlq", "show", *letter)
    assert json.loads(tools.run("dlq", "show", *letter, "--raw", "value", "--decoded")) == {"amount": "-19.99", "note": "tea"}
    for unfit, named in [('{"amount": "19.999", "note": null}', "amount"), ("no JSON", "JSON")]:
        skipped = tools.attempt("dlq", "redrive", *letter, "--value", unfit, "--execute")
        assert skipped.returncode == 2 and named in skipped.stdout, skipped
    tools.run("dlq", "redrive", *letter, "--value", '{"amount": "19.99", "note": "tea"}', "--execute")
    assert AvroDeserializer(registry)(tools.read(topic, 2)[1].value(), context) == {"amount": Decimal("19.99"), "note": "tea"}


run_tests(tests_of(sys.modules[__name__]), sys.argv[1:])
