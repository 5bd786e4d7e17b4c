"""Checks that a script without signs of a dialect holds the same rows in all of them."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.dialects import GIVE_DIALECT, bare_sql
from nodedb.cli.importer.findings import ImportStopped, excerpt
from nodedb.cli.importer.postgresql.scripts import SYNTAX
from nodedb.cli.importer.script import ScriptReader

if TYPE_CHECKING:
    from nodedb.cli.importer.files import InputFile

_SHARED_STATEMENT: Final = re.compile(
    rb"(?:(?:CREATE|DROP)\s+(?:TABLE|DATABASE|(?:UNIQUE\s+)?INDEX)|ALTER\s+TABLE\s+\w+\s+ADD"
    rb"|(?:CREATE|DROP)\s+SCHEMA|DROP\s+(?:VIEW|SEQUENCE)|ALTER\s+TABLE\s+\w+\s+DROP\s+CONSTRAINT"
    rb"|BEGIN|START\s+TRANSACTION|COMMIT)\b|\s*\Z"
    rb"|INSERT\s+INTO\s[^']*?\bVALUES(?>[\s(),']|[-+]?[\d.]+|NULL|TRUE|FALSE)*+\Z",
    re.I,
)
_DISPUTED_SQL: Final = re.compile(
    rb"[`\[/^]|\|\||\b(?:SELECT|LIKE|REAL|FLOAT|DATETIME|BLOB|TINYINT|NVARCHAR|0x\w+)\b|\b[xb]'"
    rb"|\b(?:DECIMAL|NUMERIC)\b(?!\s*\()|\bDOUBLE\b(?!\s+PRECISION)",
    re.I,
)
_QUOTED: Final = re.compile(rb"""--[^\n]*|/\*.*?\*/|('[^']*'|"[^"]*")""", re.S)
_DISPUTED_QUOTED: Final = re.compile(
    rb'^"'  # a name, or MySQL's string
    rb"|\\"  # MySQL's escape
    rb"|^'\d\d?([-/.])\d\d?\1\d+[' ]"  # a date that may not begin with its year
    rb"|\d\d:\d\d:\d\d[-+.][-+:\d]+Z?'"  # a fraction or zone, which some drop
)


def require_plain(file: InputFile, encoding: str | None) -> None:
    """Read a whole script. Raises ImportStopped at what the dialects read differently."""
    if not file.is_rereadable:
        raise ImportStopped(f"{file.name}: its dialect is not known: {GIVE_DIALECT}")
    with file.opened_as_script(encoding, is_complete=True) as stream:
        reader = ScriptReader(stream, SYNTAX)
        while reader.has_more():
            place = reader.place
            try:
                disputed = _disputed(reader.statement())
            except ImportStopped as error:
                raise ImportStopped(f"{error}. Its dialect is not known: {GIVE_DIALECT}") from None
            if disputed:
                raise ImportStopped(
                    f"{place}: its dialect is not known, and decides the meaning of "
                    f"{excerpt(disputed.decode(errors='replace'), 40)}: {GIVE_DIALECT}"
                )


def _disputed(statement: bytes) -> bytes:
    """Return the part of a statement whose meaning depends on the dialect, if there is one."""
    if quoted := next(filter(_DISPUTED_QUOTED.search, _QUOTED.findall(statement)), b""):
        return bytes(quoted)
    sql = bare_sql(statement)
    if found := _DISPUTED_SQL.search(sql):
        return found[0]
    return b"" if _SHARED_STATEMENT.match(sql) else sql
