"""SIGTERM and SIGINT, which end the process even if it has another event loop to run."""

import asyncio
import signal
from collections.abc import Callable
from typing import Final

_RECEIVED: Final[set[signal.Signals]] = set()


def on_stop_signal(stop: Callable[[str], object]) -> None:
    """Have the running loop call ``stop`` with the name of either signal."""

    def receive(number: signal.Signals) -> None:
        _RECEIVED.add(number)
        stop(number.name)

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, receive, number)


def was_told_to_stop() -> bool:
    """Tell whether any loop of this process has received one."""
    return bool(_RECEIVED)
