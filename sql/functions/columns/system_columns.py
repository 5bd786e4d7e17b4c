"""System columns as functions of a table's id and a row's clustering key (ADR 0076).

A ``ctid`` is made of the primary key or the row id as one number, and of the serial of the row's
version (``sql.functions.columns.row_addresses``). Without the serial it is the row's *address*. A
key with a NULL is that of no row: the far side of an outer join.

Those that need the store are coroutines, waiting or not: point plans have none, and leave these.
"""

from __future__ import annotations

from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol, cast
from zlib import crc32

from sql.catalog.keys import has_rowid, row_identity
from sql.functions.columns import row_addresses as addresses
from sql.functions.registry import Function
from sql.types.array import ArrayValue
from sql.types.catalog import ANY, BOOL, CID, INT2, INT4, INT8, OID, TID, XID
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType

Moment = Literal["read", "locked", "changed", "newest"]
"""A row's version: the one read, the one that FOR UPDATE has locked in its place, the one that an
UPDATE or a DELETE has, or the last one."""
AFTER_LOCKS: Final[tuple[Moment, ...]] = ("locked", "changed")
_FIRST_ROW_ID: Final = 1 << 64
"""Row ids are numbered from here, so that they are not taken for a key that has replaced them."""
_TABLE_STEP: Final = 0x85EBCA6B
"""Tables add different multiples to a serial, so equal keys of one commit get different ctids."""
_BITS: Final = {INT2: 16, INT4: 32, INT8: 64}
FIRST_XID: Final = 3
_XID_COUNT: Final = (1 << 31) - FIRST_XID


class RowMap(Protocol):
    """A map that may spill to disk."""

    def get(self, key: bytes) -> bytes | None:
        """Return a key's value."""

    def put(self, key: bytes, value: bytes, byte_count: int) -> None:
        """Set a key's value; both together have so many bytes."""


class RowFacts(Protocol):
    """What a statement's store knows of rows besides their values."""

    def shown_xid(self) -> int:
        """Return the transaction's xid as the monitoring views show it, without assigning one."""

    async def own_xid(self, *, is_kept: bool = True) -> int:
        """Return the transaction's xid. If it ``is_kept``, its rows will have that ``xmin``."""

    async def xmin(self, table: Table, clustering: Row, when: Moment) -> int | None:
        """Return that of one of a row's versions."""

    async def serial(self, table: Table, clustering: Row, when: Moment) -> int | None:
        """Return the number that tells one of a row's versions from the others."""

    async def read_xmins(self, rows: Iterable[tuple[Table, Sequence[Row]]]) -> None:
        """Get ready for ``xmin`` and ``serial`` of many rows."""

    def is_renewed(self, table: Table, clustering: Row, when: Moment) -> bool:
        """Tell whether a lock has returned a newer version of a row than the statement has read."""

    async def written_at(self, table: Table, clustering: Row) -> tuple[int, int]:
        """Return the commit timestamp of the version read, and its command if that is known."""

    async def find_version(
        self, table: Table, clustering: Row, has_serial: Callable[[int], bool]
    ) -> tuple[int, int] | None:
        """Return the same for the newest of a row's kept versions whose serial passes a test."""

    def ordered_since(self, table: Table) -> int:
        """Return the timestamp up to which a table's versions may be copies of older ones."""

    def note_shown_ctid(self) -> None:
        """Note that a ctid leaves the statement."""

    def has_copies(self, table: Table) -> bool:
        """Tell whether ``copied_until`` may be above 0 for a row of a table."""

    def copied_until(self, table: Table, clustering: Row) -> int:
        """Return the timestamp up to which a row's version may be a copy of an older one."""

    def new_map(self) -> RowMap:
        """Return a map for the statement."""

    def has_replaced(self, table: Table, clustering: Row) -> bool:
        """Tell whether a row that was just written took the place of another."""

    async def new_row_id(self) -> int:
        """Return the hidden key for a row that is about to be inserted."""

    def packed_key(self, table: Table, identity: Row) -> bytes:
        """Return a row's identity as bytes."""

    def unpacked_key(self, table: Table, data: bytes) -> Row | None:
        """Return the identity in such bytes; None if they are none of this table."""


class _HasRowFacts(Protocol):
    @property
    def row_facts(self) -> RowFacts:
        """The part of a store that answers for system columns."""


def row_facts(context: ExecutionContext) -> RowFacts:
    """Return what the statement's store knows of rows."""
    return cast("_HasRowFacts", context.store).row_facts


def table_by_id(context: ExecutionContext, table_id: int) -> Table:
    """Return a table that the statement has bound."""
    table = context.catalog.snapshot.table(table_id)
    assert table is not None, table_id
    return table


def integer_key(table: Table) -> SqlType | None:
    """Return the type of a ``row_identity`` that is one integer."""
    first, *others = row_identity(table)
    key_type = table.columns[first].type.base
    return key_type if not others and key_type in _BITS else None


def lends_ctids(table: Table) -> bool:
    """Tell whether a table has an integer key that gives the rows of all its partitions a ctid."""
    return table.partitioning is not None and not has_rowid(table) and bool(integer_key(table))


def root_id(snapshot: CatalogSnapshot, table: Table) -> int:
    """Return the id of the topmost table of a table's hierarchy."""
    while table.parent_ids and (parent := snapshot.table(table.parent_ids[0])) is not None:
        table = parent
    return table.id


def map_key(root: int, ctid: Tid) -> bytes:
    """Return the key of a hierarchy's ctid in a ``RowMap``."""
    return root.to_bytes(8, "big") + b"%x,%x." % ctid


class _Numbering(NamedTuple):
    """An integer key of so many ``bits`` has the number ``key + start``."""

    table: Table
    bits: int
    start: int


def _numbering(context: ExecutionContext, table_id: int) -> _Numbering:
    if (found := context.cache.get((_numbering, table_id))) is None:
        table = table_by_id(context, table_id)
        key_type = integer_key(table)
        bits, start = _BITS[key_type] if key_type else 0, _FIRST_ROW_ID * has_rowid(table)
        found = context.cache[_numbering, table_id] = _Numbering(table, bits, start)
    return cast("_Numbering", found)


def _number(context: ExecutionContext, table_id: int, identity: Row) -> int:
    table, bits, start = _numbering(context, table_id)
    if bits:
        return cast("int", identity[0] + start)
    packed = row_facts(context).packed_key(table, identity)
    return addresses.END_NUMBER + int.from_bytes(packed, "big")


def _identity(table: Table, clustering: Row) -> Row:
    if not table.distribute_by:
        return clustering
    return tuple(clustering[table.clustering_key.index(at)] for at in row_identity(table))


async def _ctid(when: Moment, context: ExecutionContext, table_id: int, *key: Datum) -> Tid | None:
    table = _numbering(context, table_id).table
    serial = await row_facts(context).serial(table, key, when)
    if serial is None:
        return None
    return ctid_of(table_id, _number(context, table_id, _identity(table, key)), serial)


def ctid_of(table_id: int, number: int, serial: int) -> Tid:
    """Return the ctid of a version of the row that has a number in a table."""
    return addresses.address_of(number, serial + table_id * _TABLE_STEP & 0xFFFFFFFF)


async def _address(context: ExecutionContext, table_id: int, *identity: Datum) -> Tid:
    return addresses.address_of(_number(context, table_id, identity))


async def _member_address(context: ExecutionContext, table_id: int, *clustering: Datum) -> Tid:
    identity = _identity(_numbering(context, table_id).table, clustering)
    return await _address(context, table_id, *identity)


def _member_key(context: ExecutionContext, parent_id: int, table_id: int, *row: Datum) -> Row:
    table, parent = table_by_id(context, table_id), table_by_id(context, parent_id)
    values = {column.name: each for column, each in zip(parent.columns, row, strict=True)}
    return tuple(values[table.columns[at].name] for at in table.clustering_key)


def _unpacked(context: ExecutionContext, table: Table, number: int) -> Row | None:
    if number <= 0:
        return None
    data = number.to_bytes((number.bit_length() + 7) // 8, "big")
    return row_facts(context).unpacked_key(table, data)


def identity_at(context: ExecutionContext, table_id: int, number: int) -> Row | None:
    """Return the key that has a number in a table, if there can be one."""
    numbering = _numbering(context, table_id)
    if not numbering.bits:
        return _unpacked(context, numbering.table, number - addresses.END_NUMBER)
    key, limit = number - numbering.start, 1 << numbering.bits - 1
    return (key,) if -limit <= key < limit else None


def _key_part(context: ExecutionContext, table_id: int, place: int, tid: Tid) -> Datum:
    number = addresses.number_at(tid)
    identity = None if number is None else identity_at(context, table_id, number)
    return None if identity is None else identity[place]


def _key_parts(context: ExecutionContext, table_id: int, place: int, tids: ArrayValue) -> Datum:
    """Do the same for an array. The recheck of each changed row asks for the same one again."""
    known = context.cache.get((_key_parts, table_id, place))
    if known is None or known[0] is not tids:
        parts = tuple(tid and _key_part(context, table_id, place, tid) for tid in tids.elements)
        keys = ArrayValue(parts, (len(parts),), (1,)) if parts else tids
        known = context.cache[_key_parts, table_id, place] = tids, keys
    return known[1]


async def _xmin(when: Moment, context: ExecutionContext, table_id: int, *key: Datum) -> int | None:
    return await row_facts(context).xmin(table_by_id(context, table_id), key, when)


async def _written_xmin(context: ExecutionContext, *_: Datum) -> int:
    return await row_facts(context).own_xid()


async def _deleted_xmax(context: ExecutionContext, *_: Datum) -> int:
    return await row_facts(context).own_xid(is_kept=False)


async def _is_unrenewed(
    when: Moment, context: ExecutionContext, table_id: int, *key: Datum
) -> bool:
    return not row_facts(context).is_renewed(table_by_id(context, table_id), key, when)


async def _may_be_copy(context: ExecutionContext, table_id: int, *key: Datum) -> bool:
    table, facts = table_by_id(context, table_id), row_facts(context)
    until = facts.copied_until(table, key)
    return until > 0 and (await facts.written_at(table, key))[0] <= until


def _upserted_xmax(context: ExecutionContext, table_id: int, *key: Datum) -> int:
    versions = row_facts(context)
    return versions.shown_xid() if versions.has_replaced(table_by_id(context, table_id), key) else 0


async def _row_id(context: ExecutionContext) -> int:
    return await row_facts(context).new_row_id()


def _catalog_xmin(*values: Datum) -> int | None:
    """Return a hash of a computed row, so that it changes when the row does."""
    if all(value is None for value in values):
        return None
    return FIRST_XID + crc32(repr(values).encode()) % _XID_COUNT


def _catalog_zero(*values: Datum) -> int | None:
    return None if all(value is None for value in values) else 0


async def read_xmins(context: ExecutionContext, keys: Iterable[Row]) -> None:
    """Get ready for ``XMIN`` with each of these arguments."""
    await row_facts(context).read_xmins(_by_table(context, keys))


def _by_table(context: ExecutionContext, keys: Iterable[Row]) -> Iterator[tuple[Table, list[Row]]]:
    """Group the keys, but only for a store that asks for them."""
    by_table: dict[int, list[Row]] = {}
    for table_id, *key in keys:
        if table_id is not None and _is_of_row(key):
            by_table.setdefault(table_id, []).append(tuple(key))
    for table_id, clusterings in by_table.items():
        yield table_by_id(context, table_id), clusterings


def _is_of_row(key: Iterable[Datum]) -> bool:
    """Tell a clustering key, whose tenant may be NULL, from the far side of an outer join."""
    return any(value is not None for value in key)


def _function(name: str, result: SqlType, code: Callable[..., Any], **more: Any) -> Function:
    more.setdefault("volatility", "stable")
    return Function(0, name, (OID, ANY), result, code, needs_context=True, **more)


def stable_function(
    name: str, result: SqlType, code: Callable[..., Any], *, strict: bool = True
) -> Function:
    """Return a function whose code is a coroutine that gets the context, and may use the store."""
    return _function(name, result, code, is_async=True, strict=strict)


def _after_locks(name: str, result: SqlType, code: Callable[..., Any]) -> dict[Moment, Function]:
    return {when: stable_function(name, result, partial(code, when)) for when in AFTER_LOCKS}


CTID: Final = _function("ctid", TID, partial(_ctid, "read"), is_async=True)
LOCKED_CTID: Final = _after_locks("ctid", TID, _ctid)
NEWEST_CTID: Final = _function("ctid", TID, partial(_ctid, "newest"), is_async=True)
ADDRESS: Final = _function("ctid", TID, _address, is_async=True)
"""``f(table id, identity...)``: a ctid without its version, which needs no look-up."""
MEMBER_KEY: Final = _function("key", ANY, _member_key, strict=False)
"""``f(parent id, table id, row...)``: a partition's clustering key, from a row of its parent."""
XMIN: Final = _function("xmin", XID, partial(_xmin, "read"), is_async=True)
LOCKED_XMIN: Final = _after_locks("xmin", XID, _xmin)
NEWEST_XMIN: Final = _function("xmin", XID, partial(_xmin, "newest"), is_async=True)
WRITTEN_XMIN: Final = _function("xmin", XID, _written_xmin, is_async=True)
XMAX: Final = _function("xmax", XID, lambda *_: 0)
"""Like ``COMMAND``, it tells only that a row exists; other uses are refused."""
DELETED_XMAX: Final = _function("xmax", XID, _deleted_xmax, is_async=True)
UPSERTED_XMAX: Final = _function("xmax", XID, _upserted_xmax)
COMMAND: Final = _function("cmin", CID, lambda *_: 0)
IS_UNRENEWED: Final = _after_locks("is_unchanged", BOOL, _is_unrenewed)
"""False for a row of which a lock has returned a newer version than the statement has read."""
MAY_BE_COPY: Final = _function("may_be_copy", BOOL, _may_be_copy, is_async=True)
"""True for a version that may have come from a move, which has then changed the row's ctid."""
ROW_ID: Final = _function("row_id", INT8, _row_id, volatility="volatile", is_async=True)
OF_CATALOGS: Final = {
    name: Function(0, name, (ANY,), result, code, strict=False)
    for name, result, code in (
        ("xmin", XID, _catalog_xmin),
        ("xmax", XID, _catalog_zero),
        ("cmin", CID, _catalog_zero),
        ("cmax", CID, _catalog_zero),
    )
}
"""``f(columns...)``: the system columns of a row of a system catalog, which has no versions."""


@cache
def forms_of(*functions: Function) -> dict[Function, Function]:
    """Map the forms that these functions take for some tables to the functions themselves."""
    return {
        form: each
        for each in functions
        for form in (each, with_null_tenants(each), of_member(each))
    }


def in_form_of(model: Function, function: Function) -> Function:
    """Return the form of a function that takes the arguments of a form of a ctid."""
    ctid = CTIDS[model]
    if model is ctid:
        return function
    return of_member(function) if model is of_member(ctid) else with_null_tenants(function)


@cache
def with_null_tenants(function: Function) -> Function:
    """Return the same function for a table whose clustering key may have NULLs."""

    async def compute(context: ExecutionContext, table_id: int, *key: Datum) -> Datum:
        if not _is_of_row(key):
            return None
        result = function.implementation(context, table_id, *key)
        return await result if function.is_async else result

    return _function(function.name, function.return_type, compute, is_async=True, strict=False)


@cache
def of_member(function: Function) -> Function:
    """Return the same function of a table's id and a clustering key that is one tuple."""
    code: Callable[..., Any] = _member_address if function is ADDRESS else function.implementation
    return _function(
        function.name,
        function.return_type,
        lambda context, table_id, key: code(context, table_id, *key),
        is_async=function.is_async,
    )


CTIDS: Final = forms_of(CTID, NEWEST_CTID, *LOCKED_CTID.values())


def _of_tids(
    name: str, result: SqlType, code: Callable[..., Datum], *, is_packed: bool
) -> Function:
    async def with_store(*arguments: Any) -> Datum:
        return code(*arguments)

    return _function(name, result, with_store if is_packed else code, is_async=is_packed)


@weak_cache
def key_part(sql_type: SqlType, *, is_packed: bool) -> Function:
    """Return ``f(table id, place, tid)``: one column of the key; NULL where the tid has none.

    ``is_packed``: the key is not one integer, so only the store can read it.
    """
    return _of_tids("ctid_key", sql_type, _key_part, is_packed=is_packed)


@weak_cache
def key_parts(array_type: SqlType, *, is_packed: bool) -> Function:
    """Return the same for an array of tids."""
    return _of_tids("ctid_keys", array_type, _key_parts, is_packed=is_packed)
