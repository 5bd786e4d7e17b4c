"""Where containers stand in PostgreSQL's stored form of ``jsonb``.

Nothing here is stored so. But ``.keyvalue()`` tells objects apart by that place and shows it.

Layout of a container, from a multiple of 4 bytes on: ``header:4 | entry:4 per key and value |
keys | values``. Strings are their bytes, numbers the ``numeric`` at a multiple of 4; ``true``,
``false`` and ``null`` are in their entry.
"""

from collections.abc import Iterator
from decimal import Decimal

from sql.types.binary import numeric_send
from sql.types.json.text import JsonTree


def container_offsets(tree: JsonTree, start: int = 0) -> Iterator[tuple[int, int]]:
    """Return (``id()``, offset) of each object in a tree, itself included."""
    _, found = _place(tree, start)
    return iter(found)


def _place(tree: JsonTree, at: int) -> tuple[int, list[tuple[int, int]]]:
    """Return where a value that starts at ``at`` ends, and the objects in it."""
    match tree:
        case str():
            return at + len(tree.encode()), []
        case bool() | None:
            return at, []
        case int() | Decimal():
            return _aligned(at) + _numeric_bytes(Decimal(tree)), []
        case list() | dict():
            pass
        case _:  # A variable of SQL/JSON, such as a date.
            return at, []
    start = _aligned(at)
    found = [(id(tree), start)] if isinstance(tree, dict) else []
    at = start + 4 + 4 * len(tree) * (2 if isinstance(tree, dict) else 1)
    if isinstance(tree, dict):
        at += sum(len(key.encode()) for key in tree)
    for value in tree.values() if isinstance(tree, dict) else tree:
        at, inner = _place(value, at)
        found += inner
    return at, found


def _aligned(at: int) -> int:
    return at + 3 & ~3


def _numeric_bytes(value: Decimal) -> int:
    """Size of a stored ``numeric``: the header is short unless scale or weight are large."""
    sent = numeric_send(value)
    weight = int.from_bytes(sent[2:4], signed=True)
    scale = int.from_bytes(sent[6:8])
    header = 6 if scale <= 63 and -64 <= weight <= 63 else 8
    return header + len(sent) - 8
