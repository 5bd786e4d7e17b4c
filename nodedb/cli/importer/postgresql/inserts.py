"""Turns a script's long runs of one-row INSERTs into rows of COPY, where that means the same.

Run one by one, each costs a round trip and a commit. But INSERT rounds 1.5 for an integer column
and obeys rules, and COPY does neither, so the table and every value are looked at first.

Rows that leave columns to their defaults are loaded in the script's own session, where ``currval``
finds their numbers. A batch that fails gives its numbers back, and its statements are run singly.
"""

from __future__ import annotations

import functools
import re
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.loader import BATCH_BYTES_MAX, BATCH_ROWS_MAX
from nodedb.cli.importer.quoting import NULL_FIELD, folded_name, quoted_names, text_field
from nodedb.cli.importer.script import NUMBER, PLAIN_STRING
from nodedb.cli.sql_client import SqlFailed
from sql.ast.deparse_names import quote_literal

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.cli.importer.findings import SourcePlace
    from nodedb.cli.importer.staging import StagingDatabase

RUN_LENGTH_MIN: Final = 20
"""So many INSERTs into one table are run as they are, before the catalog is asked."""
_NAME: Final = r'(?:"[^"]+"|\w+)'
_HEAD: Final = re.compile(
    rf"INSERT\s+INTO\s+({_NAME}(?:\.{_NAME})?)(?!\w)\s*"
    rf"(?:\((\s*{_NAME}(?:\s*,\s*{_NAME})*\s*)\)\s*)?VALUES\s*",
    re.I,
)
_TYPED_CONSTANTS: Final = {
    **dict.fromkeys(("smallint", "integer", "bigint"), rb"-?\d+"),
    **dict.fromkeys(("numeric", "real", "double precision"), rb"(?!-[0.]+(?![\d.]))" + NUMBER),
    **dict.fromkeys(("text", "character varying"), b"N" + PLAIN_STRING),
    "boolean": b"true|false",
}
"""What a type reads as INSERT does, besides strings and NULL. Only COPY would keep -0 negative."""
_DRAW: Final = re.compile(r"nextval\(((?:'[^']*')+)(?:::regclass)?\)")
_HARMLESS_CALL: Final = re.compile(
    _DRAW.pattern + r"|'[^']*'|::[\w ]+\("
    r"|\b(?:now|timezone|clock_timestamp|CURRENT_TIMESTAMP|gen_random_uuid|uuid_generate_v4|uuidv[47])\("
)
"""Another function in a default might read the table, or have effects that cannot be undone."""
_COLUMNS: Final = """
    SELECT attname, pg_catalog.format_type(atttypid, NULL),
        attidentity = 'a' OR attgenerated <> '',
        CASE WHEN attgenerated <> '' THEN 'generated'
        WHEN attidentity <> '' THEN
            pg_catalog.format('nextval(%L)', pg_catalog.pg_get_serial_sequence({table}, attname))
        ELSE coalesce(pg_catalog.pg_get_expr(adbin, adrelid), typdefault) END
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_attribute ON attrelid = c.oid
    JOIN pg_catalog.pg_type t ON t.oid = atttypid
    LEFT JOIN pg_catalog.pg_attrdef ON adrelid = c.oid AND adnum = attnum
    WHERE c.oid = pg_catalog.to_regclass({table}) AND attnum > 0 AND NOT attisdropped
    AND relkind = 'r' AND relpersistence <> 't' AND NOT relhasrules AND NOT relrowsecurity
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal
        AND tgenabled <> 'D' AND tgtype & 4 <> 0)
    ORDER BY attnum
"""


class InsertedRow(NamedTuple):
    """The table of an INSERT as written, and a line of COPY."""

    table: str
    columns: str
    """Those of the line; empty if it has all."""
    sequences: tuple[str, ...]
    """From which the other columns draw, as string constants."""
    line: bytes


class _TableLayout:
    """Reads the values of INSERTs into one table. Without columns, the table is unfit for COPY."""

    def __init__(self, table: str, columns: list[list[str | None]]) -> None:
        self._table = table
        self._names = [str(column[0]) for column in columns]
        self._types = {name: str(kind) for name, kind, is_fixed, _ in columns if is_fixed == "f"}
        self._defaults = {str(name): default for name, _, _, default in columns if default}
        self._reading = functools.lru_cache(self._reading_of)
        self._omitting = functools.lru_cache(self._row_omitting)

    def row_of(self, written_columns: str, written_values: str) -> InsertedRow | None:
        names, pattern = self._reading(written_columns)
        if pattern is None or (values := pattern.fullmatch(written_values.encode())) is None:
            return None
        given = zip(names, values.groups(), strict=True)
        fields = {name: _field(value) for name, value in given if value is not None}
        omitted = frozenset(self._defaults.keys() - fields.keys())
        if (row := self._omitting(omitted)) is None:
            return None
        sent = [fields.get(name, NULL_FIELD) for name in self._names if name not in omitted]
        return InsertedRow(row.table, row.columns, row.sequences, b"\t".join(sent))

    def _row_omitting(self, omitted: frozenset[str]) -> InsertedRow | None:
        """Return a row without its line, if COPY gives these columns the defaults of INSERT."""
        defaults = ", ".join(self._defaults[name] for name in sorted(omitted))
        sequences = tuple(_DRAW.findall(defaults))
        sent = [name for name in self._names if name not in omitted]
        has_other_call = re.search(r'[\w"]\(', _HARMLESS_CALL.sub(" ", defaults))
        if has_other_call or not sent or len(set(sequences)) < len(sequences):
            return None
        return InsertedRow(self._table, quoted_names(sent) if omitted else "", sequences, b"")

    def _reading_of(self, written_columns: str) -> tuple[list[str], re.Pattern[bytes] | None]:
        """Return the names in a list of columns, and the pattern of the rows that COPY may load."""
        names = [
            name[1:-1] if name[0] == '"' else folded_name(name)
            for name in re.findall(_NAME, written_columns)
        ] or self._names
        if not 0 < len(names) == len(set(names).intersection(self._names)):
            return names, None
        values = (rb"\s*(?:(%b)|DEFAULT)\s*" % self._constant(name) for name in names)
        return names, re.compile(rb"\(%b\)" % b",".join(values), re.I)

    def _constant(self, name: str) -> bytes:
        if name not in self._types:
            return b"(?!)"
        return b"%b|NULL|%b" % (PLAIN_STRING, _TYPED_CONSTANTS.get(self._types[name], b"(?!)"))


class InsertRuns:
    """Has to see every statement of a script, because any other may change the table."""

    def __init__(self, staging: StagingDatabase, run: Callable[[str, SourcePlace], bool]) -> None:
        self._run = run
        self._held: list[tuple[InsertedRow, str, SourcePlace]] = []
        self._held_size = 0
        self._staging = staging
        self._table = ""
        self._length = 0
        self._layout: _TableLayout | None = None

    def end_run(self) -> None:
        """Forget what is known of the table."""
        self._table, self._length, self._layout = "", 0, None

    def row_of(self, sql: str) -> InsertedRow | None:
        """Return a statement's row, or None if the statement has to be run."""
        head = _HEAD.match(sql)
        if head is None or head[1] != self._table:
            self.end_run()
        if head is None:
            return None
        self._table, columns = head.groups("")
        self._length += 1
        if self._length == RUN_LENGTH_MIN:
            question = _COLUMNS.format(table=quote_literal(self._table))
            self._layout = _TableLayout(self._table, self._staging.query(question))
        return self._layout.row_of(columns, sql[head.end() :]) if self._layout else None

    def hold(self, row: InsertedRow, sql: str, place: SourcePlace) -> None:
        """Take a row that needs defaults; ``flush`` must come before any other statement."""
        is_full = len(self._held) >= BATCH_ROWS_MAX or self._held_size > BATCH_BYTES_MAX
        if self._held and (is_full or self._held[0][0].columns != row.columns):
            self.flush()
        self._held.append((row, sql, place))
        self._held_size += len(row.line)

    def flush(self) -> None:
        """Load the rows that are held."""
        if not self._held:
            return
        (first, *rest), self._held, self._held_size = self._held, [], 0
        self._staging.settle()
        has_drawn = self._run(*first[1:])  # If so, currval says where the sequences stand.
        if not has_drawn or len(rest) < 3 or not self._copy([row for row, _, _ in rest]):
            for _, sql, place in rest:
                self._run(sql, place)

    def _copy(self, rows: list[InsertedRow]) -> bool:
        table, columns, sequences, _ = rows[0]
        undo = ""
        for sequence in sequences:
            try:
                ((last,),) = self._staging.query(f"SELECT pg_catalog.currval({sequence})")
            except SqlFailed:
                return False
            undo += f"SELECT pg_catalog.setval({sequence}, {last});"
        lines = [row.line for row in rows]
        return self._staging.attempt_rows(table, columns, lines, undo=undo) is None


def _field(constant: bytes) -> bytes:
    if not constant.endswith(b"'"):
        return NULL_FIELD if constant.upper() == b"NULL" else constant
    prefix, _, text = constant[:-1].partition(b"'")
    # N'...' is of type character, which loses its trailing blanks when it becomes text.
    return text_field((text.rstrip(b" ") if prefix else text).replace(b"''", b"'"))
