"""Dumps of MySQL and MariaDB, as mysqldump, phpMyAdmin, other tools and people write them."""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace, excerpt
from nodedb.cli.importer.mysql import columns as mysql_columns
from nodedb.cli.importer.mysql.late_keys import late_keys
from nodedb.cli.importer.mysql.rows import InsertedRows
from nodedb.cli.importer.mysql.schema import MysqlSchema
from nodedb.cli.importer.mysql.statements import take_statement
from nodedb.cli.importer.mysql.upserts import DuplicateUpdate, UpsertRun
from nodedb.cli.importer.script import ESCAPED_STRING, IF_COMPLETE, ScriptReader, ScriptSyntax
from nodedb.cli.importer.text_faults import ENCODING_OPTION
from nodedb.cli.importer.words import NotUnderstood, SourceWords
from nodedb.cli.sql_client import SqlFailed

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.definitions import SourceColumn, SourceTable
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.stream import DumpStream

_COMMENT: Final = rb"--(?:[ \t][^\n]*)?\n|#[^\n]*\n|/\*(?!M?!(?!999999)).*?\*/"
_SYNTAX: Final = ScriptSyntax(
    blank=rb"--[^\n]*\n|" + _COMMENT,
    hiding=rb"%b|%b|`[^`]*`|%b" % (ESCAPED_STRING, mysql_columns.DOUBLE_QUOTED, _COMMENT),
    opening=rb"""['"`#]|--[ \t]|/\*(?!M?!)""",
    constant=mysql_columns.CONSTANT,
)
_DELIMITER: Final = re.compile(rb"DELIMITER[ \t]+(\S+)[^\n]*\n", re.I)
_INCLUDE: Final = re.compile(rb"(?:source|\\\.)[ \t]+([^\n;]+)", re.I)
_CLIENT_COMMAND: Final = re.compile(
    rb"(?:(?P<use>use|\\u)|(?P<connect>connect|\\r)|(?P<charset>charset|(?-i:\\C))"
    rb"|(?P<quit>exit|quit|\\q)|warnings|nowarning|\\w|(?:no)?tee|(?:no)?pager|status|prompt)"
    rb"(?:[ \t]+(?P<name>`[^`\n]+`|(?!--|/\*|#)[^\s;]+)[^\n;]*|(?(use)(?!)|[ \t]*))[\n;]",
    re.I,
)
"""MySQL's client runs these itself, and needs no delimiter after them."""
_COMMENT_IN_VALUE: Final = re.compile(
    rb"(%b|%b)|/\*M?!\d*|\*/|%b" % (ESCAPED_STRING, mysql_columns.DOUBLE_QUOTED, _COMMENT), re.S
)
_UNHEX: Final = re.compile(rb"UNHEX\(('[0-9A-F]*')\)", re.I)
_BITS: Final = re.compile(rb"CONV\(('[01]+'), 2, 10\) \+ 0", re.I)
"""Adminer writes bytes and bits by these two."""
_ON_DUPLICATE: Final = re.compile(
    rb"(?:INSERT\s+(?:\w+_PRIORITY\s+|DELAYED\s+)?)?(IGNORE|REPLACE)\s", re.I
)
_HELD_ROWS_MAX: Final = 10_000
_HELD_BYTES_MAX: Final = 4 << 20
"""So much of an INSERT's rows waits for its end, where ON DUPLICATE KEY UPDATE may stand."""
_OLD_PHPMYADMIN: Final = re.compile(rb"-- phpMyAdmin SQL Dump\n-- version (?:2|3\.[0-3])\.")
"""These versions save the settings, and may not restore them."""


def read_mysql(
    streams: Iterable[DumpStream], staging: StagingDatabase, choices: ImportChoices
) -> None:
    """Import the files of one dump. Raises ImportStopped."""
    staging.set_everywhere("SET datestyle = 'ISO, YMD'")  # MySQL reads 09/01/02 as of 2009.
    session = _DumpSession(MysqlSchema(staging, choices))
    for stream in streams:
        MysqlDump(stream, session, staging, choices).run()
    if choices.only_database and not session.has_seen_only:
        raise ImportStopped(f'{stream.name}: it has no "USE {choices.only_database}"')
    session.schema.finish()


@dataclass(slots=True)
class _DumpSession:
    """What lasts from one file to the next, as in one connection of MySQL's client."""

    schema: MysqlSchema
    database: str = ""
    has_seen_only: bool = False
    has_zone: bool = False
    has_escapes: bool = True
    codec: str = ""
    """Of the last SET NAMES."""


class MysqlDump:
    """Reads one file, and follows the settings that say how."""

    def __init__(
        self,
        stream: DumpStream,
        session: _DumpSession,
        staging: StagingDatabase,
        choices: ImportChoices,
    ) -> None:
        self._reader = ScriptReader(stream, _SYNTAX)
        self._session = session
        self._schema = session.schema
        self._staging = staging
        self._choices = choices
        self._include = stream.include
        self._locate = functools.partial(SourcePlace, stream.name)
        self._is_recoded = stream.is_recoded
        self._only = (choices.only_database or "").lower()
        self._is_codec_given = stream.is_recoded or choices.encoding is not None
        is_utf8 = stream.is_recoded or choices.encoding == "utf-8"
        self._codec = "" if is_utf8 else choices.encoding or session.codec
        self._is_end_due = self._has_set_zone = False
        self._has_end_mark = not (choices.is_complete or _OLD_PHPMYADMIN.search(stream.head[:200]))
        self._is_by_mysqldump = bool(re.search(rb"-- (?:MySQL|MariaDB) dump ", stream.head[:200]))
        self._late_keys: dict[bytes, dict[int, bytes]] = {}
        self._taken_early: set[tuple[int, bytes]] = set()
        if stream.reopen and b"-- phpMyAdmin SQL Dump" in stream.head[:200]:
            with stream.reopen() as ahead:
                self._late_keys = late_keys(ahead, self._only)
        self._inserted: dict[tuple[bytes, str], InsertedRows | None] = {}
        self._upserts: dict[tuple[InsertedRows, bytes], UpsertRun] = {}
        """The run that is open, if there is one, by its head and clause."""
        if named := re.search(rb"^-- Host: .* Database: (\S+)$", stream.head[:2000], re.M):
            self._schema.translator.database = named[1].decode(errors="replace").lower()

    def run(self) -> None:
        """Import it. Raises ImportStopped."""
        reader = self._reader
        while reader.has_more():
            place = reader.place
            if found := reader.take_insert_head():
                self._insert(found, place)
                continue
            self._end_upserts()
            if found := reader.take_if(_DELIMITER):
                reader.delimiter = found[1].strip(b"'\"`") or found[1]
            elif found := reader.take_if(_INCLUDE):
                with self._include(found[1].decode(errors="replace"), place) as stream:
                    MysqlDump(stream, self._session, self._staging, self._choices).run()
                self._inserted.clear()
            elif found := reader.take_if(_CLIENT_COMMAND):
                if found["quit"]:
                    break
                self._client_command(found, place)
            else:
                self._statement(take_statement(reader), place)
        self._end_upserts()
        if self._is_end_due and self._has_end_mark:
            raise ImportStopped(
                f"{reader.place.below(-1)}: the dump is cut: it ends without the lines that "
                f"restore the settings{IF_COMPLETE}"
            )
        if self._taken_early:
            raise ImportStopped(
                f"{self._locate(min(self._taken_early)[0])}: this ALTER TABLE was looked up, but "
                "is within a comment or string: remove it, or pipe the dump to nodedb import -"
            )

    @property
    def _is_skipping(self) -> bool:
        return bool(self._only) and self._session.database != self._only

    def _words(self, text: bytes, place: SourcePlace) -> SourceWords:
        try:
            return SourceWords(mysql_columns.decoded(text, self._codec), "mysql", place)
        except UnicodeDecodeError as error:
            where = place.below(text.count(b"\n", 0, error.start))
            raise ImportStopped(
                f"{where}: not in {error.encoding}: name the encoding, as {ENCODING_OPTION}"
            ) from None

    def _client_command(self, found: re.Match[bytes], place: SourcePlace) -> None:
        if found["connect"]:  # The new connection has none of the old one's settings.
            self._set("names utf8mb4, sql_mode = ''", place)
            self._staging.set_everywhere("SET TIME ZONE 'UTC'")
            self._session.has_zone = self._has_set_zone = False
        name = (found["name"] or b"").removesuffix(self._reader.delimiter)
        if name and found["charset"]:
            self._statement(b"SET NAMES " + name, place)
        elif name and (found["use"] or found["connect"]):
            self._statement(b"USE `%b`" % name.strip(b"`'\""), place)

    def _statement(self, text: bytes, place: SourcePlace) -> None:
        words = self._words(text, place)
        if words.accept("SET"):
            self._set(words.rest(), place)
        elif words.accept("USE") and not words.has_ended:
            self._use(words.value().lower(), place)
        elif (place.line, text) in self._taken_early:
            self._taken_early.remove((place.line, text))
        elif not self._is_skipping:
            self._inserted.clear()
            self._schema.take(words)

    def _use(self, name: str, place: SourcePlace) -> None:
        is_another = self._session.database not in ("", name) and self._schema.has_objects
        if not self._only and is_another:
            raise ImportStopped(
                f'{place}: the dump has several databases ("{self._session.database}", "{name}"): '
                f"import each by itself, as with --only-database {self._session.database}"
            )
        self._session.database = name
        self._inserted.clear()
        if not self._is_skipping:
            self._schema.translator.database, self._session.has_seen_only = name, True

    def _set(self, text: str, place: SourcePlace) -> None:
        text = re.sub(r"^(?:session\s+|@@(?:session\.)?)(?=time_zone)", "", text.lower())
        if re.match(r"@old_(sql_mode|character_set_client)\s*=", text):
            self._is_end_due = True
        elif re.match(r"(sql_mode|character_set_client)\s*=.*@old_", text):
            self._is_end_due = False
        if re.search(r"\bsql_mode\s*=", text):
            self._session.has_escapes = "no_backslash_escapes" not in text
        found = re.match(r"""(names\s+|character_set_client\s*=\s*)['"]?(@?\w+)""", text)
        if found and not self._is_codec_given:
            if found[2].startswith("@"):
                self._codec = self._session.codec
            else:
                try:
                    self._codec = mysql_columns.codec_of(found[2])
                except ImportStopped as error:
                    raise ImportStopped(f"{place}: {error}") from None
            if found[1].startswith("names"):
                self._session.codec = self._codec
        elif found := re.match(r"""time_zone\s*=\s*['"]([-+]\d+:\d+)""", text):
            if not self._has_set_zone:  # Later ones are those of events.
                self._staging.set_everywhere(f"SET TIME ZONE INTERVAL '{found[1]}' HOUR TO MINUTE")
            self._session.has_zone = self._has_set_zone = True

    def _insert(self, head: re.Match[bytes], place: SourcePlace) -> None:
        if not self._session.has_escapes:
            raise ImportStopped(f"{place}: dump again without NO_BACKSLASH_ESCAPES in sql_mode")
        key = (head[0], self._codec)
        if key not in self._inserted:
            self._inserted[key] = None if self._is_skipping else self._prepare(head, place)
        inserted = self._inserted[key]
        held: list[tuple[list[bytes], int]] = []
        clause, reader = b"", self._reader
        end = reader.position + _HELD_BYTES_MAX
        for values, line, is_plain in reader.rows(len(inserted.given) if inserted else 0):
            if not values:
                place, clause = reader.place, take_statement(reader)
            elif inserted is not None:
                is_ready = is_plain and not self._is_recoded
                constants = values if is_ready else self._computed(inserted, values, line)
                try:
                    if constants:
                        held.append((inserted.fields_of(constants), line))
                except UnicodeDecodeError as error:
                    what = f"a row of {inserted.table.sql}"
                    reason = f"not in {self._codec}: {error.reason}: give another --encoding"
                    self._staging.findings.add(Grade.REFUSED, self._locate(line), what, reason)
                if len(held) > _HELD_ROWS_MAX or reader.position > end:
                    self._load(inserted, held, b"", place)
                    held, end = [], reader.position + _HELD_BYTES_MAX
        if inserted is not None:
            self._load(inserted, held, clause, place)

    def _load(
        self,
        inserted: InsertedRows,
        rows: list[tuple[list[bytes], int]],
        clause: bytes,
        place: SourcePlace,
    ) -> None:
        if (inserted, clause) not in self._upserts:
            self._end_upserts()
        if self._staging.findings.is_stopping or not (clause or inserted.on_duplicate):
            inserted.rows.begin()
            for fields, line in rows:
                inserted.rows.add(inserted.numbered(fields), line)
            return
        try:
            if not self._upserts:
                words = self._words(clause, place)
                update = DuplicateUpdate(words, inserted, self._schema) if clause else None
                run = UpsertRun(inserted, update, self._schema, self._staging)
                self._upserts[inserted, clause] = run
        except NotUnderstood as error:
            what = f"these rows of {inserted.table.sql}"
            self._staging.findings.add(Grade.REFUSED, place, what, str(error))
        else:
            self._upserts[inserted, clause].add(rows)

    def _end_upserts(self) -> None:
        if self._upserts:
            self._upserts.popitem()[1].flush()

    def _prepare(self, head: re.Match[bytes], place: SourcePlace) -> InsertedRows | None:
        for line, text in self._late_keys.pop(head["table"], {}).items():
            if line > place.line:
                self._schema.take(self._words(text, self._locate(line)))
                self._taken_early.add((line, text))
        try:
            table = self._schema.table_for_rows(self._words(head["table"], place).path()[-1], place)
            if table is None:
                return None
            given = table.columns
            if head["columns"]:
                names = self._words(b"(%b)" % head["columns"], place).columns()
                if unknown := [name for name in names if table.column(name) is None]:
                    raise NotUnderstood(f'table {table.sql} has no column "{unknown[0]}"')
                given = [column for name in names if (column := table.column(name))]
        except NotUnderstood as error:
            what = excerpt(head[0].decode(errors="replace"), 40)
            self._staging.findings.add(Grade.REFUSED, place, what, str(error))
            return None
        if not self._session.has_zone and any(column.base == "timestamp" for column in given):
            self._session.has_zone = True
            reason = "the dump names no time zone, so they are taken to be in UTC"
            self._staging.findings.add(Grade.CHANGED, place, "values of timestamp", reason)
        inserted = InsertedRows(table, given, self._codec, self._locate, self._staging)
        # The rows that mysqldump has written below their table's definition are distinct.
        are_distinct = self._is_by_mysqldump and table.place.source == place.source
        if not are_distinct and (found := _ON_DUPLICATE.match(head[0])):
            inserted.on_duplicate = found[1].decode().upper()
        return inserted

    def _computed(self, inserted: InsertedRows, values: Sequence[bytes], line: int) -> list[bytes]:
        """Return a row that has expressions as constants; nothing if it is listed."""
        table, place = inserted.table, self._locate(line)
        try:
            if len(values) != len(inserted.given):
                raise NotUnderstood(
                    f"it has {len(values)} values for {len(inserted.given)} columns"
                )
            return [
                self._constant(table, column, value, place)
                for column, value in zip(inserted.given, values, strict=True)
            ]
        except NotUnderstood as error:
            what, row = f"a row of {table.sql}", b",".join(values)
            self._staging.findings.add(Grade.REFUSED, place, what, str(error), row)
            return []

    def _constant(
        self, table: SourceTable, column: SourceColumn, value: bytes, place: SourcePlace
    ) -> bytes:
        value = _COMMENT_IN_VALUE.sub(lambda found: found[1] or b" ", value + b"\n").strip()
        is_bytes = column.type == "bytea" or column.base == "bit"
        is_bytes &= not column.base.endswith(("text", "char"))
        if self._is_recoded and is_bytes and not value.isascii():
            raise NotUnderstood(
                f"the bytes of column {column.name} were changed with the dump's encoding: "
                "dump again with mysqldump --hex-blob"
            )
        if re.fullmatch(mysql_columns.CONSTANT, value, re.S):
            return value
        if found := _UNHEX.fullmatch(value):
            return b"x" + found[1]
        if found := _BITS.fullmatch(value):
            return b"b" + found[1]
        try:
            return self._evaluated(table, column, value, place)
        except (NotUnderstood, SqlFailed) as error:
            raise NotUnderstood(f"column {column.name}: {error}") from None

    def _evaluated(
        self, table: SourceTable, column: SourceColumn, value: bytes, place: SourcePlace
    ) -> bytes:
        if b"SELECT" in value.upper():  # It may read any of the earlier rows.
            self._end_upserts()
            self._staging.settle()
        sql = column.default_sql or "NULL"
        if value.upper() != b"DEFAULT":
            text = self._words(value, place).text
            sql = self._schema.translator.expression(text, table, column.type)
        sql = f"CAST({sql} AS {column.type})"
        if column.type == "bytea":
            sql = f"encode({sql}, 'hex')"
        result = self._staging.query(f"SELECT {sql}")[0][0]
        if result is None:
            return b"NULL"
        if column.base == "bit":
            return b"b'%b'" % {"t": "1", "f": "0"}.get(result, result).encode()
        if column.type == "bytea":
            return b"0x" + result.encode()
        escaped = result.replace("\\", "\\\\").replace("'", "''")
        return b"'%b'" % escaped.encode(self._codec or "utf-8", "replace")
