"""A cache for what is compiled from a user's text, bounded by the texts' length too.

Such a cache outlives the statement. Bounded by its count alone, it would let one session leave a
thousand patterns of a megabyte each in the process.
"""

import re
from collections.abc import Callable
from functools import lru_cache, wraps
from typing import Any, Final, TypeVar, cast

CHARACTERS_MAX: Final = 1 << 19
_ENTRIES_MIN: Final = 4
"""So many stay whatever their length, or a query would compile its patterns for each row."""
_Function = TypeVar("_Function", bound=Callable[..., Any])


def text_cache(maxsize: int, *, typed: bool = False) -> Callable[[_Function], _Function]:
    """Do as ``lru_cache`` for a function whose first argument is the text. A hit costs the same."""

    def decorate(function: _Function) -> _Function:
        characters = 0

        @lru_cache(maxsize, typed)
        @wraps(function)
        def cached(text: str, *rest: Any, **named: Any) -> Any:
            nonlocal characters
            if characters > CHARACTERS_MAX and cached.cache_info().currsize >= _ENTRIES_MIN:
                characters = 0
                cached.cache_clear()
                re.purge()  # It keeps the same patterns.
            characters += len(text)
            return function(text, *rest, **named)

        return cast("_Function", cached)

    return decorate
