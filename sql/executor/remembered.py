"""Values that an execution keeps only to save work: it could compute each of them again.

They hold while the execution's settings and its view of the tables stay the same. Both may change
while a cursor waits for its next FETCH, and whoever resumes the execution then calls ``forget``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

_KEYS: Final = "executor.remembered"


def remember(context: ExecutionContext, key: object, value: Any) -> Any:
    """Keep a value in ``context.cache``, and return it."""
    context.cache[key] = value
    context.cache.setdefault(_KEYS, set()).add(key)
    return value


def forget(context: ExecutionContext) -> None:
    """Drop all that was remembered."""
    for key in context.cache.pop(_KEYS, ()):
        context.cache.pop(key, None)
