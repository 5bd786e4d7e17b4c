"""Room for a value that is parsed: as objects, a text can take thirty times its own size.

Input functions have no execution context, so the code that runs statements sets ``MEMORY_CHECK``. A
parser asks before it begins, with a guess from the separators that it counts. Only long texts are
counted.
"""

from collections.abc import Iterable
from contextvars import ContextVar
from itertools import islice
from typing import Final, Protocol, TypeVar


class MemoryCheck(Protocol):
    """The running statement's judge of memory."""

    def __call__(self, byte_count: int, *, by_ceiling: bool = False) -> None:
        """Do as ``ask_for``."""


MEMORY_CHECK: Final[ContextVar[MemoryCheck | None]] = ContextVar("room_check", default=None)
UNCOUNTED_CHARACTERS_MAX: Final = 256 * 1024
PART_BYTES: Final = 48
"""A short text or a number, and its place in a list."""
_PARTS_PER_ASKING: Final = 65_536
_Part = TypeVar("_Part")


def ask_for(byte_count: int, *, by_ceiling: bool = False) -> None:
    """Raise OutOfMemory (53200) unless the running statement may take so many bytes.

    With ``by_ceiling``, only a memory ceiling refuses them, and ``query_memory_limit`` does not.
    """
    check = MEMORY_CHECK.get()
    if check is not None:
        check(byte_count, by_ceiling=by_ceiling)


def ask_for_parts(text: str, separator: str, part_bytes: int = PART_BYTES) -> None:
    """Do so for the parts of a text; with an empty separator, for its characters."""
    if len(text) > UNCOUNTED_CHARACTERS_MAX:
        ask_for(text.count(separator) * part_bytes)


def gathered(parts: Iterable[_Part], part_bytes: int) -> list[_Part]:
    """Make a list of parts that cannot be counted beforehand, asking as it grows."""
    source = iter(parts)
    result = list(islice(source, _PARTS_PER_ASKING))
    while result and not len(result) % _PARTS_PER_ASKING:
        count = len(result)
        ask_for(count * part_bytes)
        result += islice(source, _PARTS_PER_ASKING)
        if len(result) == count:
            break
    return result
