"""Single sign-on against a real provider, behind a load balancer that sends each request to the next node."""

import json
import os
import pathlib
import shutil
import ssl
import sys
import tempfile
import time
import urllib.error
import urllib.request

from free_ports import free_ports
from launcher import Server, cluster, ottla, running, start
from secured import Authority
from waiting import until

if "OIDC_PROVIDER" not in os.environ:
    print("skipped: single sign-on: Node.js or its package oidc-provider cannot be had")
    sys.exit()

FOLDER = pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
AUTHORITY = Authority(FOLDER, "authority")
PROVIDER_PORT, BALANCER_PORT = free_ports(2)
# Another site than the console's, as it is in earnest.
ISSUER, CONSOLE = f"https://127.0.0.1:{PROVIDER_PORT}", f"https://localhost:{BALANCER_PORT}"
NODES = cluster(FOLDER, 3, {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "ottla.http.host.names": "localhost,console.shop.test",
    "ottla.http.oidc.issuer.url": ISSUER,
    "ottla.http.oidc.client.id": "console",
    "ottla.http.oidc.client.secret": "se:cret +%",
    "ottla.http.oidc.sub.claim.name": "email",
})
ADA = "ada@shop.test"
os.environ["CONSOLE"] = CONSOLE
from browser import browser  # It reads the address.


def start_servers():
    servers = Server(FOLDER / "servers")
    shutil.copy(pathlib.Path(__file__).with_name("oidc") / "servers.mjs", servers.folder)
    (servers.folder / "node_modules").symlink_to(os.environ["OIDC_PROVIDER"])
    pem = AUTHORITY.issue("servers", "CN=servers", ["localhost", "127.0.0.1"])
    servers.run(["node", "servers.mjs", pem, PROVIDER_PORT, BALANCER_PORT, *(node.url for node in NODES)])
    until("the provider to listen", lambda: servers.expect_running() or "listening" in servers.output())


def provider_is(**how):
    context = ssl.create_default_context(cafile=AUTHORITY.path)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    urllib.request.urlopen(f"{ISSUER}/test", json.dumps(how).encode(), 30, context=context).close()


def cookies_of(one):
    return {it["name"]: it["value"] for it in one.page.context.cookies(CONSOLE)}


def user_at(node, cookies):
    request = urllib.request.Request(f"{node.url}/api/v1/session", headers={"Cookie": "; ".join(map("=".join, cookies.items()))})
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return json.load(response)["user"]
    except urllib.error.HTTPError as error:
        assert error.code == 401, error
        return None


def users(cookies):
    return {user_at(node, cookies) for node in NODES}


def begin(one):
    one.page.get_by_role("button", name="Log in with single sign-on").click()


def at_provider(window, place="topics"):
    one = window(checks_certificates=False)
    one.open(place)
    begin(one)
    one.page.get_by_label("Email").wait_for()
    return one


def finish(one, user=ADA):
    one.page.get_by_label("Email").fill(user)
    one.page.keyboard.press("Enter")
    return one


def is_refused(one, says):
    one.sees("dialog .error", says)
    assert users(cookies_of(one)) == {None}, says
    assert "?" not in one.page.url, one.page.url
    one.page.context.close()


def logs_in_and_out(window):
    one = finish(at_provider(window, "topics?q=o"))
    one.sees("#leave", f"Log out {ADA}")
    one.sees("main", "shop.orders")
    assert "salaries" not in one.page.content(), "the user has its ACLs, and no more"
    assert one.page.url == f"{CONSOLE}/#/topics?q=o", "the same place, without the code"
    assert one.page.evaluate("document.cookie") == "", "scripts see the session"
    cookies = cookies_of(one)
    assert all(name.startswith("__Host-") for name in cookies), cookies.keys()
    assert users(cookies) == {ADA}
    [(name, (secret, token))] = [(name, value.split(".", 1)) for name, value in cookies.items()]
    assert users({name: f"{secret[::-1]}.{token}"}) == {None}, "an ID token alone is no session"
    assert users({name.removeprefix("__Host-"): cookies[name]}) == {None}, "another host could have set this cookie"

    provider_is(away=True)
    assert users(cookies) == {ADA}, "sessions go on while the provider is away"
    provider_is()
    NODES[0].kill()
    start(NODES[0])
    assert users(cookies) == {ADA}, "and after a restart"

    one.open("topics")
    tab = one.page.context.new_page()
    tab.goto(CONSOLE)
    tab.get_by_text(f"Log out {ADA}").wait_for()
    with tab.expect_event("load"):
        one.page.locator("#leave").click()
    one.sees("dialog h2", "Log in")
    assert cookies_of(one) == {}
    assert None in users(cookies), "the node that took the logout refuses a copy of the cookies"
    one.page.context.close()


def wrong_tokens_are_refused(window):
    now = int(time.time())
    for claims, says in [
        ({"iss": "https://127.0.0.1"}, "another issuer"),
        ({"aud": "kafka"}, "another audience"),
        ({"iat": now - 600, "exp": now - 1}, "has expired"),
        ({"nonce": "other"}, "nonce"),
        ({"email_verified": False}, "not verified"),
        ({"email": None}, "no claim `email`"),
        ({"groups": "g" * 12_000}, "fewer claims"),
    ]:
        provider_is(claims=claims)
        is_refused(finish(at_provider(window)), says)
    provider_is()
    is_refused(finish(at_provider(window), ""), "access_denied: <b>no</b> such user")


def responses_count_only_in_their_own_browser(window):
    own, other = at_provider(window), at_provider(window)
    # Its code is valid and unused: the page does not get to post it.
    other.page.route("**/callback", lambda route: route.abort())
    with other.page.expect_request("**/callback") as posted:
        finish(other)
    response = posted.value.post_data_json
    own.page.goto(f"{CONSOLE}/?code={response['code']}&state={response['state']}")
    own.sees("dialog .error", "the state is wrong")
    with own.page.expect_request(f"{ISSUER}/auth?*") as begun:
        begin(own)
    own.page.get_by_label("Email").wait_for()
    state = begun.value.url.split("state=")[1].split("&")[0]
    own.page.goto(f"{CONSOLE}/?code={response['code']}&state={state}&iss=https://other.test")
    own.sees("dialog .error", "another issuer")
    own.page.goto(f"{CONSOLE}/?code={response['code']}&state={state}")
    # PKCE.
    is_refused(own, "invalid_grant")
    other.page.context.close()


def absent_provider_is_reported(window):
    one = at_provider(window)

    def leave(route):
        provider_is(away=True)
        route.continue_()

    one.page.route("**/callback", leave)
    finish(one).sees("dialog .error", "PROVIDER_NOT_AVAILABLE")
    until("the last discovery to be outdated", lambda: all(begins_at(node) == 503 for node in NODES))
    begin(one)
    is_refused(one, "/.well-known/openid-configuration")
    provider_is()
    until("the provider to be found again", lambda: all(begins_at(node) == 200 for node in NODES))


def begins_at(node):
    headers = {"Content-Type": "application/json", "X-Ottla-Console": "1"}
    request = urllib.request.Request(f"{node.url}/api/v1/session/oidc", json.dumps({"redirect_uri": CONSOLE}).encode(), headers)
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


def session_ends_with_its_token(window):
    name = "<img src=x>@shop.test"
    provider_is(claims={"groups": "g" * 6_000})
    one = finish(at_provider(window), name)
    one.sees("#leave", f"Log out {name}", "a long token, and a name that stays text")
    one.page.context.close()
    # On a slow machine a short token expires before it arrives.
    for lasts_s in (10, 40):
        one = at_provider(window)
        provider_is(claims={"exp": int(time.time()) + lasts_s})
        with one.page.expect_response("**/callback") as finished:
            finish(one)
        if finished.value.ok:
            break
    cookies = dict(it.split(";")[0].split("=") for it in finished.value.header_values("set-cookie"))
    assert any(cookies.values())
    one.sees("dialog h2", "Log in", "the open page notices")
    assert users(cookies) == {None}
    provider_is(newKey=True)
    # The provider still knows the user.
    with one.page.expect_response("**/callback") as finished:
        begin(one)
    assert finished.value.ok
    one.sees("#leave", f"Log out {ADA}")
    assert users(cookies_of(one)) == {ADA}, "also the nodes that did not begin the login fetch the new key"


def main():
    start_servers()
    for node in NODES:
        node.wrapper = ["env", f"SSL_CERT_FILE={AUTHORITY.path}"]
    with running(NODES), browser() as window:
        server = ["--bootstrap-server", NODES[0].address]
        for topic in ("shop.orders", "salaries"):
            ottla("topics", "--create", "--topic", topic, *server)
        ottla("acls", "--add", "--allow-principal", f"User:{ADA}", "--topic", "shop.", "--resource-pattern-type", "prefixed", *server)
        logs_in_and_out(window)
        wrong_tokens_are_refused(window)
        responses_count_only_in_their_own_browser(window)
        absent_provider_is_reported(window)
        session_ends_with_its_token(window)


if __name__ == "__main__":
    main()
