"""A console that asks who is there: whoever signs in is offered what the rules allow."""

import os
import pathlib
import tempfile

from launcher import cluster, ottla, running, write_properties
from secured import plain_users

[NODE] = cluster(pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"])), 1, host="localhost")
os.environ["CONSOLE"] = NODE.url
from browser import browser  # noqa: E402  It reads the address.


def secure() -> None:
    NODE.configure({
        "inter.broker.listener.name": "USERS",
        "listeners": f"USERS://{NODE.address},CONTROLLER://{NODE.controller}",
        "listener.security.protocol.map": "USERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "plain.sasl.jaas.config": plain_users("root", {"root": "root-secret", "ada": "ada-secret"}),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:root",
        "offsets.topic.replication.factor": 1,
    })


def signs_in(one, user: str, password: str) -> None:
    one.sees("dialog h2", "Log in")
    one.page.get_by_label("User").fill(user)
    one.page.get_by_label("Password or token").fill(password)
    one.page.keyboard.press("Enter")


def team_works_with_its_own(window) -> None:
    """It has no right on the cluster, and the console asks for nothing that it would be refused."""
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": plain_users("root", {"root": "root-secret"})}
    as_root = ["--bootstrap-server", NODE.address, "--command-config", write_properties(NODE.folder / "root.properties", login)]
    for topic in ("shop.orders", "salaries"):
        ottla("topics", "--create", "--topic", topic, *as_root)
    own = ["--topic", "shop.", "--group", "shop.", "--resource-pattern-type", "prefixed"]
    ottla("acls", "--add", "--allow-principal", "User:ada", "--operation", "All", *own, *as_root)
    one = window()
    one.open("")
    signs_in(one, "ada", "ada-secret")
    one.sees(".facts", "1 topic,")
    assert one.page.get_by_role("link", name="Timeline", exact=True).is_hidden()
    one.open("topics")
    one.sees("main", "shop.orders")
    assert "salaries" not in one.page.content()
    one.open("topics/shop.orders")
    one.sees(".actions", "Purge")
    assert one.page.get_by_role("button", name="Replicas").count() == 0
    one.troubles = [trouble for trouble in one.troubles if "401" not in trouble]
    one.expect_no_trouble("a team's console")


def main() -> None:
    secure()
    with running([NODE]), browser() as window:
        one = window()
        one.open("topics")
        one.page.keyboard.press("Escape")
        signs_in(one, "root", "guessed")
        one.sees("dialog .error", "the password or token is wrong")
        one.page.screenshot(path=os.environ.get("PICTURE", "/dev/null"), type="png")
        signs_in(one, "root", "root-secret")
        one.sees("main", "Create a topic", "what a super user may do")
        one.sees("#leave", "Log out root")
        assert "root" not in one.page.evaluate("document.cookie"), "scripts see the session"
        one.open("timeline")
        one.sees("h1", "Timeline", "the session holds for other pages")
        one.page.locator("#leave").click()
        one.sees("dialog h2", "Log in", "whoever has left is asked again")
        # Who may see nothing is told so.
        signs_in(one, "ada", "ada-secret")
        one.sees("#leave", "Log out ada")
        one.sees("main", "permission Describe on the Cluster")
        # The browser notes each refusal, as it should.
        one.troubles = [trouble for trouble in one.troubles if "401" not in trouble and "403" not in trouble]
        one.expect_no_trouble("the console of a closed node")
        team_works_with_its_own(window)


if __name__ == "__main__":
    main()
