"""The audit log's page filters events and keeps names as text. Each kind of event is valid OCSF."""

import json
import os
import pathlib
import tempfile

from jsonschema import Draft202012Validator
from launcher import cluster, ottla, running, wait_until_ready
from ocsf_json_schema import OcsfJsonSchemaEmbedded, get_ocsf_schema
from waiting import until

[NODE] = cluster(pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"])), 1, {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:root",
})
NAME = "<img src=x>\x1b[2J\u202e"
os.environ["CONSOLE"] = NODE.url
from browser import browser, expect  # It reads the address.


def tool(*words):
    return ottla(*words, "--bootstrap-server", NODE.address).stdout


def log_in(one, user, password):
    dialog = one.page.locator("dialog")
    dialog.get_by_label("User", exact=True).fill(user)
    dialog.get_by_label("Password or token").fill(password)
    dialog.get_by_role("button", name="Log in").click()


def crash_leaves_the_change_and_a_gap():
    tool("topics", "--create", "--topic", "orders")
    tool("topics", "--delete", "--topic", "orders")
    NODE.kill()
    NODE.start()
    wait_until_ready([NODE])
    until("the gap", lambda: "did not stop in order" in tool("audit"))
    lines = tool("audit", "--resource", "orders").splitlines()
    assert [line.split()[3] for line in lines] == ["success", "success", "GAP"], lines
    assert 'delete Topic "orders"' in lines[1]


def viewer_needs_only_the_topic(window):
    one = window()
    one.open("security/audit")
    log_in(one, NAME, "hunter2")
    one.sees("dialog", "is wrong")
    log_in(one, "viewer", "secret")
    one.sees("main .error", "Read on the Topic __ottla_audit")
    until("the denial", lambda: "User:viewer" in tool("audit", "--result", "denied"))
    tool("acls", "--add", "--allow-principal", "User:viewer", "--operation", "Read", "--topic", "__ottla_audit")
    one.page.goto(f"{NODE.url}/#/security")
    one.page.reload()
    one.sees("main table", "User:viewer")


def page_filters(window):
    topics = [word for number in range(220) for word in ("--topic", f"t{number}")]
    tool("acls", "--add", "--allow-principal", "User:ada", "--operation", "Read", *topics)
    until("the last ACL", lambda: tool("audit", "--operation", "CreateAcls", "--limit", "999").count("User:ada") == 220)
    one = window()
    one.open("security/audit")
    log_in(one, "root", "secret")
    one.sees("main [role=status]", "200 events so far")
    one.page.get_by_role("button", name="Show older events").click()
    expect(one.page.locator("main [role=status]")).to_have_text(f"{len(tool('audit', '--limit', '999').splitlines())} events")
    one.page.get_by_label("Operation").fill("deletetopics")
    one.sees("main [role=status]", "2 events")
    one.sees("main table", 'delete Topic "orders"')
    one.page.get_by_label("Until").fill("2020-01-01T00:00")
    one.sees("main .empty", "No event is like that")
    one.open("security/audit?result=failure")
    one.sees("main table", "User:<img src=x>")
    assert "\u202e" not in one.page.locator("main table").inner_text()
    one.page.locator("tr", has_text="log in").get_by_role("button").click()
    one.sees("dialog pre", '"class_uid": 3002')
    assert one.page.locator("img[src=x]").count() == 0
    one.page.keyboard.press("Escape")
    for width in (1280, 861, 400):
        one.page.set_viewport_size({"width": width, "height": 800})
        assert one.page.evaluate("document.documentElement.scrollWidth") <= width, f"the page does not fit into {width} px"
    # The browser notes each refusal, as it should.
    one.troubles = [trouble for trouble in one.troubles if "401" not in trouble]
    one.expect_no_trouble("the audit log")


def events_are_ocsf():
    for printed in (tool("audit", "--limit", "999"), stored := tool("audit", "--limit", "999", "--json")):
        assert not any(part in printed for part in ("hunter2", "secret", "\x1b", "\u202e"))
    events = [json.loads(line) for line in stored.splitlines()]
    schema = OcsfJsonSchemaEmbedded(get_ocsf_schema(version=events[0]["metadata"]["version"]))
    classes = {6003: "api_activity", 3002: "authentication", 0: "base_event"}
    validators = {uid: Draft202012Validator(schema.get_class_schema(name, [])) for uid, name in classes.items()}
    for event in events:
        validators[event["class_uid"]].validate(event)
    assert {event["class_uid"] for event in events} == set(classes)


def main():
    with running([NODE]), browser() as window:
        for user in ("root", "viewer"):
            tool("configs", "--alter", "--user", user, "--add-config", "SCRAM-SHA-512=[password=secret]")
        crash_leaves_the_change_and_a_gap()
        viewer_needs_only_the_topic(window)
        page_filters(window)
        events_are_ocsf()


if __name__ == "__main__":
    main()
