"""PostgreSQL's plain dumps and scripts: run as they are, in their order.

Only rows and the indexes that follow each other go side by side. Whatever would reach beyond the
staging database is turned to it, or listed.
"""

from __future__ import annotations

import codecs
import contextlib
import dataclasses
import functools
import itertools
import re
from collections import Counter, defaultdict, deque
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.findings import NOTHING_TO_DROP, Grade, ImportStopped, SourcePlace, excerpt
from nodedb.cli.importer.loader import without_copy_hint
from nodedb.cli.importer.postgresql.implied_extensions import implied_extension
from nodedb.cli.importer.postgresql.inserts import InsertRuns
from nodedb.cli.importer.quoting import NULL_FIELD, text_field
from nodedb.cli.importer.script import (
    ESCAPED_STRING,
    IF_COMPLETE,
    NUMBER,
    PLAIN_STRING,
    ScriptReader,
    ScriptSyntax,
)
from nodedb.cli.importer.staging import PREFIX, ImportStep
from nodedb.cli.importer.words import NotUnderstood
from nodedb.cli.splitter import find_end
from sql.ast.deparse_names import quoted_name
from sql.errors import DuplicateObject

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.stream import DumpStream

_COMMENT: Final = rb"--[^\n]*\n|/\*.*?\*/"
_TAG: Final = rb"(?:[A-Za-z_\x80-\xff][\w\x80-\xff]*)?"
SYNTAX: Final = ScriptSyntax(
    blank=_COMMENT,
    hiding=rb"""(?<![\w$])(?:[eE]%b|\$(?P<tag>%b)\$.*?\$(?P=tag)\$)|%b|"[^"]*"|%b"""
    % (ESCAPED_STRING, _TAG, PLAIN_STRING, _COMMENT),
    opening=rb"""['"]|(?<![\w$])(?:[eE]'|\$%b\$)|--|/\*""" % _TAG,
    constant=rb"%b|%b|NULL|true|false|B'[01]*'" % (PLAIN_STRING, NUMBER),
)
_ESCAPING_SYNTAX: Final = dataclasses.replace(
    SYNTAX,
    hiding=SYNTAX.hiding.replace(PLAIN_STRING, ESCAPED_STRING),
    constant=SYNTAX.constant.replace(PLAIN_STRING, rb"'[^'\\]*(?:''[^'\\]*)*'"),
)
"""Without ``standard_conforming_strings``. The server reads the strings that have a backslash."""
_META_COMMAND: Final = re.compile(rb"\\(\w*)([^\n]*)\n")
_PSQL_COPY: Final = re.compile(rb"\\(copy\s[^\n]*\bfrom\s+stdin\b[^\n]*)", re.I)
_EDITED: Final = re.compile(rb"(?=[Ii]nsert\s)")
"""pg_dump writes its keywords in capitals."""
_NAME: Final = r'(?:(?:"[^"]*")+|[\w$]+)'
_PATH: Final = rf"{_NAME}(?:\.{_NAME})*"


def _statement(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern.replace(" ", r"\s+"), re.I | re.S)


_COPY: Final = _statement(rf"COPY ({_PATH})\s*(?:\((.*)\))?\s*FROM stdin\b(.*)")
_COPY_FILE: Final = _statement(rf"COPY {_PATH}\s*(?:\([^)]*\))?\s*FROM\b\s*+(?!stdin\b|/\*|--)")
_COPY_FILE_ADVICE: Final = (
    "import reads only rows that stand in the script: write FROM stdin, and put the file's lines "
    "and a line with \\. below the statement"
)
_SETTING: Final = _statement(r"(?:SET|RESET) |SELECT pg_catalog\.set_config\(")
_OF_DATABASE: Final = _statement(
    rf"((?:ALTER|COMMENT ON|(?:GRANT|REVOKE) [\w,\s]+ ON|ALTER ROLE {_NAME} IN) DATABASE ){_NAME}"
)
_OF_CLUSTER: Final = _statement(
    r"(?:CREATE|ALTER|DROP|COMMENT ON) (?:ROLE|USER(?! MAPPING)|GROUP|TABLESPACE|SYSTEM)\b"
    rf"|(?:GRANT|REVOKE) {_NAME} (?:TO|FROM) "
)
_OF_A_MOVE: Final = _statement(rf"(?:CREATE|ALTER|COMMENT ON) PUBLICATION {PREFIX}")
_OF_ROLES: Final = _statement(
    rf"ALTER .* OWNER TO {_NAME}$|GRANT |REVOKE |ALTER DEFAULT PRIVILEGES |ALTER ROLE "
    r"|(?:RE)?SET SESSION AUTHORIZATION"
)
_INDEX: Final = _statement(
    rf"CREATE (?:UNIQUE )?INDEX {_NAME} ON (?:ONLY )?({_PATH})"
    rf"|ALTER TABLE (?:ONLY )?({_PATH}) ADD CONSTRAINT {_NAME} (?:PRIMARY KEY|UNIQUE|EXCLUDE)\b"
)
_DISPENSABLE: Final = _statement(
    r"(?:CREATE (?:OR REPLACE )?|ALTER )(?:INDEX|(?:MATERIALIZED )?VIEW|FUNCTION|PROCEDURE"
    r"|AGGREGATE|(?:CONSTRAINT |EVENT )?TRIGGER|RULE|EXTENSION|STATISTICS|PUBLICATION|OPERATOR|CAST"
    r"|TEXT SEARCH|SERVER|USER MAPPING|FOREIGN|CONVERSION|(?:PROCEDURAL )?LANGUAGE|TRANSFORM"
    r"|ACCESS METHOD)\b|COMMENT |SECURITY LABEL |REFRESH |GRANT |ALTER .* OWNER TO "
    r"|ALTER TABLE .* (?:CLUSTER ON|REPLICA IDENTITY) |SELECT [^(]*pg_restore_\w+_stats"
)
_WRITES: Final = _statement(
    r"(?:INSERT|UPDATE|DELETE|TRUNCATE|MERGE|DO|CALL|WITH|DROP|ALTER .* RENAME)\b"
)
_ORDERS_ROWS: Final = _statement(
    r"CREATE (?:OR REPLACE )?(?:CONSTRAINT )?TRIGGER |(?:CREATE|ALTER) TABLE .*\bREFERENCES "
)
_STRING_SETTING: Final = _statement(r"SET standard_conforming_strings\W+(?:TO\W+)?(off|false)?")
_PLPGSQL: Final = _statement(
    r"(?:CREATE (?:OR REPLACE )?|ALTER )(?:PROCEDURAL )?LANGUAGE plpgsql\b"
)
_ONLY_DROPS: Final = _statement(
    rf"DROP |ALTER TABLE (?:IF EXISTS )?(?:ONLY )?{_PATH} DROP CONSTRAINT [^,]*$"
)
_MISSING_STATES: Final = ("3F000", "42P01", "42704", "42883")
_WITHOUT_EFFECT: Final = re.compile(
    r"(?:un)?restrict|q?echo|warn|encoding|(?:un|p)?set|timing|conninfo|list|[altx]|d[A-Za-z]{0,3}"
)
"""The commands of psql that change nothing in the database."""
_ENCODINGS: Final = {"sql_ascii": "utf-8", "unicode": "utf-8", "koi8r": "koi8-r", "koi8u": "koi8-u"}

_KEY: Final = _statement(
    rf"ALTER TABLE ONLY {_PATH} ADD CONSTRAINT {_NAME} (?:PRIMARY|UNIQUE|EXCLUDE)"
)
_ATTACH: Final = _statement(rf"ALTER TABLE ONLY {_PATH} ATTACH PARTITION ")
_ROUTINE: Final = _statement(r"CREATE (?:OR REPLACE )?FUNCTION ")


class LateStatements(NamedTuple):
    """What pg_dump puts at the end of its script, and is wanted before the rows."""

    keys: Sequence[str] = ()
    """Adding a key writes all rows, or its whole index, in one transaction, which a large table
    does not fit into."""
    grants: Sequence[str] = ()
    """Functions run as their tables' owners, who need the rights that they have at the source."""


def late_statements(stream: DumpStream) -> LateStatements:
    """Read a script for them. It is read as statements: a function's body may look like any."""
    reader, keys, grants = ScriptReader(stream, SYNTAX), [], []
    is_importer = True
    with contextlib.suppress(ImportStopped):  # The second reading says what is wrong.
        while reader.has_more():
            if reader.take_if(_PSQL_COPY):
                deque(reader.copied_lines(), 0)
                continue
            if reader.take_if(_META_COMMAND):
                continue
            if reader.take_insert_head():
                deque(reader.rows(0), 0)
                continue
            sql = reader.statement(_is_whole).decode(errors="replace").strip()
            if _COPY.match(sql):
                deque(reader.copied_lines(), 0)
            elif found := _STRING_SETTING.match(sql):
                reader.syntax = _ESCAPING_SYNTAX if found[1] else SYNTAX
            elif b"; Type: CONSTRAINT; " in reader.last_comments and _KEY.match(sql):
                keys.append(sql)
            elif found := re.match(r"(RE)?SET SESSION AUTHORIZATION", sql):
                is_importer = bool(found[1])
            elif is_importer and sql.startswith("GRANT ") and not _OF_DATABASE.match(sql):
                grants.append(sql)
    return LateStatements(keys, [sql for sql in grants if not _OF_CLUSTER.match(sql)])


def _is_whole(text: bytes) -> bool:
    return text[:6].upper() != b"CREATE" or find_end(text.decode(errors="replace")) is not None


class PostgresqlDump:
    """Reads a script. Raises ImportStopped."""

    syntax = SYNTAX

    def __init__(
        self,
        stream: DumpStream,
        staging: StagingDatabase,
        choices: ImportChoices,
        late: LateStatements,
    ) -> None:
        """``late`` is empty unless the script could be read beforehand."""
        self._keys_to_add = list(late.keys)
        self._grants = list(late.grants)
        self._keys_added: set[str] = set()
        self._reader = ScriptReader(stream, self.syntax)
        self._staging = staging
        self._findings = staging.findings
        self._choices = choices
        self._locate = functools.partial(SourcePlace, stream.name)
        self._include = stream.include
        self._is_recoded = stream.is_recoded
        self._codec = "utf-8"
        self._is_end_due = b"-- PostgreSQL database dump" in stream.head[:200]
        # Only pg_dump's INSERTs are sure to mean what COPY makes of their values.
        self._has_plain_inserts = self._is_end_due
        self._is_edited = False
        self._insert_runs = InsertRuns(staging, self._run)
        self._database = ""
        self._indexes: defaultdict[str, list[ImportStep]] = defaultdict(list)
        self._missing_roles: dict[str, SourcePlace] = {}
        self._missing_counts: Counter[str] = Counter()
        self._widths: dict[bytes, int] = {}
        if b"-- PostgreSQL database cluster dump" in stream.head[:200]:
            raise ImportStopped(
                f"{stream.name}: pg_dumpall wrote it, and an import makes one database: run "
                "pg_dumpall --roles-only through psql, then import each database's pg_dump"
            )

    def run(self) -> None:
        """Import it."""
        reader = self._reader
        if self._staging.query("SHOW search_path") in ([[""]], [['""']]):  # as pg_dump leaves it
            self._staging.set_everywhere("RESET search_path")
        self._tell_string_syntax()
        while self._has_more():
            place = reader.place
            if self._is_end_due and reader.take_if(_EDITED):
                self._has_plain_inserts, self._is_edited = False, True
            if found := reader.take_if(_PSQL_COPY):
                self._take(self._text(found[1], place).rstrip("; \t"), place)
            elif found := reader.take_if(_META_COMMAND):
                self._insert_runs.flush()
                if found[1] in (b"q", b"quit"):
                    break
                self._meta_command(found[1].decode(), self._text(found[2], place).strip(), place)
            elif self._has_plain_inserts and (found := reader.take_insert_head()):
                self._insert(found, place)
            else:
                self._take(self._text(reader.statement(_is_whole), place).strip(), place)
        self._insert_runs.flush()
        if self._is_end_due and not self._choices.is_complete:
            self._refuse_ending(reader.place.below(-1))
        if self._keys_added:
            key = excerpt(min(self._keys_added), 100)
            raise ImportStopped(f"{reader.place.source}: it has changed while it was read: {key}")
        self._build_indexes()
        self._staging.set_everywhere("SET standard_conforming_strings = on")
        for role, place in self._missing_roles.items():
            reason = (
                f"it does not exist here, so {self._missing_counts[role]} statements about owners "
                "and rights are not run, and what it owned is yours: create it first, or give "
                "--no-owner"
            )
            self._findings.add(Grade.LEFT_OUT, place, f'role "{role}"', reason)

    def _refuse_ending(self, place: SourcePlace) -> None:
        """Stop at a missing end mark. Whoever edits a dump may drop it, so there one may go on."""
        reason = f'it ends without "PostgreSQL database dump complete"{IF_COMPLETE}'
        if not self._is_edited:
            raise ImportStopped(f"{place}: the dump is cut: {reason}")
        self._findings.add(Grade.REFUSED, place, "the end of an edited dump", reason)

    def _tell_string_syntax(self) -> None:
        is_standard = self._reader.syntax is not _ESCAPING_SYNTAX
        self._staging.set_everywhere(f"SET standard_conforming_strings = {is_standard}")

    def _has_more(self) -> bool:
        has_more = self._reader.has_more()
        marks = re.findall(rb"-- PostgreSQL database dump( complete)?", self._reader.last_comments)
        if marks:
            self._is_end_due = not marks[-1]
        return has_more

    def _text(self, written: bytes, place: SourcePlace, codec: str = "") -> str:
        codec = codec or self._codec
        try:
            return written.decode(codec)
        except UnicodeDecodeError as error:
            where = place.below(written.count(b"\n", 0, error.start))
            raise ImportStopped(
                f"{where}: not in {codec}: name the encoding, as --encoding cp1252"
            ) from None

    def _meta_command(self, name: str, argument: str, place: SourcePlace) -> None:
        if name in ("connect", "c"):
            argument = argument.rstrip("; ")
            if self._database not in ("", argument) and self._staging.has_objects:
                raise ImportStopped(
                    f"{place}: the dump has several databases: dump each separately"
                )
            self._database = argument
        elif name in ("i", "ir", "include", "include_relative"):
            self._build_indexes()
            with self._include(argument, place) as stream:
                self._run_included(stream)
            self._tell_string_syntax()
            self._insert_runs.end_run()
        elif _COPY_FILE.match(f"{name} {argument}"):
            self._findings.add(Grade.REFUSED, place, f"\\{name}", _COPY_FILE_ADVICE)
        elif not _WITHOUT_EFFECT.fullmatch(name):
            self._findings.add(Grade.REFUSED, place, f"\\{name}", "psql's commands are not run")

    def _run_included(self, stream: DumpStream) -> None:
        PostgresqlDump(stream, self._staging, self._choices, LateStatements()).run()

    # Statements

    def _take(self, sql: str, place: SourcePlace) -> None:
        has_escapes = self._reader.syntax is _ESCAPING_SYNTAX and "\\" in sql
        row = None if self._has_plain_inserts else self._insert_runs.row_of(sql)
        if row and row.columns and not has_escapes:
            self._insert_runs.hold(row, sql, place)
            return
        self._insert_runs.flush()
        if row and not has_escapes:
            self._staging.keeps_row_order = True
            self._begin_rows(row.table, "")
            self._staging.add_row(row.line, place.line)
        elif found := _COPY.match(sql):
            self._copy(found, place)
        elif _COPY_FILE.match(sql):
            self._findings.add(Grade.REFUSED, place, excerpt(sql), _COPY_FILE_ADVICE)
        elif _OF_A_MOVE.match(sql) or (_OF_ROLES.match(sql) and not self._choices.has_owners):
            return
        elif _SETTING.match(sql):
            self._set(sql, place)
        elif sql in self._keys_added:
            self._keys_added.remove(sql)
        elif found := _INDEX.match(sql):
            self._indexes[found[1] or found[2]].append(self._step(sql, place))
        elif not self._is_skipped(sql, place):
            self._build_indexes()
            self._staging.settle()
            self._run(sql, place)

    def _is_skipped(self, sql: str, place: SourcePlace) -> bool:
        if re.match(r"(?i)(BEGIN|COMMIT|END|START\s+TRANSACTION|DROP\s+DATABASE)\b", sql):
            return True
        if _PLPGSQL.match(sql):  # Old dumps create it; every database has it now.
            return True
        if re.match(r"(?i)CREATE\s+DATABASE\b", sql):
            locale = re.search(r"\b(?:ICU_LOCALE|LC_COLLATE|LOCALE) = '(?!C\b|POSIX)([^']+)'", sql)
            if locale:
                reason = f"texts are ordered by code point, not as in {locale[1]}"
                self._findings.add(Grade.CHANGED, place, "the database's locale", reason)
            return True
        if _OF_CLUSTER.match(sql) and not _OF_DATABASE.match(sql):
            what = " ".join(sql.split()[:3])  # No more: a password may follow.
            self._findings.add(Grade.LEFT_OUT, place, what, "it is not about one database")
            return True
        if re.match(r"(?i)(CREATE|ALTER|COMMENT ON)\s+SUBSCRIPTION\b", sql):
            what = " ".join(sql.split()[:3])
            self._findings.add(Grade.LEFT_OUT, place, what, "it would take the source's changes")
            return True
        # What pg_dump --clean begins with finds nothing in a new database.
        self._staging.has_objects |= (
            sql[:6].upper() == "CREATE" and "OR REPLACE VIEW" not in sql[:30]
        )
        is_cleaning = re.match(
            r"(?is)DROP\s|ALTER\s+TABLE\s.*\sDROP\s|CREATE OR REPLACE VIEW|SELECT.*lo_unlink", sql
        )
        return is_cleaning is not None and not self._staging.has_objects and self._has_plain_inserts

    def _step(self, sql: str, place: SourcePlace) -> ImportStep:
        grade = Grade.LEFT_OUT if _DISPENSABLE.match(sql) else Grade.REFUSED
        what = excerpt(re.split(r"(?i)\sOPTIONS\s", sql[:500])[0])
        return ImportStep(sql, place, what, grade)

    def _run(self, sql: str, place: SourcePlace) -> bool:
        """Run a statement, list it if it fails, and tell whether it has worked."""
        is_row = self._has_plain_inserts and sql.startswith("INSERT INTO ")
        step = self._step(sql, place)
        if re.match(r'(?i)CREATE\s+SCHEMA\s+"?public"?$', sql):
            sql = "CREATE SCHEMA IF NOT EXISTS public"
        elif found := _OF_DATABASE.match(sql):
            sql = found[1] + quoted_name(self._staging.name) + sql[found.end() :]
        elif re.match(r"(?i)(ROLLBACK|ABORT|SAVEPOINT|PREPARE\s+TRANSACTION)\b", sql):
            self._findings.add(Grade.REFUSED, place, step.what, "an import has no transactions")
            return False
        if sql.startswith("SELECT pg_catalog.lo_open("):  # A descriptor lasts for a transaction.
            self._staging.query("BEGIN")
        self._staging.are_counts_known &= _WRITES.match(sql) is None
        self._staging.keeps_row_order |= _ORDERS_ROWS.match(sql) is not None
        if self._has_plain_inserts and self._choices.has_owners and _ROUTINE.match(sql):
            self._staging.load_as_owners()
        elif _ATTACH.match(sql):  # All tables are there by now.
            self._grant()
        attempt = self._staging.attempt_insert if is_row else self._staging.attempt
        error = attempt(sql)
        while error is not None and self._add_extension(error.fields.get("M", ""), place):
            error = attempt(sql)
        if sql.startswith("SELECT pg_catalog.lo_close("):
            self._staging.query("COMMIT")
        if error is not None:
            self._list(step, error.fields, error.whole_message)
        return error is None

    def _add_extension(self, message: str, place: SourcePlace) -> bool:
        """Create the extension whose absence has caused an error, and tell whether it is new."""
        if (extension := implied_extension(message)) is None:
            return False
        name, schema = map(quoted_name, extension)
        error = self._staging.attempt(f"CREATE EXTENSION {name} SCHEMA {schema}")
        if error is None:
            reason = "the script needs it and does not create it, so the import has"
            self._findings.add(Grade.CHANGED, place, f"extension {name}", reason)
        elif error.fields.get("C") != DuplicateObject.sqlstate:
            reason = f"the script needs it: {error.whole_message}"
            self._findings.add(Grade.LEFT_OUT, place, f"extension {name}", reason)
            self._staging.findings.hints.append(f"{place}: extension {name}: {reason}")
        return error is None

    def _grant(self) -> None:
        """Give the rights that functions may need. What fails is tried again in its place."""
        if self._grants and self._staging.loads_as_owners:
            grants, self._grants = self._grants, []
            for sql in grants:
                self._staging.attempt(sql)

    def _list(self, step: ImportStep, fields: dict[str, str], reason: str) -> None:
        role = re.fullmatch(r'role "(.*)" does not exist', fields.get("M", ""))
        if role and _OF_ROLES.match(step.sql):
            self._missing_roles.setdefault(role[1], step.place)
            self._missing_counts[role[1]] += 1
            return
        if fields.get("C") in _MISSING_STATES and _ONLY_DROPS.match(step.sql):
            # A script that clears away its last run counts on psql going on after this error.
            self._findings.add(Grade.CHANGED, step.place, step.what, NOTHING_TO_DROP)
            return
        place = step.place.below(step.sql.count("\n", 0, int(fields.get("P", 0))))
        self._findings.add(step.grade, place, step.what, reason)

    def _set(self, sql: str, place: SourcePlace) -> None:
        if found := re.match(r"(?i)SET\s+client_encoding\s*(?:=|TO)\s*'?([\w-]+)", sql):
            self._codec = self._codec_of(found[1], place)
            return
        if found := _STRING_SETTING.match(sql):
            self._reader.syntax = _ESCAPING_SYNTAX if found[1] else self.syntax
        # Where and how PostgreSQL stores a table means nothing here.
        if re.match(r"(?i)SET\s+(default_table|default_with_oids)", sql):
            return
        self._build_indexes()
        error = self._staging.set_everywhere(sql)
        if error and "transaction_timeout" not in sql:  # Earlier releases lack that variable.
            step = ImportStep(sql, place, excerpt(sql), Grade.LEFT_OUT)
            self._list(step, error.fields, error.whole_message)

    def _codec_of(self, encoding: str, place: SourcePlace) -> str:
        if self._is_recoded:
            return "utf-8"
        name = re.sub(r"^win(?=\d)", "cp", encoding.lower())
        try:
            return codecs.lookup(_ENCODINGS.get(name, name)).name
        except LookupError:
            raise ImportStopped(
                f"{place}: the encoding {encoding} is not read: "
                "dump again with pg_dump --encoding=UTF8"
            ) from None

    def _build_indexes(self) -> None:
        if self._indexes:
            lanes = list(self._indexes.values())
            self._indexes.clear()
            self._staging.define_side_by_side("indexes", lanes)

    # Rows

    def _begin_rows(self, table: str, columns: str, clauses: str = "") -> None:
        self._build_indexes()
        # One that fails is tried again in its place, and listed with its line.
        self._keys_added.update(sql for sql in self._keys_to_add if not self._staging.attempt(sql))
        self._keys_to_add.clear()
        self._grant()
        self._staging.rows_into(table, columns, self._locate, clauses=clauses)

    def _copy(self, head: re.Match[str], place: SourcePlace) -> None:
        # In a handwritten script, columns that are left out may number the rows.
        self._staging.keeps_row_order |= bool(head[2]) and not self._has_plain_inserts
        if head[3].strip():
            self._copy_with_options(head, place)
            return
        self._begin_rows(head[1], head[2] or "")
        add_row = self._staging.add_row
        for rows, first in self._reader.copied_lines():
            for line, row in enumerate(rows, first):
                add_row(row if self._codec == "utf-8" else self._recoded(row, line), line)

    def _copy_with_options(self, head: re.Match[str], place: SourcePlace) -> None:
        # It needs the server's parser, which is slow to import.
        from nodedb.cli.importer.postgresql.copy import CopyForm  # noqa: PLC0415

        table, columns, copied = head[1], head[2] or "", self._reader.copied_lines()
        try:
            is_standard = self._reader.syntax is not _ESCAPING_SYNTAX
            form = CopyForm(head[0], place, has_standard_strings=is_standard)
            codec = self._codec_of(form.encoding, place) if form.encoding else self._codec
            records = form.records(
                (row if codec == "utf-8" else self._recoded(row, line, codec), line)
                for rows, first in copied
                for line, row in enumerate(rows, first)
            )
            self._begin_rows(table, columns, form.clauses(with_header=False))
            # A COPY without rows has the server check the options and the header.
            header = [row for row, _ in itertools.islice(records, form.has_header)]
            clauses = form.clauses(with_header=True)
            if error := self._staging.attempt_rows(table, columns, header, clauses):
                raise NotUnderstood(without_copy_hint(error))
        except NotUnderstood as fault:
            self._findings.add(Grade.REFUSED, place, f"the rows of {table}", str(fault))
            deque(copied, 0)
            return
        self._staging.are_counts_known &= not form.skips_rows
        for record, line in records:
            self._staging.add_row(record, line)

    def _recoded(self, row: bytes, line: int, codec: str = "") -> bytes:
        return self._text(row, self._locate(line), codec).encode()

    def _insert(self, head: re.Match[bytes], place: SourcePlace) -> None:
        table = self._text(head["table"], place)
        self._begin_rows(table, self._text(head["columns"] or b"", place))
        for values, line, is_plain in self._reader.rows(self._widths.get(head[0], 0)):
            if not values:
                clause = self._reader.statement().decode(errors="replace")
                if clause.upper().split() != ["ON", "CONFLICT", "DO", "NOTHING"]:
                    reason = "an INSERT is taken only with nothing behind its rows"
                    self._findings.add(Grade.REFUSED, self._locate(line), excerpt(clause), reason)
            elif is_plain:
                self._widths[head[0]] = len(values)
                row = b"\t".join(map(self._field, values))
                self._staging.add_row(
                    row if self._codec == "utf-8" else self._recoded(row, line), line
                )
            else:
                self._insert_by_itself(head[0], values, self._locate(line))

    def _insert_by_itself(self, head: bytes, values: Sequence[bytes], place: SourcePlace) -> None:
        if self._staging.keeps_row_order:
            self._staging.settle()
        self._run(self._text(b"%b (%b)" % (head, b", ".join(values)), place), place)

    def _field(self, constant: bytes) -> bytes:
        if constant[0] == 39:  # a quote
            return text_field(constant[1:-1].replace(b"''", b"'"))
        if constant[0] == 66:  # B, of bits
            return constant[2:-1]
        return NULL_FIELD if constant == b"NULL" else constant
