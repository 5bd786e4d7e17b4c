"""Objects that are pickled as references.

Rows and states that go to temporary files (``sql.executor.spilling.spill``) refer to some that are
compared by identity, or belong to the statement. They come back as they are, in this process and
while something refers to them.
"""

from collections.abc import Callable
from typing import Any, Final
from weakref import WeakValueDictionary


class ByReference:
    """Pickles a reference."""

    __slots__ = ("__weakref__",)

    def __reduce__(self) -> tuple[Callable[[int], Any], tuple[int]]:
        """Remember the object as long as it lives."""
        _REFERRED[id(self)] = self
        return _referred, (id(self),)


_REFERRED: Final[WeakValueDictionary[int, ByReference]] = WeakValueDictionary()


def _referred(number: int) -> ByReference:
    return _REFERRED[number]
