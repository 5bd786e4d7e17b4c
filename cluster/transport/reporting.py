"""Lets a driver's loop outlive an unexpected error, without hiding that error."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

RETRY_SECONDS: Final = 1.0
"""The pause after a step that has failed, and so has not said when the next one is due."""
TASK_NAME: Final = "task_name"


@contextmanager
def reported(name: str) -> Iterator[None]:
    """Hand a block's error to the event loop's handler, which in a node is its task supervisor."""
    try:
        yield
    except Exception as error:  # noqa: BLE001  reported, and the caller goes on
        context = {"message": f"{name} failed", "exception": error, TASK_NAME: name}
        asyncio.get_running_loop().call_exception_handler(context)
