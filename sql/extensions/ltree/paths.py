"""The type ltree. A datum is its text, on disk too.

In ``sort_key``, a dot sorts before all that a label may hold. So those texts are in the order of
paths, and a path's descendants follow it without a gap.

Source: PostgreSQL docs, "ltree".
"""

import re
from collections.abc import Sequence
from typing import Final

from sql.errors import (
    ArraySubscriptError,
    InvalidParameterValue,
    NameTooLong,
    NullValueNotAllowed,
    ProgramLimitExceeded,
    SqlSyntaxError,
)
from sql.extensions.letters import is_alphanumeric
from sql.types.array import ArrayValue

LEVELS_MAX: Final = 65535
LABEL_CHARACTERS_MAX: Final = 1000
_SHORT_ASCII_PATH: Final = re.compile(r"[\w-]{1,1000}+(?>\.[\w-]{1,1000}+){0,999}+", re.ASCII)
_ASCII_LABEL: Final = re.compile(r"[\w-]*", re.ASCII)


def read_path(text: str) -> str:
    """Check a path; 42601, 42622 for a long label, 54000 for too many."""
    if not text or _SHORT_ASCII_PATH.fullmatch(text):
        return text
    check_count(text.count(".") + 1, "ltree labels")
    start = 0
    while True:
        end = label_end(text, start)
        if end == start or text[end : end + 1] not in ("", "."):
            raise syntax_error("ltree", text, end)
        check_label(start, end)
        if end == len(text):
            return text
        start = end + 1


def label_end(text: str, at: int) -> int:
    """Return the offset of the first character from ``at`` on that no label may hold."""
    while True:
        found = _ASCII_LABEL.match(text, at)
        assert found is not None
        at = found.end()
        if at == len(text) or not is_alphanumeric(text[at]):
            return at
        at += 1


def check_label(start: int, end: int) -> None:
    """Raise NameTooLong (42622) if a label between these offsets is so."""
    if end - start > LABEL_CHARACTERS_MAX:
        raise NameTooLong(
            "label string is too long",
            detail=f"Label length is {end - start}, must be at most {LABEL_CHARACTERS_MAX},"
            f" at character {end + 1}.",
        )


def check_count(count: int, what: str) -> None:
    """Raise ProgramLimitExceeded (54000) for too many levels."""
    if count > LEVELS_MAX:
        raise ProgramLimitExceeded(
            f"number of {what} ({count}) exceeds the maximum allowed ({LEVELS_MAX})"
        )


def syntax_error(type_name: str, text: str, at: int) -> SqlSyntaxError:
    """Return the error for what stands at an offset."""
    if at >= len(text):
        return SqlSyntaxError(f"{type_name} syntax error", detail="Unexpected end of input.")
    return SqlSyntaxError(f"{type_name} syntax error at character {at + 1}")


def sort_key(path: str) -> str:
    """Return the text with slashes for hyphens, which puts them between the dot and the digits."""
    return path.replace("-", "/")


def labels_of(path: str) -> list[str]:
    """Return the labels."""
    return path.split(".") if path else []


def elements_of(array: ArrayValue) -> tuple[str, ...]:
    """Return the paths or patterns of an array; 2202E, 22004 unless it is a plain list."""
    if len(array.dims) > 1:
        raise ArraySubscriptError("array must be one-dimensional")
    if None in array.elements:
        raise NullValueNotAllowed("array must not contain nulls")
    return array.elements


def level_count(path: str) -> int:
    """Return the number of labels."""
    return path.count(".") + 1 if path else 0


def is_ancestor(upper: str, lower: str) -> bool:
    """Tell whether ``lower`` is ``upper`` or below it."""
    return lower.startswith(upper) and (not upper or lower[len(upper) : len(upper) + 1] in ".")


def concatenate(left: str, right: str) -> str:
    """Return one path behind the other."""
    check_count(level_count(left) + level_count(right), "ltree levels")
    return f"{left}.{right}" if left and right else left or right


def between(path: str, start: int, end: int) -> str:
    """Return the labels ``[start, end)``; 22023 unless the first of them is there."""
    labels = labels_of(path)
    if not 0 <= start < len(labels) or start > end:
        raise InvalidParameterValue("invalid positions")
    return ".".join(labels[start:end])


def subpath(path: str, offset: int, length: int | None = None) -> str:
    """Return labels from ``offset`` on; negative numbers count from the end."""
    count = level_count(path)
    start = offset + count if offset < 0 else offset
    if start < 0:
        start += count  # PostgreSQL goes round a second time.
    if length is None:
        return between(path, start, LEVELS_MAX)
    return between(path, start, count + length if length < 0 else start + length)


def position(path: str, part: str, offset: int = 0) -> int:
    """Return the level at which ``part`` first stands from ``offset`` on, or -1."""
    labels = labels_of(path)
    start = max(offset + len(labels), 0) if offset < 0 else offset
    rest = f".{'.'.join(labels[start:])}."
    found = rest.find(f".{part}.") if part else -1
    return -1 if found < 0 else start + rest.count(".", 0, found)


def common_ancestor(paths: Sequence[str]) -> str | None:
    """Return the longest path that is above all and none of them; None if one is empty."""
    if not paths or not all(paths):
        return None
    common: list[str] = []
    for labels in zip(*[path.split(".")[:-1] for path in paths], strict=False):
        if len(set(labels)) > 1:
            break
        common.append(labels[0])
    return ".".join(common)
