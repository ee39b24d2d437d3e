"""A browser on the console, which remembers what went wrong in it and what it loaded."""

import json
import os
import shutil
import urllib.request
from contextlib import contextmanager

from playwright.sync_api import Page, expect, sync_playwright

CONSOLE = os.environ["CONSOLE"].rstrip("/")
PATIENCE_MS = 45_000

expect.set_options(timeout=PATIENCE_MS)


def ask(path: str, body: dict | None = None, method: str | None = None) -> dict:
    """What the node answers to the same request that the console would make."""
    request = urllib.request.Request(
        f"{CONSOLE}/api/v1/{path}",
        None if body is None else json.dumps(body).encode(),
        {"Content-Type": "application/json", "X-Ottla-Console": "1"},
        method=method,
    )
    with urllib.request.urlopen(request, timeout=PATIENCE_MS / 1000) as answer:
        return json.loads(answer.read() or "{}")


class Window:
    """A page with its troubles: errors of scripts, of the policy, and of requests."""

    def __init__(self, page: Page):
        self.page = page
        self.troubles: list[str] = []
        self.loaded_bytes = 0
        page.set_default_timeout(PATIENCE_MS)
        page.on("pageerror", lambda error: self.troubles.append(str(error)))
        page.on("console", lambda said: said.type in ("error", "warning") and self.troubles.append(said.text))
        wire = page.context.new_cdp_session(page)
        wire.send("Network.enable")
        wire.on("Network.loadingFinished", self._count)

    def _count(self, request: dict) -> None:
        self.loaded_bytes += int(request["encodedDataLength"])

    def open(self, place: str) -> None:
        """Goes to a place as somebody who was given its address, with nothing kept from before."""
        self.page.goto("about:blank")
        self.page.goto(f"{CONSOLE}/#/{place}")

    def sees(self, selector: str, text: str, why: str = "") -> None:
        """Waits until something shows a text."""
        shown = self.page.locator(selector).filter(has_text=text).first
        expect(shown, why or f"'{text}' in {selector}").to_be_visible()

    def expect_no_trouble(self, where: str) -> None:
        assert not self.troubles, f"{where}: the browser's console says {self.troubles}"


@contextmanager
def browser():
    """Chromium, and `open(theme, width)` for windows in it."""
    with sync_playwright() as playwright:
        # Its sandbox does not work for root, as which containers run this.
        sandbox = ["--no-sandbox"] if os.getuid() == 0 else []
        chromium = playwright.chromium.launch(
            executable_path=shutil.which("chromium"), args=["--disable-gpu", *sandbox]
        )

        def window(theme: str = "light", width: int = 1280, checks_certificates: bool = True) -> Window:
            context = chromium.new_context(
                viewport={"width": width, "height": 800}, color_scheme=theme, ignore_https_errors=not checks_certificates
            )
            return Window(context.new_page())

        yield window
        chromium.close()
