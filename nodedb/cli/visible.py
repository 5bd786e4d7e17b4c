"""Escapes users' text, so that a terminal displays control characters instead of obeying them.

Control characters could rewrite what stands on the screen, and those for the direction of writing
could reorder it. They are shown as psql shows control characters; psql passes the others on.
"""

from __future__ import annotations

import functools
import re
import unicodedata
from typing import Final

_COMMANDS: Final = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f"  # controls, but tab and line feed
    "\u202a-\u202e\u2066-\u2069"  # embeddings, overrides and isolates of a direction
    "\ufdd0-\ufdef\ufffe\uffff]"  # no characters
)
_TAB_STOP: Final = 8


def visible(text: str) -> str:
    """Return a text that does nothing but be shown; its tabs and line feeds stay."""
    return text if text.isascii() and text.isprintable() else _COMMANDS.sub(_shown, text)


def _shown(found: re.Match[str]) -> str:
    character = found[0]
    if character == "\r":
        return "\\r"
    code = ord(character)
    return f"\\x{code:02X}" if code < 0x80 else f"\\u{code:04X}"


def visible_line(line: str) -> str:
    """Return a line of a table's cell: tabs become spaces, as far as psql makes them go."""
    line = visible(line)
    if "\t" not in line:
        return line
    first, *others = line.split("\t")
    for part in others:
        first += " " * (_TAB_STOP - display_width(first) % _TAB_STOP) + part
    return first


def display_width(text: str) -> int:
    """Return how many columns of a terminal a text takes, as psql counts them."""
    return len(text) if text.isascii() else sum(map(_width, text))


@functools.lru_cache(maxsize=4096)
def _width(character: str) -> int:
    category = unicodedata.category(character)
    if category in {"Mn", "Me"}:
        return 0
    if category == "Cn":
        # Newer than our tables: the blocks that have only wide ones.
        return 1 + (0x1F000 <= ord(character) < 0x1FB00 or 0x20000 <= ord(character) < 0x40000)
    return 1 + (unicodedata.east_asian_width(character) in "WF")
