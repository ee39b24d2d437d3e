"""Runs the tests in the *_tests.py beside this file, a few at a time, and reports as scripts/steady.py expects.

    main.py [--docker IMAGE] [NAME...]
"""

import argparse
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import command_tests
import environment_tests
import module_tests
from docker_engine import DockerNetwork
from folder_engine import FolderNetwork, open_image

TESTS = {
    name.removeprefix("test_"): test
    for module in (environment_tests, module_tests, command_tests)
    for name, test in vars(module).items()
    if name.startswith("test_")
}


def passes(new_network, name: str) -> bool:
    started, network, failure = time.monotonic(), new_network(), ""
    try:
        TESTS[name](network)
    except Exception:
        failure = traceback.format_exc()
        for container in network.containers:
            lines = "".join(container.logs()).splitlines()[-25:]
            failure += "".join(f"{line[:400]}\n" for line in [f"--- {container.name} said", *lines])
    finally:
        network.remove()
    sys.stdout.write(f"{failure}{name}: {'FAILED' if failure else 'ok'}, {time.monotonic() - started:.1f} s\n")
    sys.stdout.flush()
    return not failure


parser = argparse.ArgumentParser()
parser.add_argument("--docker", metavar="IMAGE")
parser.add_argument("names", nargs="*", metavar="NAME")
arguments = parser.parse_args()
for unknown in set(arguments.names) - set(TESTS):
    parser.error(f"no test is called '{unknown}'; there are: {' '.join(TESTS)}")
engine = partial(DockerNetwork, arguments.docker) if arguments.docker else partial(FolderNetwork, open_image())
with ThreadPoolExecutor(4) as pool:
    results = list(pool.map(partial(passes, engine), arguments.names or TESTS))
sys.exit(0 if all(results) else 98)
