"""Clients that measure how long they wait beside large work, in a process of their own.

The large client cannot hold that process up, so its waits are the server's doing.
"""

import contextlib
import multiprocessing
import threading
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection as Pipe
from pathlib import Path
from typing import NamedTuple, TypeVar

from bench.servers import Server

T = TypeVar("T")
Errands = list[tuple[Callable[[], None], float]]
"""What the bystanders repeat, each in a thread, with the pause between two times."""


class TimedCall(NamedTuple):
    """One call; ``began`` is on the machine's monotonic clock.

    ``held_ms`` is the most CPU time that one server's event loop spent meanwhile.
    """

    began: float
    seconds: float
    held_ms: float


def cpu_ms(process_id: int, threads: str = "*") -> float:
    """Return the time that a process's threads have run, or one of them."""
    found = Path(f"/proc/{process_id}/task").glob(f"{threads}/schedstat")
    return sum(int(each.read_text().split()[0]) for each in found) / 1e6


def timed(servers: list[Server], action: Callable[[], object]) -> TimedCall:
    """Make a call, and measure what the servers' loops do until it returns."""

    def loop_ms() -> list[float]:
        return [cpu_ms(server.process_id, str(server.process_id)) for server in servers]

    before, began = loop_ms(), time.monotonic()
    action()
    seconds = time.monotonic() - began
    held_ms = max(now - then for now, then in zip(loop_ms(), before, strict=True))
    return TimedCall(began, seconds, held_ms)


def _stand_by(set_up: Callable[[], tuple[Errands, T]], pipe: Pipe) -> None:
    errands, findings = set_up()
    stop = threading.Event()

    def repeat(action: Callable[[], None], seconds: float) -> None:
        action()
        while not stop.wait(seconds):
            action()

    threads = [threading.Thread(target=repeat, args=each) for each in errands]
    for thread in threads:
        thread.start()
    pipe.send(None)
    pipe.recv()
    stop.set()
    for thread in threads:
        thread.join()
    pipe.send(findings)


@contextlib.contextmanager
def bystanders(set_up: Callable[[], tuple[Errands, T]]) -> Iterator[list[T]]:
    """Have errands repeated for the length of a block.

    ``set_up`` runs in the other process, and returns the errands and the object in which they note
    their findings. After the block that object is the only item of the list.
    """
    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.get_context("spawn").Process(
        target=_stand_by, args=(set_up, theirs), daemon=True
    )
    process.start()
    theirs.close()
    findings: list[T] = []
    ours.recv()
    try:
        yield findings
    finally:
        ours.send(None)
        findings.append(ours.recv())
        process.join()
