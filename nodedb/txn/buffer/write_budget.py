"""How much a transaction may write: its limit, and the memory that the node has granted it.

Memory is asked for in steps (ADR 0037), so that most writes only compare two numbers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.memory import STEP_BYTES
from sql.errors import OutOfMemory

if TYPE_CHECKING:
    from nodedb.runtime.memory import NodeMemory
    from sql.errors import SqlError

GROWTH: Final = 8
"""How many times the size of small rows their buffered writes and locks take."""
COMMIT_COPIES: Final = 3
"""How many copies a commit makes: the slices, the log entry, and that entry's batch."""


def check_limit(count: int, bytes_max: int) -> None:
    """Raise OutOfMemory (53200) if so many bytes are above a transaction's limit."""
    if count > bytes_max:
        raise OutOfMemory(
            "out of memory",
            detail=f"The writes of one transaction are limited to {bytes_max} bytes.",
            hint='Commit in smaller pieces, or have a superuser raise "max_transaction_bytes".',
        )


def ask_for_step(memory: NodeMemory, count: int, copied: int, refusal: SqlError | None) -> int:
    """Ask for memory for the step after ``count`` bytes, of which a commit copies ``copied``.

    Returns where that step ends. ``refusal`` is the reason why the writes cannot spill, if any.
    """
    # A DELETE has to work on a full disk, so the writes stay in memory if they fit.
    if refusal is not None and (
        count > memory.transaction_bytes or not memory.has_room(2 * GROWTH * STEP_BYTES + count)
    ):
        raise type(refusal)(refusal.message, detail=refusal.detail)
    memory.ensure(GROWTH * STEP_BYTES + COMMIT_COPIES * copied)
    return end_of_step(count)


def end_of_step(count: int) -> int:
    """Return how many bytes a transaction may have before it asks again, if it has ``count``."""
    return count + STEP_BYTES


def ask_for_copies(memory: NodeMemory, count: int) -> None:
    """Raise OutOfMemory (53200) unless a commit can copy so many bytes that are no rows."""
    memory.ensure(COMMIT_COPIES * count)
