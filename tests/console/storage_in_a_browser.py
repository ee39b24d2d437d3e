"""A tiered topic: what lies where, the requests that it took, and messages that are only in the store."""

import json
import os
import urllib.request
from pathlib import Path

from browser import CONSOLE, ask, browser
from playwright.sync_api import expect
from waiting import until

TOPIC, LOCAL = "tiered", "only-local"
# Each fills a segment, so each becomes an object.
MESSAGES = 6
TIERED = {"remote.storage.enable": "true", "local.retention.ms": "1", "internal.segment.bytes": "1500"}


def tiers() -> dict:
    return next(iter(ask(f"topics/{TOPIC}/storage")["partitions"]), {})


def missing_object_is_named_on_the_tab_and_in_the_overview(one) -> None:
    """Comes first: afterwards the leader's cache has the object."""
    topic_id = ask(f"topics/{TOPIC}")["topic_id"]
    first = min(Path(os.environ["WORK"], "data", "remote").glob(f"*/{topic_id}/0/*.segment"))
    away = first.rename(first.with_suffix(".away"))
    one.open(f"topics/{TOPIC}?from=start&partition=0")
    until("a read to miss the object", lambda: ask(f"topics/{TOPIC}/storage")["notices"])
    one.open(f"topics/{TOPIC}/storage")
    one.sees(".notice.warn", f"{TOPIC}-0")
    one.open("")
    one.sees("main", "Remote storage:", "the problem in the overview")
    away.rename(first)


def pages_searches_and_exports_reach_into_the_store(one) -> None:
    one.open(f"topics/{TOPIC}?from=start&partition=0")
    one.sees("[role=status]", f"{MESSAGES} messages")
    one.page.locator(".list [data-row]").first.click()
    one.sees(".detail", "message-0")
    one.open(f"topics/{TOPIC}?q=message-2")
    one.sees(".list mark", "message-2")
    with urllib.request.urlopen(f"{CONSOLE}/api/v1/topics/{TOPIC}/export?format=jsonl&partition=0&from=start") as exported:
        assert [json.loads(line)["offset"] for line in exported] == list(range(MESSAGES))


def shows_both_tiers_and_the_requests(one) -> None:
    one.open(f"topics/{TOPIC}")
    one.page.get_by_role("link", name="Storage").click()
    one.sees("[aria-label=Tiers] td", f"0 to {MESSAGES - 1}", "the remote offsets")
    one.sees("[aria-label=Tiers] td", "none", "the local offsets")
    one.sees(".facts", f"in {MESSAGES} objects")
    one.sees(".facts", "The store is file://")
    expect(one.page.locator(".notice.warn")).to_have_count(0)
    leader = next(it for it in ask(f"topics/{TOPIC}/storage")["brokers"] if it["node_id"] == tiers()["leader"])
    assert leader["puts"] >= MESSAGES and leader["gets"] > 0 and leader["uploaded_bytes"] > MESSAGES * 1000, leader
    one.sees("[aria-label='Requests to the store'] td", str(leader["puts"]))


def local_topic_has_no_tab_and_its_address_says_how_to_get_one(one) -> None:
    one.open(f"topics/{LOCAL}")
    one.sees(".facts", "1 partition")
    expect(one.page.get_by_role("link", name="Storage")).to_have_count(0)
    one.open(f"topics/{LOCAL}/storage")
    one.sees("main", "remote.storage.enable=true")


ask("topics", {"name": LOCAL, "partitions": 1, "replication_factor": 1, "configs": {}})
ask("topics", {"name": TOPIC, "partitions": 1, "replication_factor": 1, "configs": TIERED})
for number in range(MESSAGES):
    ask(f"topics/{TOPIC}/messages", {"partition": 0, "value": {"text": f"message-{number} " + "x" * 1000}})
until("the local segments to go", lambda: tiers().get("local_start_offset") == MESSAGES)

with browser() as window:
    one = window()
    for step in (
        missing_object_is_named_on_the_tab_and_in_the_overview,
        pages_searches_and_exports_reach_into_the_store,
        shows_both_tiers_and_the_requests,
        local_topic_has_no_tab_and_its_address_says_how_to_get_one,
    ):
        step(one)
        one.expect_no_trouble(step.__name__)
        print(f"  {step.__name__}: yes")
for topic in (TOPIC, LOCAL):
    ask(f"topics/{topic}", method="DELETE")
