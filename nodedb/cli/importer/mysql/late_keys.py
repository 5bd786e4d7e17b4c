"""Looks up the keys and AUTO_INCREMENT clauses at the end of a phpMyAdmin export.

Added after the rows, a primary key rewrites its table in one transaction, which a large table does
not fit into. phpMyAdmin escapes line feeds in values, so a search by lines cannot be misled by one.
"""

from __future__ import annotations

import re
from collections import defaultdict
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.importer.stream import DumpStream

_HEAD: Final = re.compile(rb"ALTER TABLE (`[^`]+`)")
_CLAUSE: Final = re.compile(
    rb"\s*(?:ADD (?:(?:\w+ )?KEY|CONSTRAINT) |MODIFY .* AUTO_INCREMENT\b).*[,;]"
)


def late_keys(stream: DumpStream, only_database: str) -> dict[bytes, dict[int, bytes]]:
    """Return those ALTER TABLE statements by their table's quoted name and their line."""
    found: defaultdict[bytes, dict[int, bytes]] = defaultdict(dict)
    is_wanted, is_in_program, is_in_comment = not only_database, False, False
    statement: list[bytes] = []
    table = b""
    for number, line in enumerate(_lines(stream), 1):
        if statement and _CLAUSE.fullmatch(line):
            statement.append(line)
            if line.endswith(b";"):
                found[table][number + 1 - len(statement)] = b"\n".join(statement)[:-1]
            continue
        statement.clear()
        if is_in_comment or line.startswith(b"/*"):
            is_in_comment = b"*/" not in line
        elif line.startswith(b"DELIMITER "):
            is_in_program = line.rstrip() != b"DELIMITER ;"
        elif line.startswith(b"USE "):
            database = line[4:].strip(b"`; ").decode(errors="replace").lower()
            only_database = only_database or database
            is_wanted = database == only_database
        elif is_wanted and not is_in_program and (head := _HEAD.fullmatch(line)):
            statement, table = [line], head[1]
    return found


def _lines(stream: DumpStream) -> Iterator[bytes]:
    begun: list[bytes] = []
    for chunk in stream.chunks():
        *ended, rest = chunk.split(b"\n")
        if ended:
            ended[0], begun = b"".join([*begun, ended[0]]), []
            yield from ended
        begun.append(rest)
    yield b"".join(begun)
