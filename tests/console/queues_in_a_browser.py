"""A share group in the console: who holds what, why it stands still, and its dead letters, which are searched, edited and
sent back; records that sleep, which are woken and cancelled. PICTURES names a folder for pictures."""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from launcher import cluster, running
from waiting import until

[NODE] = cluster(pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"])), 1)
os.environ["CONSOLE"] = NODE.url
from browser import CONSOLE, ask, browser  # noqa: E402  It reads the address.
from playwright.sync_api import expect  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"
VALUES = [MARKUP, '{"drink": "coffee"}'] + [f"tea {number}" for number in range(20)]


def ottla(line: str, lines: str = "") -> None:
    command = [os.environ["OTTLA"], *line.split(), "--bootstrap-server", NODE.address]
    subprocess.run(command, input=lines, text=True, check=True, timeout=60, stdout=subprocess.DEVNULL)


def work(action: str, body: dict | None = None, queue: str = "workers/jobs") -> dict:
    """A request of a worker that uses the queue over HTTP."""
    request = urllib.request.Request(
        f"{CONSOLE}/queues/{queue}/{action}", json.dumps(body or {}).encode(), {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=45) as answer:
        return json.load(answer)


def picture(one, name: str) -> None:
    one.page.set_viewport_size({"width": 400, "height": 800})
    assert one.page.evaluate("document.documentElement.scrollWidth - innerWidth") <= 0, f"{name} is too wide"
    for width in [400, 1280]:
        one.page.set_viewport_size({"width": width, "height": 800})
        if folder := os.environ.get("PICTURES"):
            one.page.screenshot(path=f"{folder}/queues-{name}-{width}.png")


def rows(one, table: str):
    return one.page.get_by_role("table", name=table).locator("tbody tr")


def press(one, name: str, within: str = "main") -> None:
    one.page.locator(within).get_by_role("button", name=name, exact=True).click()


def groups_and_topics_lead_to_the_queue(one) -> None:
    for place in ["groups", "topics/jobs/groups", "queues"]:
        one.open(place)
        link = one.page.locator(".list").get_by_role("link", name="workers")
        expect(link).to_have_attribute("href", "#/queues/workers")
    picture(one, "list")
    one.open("groups/workers")
    one.sees(".facts", "A share group of")


def page_shows_who_holds_what_and_why_it_stands_still(one) -> None:
    held = work("fetch?max_records=100&timeout=20000")["records"]
    assert [record["value"] for record in held] == VALUES, held
    one.open("queues/workers")
    expect(rows(one, "In flight").locator("td").nth(2)).to_have_text("22")
    one.sees(".health .number", "22in flight")
    picture(one, "page")
    work("reject", {"receipts": [record["receipt"] for record in held]})
    # A worker that does not fetch leaves its group.
    until("a standstill", lambda: not work("fetch?timeout=100")["records"] and one.page.locator(".attention").is_visible())
    one.sees(".attention", "dlq.jobs", "the dead-letter topic is missing")
    picture(one, "standstill")
    one.page.get_by_role("link", name="Dead letters", exact=True).click()
    one.sees(".empty", "ottla topics --create --topic dlq.jobs")
    ottla("topics --create --topic dlq.jobs --config errors.deadletterqueue.group.enable=true")
    until("the letters", lambda: not work("fetch?timeout=100")["records"] and len(ask("queues/workers/letters")["letters"]) == 22)
    press(one, "Refresh")
    expect(rows(one, "Dead letters")).to_have_count(22)


def letter_is_edited_and_sent_back(one) -> None:
    rows(one, "Dead letters").filter(has_text=MARKUP).click()
    one.sees(".detail pre", MARKUP)
    picture(one, "letter")
    press(one, "Edit and redrive…")
    one.sees("dialog .notice", "Every group that reads jobs")
    one.page.locator("dialog").get_by_label("Value", exact=True).fill("mended")
    picture(one, "edit")
    press(one, "Redrive", "dialog")
    expect(rows(one, "Dead letters")).to_have_count(21)
    one.sees(".detail .badge", "redriven")
    newest = ask("topics/jobs/messages?limit=1")["messages"][0]
    assert (newest["value"], newest["headers"]) == ({"text": "mended"}, [["ottla.redrive.count", {"text": "1"}]]), newest
    press(one, "Close", ".detail")


def search_finds_originals_and_sends_only_those(one) -> None:
    one.page.get_by_label("Search the records").fill("COFFEE")
    press(one, "Search")
    one.sees(".told", "1 dead letter found")
    press(one, "Redrive all that match…")
    one.sees("dialog", "1 dead letter would be redriven")
    press(one, "Redrive", "dialog")
    one.sees(".empty", "No dead letter matches")
    one.page.get_by_label("Search the records").fill("")
    expect(rows(one, "Dead letters")).to_have_count(20)
    one.sees(".health .number", "20dead letters")


def slow_redrive_is_stopped_and_the_next_sends_the_rest(one) -> None:
    press(one, "Redrive all…")
    one.page.get_by_label("Records per second").fill("1")
    one.sees("dialog", "20 dead letters would be redriven, in about 20 s")
    picture(one, "dry-run")
    press(one, "Redrive", "dialog")
    one.sees(".notice.calm", "at 1 a second")
    picture(one, "running")
    until("a letter to be sent back", lambda: ask("queues/workers/redrive")["redrive"]["sent"] > 0)
    press(one, "Stop", ".notice.calm")
    one.sees(".notice.warn", "Stopped")
    left = 20 - ask("queues/workers/redrive")["redrive"]["sent"]
    expect(rows(one, "Dead letters")).to_have_count(left)
    press(one, "Redrive all…")
    press(one, "Redrive", "dialog")
    one.sees(".notice.good", f"Done: {left} dead letters redriven")
    one.sees(".empty", "No dead letters")
    assert ask("topics/jobs")["partitions"][0]["end_offset"] == 2 * len(VALUES), "each was sent once"


def remind(action: str, body: dict | None = None) -> dict:
    return work(action, body, "reminders/notes")


def note(key: str, value: str, delay_ms: int | None = None) -> None:
    headers = [] if delay_ms is None else [["ottla.delay.ms", {"text": str(delay_ms)}]]
    ask("topics/notes/messages", {"key": {"text": key}, "value": {"text": value}, "headers": headers})


def queue_without_sleepers_is_asked_for_them_only_when_their_tab_opens(one) -> None:
    asked = []
    one.page.on("request", lambda request: asked.append(request.url))
    one.open("queues/workers/sleeping")
    one.sees(".empty", "No delayed records")
    for _ in range(4):
        with one.page.expect_response("**/queues/workers"):
            pass
    assert sum("workers/sleepers" in url for url in asked) == 1, asked


@contextlib.contextmanager
def idle_worker():
    """Only a share partition with a worker stays loaded, and knows its hot keys."""
    is_done = threading.Event()

    def poll() -> None:
        while not is_done.is_set():
            assert not remind("fetch?timeout=500")["records"]

    with ThreadPoolExecutor() as pool:
        polling = pool.submit(poll)
        try:
            yield
        finally:
            is_done.set()
    polling.result()


def page_names_the_hot_key_and_the_record_that_holds_it(one) -> None:
    ottla("topics --create --topic notes --config retention.ms=604800000")
    ottla("configs --alter --group reminders --add-config share.auto.offset.reset=earliest,"
          "ottla.share.order=key,ottla.share.backoff.ms=[1800000,7200000]")
    for number in range(3):
        note(MARKUP, f"step {number}")
    for value, hours in [("coffee", 5), ("tea", 50), ("more tea", 51), (MARKUP, 24 * 30)]:
        note("anna", value, hours * 3_600_000)
    remind("release", {"receipts": [record["receipt"] for record in remind("fetch?timeout=20000")["records"]]})
    with idle_worker():
        one.open("queues/reminders")
        one.sees(".facts", "Back-off: 30 min, 2 h. Order: by key.")
        one.sees(".health .number", "5delayed")
        one.sees(".attention", "retention", "a delay is longer than the retention")
        expect(rows(one, "Hot keys").locator("td").first).to_have_text(MARKUP)
        picture(one, "hot-key")
        rows(one, "Hot keys").get_by_role("link").click()
    one.sees(".detail", "back-off after 1 delivery, and is due in 30 min")
    one.sees(".detail pre", "step 0")
    expect(rows(one, "Delayed records")).to_have_count(5)
    one.sees(".health .number", "2within a week")
    picture(one, "sleeper")
    press(one, "Wake it…")
    press(one, "Wake the record", "dialog")
    (again,) = remind("fetch?timeout=20000")["records"]
    assert (again["value"], again["delivery_count"]) == ("step 0", 2), again
    expect(rows(one, "Delayed records")).to_have_count(4)


def sleepers_are_looked_up_cancelled_and_woken(one) -> None:
    for offset, says in [(99, "no such record"), (6, "is due in 30 days")]:
        one.page.get_by_label("Partition", exact=True).fill("0")
        one.page.get_by_label("Offset", exact=True).fill(str(offset))
        press(one, "Look up")
        one.sees(".detail", says)
    one.sees(".detail pre", MARKUP)
    press(one, "Cancel it…")
    press(one, "Cancel the record", "dialog")
    one.sees(".detail", "It is not delayed")
    press(one, "Close", ".detail")
    press(one, "Cancel…")
    one.sees("dialog", "3 records would be cancelled: all that are delayed")
    one.page.get_by_label("Text to find").fill("TEA")
    one.sees("dialog", "2 records would be cancelled")
    expect(one.page.get_by_role("button", name="Cancel the records")).to_be_disabled()
    one.page.get_by_label("to confirm").fill("reminders")
    picture(one, "cancel")
    press(one, "Cancel the records", "dialog")
    expect(rows(one, "Delayed records")).to_have_count(1)
    one.open("topics/notes?at=0:3")
    one.sees(".detail .notice", "For queues it is due in 5 h")
    picture(one, "delayed-record")
    one.open("queues")
    expect(rows(one, "Queues").filter(has_text="reminders").locator("td").nth(6)).to_have_text("1")
    one.open("queues/reminders/sleeping")
    press(one, "Wake…")
    one.sees("dialog", "1 record would be woken")
    press(one, "Wake the records", "dialog")
    until("the woken record", lambda: "coffee" in [it["value"] for it in remind("fetch?max_records=9")["records"]])
    one.sees(".empty", "No delayed records")


NODE.configure({
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
})
with running([NODE]), browser() as window:
    ottla("topics --create --topic jobs")
    ottla("configs --alter --group workers --add-config share.auto.offset.reset=earliest,"
          "share.record.lock.duration.ms=60000,errors.deadletterqueue.topic.name=dlq.jobs")
    ottla("console-producer --topic jobs", "".join(f"{value}\n" for value in VALUES))
    one = window()
    page_shows_who_holds_what_and_why_it_stands_still(one)
    letter_is_edited_and_sent_back(one)
    search_finds_originals_and_sends_only_those(one)
    slow_redrive_is_stopped_and_the_next_sends_the_rest(one)
    queue_without_sleepers_is_asked_for_them_only_when_their_tab_opens(one)
    page_names_the_hot_key_and_the_record_that_holds_it(one)
    sleepers_are_looked_up_cancelled_and_woken(one)
    groups_and_topics_lead_to_the_queue(one)
    one.expect_no_trouble("queues")
