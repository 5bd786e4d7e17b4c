"""Finds the end of a statement after DELIMITER.

MySQL's client then sends all that precedes the delimiter or the end of the file, and its server
runs that statement by statement. So a semicolon still ends all but a compound statement.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.words import SourceWords

if TYPE_CHECKING:
    from nodedb.cli.importer.script import ScriptPiece, ScriptReader

_PROGRAM: Final = re.compile(
    r"CREATE (?:OR REPLACE )?(?:DEFINER (?:(?!VIEW )\S* )*?)?(?:AGGREGATE )?"
    r"(?:TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE) "
)
_BLOCK: Final = re.compile(
    r"(?:BEGIN NOT|ALTER EVENT|IF|CASE|LOOP|WHILE|REPEAT|FOR|DECLARE|\S* :) "
)
_CLOSING: Final = re.compile(r"(?:END|UNTIL) ")
_BEGIN: Final = re.compile(r"\bBEGIN (?!END )")
_END_OF_BEGIN: Final = re.compile(r"END (?!(?:IF|CASE|LOOP|WHILE|REPEAT|FOR) )")


def take_statement(reader: ScriptReader) -> bytes:
    """Take a statement. A compound one reaches to the last END before the next program."""
    if reader.delimiter == b";":
        return reader.statement()
    last: ScriptPiece | None = None
    open_blocks = 0
    for piece in reader.pieces():
        words = SourceWords(piece.text.decode(errors="replace"), "mysql", reader.place)
        keys = "".join(f"{word.key} " for word in words.words)
        if last is not None and _PROGRAM.match(keys):
            break
        is_simple = last is None and not (_PROGRAM.match(keys) or _BLOCK.match(keys))
        if last is None or _CLOSING.match(keys):
            last = piece
        if is_simple or piece.is_delimited:
            break
        open_blocks += len(_BEGIN.findall(keys)) - bool(_END_OF_BEGIN.match(keys))
    else:
        if open_blocks > 0:
            raise ImportStopped(
                f"{reader.place}: the dump is cut: it ends amid the stored program that begins here"
            )
    assert last is not None
    return reader.take_through(last)
