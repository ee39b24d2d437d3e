"""A move from another cluster, followed and finished in the console: the page of mirrors, the marks on topics, a promotion
that has to wait, and the end of the mirror."""

import os
import pathlib
import subprocess
import tempfile

from launcher import cluster, running
from waiting import until

FOLDER = pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
[old], [new] = (cluster(FOLDER / name, 1, {"offsets.topic.num.partitions": 1}) for name in ("old", "new"))
os.environ["CONSOLE"] = new.url
from browser import ask, browser  # noqa: E402  It reads the address.
from playwright.sync_api import expect  # noqa: E402

OLD, NEW = old.address, new.address
GROUP = "<img src=x onerror=alert(1)>"


def ottla(server: str, *words: str, lines: str = "") -> None:
    command = [os.environ["OTTLA"], *words, "--bootstrap-server", server]
    subprocess.run(command, input=lines, text=True, check=True, timeout=60, stdout=subprocess.DEVNULL)


def picture(one, name: str) -> None:
    if folder := os.environ.get("PICTURES"):
        one.page.screenshot(path=f"{folder}/mirrors-{name}.png")


def row(one, table: str, name: str):
    return one.page.get_by_role("table", name=table).locator("tbody tr").filter(has_text=name)


def confirm(one) -> None:
    button = one.page.locator("dialog").get_by_role("button", name="Promote")
    expect(button).to_be_disabled()
    one.page.get_by_label("to confirm").fill("promote")
    button.click()


def mirrored_topics_are_marked(one) -> None:
    one.open("topics")
    expect(row(one, "Topics", "orders")).to_contain_text("mirrored")
    one.open("topics/orders")
    one.sees(".notice", f"Mirrored from {OLD}")
    picture(one, "topic")
    one.page.get_by_role("link", name="How far that is").click()


def page_shows_lag_and_groups(one) -> None:
    expect(row(one, "Mirrored topics", "orders").locator("td").nth(3)).to_have_text("0")
    expect(row(one, "Mirrored groups", GROUP)).to_contain_text("copied")
    picture(one, "page")
    one.page.set_viewport_size({"width": 400, "height": 800})
    assert one.page.evaluate("document.documentElement.scrollWidth - innerWidth") <= 0
    picture(one, "narrow")
    one.page.set_viewport_size({"width": 1280, "height": 800})


def one_topic_is_promoted(one) -> None:
    one.page.get_by_role("button", name="Promote orders").click()
    one.sees("dialog .notice", "Nothing is missing")
    picture(one, "ready")
    confirm(one)
    expect(row(one, "Mirrored topics", "orders")).to_contain_text("promoted")
    expect(row(one, "Mirrored topics", "parcels")).to_contain_text("mirroring")


def source_that_is_gone_needs_attention_and_force(one) -> None:
    one.open("")
    one.sees(".attention", "Mirror")
    one.open("mirrors")
    one.sees(".attention", OLD)
    one.page.get_by_role("button", name="Promote all").click()
    one.sees("dialog .notice", "Still missing")
    one.page.get_by_label("Do not wait").check()
    one.sees("dialog .notice", "left behind")
    picture(one, "forced")
    confirm(one)
    expect(row(one, "Mirrored topics", "parcels")).to_contain_text("promoted")


def mirror_is_stopped(one) -> None:
    one.page.get_by_role("button", name="Stop the mirror").click()
    picture(one, "stop")
    one.page.locator("dialog").get_by_role("button", name="Stop").click()
    until("the source to be forgotten", lambda: ask("mirrors")["sources"] == [])
    assert not any(topic["mirrored"] for topic in ask("topics")["topics"])


with running([old, new]), browser() as window:
    for topic in ["orders", "parcels"]:
        ottla(OLD, "topics", "--create", "--topic", topic)
    ottla(OLD, "console-producer", "--topic", "orders", lines="a\nb\nc\n")
    ottla(OLD, "consumer-groups", "--group", GROUP, "--topic", "orders", "--reset-offsets", "--to-offset", "2", "--execute")
    ottla(NEW, "mirror", "start", "--from", OLD, "--topic", "*")
    one = window()
    mirrored_topics_are_marked(one)
    page_shows_lag_and_groups(one)
    one_topic_is_promoted(one)
    old.kill()
    source_that_is_gone_needs_attention_and_force(one)
    mirror_is_stopped(one)
    one.expect_no_trouble("mirrors")
