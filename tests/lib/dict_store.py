"""A ``Store`` over dictionaries.

One session, no concurrency, rows in memory, for tests of the executor.

``Statement``-level visibility is kept: a statement reads the rows as they were when it began
(``begin_statement``), ``current`` reads what is there now. Unique indexes are checked as
PostgreSQL words it.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from operator import is_, itemgetter
from typing import TYPE_CHECKING, Any

from sql.catalog.descriptor import PRIMARY_INDEX_ID, Index, Table
from sql.errors import UniqueViolation
from sql.executor.store import KeySpan, LockedRow, TableAccess
from sql.types.compare import sort_key
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Sequence

Row = tuple[Any, ...]
Keyed = list[tuple[Row, Row]]
"""Rows behind their ``index_order``, in that order."""


class _Unread:
    """Stands where nobody may look: whoever does gets no datum."""


_UNREAD = _Unread()


def _readable(row: Row, columns: frozenset[int] | None) -> Row:
    if columns is None:
        return row
    return tuple(value if n in columns else _UNREAD for n, value in enumerate(row))


class ListCursor:
    """A cursor over rows already chosen."""

    def __init__(self, rows: list[Row], first: int | None = None) -> None:
        self._rows = rows
        self._at = 0
        self._size = min(1024, first) if first else 1024

    async def next_batch(self) -> list[Row]:
        """Return the next rows."""
        return self.first_batch()

    def first_batch(self) -> list[Row]:
        """Return the first rows, then the next ones."""
        batch = self._rows[self._at : self._at + self._size]
        self._at += len(batch)
        self._size = 1024
        return batch


class DictStore:
    """All tables by id: {clustering key: row}."""

    early_locks = None

    def __init__(self) -> None:
        self.tables: dict[int, dict[Row, Row]] = {}
        self.snapshots: dict[int, dict[Row, Row]] = {}
        self.written: set[tuple[int, Row]] = set()
        self.next_rowid = 1
        self.locked: list[tuple[str, Row, str]] = []
        self.interfere: dict[tuple[int, Row], Row | None] = {}
        """Rows that another transaction changes just before they are locked: {(table id, key): new row}."""
        self.scanned_rows = 0
        self.is_remote = False
        self.lanes = None
        """Whether rows have to be awaited."""
        self.frozen = True
        self._orders: dict[tuple[int, int], tuple[Sequence[Any], Keyed]] = {}

    def begin_statement(self) -> None:
        """Take the statement's snapshot."""
        self.snapshots = {table_id: dict(rows) for table_id, rows in self.tables.items()}
        self.written = set()

    def load(self, table: Table, rows: Sequence[Row]) -> None:
        """Fill a table; for preparing tests."""
        self.put(TableAccess(table), rows)
        self.begin_statement()

    # Reading.

    def _rows(self, table: Table) -> dict[Row, Row]:
        return self.snapshots.get(table.id, {})

    async def get(self, table: Table, key: Row) -> Row | None:
        return self._rows(table).get(key)

    async def get_many(
        self, table: Table, keys: Sequence[Row], columns: frozenset[int] | None = None
    ) -> list[Row | None]:
        rows = self._rows(table)
        found = [rows.get(key) for key in keys]
        return [None if row is None else _readable(row, columns) for row in found]

    def scan(
        self,
        table: Table,
        spans: Any = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Any = None,
        lock: Any = None,
    ) -> ListCursor:
        rules = [(sort_key(table.columns[p].type), False, False) for p in table.clustering_key]
        keyed = self._in_order(
            table,
            PRIMARY_INDEX_ID,
            rules,
            lambda rows: [(key_of(table, r), r) for r in rows.values()],
        )
        return self._cursor(_within(keyed, spans, rules), reverse, limit, columns)

    def aggregate(self, table: Table, spans: Any, pushdown: Any) -> None:
        return None

    def scan_index(
        self,
        access: TableAccess,
        index_id: int,
        spans: Any = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Any = None,
    ) -> ListCursor:
        rules = index_rules(access.table, find_index(access.table, index_id))
        keyed = self._in_order(
            access.table, index_id, rules, lambda rows: self._entries(access, index_id, rows)
        )
        return self._cursor(_within(keyed, spans, rules), reverse, limit, columns)

    def _entries(
        self, access: TableAccess, index_id: int, rows: dict[Row, Row]
    ) -> list[tuple[Row, Row]]:
        found = []
        for row in rows.values():
            key = entry_key(access, index_id, row)
            if key is not None:
                found.append((key, row))
        return found

    def _in_order(self, table: Table, index_id: int, rules: Any, entries_of: Any) -> Keyed:
        """Return an index's entries; they are sorted again only when table or rows are others."""
        rows = self._rows(table)
        basis = [table, *rows.values()]
        known, keyed = self._orders.get((table.id, index_id), ((), []))
        if len(known) != len(basis) or not all(map(is_, known, basis)):
            keyed = [(index_order(key, rules), row) for key, row in entries_of(rows)]
            keyed.sort(key=itemgetter(0))
            self._orders[table.id, index_id] = basis, keyed
        return keyed

    def _cursor(
        self, rows: list[Row], reverse: bool, limit: int | None, columns: frozenset[int] | None
    ) -> ListCursor:
        rows = [_readable(row, columns) for row in rows]
        self.scanned_rows += len(rows)
        return ListCursor(rows[::-1] if reverse else rows, limit)

    def count_rows_elsewhere(self, rows: int) -> None:
        """Count rows that another process has read for the statement, and has not sent."""

    def count_scan(self, scanned: tuple[int, int], scans: int, rows: int) -> None:
        """Nothing: there are no statistics views."""

    def first_rows(
        self,
        table: Table,
        index_id: int,
        spans: Any,
        count: int,
        *,
        reverse: bool = False,
        columns: frozenset[int] | None = None,
    ) -> list[Row] | None:
        if self.is_remote:
            return None
        if index_id == PRIMARY_INDEX_ID:
            cursor = self.scan(table, spans, reverse=reverse, limit=count, columns=columns)
        else:
            cursor = self.scan_index(
                TableAccess(table), index_id, spans, reverse=reverse, limit=count, columns=columns
            )
        return cursor.first_batch()

    async def get_by_index(
        self,
        access: TableAccess,
        index_id: int,
        keys: Sequence[Row],
        columns: frozenset[int] | None = None,
        bytes_max: float = 0,
    ) -> list[list[Row]]:
        stored = self._rows(access.table)
        if index_id == PRIMARY_INDEX_ID:
            entries = [(key_of(access.table, row), row) for row in stored.values()]
        else:
            entries = self._entries(access, index_id, stored)
        return [
            [_readable(row, columns) for key, row in entries if key[: len(wanted)] == wanted]
            for wanted in keys
        ]

    # Writing.

    async def lock(
        self, table: Table, rows: Sequence[Row], strength: Any, wait: Any, purpose: str = "locking"
    ) -> list[LockedRow]:
        del wait, purpose
        result = []
        for row in rows:
            key = key_of(table, row)
            self.locked.append((table.name, key, strength))
            if (table.id, key) in self.interfere:
                newest = self.interfere.pop((table.id, key))
                if newest is None:
                    self.tables[table.id].pop(key, None)
                else:
                    self.tables[table.id][key] = newest
                result.append(LockedRow(newest, changed=True))
                continue
            newest = self.tables.get(table.id, {}).get(key)
            result.append(LockedRow(newest, changed=newest != row))
        return result

    def put(self, access: TableAccess, rows: Sequence[Row]) -> None:
        table = access.table
        stored = self.tables.setdefault(table.id, {})
        for row in rows:
            row = self.with_rowid(table, row)  # noqa: PLW2901
            conflict = self.find_conflict(access, row, ())
            if conflict is not None:
                raise unique_violation(access, conflict[0], row)
            stored[key_of(table, row)] = row
            self.written.add((table.id, key_of(table, row)))

    def with_rowid(self, table: Table, row: Row) -> Row:
        hidden = [c.position for c in table.columns if c.hidden and row[c.position] is None]
        if not hidden:
            return row
        changed = list(row)
        for position in hidden:
            changed[position] = self.next_rowid
            self.next_rowid += 1
        return tuple(changed)

    def find_conflict(
        self, access: TableAccess, row: Row, arbiters: tuple[int, ...]
    ) -> tuple[int, Row] | None:
        table = access.table
        stored = self.tables.get(table.id, {})
        key = key_of(table, row)
        if key in stored and (not arbiters or PRIMARY_INDEX_ID in arbiters):
            return PRIMARY_INDEX_ID, stored[key]
        for index in table.indexes:
            if not index.unique or (arbiters and index.index_id not in arbiters):
                continue
            entry = entry_key(access, index.index_id, row)
            if entry is None or (None in entry and not index.nulls_not_distinct):
                continue
            for other in stored.values():
                if entry_key(access, index.index_id, other) == entry:
                    return index.index_id, other
        return None

    async def insert(self, access: TableAccess, rows: Sequence[Row]) -> None:
        self.put(access, rows)

    async def insert_or_conflict(
        self, access: TableAccess, row: Row, arbiters: tuple[int, ...], strength: Any = "update"
    ) -> Row | None:
        conflict = self.find_conflict(access, row, arbiters)
        if conflict is not None:
            return conflict[1]
        self.put(access, [row])
        return None

    def written_by_nested(self, table: Table, row: Row) -> bool:
        return False

    def written_by_command(self, table: Table, row: Row) -> bool:
        return (table.id, key_of(table, row)) in self.written

    async def update(
        self, access: TableAccess, old_rows: Sequence[Row], new_rows: Sequence[Row]
    ) -> None:
        stored = self.tables.setdefault(access.table.id, {})
        for old in old_rows:
            stored.pop(key_of(access.table, old), None)
        self.put(access, new_rows)

    async def delete(self, access: TableAccess, rows: Sequence[Row]) -> None:
        for row in rows:
            self.tables.get(access.table.id, {}).pop(key_of(access.table, row), None)
            self.written.add((access.table.id, key_of(access.table, row)))

    def parents(self) -> DictStore:
        return self.current()

    async def catch_up(self, *_tables: Table) -> None:
        pass

    def current(self) -> DictStore:
        return CurrentView(self)


class CurrentView(DictStore):
    """Sees everything that is there now."""

    def __init__(self, base: DictStore) -> None:
        super().__init__()
        self._base = base
        self.tables = base.tables
        self.locked = base.locked
        self.written = base.written
        self.interfere = base.interfere

    def _rows(self, table: Table) -> dict[Row, Row]:
        return self._base.tables.get(table.id, {})

    def with_rowid(self, table: Table, row: Row) -> Row:
        return self._base.with_rowid(table, row)

    def current(self) -> DictStore:
        return self


def key_of(table: Table, row: Row) -> Row:
    return tuple(row[p] for p in table.clustering_key)


def find_index(table: Table, index_id: int) -> Index:
    return next(i for i in table.indexes if i.index_id == index_id)


def entry_key(access: TableAccess, index_id: int, row: Row) -> Row | None:
    for maker in access.makers:
        if maker.index_id == index_id:
            return maker.make(row)
    if index_id == PRIMARY_INDEX_ID:
        return key_of(access.table, row)
    return tuple(row[k.position] for k in find_index(access.table, index_id).keys)


def index_rules(table: Table, index: Index) -> list[Any]:
    return [
        (
            sort_key(table.columns[k.position].type) if k.position >= 0 else None,
            k.descending,
            k.nulls_first,
        )
        for k in index.keys
    ]


class Reversed:
    """Orders the other way round."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value

    def __lt__(self, other: Reversed) -> bool:
        return bool(other.value < self.value)

    __hash__ = None  # type: ignore[assignment]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Reversed) and self.value == other.value


def index_order(key: Row, rules: Any) -> tuple[Any, ...]:
    parts = []
    for value, (to_key, descending, nulls_first) in zip(key, rules, strict=False):
        if value is None:
            parts.append((0 if nulls_first else 2, 0))
        else:
            plain = value if to_key is None else to_key(value)
            parts.append((1, Reversed(plain) if descending else plain))
    return tuple(parts)


def _within(keyed: Keyed, spans: Sequence[KeySpan] | None, rules: Any) -> list[Row]:
    """Return the rows that lie in any of the spans, each once."""
    if spans is None:
        return [row for _, row in keyed]

    def place(edge: Row, *, is_behind: bool) -> int:
        find = bisect_right if is_behind else bisect_left
        return find(keyed, index_order(edge, rules), key=lambda entry: entry[0][: len(edge)])

    found: set[int] = set()
    for span in spans:
        start = place(span.start, is_behind=not span.start_inclusive) if span.start else 0
        end = place(span.end, is_behind=span.end_inclusive) if span.end else len(keyed)
        found.update(range(start, end))
    return [keyed[at][1] for at in sorted(found)]


def unique_violation(access: TableAccess, index_id: int, row: Row) -> UniqueViolation:
    table = access.table
    if index_id == PRIMARY_INDEX_ID:
        name, where = table.primary_name, table.clustering_key
    else:
        index = find_index(table, index_id)
        name, where = index.name, tuple(k.position for k in index.keys)
    columns = ", ".join(table.columns[p].name for p in where)
    values = ", ".join(text_output(table.columns[p].type)(row[p]) for p in where)
    return UniqueViolation(
        f'duplicate key value violates unique constraint "{name}"',
        detail=f"Key ({columns})=({values}) already exists.",
        schema="public",
        table=table.name,
        constraint=name,
    )
