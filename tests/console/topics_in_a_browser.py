"""What is done with whole topics and long messages: copied, exported, searched, emptied, opened at once; and what a
link shows that leads to nothing."""

import csv
import io
import json
from pathlib import Path

from browser import ask, browser

TOPIC, COPY = "archive", "archive-copy"
LONG_BYTES = 10_000_000
# How long the page may stand still while a long message opens, on a busy machine. It took 20 s at once before.
MOST_STILL_MS = 2_000
MARKUP = "<b onclick=alert(1)>needle</b>"


def write(value: dict | None, partition: int = 0, key: str = "k") -> int:
    message = {"partition": partition, "key": {"text": key}, "value": value, "headers": [["h", {"text": "<i>"}]]}
    return ask(f"topics/{TOPIC}/messages", message)["offset"]


def forgets(one, status: str) -> None:
    """The browser notes every refusal."""
    one.troubles = [trouble for trouble in one.troubles if status not in trouble]


def download(one) -> str:
    with one.page.expect_download() as coming:
        one.page.get_by_role("button", name="Download", exact=True).click()
    assert coming.value.failure() is None, coming.value.failure()
    return Path(coming.value.path()).read_bytes().decode()


def topic_filter_opens_the_only_match(one) -> None:
    one.open("topics")
    one.sees(".list td", TOPIC)
    one.page.keyboard.press("/")
    one.page.keyboard.type(TOPIC[:5])
    one.page.keyboard.press("Enter")
    one.sees("h1", TOPIC, "the page of the only topic that matches")


def message_search_highlights_matches(one) -> None:
    one.open(f"topics/{TOPIC}?q=NEEDLE")
    one.sees(".list mark", "needle", "the find in the list")
    one.sees(".list td", "…", "the part around a find that is far behind the beginning")
    one.page.locator(".list [data-row]").first.click()
    one.sees(".detail mark", "needle", "the find in the message")
    assert one.page.locator("main b[onclick]").count() == 0, "a value became markup"


def exports_the_listed_messages(one) -> None:
    one.open(f"topics/{TOPIC}?from=start&partition=0")
    one.sees("[role=status]", "3 messages")
    one.page.get_by_role("button", name="Export").click()
    lines = [json.loads(line) for line in download(one).splitlines()]
    assert [line["offset"] for line in lines] == [0, 1, 2], lines
    one.page.get_by_role("button", name="Export").click()
    one.page.get_by_label("Format").select_option("csv")
    text = download(one)
    assert text.startswith("\ufeff"), "Excel reads UTF-8 only behind a byte-order mark"
    rows = list(csv.DictReader(io.StringIO(text.removeprefix("\ufeff"), newline="")))
    assert [row["value"] for row in rows][:2] == ["'=1+1", MARKUP], rows
    assert "needle" in rows[2]["value"] and len(rows[2]["value"]) > 100_000, len(rows[2]["value"])


def copies_a_topic(one) -> None:
    one.open(f"topics/{TOPIC}")
    one.page.get_by_role("button", name="Copy", exact=True).first.click()
    one.page.get_by_label("Copy the messages too").check()
    one.page.locator("dialog").get_by_role("button", name="Copy", exact=True).click()
    one.sees("h1", COPY, "the new topic's page")
    one.sees(".list td", "=1+1", "a message in the copy")
    counts = [len(ask(f"topics/{topic}/messages?limit=100")["messages"]) for topic in (TOPIC, COPY)]
    assert counts[0] == counts[1], counts


def purges_a_topic(one) -> None:
    one.open(f"topics/{COPY}")
    one.page.get_by_role("button", name="Purge").click()
    one.page.get_by_label("Partitions").fill("0")
    one.sees("dialog [role=status]", "3 messages in 1 partition")
    one.page.get_by_label("to confirm").fill(COPY)
    one.page.get_by_role("button", name="Delete the messages").click()
    one.sees("[role=status]", "1 message,", "only the message of the other partition")


def opens_a_long_message_at_once(one) -> None:
    customers = [{"id": number, "name": f"customer {number}"} for number in range(LONG_BYTES // 40)]
    text = json.dumps(customers)
    # The API takes no such message: it is made of what the node tells.
    shown = {"text": text[:65536], "truncated_from_bytes": len(text)}
    message = {"partition": 1, "offset": 0, "timestamp_ms": 1, "timestamp_type": "create_time", "key": None,
               "value": shown, "headers": [], "size_bytes": len(text)}
    page = json.dumps({"messages": [message], "next": None, "unreadable": []})
    one.page.route("**/messages?*", lambda route: route.fulfill(body=page, content_type="application/json"))
    one.page.route("**/messages/1/0/value", lambda route: route.fulfill(body=text, content_type="text/plain"))
    one.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    one.open(f"topics/{TOPIC}")
    one.page.locator(".list [data-row]").wait_for()
    one.page.evaluate("""() => {
        window.still = 0;
        new PerformanceObserver((list) => list.getEntries().forEach((task) => {
            window.still = Math.max(window.still, task.duration);
        })).observe({ entryTypes: ['longtask'] });
    }""")
    one.page.locator(".list [data-row]").click()
    one.sees(".detail pre", '"name": "customer 0"', "its beginning, laid out")
    # What lies behind the part that the list told comes when somebody scrolls there.
    one.page.wait_for_function("""() => {
        const detail = document.querySelector('.detail');
        detail.scrollTop = detail.scrollHeight;
        return detail.textContent.includes('customer 2500"');
    }""")
    still = one.page.evaluate("window.still")
    print(f"  a message of {LONG_BYTES // 1_000_000} MB: the page stood still for at most {still:.0f} ms")
    assert still < MOST_STILL_MS, still
    one.page.locator(".detail .part").last.get_by_role("button", name="Copy").click()
    one.sees(".detail button", "Copied")
    copied = one.page.evaluate("navigator.clipboard.readText().then((text) => text.length)")
    assert copied == len(text), f"copied {copied} of {len(text)}"
    one.page.unroute_all()


def configures_brokers(one) -> None:
    for broker, value, source in [("All brokers", "501", "set for all brokers"), ("Broker 1", "502", "set for the broker")]:
        one.open("cluster")
        one.page.get_by_role("button", name=broker, exact=True).click()
        one.page.get_by_label("Search configuration").fill("max.connections.per.ip")
        row = one.page.locator(".list tr").filter(has_text="max.connections.per.ip")
        row.get_by_role("button").first.click()
        one.page.locator("dialog").get_by_label("Value").fill("many")
        one.page.get_by_role("button", name="Save").click()
        one.sees("dialog .notice", "Invalid value many", "the broker's own refusal")
        one.page.locator("dialog").get_by_label("Value").fill(value)
        one.page.get_by_role("button", name="Save").click()
        one.sees(".list tr", value, f"the new value for {broker}")
        one.sees(".list tr", source)
    one.page.get_by_label("Search configuration").fill("node.id")
    one.page.locator(".list [data-row]").first.click()
    one.sees("dialog", "only when they start", "why this key cannot be changed")
    one.page.keyboard.press("Escape")
    forgets(one, "400")


def missing_topics_groups_and_nodes_are_named(one) -> None:
    for place, selector, text in [
        ("topics/nosuch", "h2", "There is no topic “nosuch”"),
        ("groups/nosuch", "h2", "There is no group “nosuch”"),
        ("cluster?node=9", ".notice", "There is no broker 9"),
        (f"topics/{TOPIC}?partition=9", ".notice", f"{TOPIC} has no partition 9"),
        (f"topics/{TOPIC}?at=0:99", ".notice", "Partition 0 has no message at offset 99. It holds offsets 0 to 2."),
        (f"topics/{TOPIC}?partition=0&from=offset&point=99", ".notice", "no message at offset 99"),
    ]:
        one.open(place)
        one.sees(selector, text)
    one.open("topics/nosuch")
    one.page.get_by_role("button", name="Create it").click()
    one.page.get_by_role("button", name="Create", exact=True).click()
    one.sees("nav.tabs", "Messages", "the topic, once it is there")
    forgets(one, "404")


ask("topics", {"name": TOPIC, "partitions": 2, "replication_factor": 3, "configs": {}})
for value in ["=1+1", MARKUP, "x" * 100_000 + "needle" + "x" * 1000]:
    write({"text": value})
write(None, 1)

with browser() as window:
    one = window()
    for step in (
        topic_filter_opens_the_only_match,
        message_search_highlights_matches,
        exports_the_listed_messages,
        copies_a_topic,
        purges_a_topic,
        opens_a_long_message_at_once,
        configures_brokers,
        missing_topics_groups_and_nodes_are_named,
    ):
        step(one)
        one.expect_no_trouble(step.__name__)
        print(f"  {step.__name__}: yes")
