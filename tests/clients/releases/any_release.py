"""What the programs for releases of every age share. It runs with Python 3.7, too."""

import os
import time

BOOTSTRAP = os.environ["BOOTSTRAP"]
PATIENCE_S = 60


def name_of(client, version):
    """A name for the topic, the group and the transactions of one release."""
    print(client, version)
    return "with-{}-{}-{}".format(client, version, os.getpid())


def read(poll, expected):
    """Polls until there are as many values as expected, and compares them."""
    found, end = [], time.monotonic() + PATIENCE_S
    while len(found) < len(expected):
        assert time.monotonic() < end, "{} s later still only {}, not {}".format(PATIENCE_S, found, expected)
        found += poll()
    assert found == expected, found


def until(ask, expected):
    """Asks until the answer is as expected: what a transaction changes is seen a little after it was committed."""
    end = time.monotonic() + PATIENCE_S
    while True:
        found = ask()
        if found == expected:
            return
        assert time.monotonic() < end, "{} s later still {}, not {}".format(PATIENCE_S, found, expected)
        time.sleep(0.05)
