"""One call's state: a plain list, since generated code reads nothing faster.

The first slots are the call's own; the variables follow (``sql.plpgsql.syntax.PlVariable``).
"""

from collections.abc import Callable
from typing import Any, Final

Frame = list[Any]
Action = Callable[[Frame], object]
"""A compiled statement that contains no others."""
Part = Callable[[Frame], int]
"""Compiled statements. Returns 0 at their end, else the number of the jump that leaves them."""

PLACE: Final = 0
"""What is being done, as the end of a line of context: `` line 3 at RETURN``."""
RESULT: Final = 1
"""What RETURN gave, as (value, type), or the set that is being filled."""
HANDLED: Final = 2
"""The error that the innermost running handler is for."""
ROW_COUNT: Final = 3
FOUND: Final = 4
FIRST_VARIABLE: Final = 5


def new_frame(slot_count: int) -> Frame:
    """Return a frame whose variables are all NULL."""
    frame: Frame = [None] * slot_count
    frame[PLACE], frame[ROW_COUNT], frame[FOUND] = "", 0, False
    return frame
