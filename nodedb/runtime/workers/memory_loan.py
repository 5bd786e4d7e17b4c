"""Lends a node in a container the memory that is set aside for workers that do not run.

A container's limit must hold the node and its workers (``share_of_container``), but most nodes have
no workers most of the time. The first worker of a kind calls in that kind's budget. If the node is
using it, the worker does not start, and queries read rows instead.
"""

from __future__ import annotations

import errno
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.memory import NodeMemory
    from nodedb.runtime.workers.process import ChildProcess


def with_budget(
    start: Callable[[], ChildProcess], memory: NodeMemory, budget_bytes: int
) -> Callable[[], ChildProcess]:
    """Return a ``start`` whose processes together take a budget out of the node's loan."""
    if not memory.loan_bytes:
        return start
    running = 0

    def start_within_budget() -> ChildProcess:
        nonlocal running
        if not running and not memory.has_room(min(budget_bytes, max(memory.loan_bytes, 0))):
            raise OSError(errno.ENOMEM, "the node is using the workers' memory")
        process = start()
        process.on_kill = note_end
        if not running:
            memory.change_loan(-budget_bytes)
        running += 1
        return process

    def note_end() -> None:
        nonlocal running
        running -= 1
        if not running:
            memory.change_loan(budget_bytes)

    return start_within_budget
