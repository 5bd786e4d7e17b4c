"""Tells when the version that a ``ctid`` names was written (ADR 0186).

A *rank* is a string of bytes that grows with the time of a write. All rows of one commit may have
the same rank. A statement keeps the ranks of the ctids that it reads, and looks any other ``ctid``
up among the versions of its row.
"""

from __future__ import annotations

import struct
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from sql.catalog.keys import has_rowid, row_identity
from sql.catalog.row_security import is_restricted
from sql.errors import FeatureNotSupported
from sql.functions.columns import row_addresses as addresses
from sql.functions.columns import system_columns as calls
from sql.functions.columns.given_ctids import members_of
from sql.types.catalog import BYTEA, TID

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

_RANK: Final = struct.Struct(">BQQ")
_BEFORE_ROWS, _AMONG_ROWS, _AFTER_STATEMENT, _AFTER_ROWS = range(4)
LAST_RANK: Final = _RANK.pack(_AFTER_STATEMENT, 0, 0)
"""The rank of a version that is newer than the statement."""
NO_RANK: Final = b""
"""Given in place of a rank, it has the rank looked up."""
_BY_KEY: Final = (
    'Order the rows by their key or by a timestamp, as in "a.id < b.id" or "ORDER BY id".'
)


def unknown_order(detail: str, hint: str = _BY_KEY) -> FeatureNotSupported:
    """Return the error for rows that PostgreSQL may have in another order."""
    return FeatureNotSupported(
        'the order of these rows by system column "ctid" is not known', detail=detail, hint=hint
    )


def _rank(context: ExecutionContext, table: Table, timestamp: int, command: int) -> bytes:
    if table.clustered_index:
        raise unknown_order(
            "CLUSTER does not sort the rows of a table.",
            "Order the rows by the index's columns, or use ALTER TABLE ... SET WITHOUT CLUSTER.",
        )
    if (since := context.cache.get((_rank, table.id))) is None:
        since = context.cache[_rank, table.id] = calls.row_facts(context).ordered_since(table)
    return _RANK.pack(_AMONG_ROWS, *((timestamp, command) if timestamp > since else (0, 0)))


async def _write_rank(context: ExecutionContext, table_id: int, *key: Datum) -> bytes:
    table, facts = calls.table_by_id(context, table_id), calls.row_facts(context)
    timestamp, command = await facts.written_at(table, key)
    if timestamp:
        return _rank(context, table, timestamp, command)
    if any(facts.is_renewed(table, key, when) for when in calls.AFTER_LOCKS):
        return LAST_RANK
    raise FeatureNotSupported(
        'ordering rows by system column "ctid" is not supported until all nodes are upgraded'
    )


async def _rank_if_known(context: ExecutionContext, table_id: int, *key: Datum) -> bytes:
    try:
        return await _write_rank(context, table_id, *key)
    except FeatureNotSupported:
        return NO_RANK


def _ranks(context: ExecutionContext) -> calls.RowMap:
    if (found := context.cache.get(_ranks)) is None:
        found = context.cache[_ranks] = calls.row_facts(context).new_map()
    return cast("calls.RowMap", found)


async def _remembered(context: ExecutionContext, root_id: int, ctid: Tid, rank: bytes) -> Tid:
    key = calls.map_key(root_id, ctid)
    _ranks(context).put(key, rank, len(key) + len(rank))
    return ctid


def _clustering_at(context: ExecutionContext, table: Table, number: int) -> Row | None:
    """Return the key of the row with a number; None also if that key has a tenant besides."""
    identity = calls.identity_at(context, table.id, number)
    values = dict(zip(row_identity(table), identity or (), strict=False))
    if values.keys() >= set(table.clustering_key):
        return tuple(values[at] for at in table.clustering_key)
    return None


def _is_named(ctid: Tid, table: Table, number: int, serial: int) -> bool:
    return calls.ctid_of(table.id, number, serial) == ctid


def _may_probe(context: ExecutionContext, table: Table) -> bool:
    """Tell whether the user may read all keys of a table, which a look-up would give away."""
    catalog, key = context.catalog, (table.columns[at] for at in table.clustering_key)
    names = {each.name for each in (table.visible_columns if has_rowid(table) else key)}
    reached: Table | None = table
    while reached is not None:
        readable = {
            each.name
            for each in reached.visible_columns
            if catalog.has_column_privilege(reached, "r", each.position)
        }
        if readable and names <= readable and not is_restricted(catalog, reached):
            return True
        reached = catalog.snapshot.table(reached.parent_ids[0]) if reached.parent_ids else None
    return False


async def _looked_up(context: ExecutionContext, root_id: int, ctid: Tid) -> bytes:
    facts, number = calls.row_facts(context), addresses.number_near(ctid)
    for table in members_of(context, root_id)[0]:
        key = None if table.partitioning else _clustering_at(context, table, number)
        is_named = partial(_is_named, ctid, table, number)
        if key is None or not _may_probe(context, table):
            continue
        if written := await facts.find_version(table, key, is_named):
            return _rank(context, table, *written)
    raise unknown_order(
        "The version with this ctid is gone or has moved, or you may not read its whole table.",
        "Read the table in pages by its key, or with a cursor.",
    )


async def rank_of(context: ExecutionContext, root_id: int, ctid: Tid) -> bytes:
    """Return the rank of a hierarchy's ctid, or of the address of a page."""
    if addresses.is_page(ctid):
        return _RANK.pack(_BEFORE_ROWS if addresses.side_of_rows(ctid) > 0 else _AFTER_ROWS, *ctid)
    rank = _ranks(context).get(calls.map_key(root_id, ctid))
    if not rank:
        await _remembered(context, root_id, ctid, rank := await _looked_up(context, root_id, ctid))
    return rank


WRITE_RANK: Final = calls.stable_function("write_rank", BYTEA, _write_rank)
"""``f(table id, clustering key...)``: the rank of the version that the statement has read."""
RANK_IF_KNOWN: Final = calls.stable_function("write_rank", BYTEA, _rank_if_known)
"""The same for a rank that may not be needed: ``NO_RANK`` stands for an error."""
REMEMBERED: Final = calls.stable_function("ctid", TID, _remembered)
"""``f(root table id, ctid, rank)`` returns the ctid, and keeps its rank for ``RANK_OF``."""
RANK_OF: Final = calls.stable_function("write_rank", BYTEA, rank_of)
"""``f(root table id, ctid)``."""
