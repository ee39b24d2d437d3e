"""Waiting that is bounded, and says what it waited for."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

PATIENCE_S = 45
T = TypeVar("T")


def until(
    what: str, check: Callable[[], T | None], step: Callable[[], object] = lambda: time.sleep(0.02), seconds: float | None = None
) -> T:
    """Calls `step` until `check` gives something, and gives that."""
    seconds = seconds or PATIENCE_S
    deadline = time.monotonic() + seconds
    while not (found := check()):
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {seconds} s for {what}")
        step()
    return found


def eventually(what: str, attempt: Callable[[], T], seconds: float = 120) -> T:
    """The first result of `attempt` that neither fails a check nor meets a broker that is away."""
    failures: list[Exception] = []

    def check() -> list[T] | None:
        try:
            return [attempt()]
        except (AssertionError, OSError) as failure:
            failures[:] = [failure]
            return None

    try:
        return until(what, check, pause, seconds)[0]
    except AssertionError as timeout:
        raise AssertionError(f"{timeout}: {failures[0]}") from None


def pause() -> None:
    """The step between attempts that each start a process."""
    time.sleep(0.2)


def all_at_once(scenarios: Sequence[Sequence[Any]]) -> None:
    """Runs calls that mostly wait beside one another; raises the first failure after naming each."""
    with ThreadPoolExecutor(len(scenarios)) as pool:
        running = [(name, pool.submit(call, *arguments)) for name, call, *arguments in scenarios]
    failures = [(name, failure) for name, future in running if (failure := future.exception())]
    for name, failure in failures:
        print(f"  {name}: {failure}")
    if failures:
        raise failures[0][1]
