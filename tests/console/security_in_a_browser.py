"""The pages for ACLs, users and quotas change what the tools show, and offer a viewer no change."""

import os
import pathlib
import tempfile

from launcher import cluster, ottla, running

[NODE] = cluster(pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"])), 1, {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:root",
})
NAME = "<img src=x> o'hara/?# with-a-name-as-long-as-some-providers-give@subsidiary.example.com"
os.environ["CONSOLE"] = NODE.url
from browser import browser, expect  # It reads the address.


def tool(*words):
    return ottla(*words, "--bootstrap-server", NODE.address, check=False).stdout


def logged_in(window, user, password, place):
    one = window()
    one.open(place)
    fill(one, {"User": user, "Password or token": password}, "Log in")
    return one


def fill(one, fields, action):
    dialog = one.page.locator("dialog")
    for label, value in fields.items():
        field = dialog.locator(".field").filter(has=one.page.locator(f"label > span:text-is('{label}')")).locator("input, select")
        if field.evaluate("field => field.tagName") == "SELECT":
            field.select_option(value)
        else:
            field.fill(value)
    dialog.get_by_role("button", name=action, exact=True).click()


def press(one, button):
    expect(one.page.locator("dialog")).to_have_count(0)
    one.page.locator("main").get_by_role("button", name=button, exact=True).click()


def users(one):
    one.open("security/users")
    press(one, "Create a user")
    fill(one, {"Name": NAME, "Password": "first"}, "Create")
    one.sees("main tr", NAME)
    assert "SCRAM-SHA-256" in tool("configs", "--describe", "--user", NAME)
    one.page.locator("tr", has_text=NAME).get_by_role("button", name="Change password").click()
    fill(one, {"Password": "second"}, "Change")
    expect(one.page.locator("dialog")).to_have_count(0)


def acls(one):
    one.open("security")
    one.sees("main", "There are no ACLs")
    press(one, "Add ACLs")
    one.page.get_by_label("Read", exact=True).check()
    one.page.get_by_label("Write", exact=True).check()
    fill(one, {"Principal": f"User:{NAME}", "Host": "web-1", "Pattern": "Prefixed", "Name": "shop."}, "Add")
    one.sees("dialog .error", "never applies")
    fill(one, {"Host": "*"}, "Add")
    one.sees("main", "2 ACLs")
    assert "operation=WRITE" in tool("acls", "--list")

    press(one, "Explain")
    fill(one, {"Principal": f"User:{NAME}", "Name": "shop.orders", "Operation": "Read"}, "Explain")
    explain = ["acls", "--explain", "--principal", f"User:{NAME}", "--topic", "shop.orders", "--operation"]
    expect(one.page.locator("dialog .notice.good")).to_have_text(tool(*explain, "Read"))
    fill(one, {"Operation": "Delete"}, "Explain")
    one.sees("dialog .notice.warn", "no ACL allows it")
    assert one.page.locator("dialog .command code").inner_text() in tool(*explain, "Delete")
    one.page.keyboard.press("Escape")

    one.page.locator("tr", has_text="Write").get_by_role("button").click()
    fill(one, {}, "Delete")
    one.sees("main", "1 ACL")
    listed = tool("acls", "--list")
    assert "operation=READ" in listed and "operation=WRITE" not in listed, listed


def quotas(one):
    one.open("security/quotas")
    press(one, "Set a quota")
    fill(one, {"For": "user client-id", "User": NAME, "producer_byte_rate": "1.5"}, "Save")
    one.sees("dialog .error", "fractional")
    fill(one, {"producer_byte_rate": "2000000", "request_percentage": "250"}, "Save")
    one.sees("main tr", "Client id (default)")
    one.page.locator("tr", has_text=NAME).get_by_role("button").click()
    fill(one, {"request_percentage": ""}, "Save")
    expect(one.page.locator("main")).not_to_contain_text("250 %")
    described = tool("configs", "--describe", "--user", NAME, "--client-defaults")
    assert "producer_byte_rate=2000000" in described and "request_percentage" not in described, described


def viewer_changes_nothing(window):
    tool("acls", "--add", "--allow-principal", f"User:{NAME}", "--operation", "Describe", "--cluster")
    one = logged_in(window, NAME, "first", "security")
    one.sees("dialog .error", "the password or token is wrong")
    fill(one, {"Password or token": "second"}, "Log in")
    one.sees("main", "2 ACLs")
    assert one.page.get_by_role("button", name="Add ACLs").count() == 0
    one.open("security/users")
    one.sees("main tr", "root")
    assert one.page.get_by_role("button", name="Delete").count() == 0
    one.page.get_by_role("link", name="root", exact=True).click()
    one.sees("main", "0 ACLs of User:root")
    for width in (1280, 1161, 861, 800, 400):
        one.page.set_viewport_size({"width": width, "height": 800})
        assert one.page.evaluate("document.documentElement.scrollWidth") <= width, f"a long name does not fit into {width} px"
    one.open("security/quotas")
    one.sees("main .error", "DescribeConfigs")
    return one


def other_tabs_follow_a_login(window):
    one = window()
    one.open("topics")
    tab = one.page.context.new_page()
    tab.goto(NODE.url)
    expect(tab.locator("dialog")).to_be_visible()
    fill(one, {"User": "root", "Password or token": "secret"}, "Log in")
    expect(tab.locator("#leave")).to_have_text("Log out root")
    tab.close()
    return one


def main():
    with running([NODE]), browser() as window:
        tool("configs", "--alter", "--user", "root", "--add-config", "SCRAM-SHA-512=[password=secret]")
        one = other_tabs_follow_a_login(window)
        one.sees("#leave", "Log out root")
        users(one)
        acls(one)
        quotas(one)
        viewer = viewer_changes_nothing(window)
        one.open("security/users")
        one.page.locator("tr", has_text=NAME).get_by_role("button", name="Delete").click()
        one.page.get_by_label("to confirm").fill(NAME)
        fill(one, {}, "Delete")
        expect(one.page.locator("main")).not_to_contain_text(NAME)
        viewer.sees("dialog h2", "Log in", "a deleted user's session ends")
        # The browser notes each refusal, as it should.
        one.troubles = [trouble for trouble in one.troubles if "401" not in trouble and "400" not in trouble]
        one.expect_no_trouble("the security pages")


if __name__ == "__main__":
    main()
