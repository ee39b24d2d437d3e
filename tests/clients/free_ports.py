"""Free ports of 127.0.0.1. As a program, prints the first of N adjacent ones."""

import itertools
import os
import socket
import sys

# Rust's cluster tests, which may run at the same time, take theirs below 21,000. From 32,768 on the system gives ports to
# connections, and one could be taken while its node is down.
FIRST, SPAN = 21_000, 10_000
# Programs that begin at the same moment look in different places. None gets a port twice, as its node may be down.
_numbers = itertools.count(os.getpid() * 101)


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


def free_ports(count: int) -> list[int]:
    """Adjacent ones. Those 1000 above are free too: `ottla dev` has its controllers there."""
    for _ in range(SPAN // count):
        ports = [FIRST + next(_numbers) % SPAN for _ in range(count)]
        if ports[-1] - ports[0] == count - 1 and all(is_free(port) and is_free(port + 1000) for port in ports):
            return ports
    raise AssertionError(f"found no {count} adjacent free ports")


if __name__ == "__main__":
    print(free_ports(int(sys.argv[1]))[0])
