"""Produces and consumes over HTTP, as programs without a Kafka client do."""

import base64
import json
import os
import socket
import urllib.error
import urllib.parse
import urllib.request

from expected import new_name
from waiting import PATIENCE_S, all_at_once, until

NODES = os.environ["CONSOLES"].split(",")
PLAIN = "application/vnd.kafka.v2+json"
JSON = "application/vnd.kafka.json.v2+json"
BINARY = "application/vnd.kafka.binary.v2+json"


def ask(method: str, url: str, body=None, kind: str = PLAIN):
    """The status of the response, and its JSON."""
    data = None if body is None else json.dumps(body).encode()
    headers = {} if data is None else {"Content-Type": kind}
    request = urllib.request.Request(url, data, headers, method=method)
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
            status, text = response.status, response.read()
    except urllib.error.HTTPError as error:
        status, text = error.code, error.read()
    return status, json.loads(text) if text else None


def ok(method: str, url: str, body=None, kind: str = PLAIN):
    status, answer = ask(method, url, body, kind)
    assert status in (200, 204), f"{method} {url}: {status} {answer}"
    return answer


def produce(topic: str, records: list, kind: str = JSON, node: str = NODES[0]) -> list:
    offsets = ok("POST", f"{node}/topics/{topic}", {"records": records}, kind)["offsets"]
    assert all(offset["error_code"] is None for offset in offsets), offsets
    return offsets


def create_topic(name: str, partitions: int) -> None:
    headers = {"X-Ottla-Console": "1", "Content-Type": "application/json"}
    topic = json.dumps({"name": name, "partitions": partitions}).encode()
    request = urllib.request.Request(f"{NODES[0]}/api/v1/topics", topic, headers)
    urllib.request.urlopen(request, timeout=PATIENCE_S).close()


def create(group: str, node: str = NODES[0], **settings) -> str:
    """The URL of a new consumer instance."""
    settings = {name.replace("_", "."): value for name, value in settings.items()}
    settings = {"format": "json", "auto.offset.reset": "earliest", **settings}
    return ok("POST", f"{node}/consumers/{group}", settings)["base_uri"]


def read(instance: str, count: int) -> list:
    """Reads until there are `count` records."""
    found = []
    more = lambda: found.extend(ok("GET", f"{instance}/records?timeout=3000"))
    until(f"{count} records", lambda: len(found) >= count, more)
    assert len(found) == count, found
    return found


def json_records_round_trip_in_order():
    topic = new_name("rest")
    records = [
        {"key": {"b": number % 5, "a": [None, 1.50]}, "value": {"n": number, "text": "é \" \n"}}
        for number in range(200)
    ]
    offsets = produce(topic, records)
    instance = create(new_name("group"))
    ok("POST", f"{instance}/subscription", {"topics": [topic]})
    found = read(instance, 200)
    for record in found:
        offset = offsets[record["value"]["n"]]
        assert (record["partition"], record["offset"]) == (offset["partition"], offset["offset"]), record
        assert {"key": record["key"], "value": record["value"]} == records[record["value"]["n"]]
    for key in range(5):
        numbers = [record["value"]["n"] for record in found if record["key"]["b"] == key]
        assert numbers == sorted(numbers), numbers
        assert len({record["partition"] for record in found if record["key"]["b"] == key}) == 1
    ok("DELETE", instance)


def binary_records_round_trip_any_bytes():
    topic = new_name("rest")
    data = base64.b64encode(bytes(range(256))).decode()
    produce(topic, [{"value": data, "key": None}, {"value": None, "key": data}], BINARY)
    instance = create(new_name("group"), format="binary")
    ok("POST", f"{instance}/subscription", {"topic_pattern": f"{topic}.*"})
    found = {(record["key"], record["value"]) for record in read(instance, 2)}
    assert found == {(None, data), (data, None)}, found
    ok("DELETE", instance)


def records_with_schemas_round_trip():
    order = {"type": "record", "name": "Order", "fields": [{"name": "items", "type": "int"}]}
    for language, schema in [
        ("avro", json.dumps(order)),
        ("jsonschema", '{"type": "object", "properties": {"items": {"type": "integer"}}}'),
        ("protobuf", 'syntax = "proto3"; message Order { int32 items = 1; }'),
    ]:
        topic, kind = new_name("rest"), f"application/vnd.kafka.{language}.v2+json"
        records = {"value_schema": schema, "records": [{"value": {"items": 3}}]}
        answer = ok("POST", f"{NODES[0]}/topics/{topic}", records, kind)
        assert answer["offsets"][0]["error_code"] is None, answer
        # Another node may not have read the schema yet.
        by_id = {"value_schema_id": answer["value_schema_id"], "records": [{"value": {"items": 4}}]}
        ok("POST", f"{NODES[-1]}/topics/{topic}", by_id, kind)
        instance = create(new_name("group"), node=NODES[-1], format=language)
        ok("POST", f"{instance}/subscription", {"topics": [topic]})
        assert sorted(record["value"]["items"] for record in read(instance, 2)) == [3, 4]
        ok("DELETE", instance)


def group_resumes_at_its_committed_offsets():
    topic, group = new_name("rest"), new_name("group")
    place = {"topic": topic, "partition": 0}
    url = f"{NODES[0]}/topics/{topic}/partitions/0"
    produce(topic, [{"value": 0}])
    ok("POST", url, {"records": [{"value": number} for number in range(10)]}, JSON)
    start = ok("GET", f"{url}/offsets")["end_offset"] - 10
    first = create(group, auto_commit_enable="false")
    ok("POST", f"{first}/assignments", {"partitions": [place]})
    ok("POST", f"{first}/positions", {"offsets": [{**place, "offset": start}]})
    assert [record["value"] for record in read(first, 10)] == list(range(10))
    ok("POST", f"{first}/offsets", {"offsets": [{**place, "offset": start + 5}]})
    ok("DELETE", first)
    second = create(group, node=NODES[-1])
    committed = ok("GET", f"{second}/offsets", {"partitions": [place]})["offsets"]
    assert [offset["offset"] for offset in committed] == [start + 6], committed
    ok("POST", f"{second}/assignments", {"partitions": [place]})
    assert [record["value"] for record in read(second, 4)] == [6, 7, 8, 9]
    ok("DELETE", second)
    # It commits what it has returned when it is deleted.
    third = create(group)
    assert ok("GET", f"{third}/offsets", {"partitions": [place]})["offsets"][0]["offset"] == start + 10
    ok("DELETE", third)


def members_on_several_nodes_share_the_partitions():
    topic, group = new_name("rest"), new_name("group")
    create_topic(topic, partitions=6)
    members = [create(group, node) for node in NODES]
    for member in members:
        ok("POST", f"{member}/subscription", {"topics": [topic]})

    found = []

    def shares():
        return [len(ok("GET", f"{member}/assignments")["partitions"]) for member in members]

    def collect():
        for member in members:
            found.extend(record["value"] for record in ok("GET", f"{member}/records?timeout=300"))

    until("an even assignment", lambda: shares() == [6 // len(members)] * len(members), collect)
    for partition in range(6):
        ok("POST", f"{NODES[0]}/topics/{topic}/partitions/{partition}", {"records": [{"value": partition}]}, JSON)
    until("all records", lambda: len(found) >= 6, collect)
    assert sorted(found) == list(range(6)), found
    ok("DELETE", members.pop())
    until("the others to take over", lambda: sum(shares()) == 6, collect)
    for member in members:
        ok("DELETE", member)


def streaming_produce_responds_before_the_request_ends():
    topic = new_name("rest")
    produce(topic, [{"value": 0}])
    cluster = ok("GET", f"{NODES[0]}/v3/clusters")["data"][0]["cluster_id"]
    address = urllib.parse.urlsplit(NODES[0])
    with socket.create_connection((address.hostname, address.port), PATIENCE_S) as stream:
        answers = stream.makefile("rb")
        stream.sendall(
            f"POST /v3/clusters/{cluster}/topics/{topic}/records HTTP/1.1\r\nHost: {address.netloc}\r\n"
            "Content-Type: application/json\r\nAccept-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n".encode()
        )
        for number in range(3):
            record = json.dumps({"partition_id": 0, "value": {"type": "JSON", "data": number}}).encode()
            stream.sendall(b"%x\r\n%s\r\n" % (len(record), record))
            line = b""
            while not line.startswith(b"{"):
                line = answers.readline()
                assert line, "the stream has ended"
            answer = json.loads(line)
            assert (answer["error_code"], answer["partition_id"]) == (200, 0), answer
        stream.sendall(b"0\r\n\r\n")


def errors_have_the_rest_proxys_error_codes():
    topic, group = new_name("rest"), new_name("group")
    produce(topic, [{"value": 0}])
    instance = create(group, name="i")
    for method, path, body, kind, code in [
        ("GET", "/topics/none", None, PLAIN, 40401),
        ("GET", f"/topics/{topic}/partitions/99", None, PLAIN, 40402),
        ("POST", f"/topics/{topic}/partitions/99", {"records": [{"value": 1}]}, JSON, 40402),
        ("POST", f"/topics/{topic}", {"records": [{"value": 1}]}, "application/json", 415),
        ("POST", f"/topics/{topic}", {"record": []}, JSON, 422),
        ("GET", f"/consumers/{group}/instances/j/records", None, PLAIN, 40403),
        ("POST", f"/consumers/{group}", {"name": "i"}, PLAIN, 40902),
        ("POST", f"/consumers/{group}", {"auto.offset.reset": "yesterday"}, PLAIN, 42204),
    ]:
        status, answer = ask(method, NODES[0] + path, body, kind)
        assert answer["error_code"] == code, f"{path}: {status} {answer}"
        assert str(code).startswith(str(status)), f"{path}: {status} {answer}"
        assert len(answer["message"]) > 10, answer
    records = {"records": [{"value": "a b"}, {"value": "aGk="}]}
    offsets = ok("POST", f"{NODES[0]}/topics/{topic}", records, BINARY)["offsets"]
    assert [offset["error_code"] for offset in offsets] == [42203, None], offsets
    ok("DELETE", instance)


all_at_once(
    [
        ("json", json_records_round_trip_in_order),
        ("binary", binary_records_round_trip_any_bytes),
        ("schemas", records_with_schemas_round_trip),
        ("commits", group_resumes_at_its_committed_offsets),
        ("members", members_on_several_nodes_share_the_partitions),
        ("stream", streaming_produce_responds_before_the_request_ends),
        ("errors", errors_have_the_rest_proxys_error_codes),
    ]
)
