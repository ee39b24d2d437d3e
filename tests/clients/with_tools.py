"""The tools tell of lag in seconds and of aborted records, and take the spellings that scripts have."""

import contextlib
import os
import re
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from expected import new_name
from named_tests import run_tests, tests_of
from tools import Tools
from waiting import PATIENCE_S, pause, until

tools = Tools.of_run()
HOUR_S = 3600


def lag_metrics(group: str) -> list[float]:
    """Only the group's coordinator has them."""
    pages = [Tools(tools.bootstrap, url).http("metrics").decode() for url in os.environ["CONSOLES"].split(",")]
    return [float(it) for it in re.findall(rf'^ottla_group_lag_seconds{{.*"{group}".*}} (\S+)$', "".join(pages), re.MULTILINE)]


def test_lag_in_seconds_is_the_age_of_the_first_unread_record(_: Path) -> None:
    name, started_s = tools.create(new_name("lag")), int(time.time())
    tools.send(name, *({"value": b"x", "timestamp": (started_s - hours * HOUR_S) * 1000} for hours in (3, 2, 1)))

    def is_about(lag_s: float, hours: int) -> bool:
        return hours * HOUR_S <= lag_s <= hours * HOUR_S + time.time() - started_s + 1 if hours else lag_s == 0

    with contextlib.closing(Consumer(tools.settings | {"group.id": name})) as consumer:
        for offset, hours in [(1, 2), (3, 0)]:
            consumer.commit(offsets=[TopicPartition(name, 0, offset)], asynchronous=False)
            table = tools.run("consumer-groups", "--describe", "--group", name, "--lag-seconds")
            row = dict(zip(*(line.split() for line in table.splitlines() if line), strict=True))
            assert int(row["LAG"]) == 3 - offset and is_about(float(row["LAG-SECONDS"]), hours), table
            until(f"a metric of {hours} hours", lambda hours=hours: [is_about(it, hours) for it in lag_metrics(name)] == [True], pause)
    assert "LAG-SECONDS" not in tools.run("consumer-groups", "--describe", "--group", name), "scripts rely on Kafka's columns"


def test_aborted_and_uncommitted_records_are_marked(folder: Path) -> None:
    topic = tools.create(new_name("marks"))
    producer = Producer(tools.settings | {"transactional.id": topic})
    producer.init_transactions(PATIENCE_S)
    for value, end in [("kept", producer.commit_transaction), ("undone", producer.abort_transaction), ("open", lambda _: None)]:
        producer.begin_transaction()
        producer.produce(topic, value)
        assert producer.flush(PATIENCE_S) == 0
        end(PATIENCE_S)
    assert tools.printed(topic, 3) == ["kept", "undone", "open"]
    marked = tools.printed(topic, 3, "--property", "print.transaction=true")
    assert marked == ["kept", "Transaction:aborted\tundone", "Transaction:uncommitted\topen"], marked
    page = tools.api(f"topics/{topic}/messages", **{"from": "start"})["messages"]
    assert [it.get("transaction") for it in page] == [None, "aborted", "uncommitted"], page
    # An import would commit what its producer has not.
    copy = tools.create(new_name("marks"))
    for kind in ("jsonl", "csv"):
        (folder / kind).write_bytes(tools.http(f"api/v1/topics/{topic}/export", format=kind))
        tools.run("import", "--topic", copy, folder / kind)
    assert [it["value"]["text"] for it in tools.api(f"topics/{copy}/messages")["messages"]] == ["kept", "kept"]
    producer.abort_transaction(PATIENCE_S)


def test_other_spellings(folder: Path) -> None:
    topic, schema = new_name("spelled"), folder / "text.avsc"
    tools.run("topics", "-bootstrap-server", tools.bootstrap, "-create", "-if-not-exists", "-topic", topic, "-partitions=1", "-replication-factor", 3)
    tools.run("produce", "-topic", topic, "-property", "parse.key=true", stdin="key\t-topic\n")
    assert tools.run("consume", "-topic", topic, "-from-beginning", "-max-messages", 1) == "-topic\n"
    schema.write_text('"string"')
    tools.run("schemas", "register", "--subject", topic, schema)
    for usual, other in [
        ("topics --list", "topics list"),
        (f"topics --list --topic {topic} --json", f"topics list -topic {topic} -json"),
        (f"get-offsets --topic {topic} --time -1", f"get-offsets -topic {topic} -time -1"),
        ("schemas list", "schemas --list"),
        ("schemas list --json", "schemas --json --list"),
    ]:
        # Brokers may hear of a new topic or subject a moment apart.
        until(f"'{other}' to print the same as '{usual}'", lambda a=usual, b=other: topic in (out := tools.run(*a.split())) and out == tools.run(*b.split()), pause)
    assert "unexpected argument" in tools.refusal("topics", "-list", "-nonsense")


run_tests(tests_of(sys.modules[__name__]), sys.argv[1:])
