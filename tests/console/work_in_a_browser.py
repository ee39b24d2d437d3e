"""A day with the console: a topic is made, written to and searched, a group's offsets are reset, and a
broker dies before everybody's eyes."""

import json
import os
import re
import signal
import subprocess
import urllib.request
from base64 import b64encode

from browser import CONSOLE, ask, browser
from playwright.sync_api import expect

TOPIC, GROUP = "orders", "billing"
LONG_ID = 9007199254740993


def pid_of(broker: int) -> int:
    with open(os.environ["DEV_LOG"]) as log:
        return int(re.findall(rf"^broker {broker}  pid (\d+)", log.read(), re.MULTILINE)[-1])


def consume(messages: int) -> None:
    command = [os.environ["OTTLA"], "console-consumer", "--topic", TOPIC, "--group", GROUP, "--from-beginning",
               "--max-messages", str(messages), "--bootstrap-server", os.environ["BOOTSTRAP"]]
    subprocess.run(command, check=True, timeout=60, stdout=subprocess.DEVNULL)


def creates_a_topic(one) -> None:
    one.open("topics")
    one.page.get_by_role("button", name="Create a topic").click()
    one.page.get_by_label("Name", exact=True).fill(TOPIC)
    one.page.get_by_label("Partitions", exact=True).fill("3")
    one.page.get_by_role("button", name="Create", exact=True).click()
    one.sees("h1", TOPIC, "the new topic's page")


def finds_the_topic_by_keyboard(one) -> None:
    one.open("")
    one.sees("h1", "All is well")
    for key in ["g", "t"]:
        one.page.keyboard.press(key)
    one.sees(".list td", TOPIC, "the list of topics")
    one.page.keyboard.press("/")
    one.page.keyboard.type(TOPIC[:3])
    one.page.keyboard.press("Enter")
    one.page.keyboard.press("Enter")
    one.sees("h1", TOPIC, "the topic's page")
    one.page.go_back()
    one.sees("h1", "Topics", "the list after going back")
    expect(one.page.get_by_role("searchbox"), "what was searched for").to_have_value(TOPIC[:3])


def create_topic_dialog_shows_errors(one) -> None:
    one.open("topics")
    one.sees(".list td", TOPIC)
    one.page.keyboard.press("n")
    one.page.get_by_label("Name", exact=True).fill(TOPIC)
    one.page.keyboard.press("Enter")
    one.sees("dialog .notice", "TOPIC_ALREADY_EXISTS", "the node's refusal in the dialog")
    one.page.keyboard.press("Escape")
    # The browser notes every refusal.
    one.troubles = [trouble for trouble in one.troubles if "409" not in trouble]


def writes_and_finds_messages(one) -> None:
    one.open(f"topics/{TOPIC}")
    one.page.get_by_role("button", name="Write a message").click()
    for customer, drink in [("ada", "coffee"), ("bob", "tea"), ("ada", "cake")]:
        one.page.get_by_label("Key", exact=True).fill(customer)
        # That sends nothing by the way: what is counted below would not be right.
        one.page.keyboard.press("Enter")
        one.page.get_by_label("Value", exact=True).fill(f'{{"order": {{"what": "{drink}", "id": {LONG_ID}}}}}')
        one.page.get_by_role("button", name="Send").click()
        # Emptied at the next one, so this is what became of this one.
        one.sees(".done", "Written to partition", f"that {drink} was written")
    one.page.get_by_role("button", name="Close").click()

    one.page.get_by_role("searchbox").fill("tea")
    one.page.get_by_label("Where to search").select_option("value")
    one.page.get_by_label("JSON path").fill("order.what")
    one.page.keyboard.press("Enter")
    one.sees("[role=status]", "1 message found", "the end of the search")
    one.page.locator(".list [data-row]").click()
    one.sees(".detail pre", '"what": "tea"', "the message that was found, laid out")
    one.sees(".detail pre", str(LONG_ID), "all digits of a number that JavaScript cannot hold")


def shows_binary_messages(one) -> None:
    """A long, as Kafka Streams writes counts: its bytes are text too, but nobody means that."""
    count = {"base64": b64encode((65).to_bytes(8, "big")).decode()}
    message = {"partition": 1, "key": None, "value": count, "headers": [["count", count]]}
    offset = ask(f"topics/{TOPIC}/messages", message)["offset"]
    one.open(f"topics/{TOPIC}?at=1:{offset}")
    one.sees(".detail pre", "65", "the number")
    one.sees(".detail dd", "65 (8 B, binary)", "the number in the header")


def resends_a_message_unchanged(one) -> None:
    """Line ends as well, of which a browser's fields make others."""
    sent = {"partition": 0, "key": {"text": "two\nlines"}, "value": {"text": "a\r\nb"}, "headers": [["h", None]]}
    offset = ask(f"topics/{TOPIC}/messages", sent)["offset"]
    one.open(f"topics/{TOPIC}?at=0:{offset}")
    one.page.get_by_role("button", name="Send again").click()
    one.page.get_by_role("button", name="Send", exact=True).click()
    one.sees(".done", "Written to partition", "that it was written again")
    one.page.keyboard.press("Escape")
    both = ask(f"topics/{TOPIC}/messages?partition=0&offset={offset}")["messages"]
    contents = [{name: message[name] for name in ("key", "value", "headers")} for message in both]
    assert len(both) == 2 and contents[0] == contents[1], contents


def register(subject: str, fields: list[dict]) -> int:
    """Registers a schema as its clients do, who know nothing of the console."""
    schema = json.dumps({"type": "record", "name": "Order", "fields": fields})
    request = urllib.request.Request(
        f"{CONSOLE}/subjects/{subject}/versions", json.dumps({"schema": schema}).encode(),
        {"Content-Type": "application/vnd.schemaregistry.v1+json"},
    )
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.loads(answer.read())["id"]


def decodes_records_with_schemas(one) -> None:
    what, count = {"name": "what", "type": "string"}, {"name": "count", "type": "int", "default": 1}
    register(f"{TOPIC}-value", [what])
    schema = register(f"{TOPIC}-value", [what, count])
    cakes = b"\0" + schema.to_bytes(4, "big") + b"\x08cake\x04"
    message = {"partition": 0, "key": None, "value": {"base64": b64encode(cakes).decode()}, "headers": []}
    offset = ask(f"topics/{TOPIC}/messages", message)["offset"]
    one.open(f"topics/{TOPIC}?at=0:{offset}")
    one.sees(".detail pre", '"what": "cake"', "the record as its schema describes it")
    one.sees(".detail p", f"{TOPIC}-value, version 2", "the name of its schema")
    one.open(f"topics/{TOPIC}/schemas")
    one.sees("pre ins", '"count"', "what is new in the latest version")


def lists_the_producers_of_a_topic(one) -> None:
    one.open(f"topics/{TOPIC}/producers")
    one.sees("tbody td", "ago", "when a producer wrote last")


def resets_the_offsets_of_a_group(one) -> None:
    consume(6)
    one.open(f"groups/{GROUP}")
    one.page.get_by_role("button", name="Reset offsets").click()
    one.sees("dialog [role=status]", "Nothing has changed yet", "the preview")
    where = one.page.locator("dialog .field select").last
    where.select_option("offset")
    one.page.get_by_role("button", name="Reset", exact=True).click()
    one.sees("dialog [role=status]", "Say where to", "that an offset is asked for, not taken to be 0")
    where.select_option("earliest")
    one.sees("dialog [role=status]", "Nothing has changed yet", "the preview")
    one.page.get_by_role("button", name="Reset", exact=True).click()
    expect(one.page.locator("dialog"), "the dialog closes once the offsets are reset").to_have_count(0)
    one.sees(".facts", "6 behind", "the group at the beginning")


def sees_a_broker_die(one) -> None:
    one.open(f"topics/{TOPIC}/partitions")
    one.sees(".replica.leads", "3", "that broker 3 leads a partition")
    os.kill(pid_of(3), signal.SIGKILL)
    led = one.page.locator(".replica.leads").filter(has_text="3")
    expect(led, "broker 3 leads nothing any more").to_have_count(0)
    one.sees(".replica.out", "3", "that broker 3 is not in sync")
    # The cluster's timeline names no topic if the broker has led more than ten.
    one.open(f"topics/{TOPIC}/events")
    one.page.get_by_label("Search events").fill(TOPIC)
    why = one.page.locator(".story li").filter(has_text=re.compile(rf"{TOPIC}.*3 → \d.*because"))
    expect(why.first, "the timeline says why the leader moved").to_be_visible()
    one.page.get_by_role("link", name="Overview").click()
    one.sees(".attention > li > span", "Broker 3 is out of service", "the cause")
    one.sees(".attention > li li", "not in sync", "what follows from it, below")
    # The machine's disk may be nearly full, which is a problem too.
    causes = one.page.locator(".attention > li > span")
    expect(causes.filter(has_text="partitions"), "no topic counts by itself").to_have_count(0)
    one.sees("h1", f"{causes.count()} thing", "that only causes are counted")


with browser() as window:
    one = window()
    for step in (
        creates_a_topic,
        finds_the_topic_by_keyboard,
        create_topic_dialog_shows_errors,
        writes_and_finds_messages,
        shows_binary_messages,
        resends_a_message_unchanged,
        resets_the_offsets_of_a_group,
        decodes_records_with_schemas,
        lists_the_producers_of_a_topic,
        sees_a_broker_die,
    ):
        step(one)
        one.expect_no_trouble(step.__name__)
        print(f"  {step.__name__}: yes")
