"""Names that PostgreSQL makes up: of constraints, indexes and sequences.

Source: PostgreSQL docs, "CREATE TABLE", "Identifiers and Key Words" (63 bytes).
"""

from collections.abc import Callable
from typing import Final

NAME_BYTES_MAX: Final = 63


def clip(text: str, bytes_max: int) -> str:
    """Cut a text to a number of UTF-8 bytes without splitting a character."""
    data = text.encode()
    return text if len(data) <= bytes_max else data[:bytes_max].decode(errors="ignore")


def make_object_name(name1: str, name2: str, label: str) -> str:
    """Join parts with underscores.

    The longer of the two names is shortened until 63 bytes suffice.
    """
    overhead = (len(name2) > 0) + (len(label) + 1 if label else 0)
    available = NAME_BYTES_MAX - overhead
    bytes1, bytes2 = len(name1.encode()), len(name2.encode())
    while bytes1 + bytes2 > available:
        if bytes1 > bytes2:
            bytes1 -= 1
        else:
            bytes2 -= 1
    parts = [clip(name1, bytes1)]
    if name2:
        parts.append(clip(name2, bytes2))
    if label:
        parts.append(label)
    return "_".join(parts)


def choose_name(name1: str, name2: str, label: str, is_taken: Callable[[str], bool]) -> str:
    """Return the first free of ``name1_name2_label``, ``..._label1``, ``..._label2``..."""
    name = make_object_name(name1, name2, label)
    count = 0
    while is_taken(name):
        count += 1
        name = make_object_name(name1, name2, f"{label}{count}")
    return name
