"""Ottla's tools and its HTTP API, as scripts use them."""

import contextlib
import json
import os
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from typing import Any, Self

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from launcher import binary
from waiting import PATIENCE_S, eventually


class Tools:
    """The tools of one cluster. Unlike the launcher's `ottla`, they keep stdout and stderr apart."""

    def __init__(self, bootstrap: str, url: str) -> None:
        self.bootstrap, self.url = bootstrap, url
        self.settings = {"bootstrap.servers": bootstrap, "log_level": 0}
        self.headers = {"X-Ottla-Console": "1", "Content-Type": "application/json"}

    @classmethod
    def of_run(cls) -> Self:
        """For the brokers of run.sh."""
        return cls(os.environ["BOOTSTRAP"], os.environ["CONSOLES"].split(",")[0])

    def attempt(self, *words: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
        env = os.environ | {"OTTLA_BOOTSTRAP_SERVER": self.bootstrap}
        command = [binary(), *map(str, words)]
        done = subprocess.run(command, input=stdin.encode(), capture_output=True, env=env, timeout=PATIENCE_S, check=False)
        # Text mode would turn a carriage return into a line end.
        return subprocess.CompletedProcess(words, done.returncode, done.stdout.decode(), done.stderr.decode())

    def run(self, *words: object, stdin: str = "") -> str:
        done = self.attempt(*words, stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def refusal(self, *words: object, stdin: str = "") -> str:
        done = self.attempt(*words, stdin=stdin)
        assert done.returncode != 0, done
        return done.stderr

    def json(self, *words: object) -> Any:
        return json.loads(self.run(*words, "--json"))

    def http(self, path: str, body: bytes | None = None, **query: object) -> bytes:
        request = urllib.request.Request(f"{self.url}/{path}?{urllib.parse.urlencode(query)}", body, self.headers)
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
                return response.read()
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{path}: {error.code} {error.read().decode()}") from None

    def api(self, path: str, body: object = None, **query: object) -> Any:
        return json.loads(self.http(f"api/v1/{path}", None if body is None else json.dumps(body).encode(), **query))

    def create(self, topic: str, *configs: str, partitions: int = 1) -> str:
        """A topic that keeps old records. Returns once the API knows it."""
        options = [f"--config={config}" for config in ("retention.ms=-1", *configs)]
        self.run("topics", "--create", "--topic", topic, "--partitions", partitions, *options)
        eventually(f"the API to know {topic}", lambda: self.api(f"topics/{topic}/messages"), PATIENCE_S)
        return topic

    def send(self, topic: str, *records: dict[str, Any]) -> None:
        producer, errors = Producer(self.settings | {"enable.idempotence": True}), []
        for record in records:
            producer.produce(topic, **record, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(PATIENCE_S) == 0 and not any(errors), errors

    def read(self, topic: str, count: int, partition: int = 0) -> list[Any]:
        """The first records of a partition."""
        with contextlib.closing(Consumer(self.settings | {"group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 50})) as consumer:
            consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
            messages = consumer.consume(count, PATIENCE_S)
        assert len(messages) == count and not any(it.error() for it in messages), f"{topic} has {len(messages)} of {count} records"
        return messages

    def printed(self, topic: str, count: int, *options: str) -> list[str]:
        """The lines that console-consumer prints of the first records of partition 0."""
        place = ["--topic", topic, "--partition", 0, "--offset", "earliest", "--max-messages", count]
        return self.run("console-consumer", *place, *options).splitlines()

    def reject(self, topic: str, group: str, count: int = 1) -> None:
        """Makes dead letters of a topic's first records, in a new share group."""
        letters = self.create(f"dlq.{topic}", "errors.deadletterqueue.group.enable=true")
        configs = f"share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name={letters}"
        self.run("configs", "--alter", "--group", group, "--add-config", configs)
        self.run("console-share-consumer", "--topic", topic, "--group", group, "--reject", "--max-messages", count, "--formatter", "NoOpMessageFormatter")
        self.read(letters, count)
