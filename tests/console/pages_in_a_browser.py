"""Every page, light and dark, wide and narrow: it shows what it is for, and the browser has nothing to
complain of. The first load is small and soon there. PICTURES names a folder for a picture of each."""

import os

from browser import ask, browser

FIRST_LOAD_BYTES = 150_000
TOPIC, GROUP = "pages", "readers"
# An address, where to look, and what has to be there.
PAGES = [
    ("", "h1", "All is well"),
    ("topics", ".list td", TOPIC),
    (f"topics/{TOPIC}", ".list td", "<img src=x onerror=alert(1)>"),
    (f"topics/{TOPIC}/partitions", ".replica.leads", "1"),
    (f"topics/{TOPIC}/groups", ".list td", GROUP),
    (f"topics/{TOPIC}/configuration", ".list td", "cleanup.policy"),
    (f"topics/{TOPIC}/events", ".story", TOPIC),
    ("groups", ".list td", GROUP),
    (f"groups/{GROUP}", ".facts", "2 behind"),
    ("queues", ".empty", "ottla console-share-consumer"),
    ("cluster", ".list td", "leader"),
    ("cluster", ".facts", "metadata.version 4.4-IV2"),
    ("mirrors", ".empty", "ottla mirror start"),
    ("security", ".empty", "authorizer.class.name"),
    ("security/users", ".empty", "no SCRAM users"),
    ("security/quotas", ".empty", "no quotas"),
    ("timeline", ".story", TOPIC),
]


ask("topics", {"name": TOPIC, "partitions": 3, "replication_factor": 3, "configs": {}})
for text in ['{"order": {"id": 9007199254740993}}', "<img src=x onerror=alert(1)>"]:
    ask(f"topics/{TOPIC}/messages", {"partition": 0, "key": None, "value": {"text": text}, "headers": []})
ask(f"groups/{GROUP}/offsets", {"topic": TOPIC, "to": "earliest"})

with browser() as window:
    first = window()
    first.open("")
    first.sees("h1", "All is well")
    first.page.wait_for_load_state("load")
    painted = first.page.evaluate("performance.getEntriesByName('first-contentful-paint')[0].startTime")
    print(f"  first load: {first.loaded_bytes} bytes, first paint after {painted:.0f} ms")
    assert first.loaded_bytes <= FIRST_LOAD_BYTES, f"the first load takes {first.loaded_bytes} bytes"

    first.open("cluster")
    first.sees(".list td", ask("cluster")["version"], "each node's release on the page of the cluster")

    for theme, width in [("light", 1280), ("dark", 1280), ("light", 400)]:
        one = window(theme, width)
        for place, selector, text in PAGES:
            one.open(place)
            one.sees(selector, text, f"{theme}, {width} px wide, #/{place} shows '{text}'")
            one.expect_no_trouble(f"#/{place}, {theme}")
            wider = one.page.evaluate("document.documentElement.scrollWidth - innerWidth")
            assert wider <= 0, f"#/{place} is {wider} px wider than a window of {width} px"
            if folder := os.environ.get("PICTURES"):
                name = place.replace("/", "-") or "overview"
                one.page.screenshot(path=f"{folder}/{name}-{theme}-{width}.png")
