"""SQLite's files, and the dumps that its shell writes.

A dump's tables are first made again in a temporary file. So SQLite itself reads the values, with
its affinities and defaults, and their types can be chosen before the first is loaded.
"""

from __future__ import annotations

import contextlib
import functools
import re
import sqlite3
import threading
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.importer import table_reader
from nodedb.cli.importer.expressions import DialectTranslator
from nodedb.cli.importer.findings import NOTHING_TO_DROP, Grade, ImportStopped, SourcePlace, excerpt
from nodedb.cli.importer.quoting import NULL_FIELD, folded_name, quoted_names, source_column_name
from nodedb.cli.importer.schema import TYPE_HINT, SchemaBuilder
from nodedb.cli.importer.script import IF_COMPLETE, PLAIN_STRING, ScriptReader, ScriptSyntax
from nodedb.cli.importer.sqlite import columns as sqlite_columns
from nodedb.cli.importer.sqlite.virtual import virtual_table
from nodedb.cli.importer.words import NotUnderstood, SourceWords
from sql.ast.deparse_names import quoted_name

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.definitions import SourceTable
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.stream import DumpStream

_COMMENT: Final = rb"--[^\n]*\n|/\*.*?\*/"
_SYNTAX: Final = ScriptSyntax(
    blank=_COMMENT,
    hiding=rb"""%b|"[^"]*"|`[^`]*`|\[[^\]]*\]|%b""" % (PLAIN_STRING, _COMMENT),
    opening=rb"""['"`\[]|--|/\*""",
)
_KEPT_ASIDE: Final = re.compile(r"CREATE\s+(?:TEMP\w*\s+)?(?:TRIGGER|VIRTUAL\s+TABLE)\b", re.I)
_VIRTUAL: Final = re.compile(r"INSERT INTO sqlite_(?:master|schema)\b.*?'(CREATE .*)'\)$", re.S)
_WITHOUT_EFFECT: Final = re.compile(
    r"(?:PRAGMA|ANALYZE|VACUUM)\b|(?:INSERT INTO|DELETE FROM) \W?sqlite_stat", re.I
)
_ESCAPE: Final = re.compile(r"\\(?:\\|u?([0-9a-fA-F]{4})|\+([0-9a-fA-F]{6})|U([0-9a-fA-F]{8}))")


def _unistr(text: str) -> str:
    """Do as the function by which dumps of SQLite 3.50 and later write control characters."""
    return _ESCAPE.sub(lambda m: chr(int(m[m.lastindex], 16)) if m.lastindex else "\\", text)


def _refuse_other_files(action: int, *_: object) -> int:
    return sqlite3.SQLITE_DENY if action == sqlite3.SQLITE_ATTACH else sqlite3.SQLITE_OK


def _is_whole(text: bytes) -> bool:
    return text[:6].upper() != b"CREATE" or sqlite3.complete_statement(
        text.replace(b"\0", b" ").decode(errors="replace")
    )


class SqliteSource:
    """Imports a file or a dump. Raises ImportStopped."""

    def __init__(self, name: str, staging: StagingDatabase, choices: ImportChoices) -> None:
        self._place = SourcePlace(name)
        self._staging = staging
        self._findings = staging.findings
        self._choices = choices
        translator = DialectTranslator("sqlite", is_case_sensitive=choices.is_case_sensitive)
        self._builder = SchemaBuilder(staging, translator)
        self._places: dict[str, SourcePlace] = {}
        """Of a dump's definitions, by the name of what they define."""
        self._aside: list[tuple[str, SourcePlace]] = []
        """A dump's triggers and virtual tables, which are not made again."""
        self._lines: sqlite3.Connection | None = None
        self._lines_lock = threading.Lock()
        self._database: sqlite3.Connection

    def read_file(self, path: Path) -> None:
        """Import a database in one read transaction; others may write to it meanwhile."""
        with self._opened(f"{path.resolve().as_uri()}?mode=ro"):
            self._database.execute("BEGIN")
            self._read()

    def read_dump(self, streams: Iterable[DumpStream], folder: Path) -> None:
        """Import a dump; ``folder`` needs space for the database."""
        with (
            self._opened((folder / "replayed").as_uri()),
            contextlib.closing(sqlite3.connect(folder / "lines", check_same_thread=False)) as lines,
        ):
            for pragma in (
                "journal_mode = MEMORY",
                "synchronous = OFF",
                "ignore_check_constraints = 1",
            ):
                self._database.execute(f"PRAGMA {pragma}")
            self._database.execute("BEGIN")
            self._database.set_authorizer(_refuse_other_files)
            self._database.create_function("unistr", 1, _unistr)
            lines.execute("CREATE TABLE origin (name, number, source, line)")
            for stream in streams:
                lines.executemany("INSERT INTO origin VALUES (?, ?, ?, ?)", self._replay(stream))
            lines.execute("CREATE INDEX by_row ON origin (name, number)")
            self._lines = lines
            self._read()
            self._staging.settle()

    @contextlib.contextmanager
    def _opened(self, uri: str) -> Iterator[None]:
        try:
            self._database = sqlite3.connect(uri, uri=True, isolation_level=None, timeout=30)
            with contextlib.closing(self._database):
                self._database.text_factory = bytes
                yield
        except sqlite3.Error as error:
            raise ImportStopped(f"{self._place}: SQLite says: {error}") from None

    # A dump

    def _replay(self, stream: DumpStream) -> Iterator[tuple[str, int, str, int]]:
        """Run a dump; yields the table, rowid and line of each INSERT of one row."""
        reader, is_open, count = ScriptReader(stream, _SYNTAX), False, 0
        insert = re.compile(r"""INSERT INTO ("(?:[^"]|"")*"|'[^']*'|\w+)""")
        while reader.has_more():
            place, written = reader.place, reader.statement(_is_whole)
            if (count := count + 1) % 1000 == 0:
                self._staging.show_progress()
            try:
                text = written.decode()
            except UnicodeDecodeError as error:
                where = place.below(written.count(b"\n", 0, error.start))
                reason = "not in UTF-8: give the dump's --encoding"
                self._findings.add(Grade.REFUSED, where, "a statement", reason, written)
                continue
            found = insert.match(text)
            if found and "sqlite_" not in found[1]:
                if (cursor := self._execute(text, place)) and cursor.rowcount == 1:
                    yield folded_name(found[1].strip("\"'")), cursor.lastrowid or 0, *place
            elif word := re.match(r"(?i)(BEGIN|COMMIT|END|ROLLBACK)\b", text):
                if word[1].upper() == "ROLLBACK":
                    raise ImportStopped(
                        f"{place}: the dump ends in ROLLBACK: its source is damaged"
                    )
                is_open = word[1].upper() == "BEGIN"
            else:
                self._replay_other(text, place)
        if is_open and not self._choices.is_complete:
            raise ImportStopped(
                f"{reader.place.below(-1)}: the dump is cut: it has no COMMIT{IF_COMPLETE}"
            )

    def _replay_other(self, text: str, place: SourcePlace) -> None:
        if virtual := _VIRTUAL.match(text):
            self._aside.append((virtual[1].replace("''", "'"), place))
        elif _KEPT_ASIDE.match(text):
            self._aside.append((text, place))
        elif re.match(r"(?i)CREATE TABLE (IF NOT EXISTS )?\W?sqlite_", text):
            return
        elif not _WITHOUT_EFFECT.match(text):
            for name in re.findall(r"(?i)\bCOLLATE\s+\W?(\w+)", text):
                if name.lower() not in ("binary", "nocase", "rtrim"):
                    self._database.create_collation(name, lambda a, b: (a > b) - (a < b))
            if "sqlite_sequence" in text:  # It exists only once some table has needed it.
                self._database.execute("CREATE TABLE [ ] (a INTEGER PRIMARY KEY AUTOINCREMENT)")
                self._database.execute("DROP TABLE [ ]")
            if self._execute(text, place) and text[:6].upper() == "CREATE":
                newest = (
                    "SELECT name FROM sqlite_master WHERE sql NOT NULL AND name NOT LIKE 'sqlite%' "
                    "ORDER BY rowid DESC LIMIT 1"
                )
                for (name,) in self._database.execute(newest):
                    self._places.setdefault(name.decode(), place)

    def _execute(self, text: str, place: SourcePlace) -> sqlite3.Cursor | None:
        try:
            return self._database.execute(text)
        except (sqlite3.Error, ValueError) as error:
            if getattr(error, "sqlite_errorname", "").startswith(("SQLITE_FULL", "SQLITE_IOERR")):
                raise ImportStopped(f"the temporary folder (TMPDIR): {error}") from None
            if text[:4].upper() == "DROP" and str(error).startswith("no such "):
                self._findings.add(Grade.CHANGED, place, excerpt(text, 40), NOTHING_TO_DROP)
                return None
            # An index may call a function that only its application has.
            is_index = re.match(r"(?i)CREATE\s+INDEX\b", text)
            grade = Grade.LEFT_OUT if is_index else Grade.REFUSED
            self._findings.add(grade, place, excerpt(text, 40), f"SQLite says: {error}")
            return None

    # A database

    def _read(self) -> None:
        for (name,) in self._database.execute("SELECT name FROM temp.sqlite_master"):
            what = f'"{name.decode()}"'
            self._findings.add(Grade.LEFT_OUT, self._place, what, "it is temporary")
        listed = self._database.execute(
            "SELECT name, sql FROM sqlite_master WHERE sql NOT NULL "
            "AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY type <> 'table', rowid"
        ).fetchall()
        statements = self._aside + [
            (sql.decode(errors="replace"), self._places.get(name.decode(), self._place))
            for name, sql in listed
        ]
        statements.sort(key=lambda each: not re.match(r"(?i)CREATE\s+VIRTUAL", each[0]))
        shadows: dict[str, str] = {}
        for text, place in statements:
            try:
                self._define(SourceWords(text, "sqlite", place), shadows)
            except NotUnderstood as error:
                self._findings.add(
                    Grade.REFUSED, error.place or place, excerpt(text, 40), str(error)
                )
        tables = list(self._builder.tables.values())
        total = sum(self._one(f"SELECT count(*) FROM {table.sql}") for table in tables)
        self._staging.progress.begin("rows", total, "", lambda: self._staging.row_count)
        for table in tables:
            self._copy(table)
        self._builder.finish()

    def _one(self, sql: str, *values: object) -> Any:
        return (self._database.execute(sql, values).fetchone() or [None])[0]

    def _define(self, words: SourceWords, shadows: dict[str, str]) -> None:
        place = words.place
        words.expect("CREATE")
        words.accept("TEMP", "TEMPORARY")
        kind = words.expect("TABLE", "VIEW", "INDEX", "UNIQUE INDEX", "TRIGGER", "VIRTUAL TABLE")
        if kind == "TABLE":
            table = table_reader.read_table(words)
            if owner := shadows.get(table.name):
                reason = f'it is the internal storage of virtual table "{owner}"'
                self._findings.add(Grade.LEFT_OUT, place, f"table {table.sql}", reason)
            else:
                _take_comments(words, table)
                self._create(table)
        elif kind == "VIEW":
            view = table_reader.read_view(words)
            query_start = len(words.text.rstrip()) - len(view.query)
            view.comment = _comment_between(words, 0, query_start)
            self._builder.views[view.name] = view
        elif kind.endswith("INDEX"):
            self._builder.extend(table_reader.read_index(words, kind.split()[0]))
        else:
            words.accept("IF NOT EXISTS")
            name = words.path()[-1]
            if kind == "TRIGGER":
                reason = "SQLite's triggers are not translated: write it in PL/pgSQL"
                self._findings.add(Grade.LEFT_OUT, place, f'trigger "{name}"', reason)
                return
            module = words.rest()
            virtual = virtual_table(module)
            shadows.update({f"{name}_{ending}": name for ending in virtual.shadow_endings})
            reason = f"there is no counterpart of {excerpt(module, 40)}"
            if virtual.has_rows:
                reason += "; to take its rows, copy them into an ordinary table first"
            grade = Grade.REFUSED if virtual.has_rows else Grade.LEFT_OUT
            self._findings.add(grade, place, f'virtual table "{name}"', reason)

    def _create(self, table: SourceTable) -> None:
        try:
            sqlite_columns.choose_types(self._database, table, self._choices, self._findings)
        except sqlite3.OperationalError as error:
            if error.sqlite_errorname != "SQLITE_ERROR":
                raise
            self._builder.refused.add(table.sql)
            raise NotUnderstood(f"SQLite says: {error}") from None
        for column in table.columns:
            if re.fullmatch(r"(?i)(?!current_|true$|false$)[a-z_]\w*", column.default):
                column.default = f"'{column.default}'"  # A bare word is a text.
        if (key := table.primary_key) is not None:
            names = [part.column for part in key.parts]
            first = table.column(names[0])
            nulls = " OR ".join(
                f"{quoted_name(source_column_name(name))} IS NULL" for name in names
            )
            if self._one(f"SELECT 1 FROM {table.sql} WHERE {nulls}"):
                key.kind = "UNIQUE"
                table.remarks.append("its primary key has NULLs, so it becomes a unique key")
            elif first and len(names) == 1 and first.declared.lower() == "integer":
                first.is_counter = first.type == "bigint" and "WITHOUT ROWID" not in table.options
        if self._one("SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence'"):
            last = "SELECT max(seq) FROM sqlite_sequence WHERE lower(name) = ?"
            table.next_number = int(self._one(last, table.name) or 0) + 1
        self._builder.create(table)

    def _copy(self, table: SourceTable) -> None:
        columns = [column for column in table.columns if not column.generated]
        names = quoted_names([column.name for column in columns])
        writers = [sqlite_columns.field_writer(column, self._choices) for column in columns]
        has_rowid = "WITHOUT ROWID" not in table.options and table.column("_rowid_") is None
        locate = functools.partial(self._locate, table.name, has_rowid=has_rowid)
        self._staging.rows_into(table.sql, names, locate, TYPE_HINT)
        number = "_rowid_" if has_rowid else "row_number() OVER ()"
        outputs = quoted_names([column.source_name for column in columns])
        for row in self._database.execute(f"SELECT {outputs}, {number} FROM {table.sql}"):
            fields = [
                NULL_FIELD if value is None else write(value)
                for write, value in zip(writers, row, strict=False)
            ]
            self._staging.add_row(b"\t".join(fields), row[-1])

    def _locate(self, table: str, number: int, *, has_rowid: bool) -> SourcePlace:
        """Return where a row is from; the loading threads call it."""
        if self._lines is not None and has_rowid:
            sql = "SELECT source, line FROM origin WHERE name = ? AND number = ?"
            with self._lines_lock:
                found = self._lines.execute(sql, (table, number)).fetchall()
            if found:
                return SourcePlace(*found[-1])
        return SourcePlace(f"{self._place}, {'rowid' if has_rowid else 'row'} {number} of {table}")


def _comment_between(words: SourceWords, start: int, end: int) -> str:
    return " ".join(
        " ".join(re.sub(r"^--+|^/\*+|\*+/$", "", comment.text).split())
        for comment in words.comments
        if start <= comment.start < end
    )


def _take_comments(words: SourceWords, table: SourceTable) -> None:
    """Make comments of those in a table's text, which is where SQLite's users keep them.

    What stands before the first column is about the table. A column has what stands in its line,
    and in lines of their own above it.
    """
    passed = table.columns[0].span[0]
    table.comment = _comment_between(words, 0, passed)
    for column, following in zip(table.columns, [*table.columns[1:], None], strict=True):
        line_end = (words.text + "\n").index("\n", column.span[1])
        end = min(line_end, following.span[0]) if following else line_end
        column.comment, passed = _comment_between(words, passed, end), end
