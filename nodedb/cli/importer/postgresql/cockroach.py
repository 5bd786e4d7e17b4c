"""Reads the output of ``cockroach dump`` and ``SHOW CREATE ALL TABLES``, with INSERT or COPY.

It is PostgreSQL's SQL with additions, so most of it is passed on with a few words changed.
"""

from __future__ import annotations

import dataclasses
import re
from typing import TYPE_CHECKING, Final, NamedTuple

import sqlglot
from sqlglot.errors import SqlglotError

from nodedb.cli.importer import table_reader
from nodedb.cli.importer.findings import Grade, SourcePlace, excerpt
from nodedb.cli.importer.postgresql import scripts as postgresql
from nodedb.cli.importer.quoting import NULL_FIELD, bytea_field, text_field
from nodedb.cli.importer.schema import SchemaBuilder
from nodedb.cli.importer.script import ESCAPED_STRING, NUMBER, PLAIN_STRING
from nodedb.cli.importer.words import NotUnderstood, SourceWords
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.definitions import SourceColumn, SourceTable
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.stream import DumpStream

_TYPES: Final = {
    **dict.fromkeys(("INT", "INT8", "INT64", "INTEGER", "SERIAL", "SERIAL8"), "bigint"),
    "INT4": "integer",
    "INT2": "smallint",
    "STRING": "text",
    "BYTES": "bytea",
    "BLOB": "bytea",
    "FLOAT": "float8",
    "JSON": "jsonb",
}
_FUNCTIONS: Final = {"IFNULL": "coalesce", "UUID_V4": "gen_random_uuid"}
_ROW_ID: Final = re.compile(r"(?:unordered_)?unique_rowid\(\)", re.I)
_SCALAR: Final = rb"(?:%b|[eb]%b|%b|\(%b\)|NULL|true|false|B'[01]*')" % (
    *(PLAIN_STRING, ESCAPED_STRING, NUMBER, NUMBER),
)
_TYPED: Final = rb"(?::::?[\w.]+(?:\[\])?)?(?: COLLATE \w+)?"
_ITEM: Final = re.compile(rb"(%b)%b" % (_SCALAR, _TYPED), re.S)
_ESCAPE: Final = re.compile(
    rb"\\(x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|[0-7]{3}|.)|''", re.S
)
_LETTERS: Final = dict(zip(b"abfnrtv", b"\a\b\f\n\r\t\v", strict=True))
_PLACEMENT: Final = re.compile(r"(?is)ALTER\s.*\b(?:CONFIGURE\s+ZONE|SPLIT\s+AT|PARTITION\s+BY)\b")


def _unescaped(found: re.Match[bytes]) -> bytes:
    code = found[1] or b"'"
    if len(code) == 1:
        return bytes([_LETTERS.get(code[0], code[0])])
    if code[:1] in b"uU":
        return chr(min(int(code[1:], 16), 0x10FFFF)).encode(errors="surrogatepass")
    return bytes([int(code[1:], 16) if code[:1] == b"x" else int(code, 8) & 255])


def _value(constant: bytes) -> bytes | None:
    """Return a scalar constant as our type's text."""
    if constant[:1] in b"eb":
        value = _ESCAPE.sub(_unescaped, constant[2:-1])
        return value if constant[:1] == b"e" else bytea_field(value)[1:]
    if constant[-1:] == b"'":
        return constant[constant.index(b"'") + 1 : -1].replace(b"''", b"'")
    return None if constant == b"NULL" else constant.strip(b"()")


class CockroachTranslator:
    """A ``SqlTranslator`` that changes the words which PostgreSQL does not have."""

    def __init__(self) -> None:
        self.schemas = {"public"}

    def source_name(self, column: str) -> str:
        """Return the name that a column has in the source."""
        return column

    def caveats(self) -> list[str]:
        """Return none, because its expressions mean the same here."""
        return []

    def learn_view(self, view: str, types: dict[str, str]) -> None:
        """Do nothing: its types are ours."""

    def learn(self, relation: str, types: dict[str, str], key: list[str]) -> None:
        """Do nothing: its types are ours."""

    def expression(self, text: str, table: SourceTable, wanted: str = "") -> str:  # noqa: ARG002
        """Translate an expression."""
        return self.query(text)

    def query(self, text: str) -> str:
        """Translate a query, or any other statement."""
        words = SourceWords(text, "postgres", SourcePlace(""))
        parts, passed = [], 0
        while not words.has_ended:
            start, at = words.offset, words.at
            other = self._counterpart(words)
            words.at = max(words.at, at + 1)
            if other is not None:
                parts += [words.text[passed:start], other]
                passed = words.words[words.at - 1].end
        sql = "".join(parts) + words.text[passed:]
        if any(word.key == "IF" and words.text[word.end :][:1] == "(" for word in words.words):
            try:
                return sqlglot.transpile(sql, read="postgres", write="postgres")[0]
            except SqlglotError:
                return sql  # The server says what is wrong with it.
        return sql

    def _counterpart(self, words: SourceWords) -> str | None:
        before = words.words[words.at - 1] if words.at else None
        word = words.words[words.at]
        if word.key == ":::" and before is not None:
            # It says how to read a constant. Read so by itself are numbers and texts.
            is_plain = words.key(1) in ("STRING", "INT8", "DECIMAL", "BOOL") and words.key(2) != "["
            if is_plain and (before.kind != "string" or words.key(1) == "STRING"):
                words.at += 2
                return ""
            return "::"
        if (
            word.key in _TYPES
            and before is not None
            and before.key in (":::", "::", "AS", "RETURNS")
        ) and (before.key != "AS" or words.key(1) in (")", "[", "(")):
            is_limited = word.key == "STRING" and words.key(1) == "("
            return "varchar" if is_limited else _TYPES[word.key]
        if word.kind == "string":
            return self._string(word.text, is_name=words.key(1) in (":::", "::", ")", ","))
        if found := words.accept("CURRENT_TIMESTAMP ( )", "CURRENT_DATE ( )", "LOCALTIMESTAMP ( )"):
            return found.split()[0]
        if word.key in _FUNCTIONS and words.key(1) == "(":
            return _FUNCTIONS[word.key]
        if words.key(1) == words.key(3) == "." and words.key(2).lower() in self.schemas:
            words.at += 2  # the database's name
            return ""
        return None

    def _string(self, text: str, *, is_name: bool) -> str | None:
        if text[0] in "eb":
            return quote_literal((_value(text.encode()) or b"").decode(errors="replace"))
        found = re.fullmatch(r"'\w+\.((\w+)\.\w+_seq)'", text)
        return f"'{found[1]}'" if is_name and found and found[2] in self.schemas else None


def read_cockroach(
    streams: Iterable[DumpStream], staging: StagingDatabase, choices: ImportChoices
) -> None:
    """Import the files of one dump. Raises ImportStopped."""
    translator = CockroachTranslator()
    schema = _CockroachSchema(translator, SchemaBuilder(staging, translator), [])
    dump = None
    for stream in streams:
        dump = CockroachDump(stream, staging, choices, schema)
        dump.run()
    assert dump is not None
    dump.finish()


class _CockroachSchema(NamedTuple):
    """What the files of one dump share."""

    translator: CockroachTranslator
    builder: SchemaBuilder
    later: list[tuple[str, SourcePlace]]


class CockroachDump(postgresql.PostgresqlDump):
    """Reads a dump; all but tables, types and sequences waits for the rows."""

    syntax = dataclasses.replace(
        postgresql.SYNTAX,
        blank=postgresql.SYNTAX.blank + rb"|#[^\n]*\n",  # as cockroach sql --format=raw writes
        hiding=rb"(?<![\w$])b%b|%b" % (ESCAPED_STRING, postgresql.SYNTAX.hiding),
        opening=rb"(?<![\w$])b'|" + postgresql.SYNTAX.opening,
        constant=rb"(?:%b|ARRAY\[(?:%b%b(?:, ?%b%b)*)?\])%b"
        % (_SCALAR, _SCALAR, _TYPED, _SCALAR, _TYPED, _TYPED),
    )

    def __init__(
        self,
        stream: DumpStream,
        staging: StagingDatabase,
        choices: ImportChoices,
        schema: _CockroachSchema,
    ) -> None:
        super().__init__(stream, staging, choices, postgresql.LateStatements())
        self._has_plain_inserts = staging.has_objects = True
        self._translator, self._builder, self._later = self._schema = schema

    def _run_included(self, stream: DumpStream) -> None:
        CockroachDump(stream, self._staging, self._choices, self._schema).run()

    def finish(self) -> None:
        """Make what has waited for the rows of all files."""
        self._builder.finish()
        for sql, place in self._later:
            self._run(self._with_index_names(sql), place)

    def _take(self, sql: str, place: SourcePlace) -> None:
        words = SourceWords(sql, "postgres", place)
        try:
            if words.accept("CREATE TABLE"):
                self._create(table_reader.read_table(words))
            elif kind := words.accept(
                "CREATE INDEX", "CREATE UNIQUE INDEX", "CREATE INVERTED INDEX"
            ):
                addition = table_reader.read_index(words, kind.split()[1])
                if addition.indexes[0].name != "primary":  # An interleaved table repeats its key.
                    self._builder.extend(_without_own_columns(addition))
            elif _PLACEMENT.match(words.text):
                reason = "rows are placed by the cluster itself"
                self._findings.add(Grade.CHANGED, place, excerpt(sql), reason)
            elif words.accept("COPY"):
                super()._take(sql, place)
            elif words.accept("ALTER TABLE", "COMMENT", "CREATE VIEW", "CREATE MATERIALIZED VIEW"):
                self._later.append((self._translator.query(sql), place))
            elif words.accept("USE"):
                self._meta_command("connect", words.name(), place)
            else:
                if words.accept("CREATE SCHEMA IF NOT EXISTS", "CREATE SCHEMA"):
                    self._translator.schemas.add(words.path()[-1])
                super()._take(self._translator.query(sql), place)
        except NotUnderstood as error:
            self._findings.add(Grade.REFUSED, error.place or place, excerpt(sql, 40), str(error))

    def _create(self, table: SourceTable) -> None:
        _without_own_columns(table)
        for column in table.columns:
            chosen = self._choices.type_for(f"{table.name}.{column.name}", column.base)
            column.type = chosen or self._type(column)
            if _ROW_ID.fullmatch(column.default) or column.base.startswith("serial"):
                column.default, column.is_counter = "", True
        self._builder.create(table)

    def _type(self, column: SourceColumn) -> str:
        if column.base in ("geometry", "geography"):
            reason = f"{column.base} becomes text"
            self._findings.add(Grade.CHANGED, column.place, f'column "{column.name}"', reason)
            return "text"
        if column.base == "vector":
            self._builder.need_extension("vector")
        name = self._translator.query(f"::{column.declared}")[2:]
        if column.collation:
            language, *rest = re.split("[-_]", column.collation)
            locale = "-".join([language, *(part.upper() for part in rest[:1] if len(part) == 2)])
            if "u" in rest:  # It has options, such as ks-level2, under which texts may be equal.
                locale = quote_literal(column.collation.replace("_", "-"))
                self._staging.attempt(
                    f"CREATE COLLATION IF NOT EXISTS {quoted_name(column.collation)} "
                    f"(provider = icu, locale = {locale}, deterministic = false)"
                )
                return f"{name} COLLATE {quoted_name(column.collation)}"
            name += f" COLLATE {quoted_name(f'{locale}-x-icu')}"
        return name

    def _with_index_names(self, sql: str) -> str:
        """Turn ``COMMENT ON INDEX table@index`` to the name that the index has here."""
        words = SourceWords(sql, "postgres", SourcePlace(""))
        if not words.accept("COMMENT ON INDEX") or "@" not in [word.key for word in words.words]:
            return sql
        try:
            table = self._builder.find(table_reader.read_path(words))
            words.expect("@")
            name = words.name()
        except NotUnderstood:
            return sql
        if table is None:
            return sql
        key = ".".join(map(quoted_name, [*table.path[:-1], f"{table.name}_pkey"]))
        index = self._builder.index_names.get((table.sql, name), key)
        return f"COMMENT ON INDEX {index} {words.rest()}"

    def _insert_by_itself(self, head: bytes, values: Sequence[bytes], place: SourcePlace) -> None:
        sql = self._text(b"%b (%b)" % (head, b", ".join(values)), place)
        self._run(self._translator.query(sql), place)

    def _field(self, constant: bytes) -> bytes:
        if not constant.startswith(b"ARRAY["):
            found = _ITEM.match(constant)
            assert found is not None
            value = _value(found[1])
            return NULL_FIELD if value is None else text_field(value)
        within = re.sub(rb"\]%b$" % _TYPED, b"", constant[6:])
        items = [
            b"NULL" if value is None else b'"%b"' % re.sub(rb'["\\]', rb"\\\g<0>", value)
            for value in map(_value, _ITEM.findall(within))
        ]
        return text_field(b"{%b}" % b",".join(items))


def _without_own_columns(table: SourceTable) -> SourceTable:
    """Take away what CockroachDB has added by itself: the hidden rowid, and shards of keys."""
    own = {
        column.name
        for column in table.columns
        if column.is_hidden and _ROW_ID.fullmatch(column.default)
    }

    def is_own(name: str) -> bool:
        return (
            name in own or re.fullmatch(r"crdb_internal_\w*(shard_\d+|expr\w*)", name) is not None
        )

    table.columns = [column for column in table.columns if not is_own(column.name)]
    table.checks = [check for check in table.checks if "crdb_internal_" not in check.condition]
    for index in table.indexes:
        index.parts = [part for part in index.parts if not is_own(part.column)]
    table.indexes = [index for index in table.indexes if index.parts]
    return table
