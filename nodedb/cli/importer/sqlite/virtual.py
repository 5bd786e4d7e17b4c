"""Tells which shadow tables a virtual table of SQLite owns.

The name alone does not tell: ``post_content`` belongs to the user if ``post`` only indexes it.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

_ENDINGS: Final = {
    "fts3": {"content", "segments", "segdir"},
    "fts4": {"content", "segments", "segdir", "docsize", "stat"},
    "fts5": {"content", "data", "idx", "docsize", "config"},
    **{module: {"node", "rowid", "parent"} for module in ("rtree", "rtree_i32", "geopoly")},
}
_WITHOUT_ROWS: Final = ("fts4aux", "fts5vocab", "fts3tokenize", "dbstat")


class SqliteVirtualTable(NamedTuple):
    """What follows the table's name in those of its shadow tables, and whether it has own rows."""

    shadow_endings: set[str]
    has_rows: bool


def virtual_table(clause: str) -> SqliteVirtualTable:
    """Examine ``USING module(arguments)``. The tables of an unknown module count as ordinary."""
    clause = re.sub(r"(?s)--[^\n]*|/\*.*?\*/", " ", clause.lower())
    module = "".join(re.findall(r"\w+", clause)[1:2])
    found = re.findall(r"""[(,]\s*(\w+)\s*=\s*['"]?(\w*)""", clause)
    options = dict(found) if module in ("fts4", "fts5") else {}
    endings = set(_ENDINGS.get(module, ()))
    if "content" in options:
        endings.discard("content")
    if options.get("columnsize") == "0" or options.get("matchinfo") == "fts3":
        endings.discard("docsize")
    return SqliteVirtualTable(endings, "content" not in options and module not in _WITHOUT_ROWS)
