"""Tells what kind of source a file or URL is, and hands it to the module that reads it."""

from __future__ import annotations

import contextlib
import functools
import re
import sys
import tempfile
import urllib.parse
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer import postgresql_programs
from nodedb.cli.importer.cockroach import CockroachDump
from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.mysql import MysqlDump
from nodedb.cli.importer.mysql_columns import is_read_by_bytes
from nodedb.cli.importer.mysql_live import LiveMysql
from nodedb.cli.importer.postgresql import LateStatements, PostgresqlDump, late_statements
from nodedb.cli.importer.sqlite import SqliteSource
from nodedb.cli.importer.stream import DumpStream

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.staging import StagingDatabase

_HEADERS: Final = {
    "postgresql": rb"^-- PostgreSQL database (?:cluster )?dump",
    "mysql": rb"^(?:-- (?:MySQL|MariaDB|phpMyAdmin SQL|Adminer \S+ MySQL) [dD]ump|/\*M?!\d{5})",
    "sqlite": rb"^PRAGMA ",
}
_SIGNS: Final = {
    "cockroachdb": rb"[\w')]:::[A-Za-z]|\bFAMILY \S+ \(|\bunique_rowid\(|\bSTORING \("
    rb"|^\t\S+ (?:STRING|INT8|BYTES) (?:NOT )?NULL\b|^\tCONSTRAINT \S+ PRIMARY KEY \(\S+ ASC",
    "mysql": rb"\bENGINE ?=|\bAUTO_INCREMENT\b|^LOCK TABLES|\bunsigned (?:NOT|DEFAULT)\b",
    "sqlite": rb"\bAUTOINCREMENT\b|\bWITHOUT ROWID\b|\bsqlite_sequence\b|\ABEGIN TRANSACTION;",
    "postgresql": rb"FROM stdin;|\bpg_catalog\.|\bOWNER TO\b"
    rb"|\b(?:(?:big)?serial|jsonb|timestamptz)\b",
}
_ENDINGS: Final = re.compile(r"(?i)(\.(sql|dump|db|sqlite3?|tar|backup|gz|bz2|xz|zst|lz4))+$")


def is_url(source: str) -> bool:
    """Tell whether a source is a server."""
    return re.match(r"\w+://", source) is not None


def shown_name(source: str) -> str:
    """Return what messages call a source: no password is in it."""
    if not is_url(source):
        return "standard input" if source == "-" else source
    scheme, _, rest = source.partition("://")
    return f"{scheme}://{rest.rpartition('@')[2].partition('?')[0]}"


def suggested_database(source: str) -> str:
    """Return the name of the source's database or file; nothing if it has none."""
    if is_url(source):
        return urllib.parse.unquote(shown_name(source).partition("://")[2].partition("/")[2])
    return "" if source == "-" else _ENDINGS.sub("", Path(source).name)


def detect(head: bytes, name: str) -> str:
    """Return the dialect of a script by its beginning. Raises ImportStopped."""
    for kind, header in _HEADERS.items():
        if re.search(header, head[:1000], re.M):
            return kind
    found = [kind for kind, signs in _SIGNS.items() if re.search(signs, head, re.M)]
    if found[:1] == ["cockroachdb"] or len(found) == 1:
        return found[0]
    raise ImportStopped(
        f"{name}: its beginning does not tell whose dump it is: "
        "give --from postgresql, mysql, sqlite or cockroachdb"
    )


def read_source(source: str, staging: StagingDatabase, choices: ImportChoices) -> None:
    """Import a source into the staging database. Raises ImportStopped."""
    name = shown_name(source)
    if is_url(source) and re.search(r"[/?#].*@", source.partition("://")[2]):
        # Else a part of the password would be taken for the host, and be shown.
        raise ImportStopped(f"{name}: in a user or password, write / ? # as %2F %3F %23")
    with contextlib.ExitStack() as stack:
        if source.startswith(("mysql://", "mariadb://")):
            LiveMysql(source, name, staging, choices).run()
        elif source.startswith(("postgresql://", "postgres://")):
            script = functools.partial(postgresql_programs.script_of_server, source, name, choices)
            _read_by_program(script, staging, choices)
        elif is_url(source):
            raise ImportStopped(f"{name}: a server is postgresql://... or mysql://...")
        elif source != "-" and Path(source).is_dir():
            if not Path(source, "toc.dat").exists():
                raise ImportStopped(f"{name}: a folder is taken only if pg_dump has written it")
            _read_archive(Path(source), name, staging, choices)
        else:
            file = sys.stdin.buffer if source == "-" else stack.enter_context(open(source, "rb"))
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nodedb-import-")))
            _read_file(source, DumpStream(name, file), folder, staging, choices)


def _read_file(
    source: str, stream: DumpStream, folder: Path, staging: StagingDatabase, choices: ImportChoices
) -> None:
    name, is_file = stream.name, source != "-" and stream.size > 0
    if stream.head.startswith((b"SQLite format 3\0", b"PGDMP", b"toc.dat\0")):
        is_in_place = is_file and not stream.is_packed
        path = Path(source) if is_in_place else stream.save(folder / "source")
        if stream.head.startswith(b"SQLite"):
            SqliteSource(name, staging, choices).read_file(path)
        else:
            _read_archive(path, name, staging, choices)
        return
    if stream.head.startswith(b"PK\3\4") or stream.head[257:262] == b"ustar":
        raise ImportStopped(f"{name}: it is an archive of files: unpack the dump from it")
    stream.as_text()
    if not stream.head.strip():
        raise ImportStopped(f"{name}: it is empty")
    kind = choices.kind or detect(stream.head, name)
    # MySQL's blobs stand among its texts, so there only the texts are converted, if that can be.
    if choices.encoding and not (kind == "mysql" and is_read_by_bytes(choices.encoding)):
        stream.recode(choices.encoding)
    staging.progress.begin("reading", stream.size, "B", stream.position)
    if kind == "sqlite":
        SqliteSource(name, staging, choices).read_dump(stream, folder)
    elif kind == "postgresql":
        late = _late_in_file(source, choices) if is_file else LateStatements()
        PostgresqlDump(stream, staging, choices, late).run()
    else:
        (MysqlDump if kind == "mysql" else CockroachDump)(stream, staging, choices).run()


def _read_archive(path: Path, name: str, staging: StagingDatabase, choices: ImportChoices) -> None:
    script = functools.partial(postgresql_programs.script_of_archive, path, name, choices)
    _read_by_program(script, staging, choices)


def _read_by_program(
    script: Callable[..., contextlib.AbstractContextManager[DumpStream]],
    staging: StagingDatabase,
    choices: ImportChoices,
) -> None:
    with script("--section=pre-data", "--section=post-data") as stream:
        late = late_statements(stream)
    with script() as stream:
        staging.progress.begin("reading", 0, "B", stream.position)
        PostgresqlDump(stream, staging, choices, late).run()


def _late_in_file(source: str, choices: ImportChoices) -> LateStatements:
    with open(source, "rb") as file:
        stream = DumpStream(source, file)
        stream.as_text()
        if choices.encoding:
            stream.recode(choices.encoding)
        return late_statements(stream)
