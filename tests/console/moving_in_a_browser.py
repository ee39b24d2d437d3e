"""A cluster grows and shrinks from its console: a fourth broker joins and gets its share, another one leaves for good,
and a topic gets fewer replicas."""

import os
import pathlib
import subprocess
import tempfile
import urllib.error

from launcher import Node, cluster, running
from waiting import until

FOLDER = pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
FIRST = cluster(FOLDER, 3)
os.environ["CONSOLE"] = FIRST[0].url
from browser import ask, browser  # noqa: E402  It reads the address.
from playwright.sync_api import expect  # noqa: E402

PICTURES = os.environ.get("PICTURES")


def picture(one, name: str) -> None:
    if PICTURES:
        one.page.screenshot(path=f"{PICTURES}/{name}.png")


def fill(topic: str, megabytes: int) -> None:
    command = [os.environ["OTTLA"], "producer-perf-test", "--topic", topic, "--num-records", str(megabytes * 100),
               "--record-size", "10000", "--throughput", "-1",
               "--producer-props", f"bootstrap.servers={FIRST[0].address}", "acks=all"]
    subprocess.run(command, check=True, timeout=120, stdout=subprocess.DEVNULL)


def brokers() -> dict[int, dict]:
    return {broker["node_id"]: broker for broker in ask("brokers")["brokers"]}


def row(one, broker: int):
    return one.page.get_by_role("table", name="Brokers").locator("tbody tr").filter(has_text=f"Broker {broker}")


def add_broker_dialog_shows_a_working_config(one) -> Node:
    """What the page shows is all that the new one needs, but for the ports, as all run on one machine."""
    one.open("cluster")
    one.page.get_by_role("button", name="Add a broker").click()
    shown = one.page.locator("dialog pre").inner_text()
    picture(one, "join")
    one.page.get_by_role("button", name="Close").click()
    settings = dict(line.split("=", 1) for line in shown.splitlines())
    assert settings["node.id"] == "4", settings
    node = Node(FOLDER / "node-4", 4)
    address = f"PLAINTEXT://{node.address}"
    node.configure(settings | {"listeners": address, "advertised.listeners": address, "log.dirs": node.data, "ottla.http.listeners": node.url})
    return node


def balance_starts_throttled_reassignments(one) -> None:
    one.sees(".notice", "Broker 4 has no partitions", "that the new broker has joined")
    picture(one, "joined")
    one.page.get_by_role("button", name="Balance", exact=True).click()
    one.sees("dialog [role=status]", "Nothing has moved yet", "the cost of balancing")
    one.page.get_by_label("Limit for each broker, in MB/s").fill("0.2")
    one.sees("dialog .field small", "at least", "how long that takes")
    picture(one, "plan")
    assert brokers()[4]["replicas"] == 0, "a plan has changed something"
    one.page.get_by_role("button", name="Begin", exact=True).click()
    one.sees(".notice", "being reassigned", "the progress")
    one.sees(".notice", "200 kB/s", "the limit")
    one.sees(".notice", "left.", "the time that is left")
    picture(one, "moving")


def reassignment_progress_shows_in_a_new_page(one) -> None:
    one.open("cluster")
    one.sees(".notice", "being reassigned", "the progress, in a new page")
    expect(one.page.get_by_role("button", name="Balance", exact=True), "nothing else can begin").to_be_disabled()
    try:
        ask("plans/balance")
        raise AssertionError("two plans at the same time")
    except urllib.error.HTTPError as refused:
        assert refused.code == 409, refused


def reassignment_finishes_once_the_throttle_is_removed(one) -> None:
    one.page.get_by_role("button", name="Change the limit").click()
    one.page.get_by_label("Limit for each broker, in MB/s").fill("")
    one.page.get_by_role("button", name="Save", exact=True).click()
    one.sees(".notice", "Nothing is moving any more", "the end")
    shares = [broker["replicas"] for broker in brokers().values()]
    assert max(shares) - min(shares) <= 2, shares
    until("the limits to be gone", lambda: ask("reassignments")["throttle"] is None)


def decommissions_a_broker(one, node: Node) -> None:
    one.page.get_by_role("button", name="Decommission broker 3").click()
    one.sees("dialog [role=status]", "Nothing has moved yet", "the cost of the departure")
    picture(one, "decommission")
    one.page.get_by_role("button", name="Begin", exact=True).click()
    one.sees(".notice", "Broker 3 has no partitions, but it is also one of the 3 controllers", "what else it does")
    assert brokers()[3]["is_cordoned"], "new topics may go to a broker that leaves"
    picture(one, "empty")
    command = one.page.locator(".notice code").inner_text().split()
    subprocess.run([os.environ["OTTLA"], *command[1:]], check=True, timeout=60)
    one.sees(".notice", "Broker 3 has no partitions, and may be switched off", "that it may be switched off")
    node.stop()
    one.page.get_by_role("button", name="Remove broker 3").click()
    one.page.get_by_role("button", name="Remove", exact=True).click()
    expect(row(one, 3), "broker 3 is forgotten").to_have_count(0)


def lowers_the_replication_factor_of_a_topic(one) -> None:
    one.open("topics/orders/partitions")
    one.page.get_by_role("button", name="Replicas", exact=True).click()
    number = one.page.get_by_label("Replicas of each partition")
    number.fill("4")
    one.sees("dialog .error", "4 replicas need 4 brokers, and 3 are in service", "why there cannot be so many")
    number.fill("1")
    one.sees("dialog [role=status]", "nothing is copied", "the cost")
    picture(one, "replicas")
    one.page.get_by_role("button", name="Begin", exact=True).click()
    one.sees(".facts", "× 1 replica", "the new number")
    # The browser notes the refusal.
    one.troubles = [trouble for trouble in one.troubles if "400" not in trouble]


def main() -> None:
    with running(FIRST), browser() as window:
        ask("topics", {"name": "orders", "partitions": 8, "replication_factor": 2, "configs": {}})
        ask("topics", {"name": "payments", "partitions": 4, "replication_factor": 3, "configs": {}})
        # With the limit this takes most of a minute: on a busy machine, too, the page shows how far it is.
        fill("orders", 24)
        one = window()
        with running([add_broker_dialog_shows_a_working_config(one)]):
            for step, *more in [
                (balance_starts_throttled_reassignments,),
                (reassignment_progress_shows_in_a_new_page,),
                (reassignment_finishes_once_the_throttle_is_removed,),
                (decommissions_a_broker, FIRST[2]),
                (lowers_the_replication_factor_of_a_topic,),
            ]:
                step(one, *more)
                one.expect_no_trouble(step.__name__)
                print(f"  {step.__name__}: yes")


if __name__ == "__main__":
    main()
