"""Tells what kind of source a file or URL is, and hands it to the module that reads it."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import re
import tempfile
import urllib.parse
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer import dialects, script_order
from nodedb.cli.importer.files import (
    SHAPEFILE_REFUSAL,
    FileKind,
    InputFile,
    files_in,
    named_file,
    unpacked,
)
from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.mysql.columns import is_read_by_bytes
from nodedb.cli.importer.mysql.dumps import read_mysql
from nodedb.cli.importer.mysql.live import LiveMysql
from nodedb.cli.importer.postgresql import programs as postgresql_programs
from nodedb.cli.importer.postgresql.cockroach import read_cockroach
from nodedb.cli.importer.postgresql.plain_scripts import require_plain
from nodedb.cli.importer.postgresql.scripts import LateStatements, PostgresqlDump, late_statements
from nodedb.cli.importer.sqlite.source import SqliteSource
from nodedb.cli.importer.table_logs import log_around
from nodedb.cli.importer.tables.reading import TableFiles

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.stream import DumpStream

_ENDINGS: Final = re.compile(
    r"(?i)(\.(sql|dump|db|sqlite3?|backup|csv|tsv|txt|parquet|xls[xmb]?|ods"
    r"|(geo|nd)?json[ls]?"
    r"|tar|tgz|zip|gz|bz2|xz|zst|lz4))+$"
)
_AS_POSTGRESQL: Final = (
    "it shows no dialect, so it is read as PostgreSQL's; --from mysql makes texts ignore "
    "case, and --from sqlite makes an INTEGER PRIMARY KEY number the rows"
)


def is_url(source: str) -> bool:
    """Tell whether a source is a server."""
    return re.match(r"\w+://", source) is not None


def is_pipe(source: str) -> bool:
    """Tell whether a source can be read only once."""
    return source == "-" or (not is_url(source) and Path(source).is_fifo())


def shown_name(source: str) -> str:
    """Return what messages call a source: no password is in it."""
    if not is_url(source):
        return "standard input" if source == "-" else source
    scheme, _, rest = source.partition("://")
    return f"{scheme}://{rest.rpartition('@')[2].partition('?')[0]}"


def suggested_database(sources: list[str]) -> str:
    """Return the name of the source's database, file or folder; nothing if it has none.

    Several files give the words that they all begin with: ``shop-schema.sql shop-data.sql``.
    """
    if is_url(sources[0]):
        return urllib.parse.unquote(shown_name(sources[0]).partition("://")[2].partition("/")[2])
    if "-" in sources:
        return ""
    names = [_ENDINGS.sub("", Path(os.path.abspath(source)).name) for source in sources]
    words = zip(*(re.split(r"(?=[-_. ])", name) for name in names), strict=False)
    common = itertools.takewhile(lambda each: len(set(each)) == 1, words)
    return "".join(each[0] for each in common)


def read_sources(sources: list[str], staging: StagingDatabase, choices: ImportChoices) -> None:
    """Import a server, or files and folders, into the staging database. Raises ImportStopped."""
    staging.nul_replacement = choices.nul_replacement
    if any(map(is_url, sources)):
        if len(sources) > 1:
            raise ImportStopped("a server is imported by itself: give no other source with it")
        _read_server(sources[0], staging, choices)
        return
    with contextlib.ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nodedb-import-")))
        files: list[InputFile] = []
        for source in dict.fromkeys(sources):
            for file in _files_of(source, scratch, stack, staging):
                file.argument = source
                files.append(file)
        _note_logs(files, staging)
        _read_files(files, scratch, staging, choices)


def _files_of(
    source: str, scratch: Path, stack: contextlib.ExitStack, staging: StagingDatabase
) -> list[InputFile]:
    if source != "-" and Path(source).is_dir():
        return _folder(Path(source), source, scratch, staging)
    if (file := named_file(source, scratch, stack)).kind() is FileKind.BUNDLE:
        return _folder(unpacked(file, scratch), file.name, scratch, staging)
    return [file]


def _note_logs(files: list[InputFile], staging: StagingDatabase) -> None:
    """Warn of files that the user has picked from a table with a log."""
    picked = [file for file in files if file.name == file.argument and file.ending == ".parquet"]
    for folder, name in {file.root: file.name for file in picked if file.root}.items():
        if log := log_around(folder):
            staging.findings.add(Grade.LEFT_OUT, SourcePlace(name), "its table's log", str(log))


def _refuse_log(folder: Path, name: str) -> None:
    if log := log_around(folder.resolve()):
        raise ImportStopped(f"{name}: {log.refusal()}")


def _refuse_adding(name: str, choices: ImportChoices) -> None:
    if choices.tables.is_adding:
        raise ImportStopped(
            f"{name}: --add takes only CSV, JSON, Parquet and Excel files; if it is a table, "
            "give --from csv"
        )


def _read_server(url: str, staging: StagingDatabase, choices: ImportChoices) -> None:
    name = shown_name(url)
    if re.search(r"[/?#].*@", url.partition("://")[2]):
        # Else a part of the password would be taken for the host, and be shown.
        raise ImportStopped(f"{name}: in a user or password, write / ? # as %2F %3F %23")
    if url.startswith(("mysql://", "mariadb://")):
        LiveMysql(url, name, staging, choices).run()
    elif url.startswith(("postgresql://", "postgres://")):
        script = functools.partial(postgresql_programs.script_of_server, url, name, choices)
        _read_by_program(script, staging, choices)
    else:
        raise ImportStopped(f"{name}: a server is postgresql://... or mysql://...")


def _folder(path: Path, name: str, scratch: Path, staging: StagingDatabase) -> list[InputFile]:
    _refuse_log(path, name)
    while len(entries := list(path.iterdir())) == 1 and not entries[0].is_symlink():
        path, name = entries[0], str(Path(name, entries[0].name))
        if not path.is_dir():  # The only file is meant, whatever it is called.
            return [InputFile(name, path.resolve(), path.resolve().parent, scratch)]
        _refuse_log(path, name)
    if (path / "toc.dat").exists():
        return [InputFile(name, path / "toc.dat", None, scratch)]
    files = files_in(path, name, scratch, staging.findings)
    scripts = [file for file in files if file.kind() is FileKind.SCRIPT]
    others = [file for file in files if file not in scripts]
    if ordered := others + script_order.folder_order(scripts, staging.findings):
        return ordered
    raise ImportStopped(f"{name}: its scripts only remove tables or rows")


def _read_files(
    files: list[InputFile], scratch: Path, staging: StagingDatabase, choices: ImportChoices
) -> None:
    """Read whole databases, then scripts, then table files, whose tables those may define."""
    scripts, tables = [], []
    for file in files:
        kind = file.kind()
        if kind is FileKind.SCRIPT and choices.kind == "csv":
            kind = FileKind.TABLE
        if kind not in (FileKind.TABLE, FileKind.SHAPEFILE):
            _refuse_adding(file.name, choices)
        match kind:
            case FileKind.SQLITE:
                SqliteSource(file.name, staging, choices).read_file(file.on_disk())
            case FileKind.PG_ARCHIVE:
                path = file.on_disk()
                _read_archive(
                    path.parent if path.name == "toc.dat" else path, file.name, staging, choices
                )
            case FileKind.BUNDLE:
                raise ImportStopped(f"{file.name}: give this archive itself as the source")
            case FileKind.SHAPEFILE:
                raise ImportStopped(f"{file.name}: {SHAPEFILE_REFUSAL}")
            case FileKind.TABLE:
                tables.append(file)
            case FileKind.SCRIPT:
                scripts.append(file)
    if scripts:
        _read_scripts(scripts, scratch, staging, choices)
    if tables:
        TableFiles(staging, choices).read(tables)


def _read_scripts(
    files: list[InputFile], scratch: Path, staging: StagingDatabase, choices: ImportChoices
) -> None:
    empty = [file for file in files if not file.text_head().strip()]
    if empty == files:
        raise ImportStopped(f"{files[0].name}: it is empty")
    for file in empty:
        staging.findings.add(Grade.LEFT_OUT, SourcePlace(file.name), "the file", "it is empty")
    dialect = choices.kind or dialects.detect((file.name, file.text_head()) for file in files)
    if not dialect:
        for file in files:
            require_plain(file, choices.encoding)
        staging.findings.add(
            Grade.CHANGED, SourcePlace(files[0].name), "the script", _AS_POSTGRESQL
        )
        staging.findings.hints.append(f"{files[0].name}: {_AS_POSTGRESQL}")
    if len(files) > 1:
        files = script_order.schema_first(script_order.without_included(files))
    # MySQL's blobs stand among its texts, so there only the texts are converted, if that can be.
    is_left = dialect == "mysql" and is_read_by_bytes(choices.encoding or "")
    encoding = None if is_left else choices.encoding
    streams = _streams(files, encoding, staging, choices)
    if dialect == "sqlite":
        SqliteSource(files[0].name, staging, choices).read_dump(streams, scratch)
    elif dialect == "mysql":
        read_mysql(streams, staging, choices)
    elif dialect == "cockroachdb":
        read_cockroach(streams, staging, choices)
    else:
        for stream in streams:
            PostgresqlDump(stream, staging, choices, _late_in_file(stream)).run()


def _streams(
    files: list[InputFile], encoding: str | None, staging: StagingDatabase, choices: ImportChoices
) -> Iterator[DumpStream]:
    for file in files:
        with file.opened_as_script(encoding, is_complete=choices.is_complete) as stream:
            title = f"reading {Path(file.name).name}" if len(files) > 1 else "reading"
            staging.progress.begin(title, stream.size, "B", stream.position)
            yield stream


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


def _late_in_file(stream: DumpStream) -> LateStatements:
    if stream.reopen is None:
        return LateStatements()
    with stream.reopen() as ahead:
        return late_statements(ahead)
