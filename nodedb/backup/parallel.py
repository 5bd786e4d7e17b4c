"""Runs transfers in parallel, with a bound on how many are under way.

The threads are daemons, which those of a ThreadPoolExecutor are not: a command that has failed or
was interrupted must not wait for requests to a store that does not answer.
"""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Final, TypeVar

TRANSFERS_MAX: Final = 8
_Item = TypeVar("_Item")
_Value = TypeVar("_Value")


def in_background(work: Callable[[], _Value]) -> Future[_Value]:
    """Begin work in a thread of its own."""
    future: Future[_Value] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:  # noqa: BLE001  raised where the result is asked for
            future.set_exception(error)

    threading.Thread(target=run, name="transfer", daemon=True).start()
    return future


def map_ahead(work: Callable[[_Item], _Value], items: Iterable[_Item]) -> Iterator[_Value]:
    """Yield the results in order, working at most ``TRANSFERS_MAX`` items ahead."""
    pending: deque[Future[_Value]] = deque()
    for item in items:
        pending.append(in_background(partial(work, item)))
        if len(pending) >= TRANSFERS_MAX:
            yield pending.popleft().result()
    while pending:
        yield pending.popleft().result()
