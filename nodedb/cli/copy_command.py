r"""``\copy``: COPY between a table or query and a file of the client's machine.

Its arguments are COPY's own, with a file where COPY has STDIN or STDOUT. The file's bytes travel as
they are: what they mean is the server's to decide, by COPY's options.

Source: PostgreSQL docs, "psql" (\copy).
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.sql_client import ResultSet, SqlClient

_PIECE_BYTES: Final = 256 * 1024
# What stands before the direction: words, quoted names and texts, and parentheses that may nest.
_PIECE: Final = re.compile(r"""\s+|"(?:[^"]|"")*"|'(?:[^']|'')*'|[(),.;]|[^\s"'(),.;]+""")
_TARGET: Final = re.compile(r"""\s*('(?:[^']|'')*'|\S+)""")


class BadCopy(Exception):
    """The arguments are no copy; a sentence for the user."""


class FileCopy(NamedTuple):
    r"""A ``\copy``: the server's statement, and the file ("" for standard input or output)."""

    statement: str
    path: str
    is_from: bool


def parse(arguments: str) -> FileCopy:
    r"""Read the arguments of ``\copy``. Raises BadCopy."""
    if not arguments:
        raise BadCopy("\\copy: arguments required")
    depth = at = 0
    while (found := _PIECE.match(arguments, at)) is not None:
        word = found[0].lower()
        if depth == 0 and at and word in {"from", "to"}:
            return _with_target(arguments, at, found.end(), is_from=word == "from")
        depth += {"(": 1, ")": -1}.get(word, 0)
        at = found.end()
    raise BadCopy("\\copy: FROM or TO is missing")


def _with_target(arguments: str, start: int, end: int, *, is_from: bool) -> FileCopy:
    found = _TARGET.match(arguments, end)
    if found is None:
        raise BadCopy("\\copy: the file is missing")
    target = found[1]
    if target.lower() == "program":
        raise BadCopy("\\copy: no programs are run; copy from stdin or to stdout and use a pipe")
    path = target
    if target.startswith("'"):
        path = target[1:-1].replace("''", "'")
    elif target.lower() in {"stdin", "stdout"}:
        path = ""
    direction = "FROM STDIN" if is_from else "TO STDOUT"
    statement = f"COPY {arguments[:start].strip()} {direction} {arguments[found.end() :].strip()}"
    return FileCopy(statement.rstrip(), path, is_from)


def run(client: SqlClient, copy: FileCopy) -> ResultSet:
    """Move the data between the file and the server. Raises OSError, SqlFailed."""
    path = Path(copy.path).expanduser()
    if copy.is_from:
        with path.open("rb") as file:
            pieces: Iterator[bytes] = iter(lambda: file.read(_PIECE_BYTES), b"")
            return client.send(copy.statement, pieces)
    with path.open("wb") as file:
        return _receive_into(file, client, copy.statement)


def _receive_into(file: BinaryIO, client: SqlClient, statement: str) -> ResultSet:
    """Read the answer to its end even if the file takes no more, so that the session can go on."""
    failures: list[OSError] = []

    def take(data: bytes) -> None:
        if failures:
            return
        try:
            file.write(data)
        except OSError as error:
            failures.append(error)

    result = client.receive(statement, take)
    if failures:
        raise failures[0]
    return result
