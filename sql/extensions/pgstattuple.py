"""pgstattuple: how many live and old versions a table or an index stores.

All relations of a node share the pages of one file. So the free space of a single one is NULL, and
the functions that describe the pages of an index are errors.

Source: PostgreSQL docs, "pgstattuple".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NoReturn

from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Sequence, Table
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.inheritance.partitioned_indexes import find_index
from sql.catalog.packaging.modules import Module
from sql.errors import FeatureNotSupported, InternalError, SqlError, WrongObjectType
from sql.functions.context import VersionCounts
from sql.functions.naming.reg import RegResolver
from sql.types.base import NO_TYPMOD
from sql.types.catalog import FLOAT8, INT8, REGCLASS
from sql.types.record import row_maker

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

MODULE: Final = Module("pgstattuple")
_BLOCK_BYTES: Final = 8192
_OF_SEQUENCE: Final = VersionCounts(live_count=1, live_bytes=8)
_COUNTED_METHODS: Final = ("btree", "hash", "gist")
_EXACT: Final = (
    "table_len bigint, tuple_count bigint, tuple_len bigint, tuple_percent float8,"
    " dead_tuple_count bigint, dead_tuple_len bigint, dead_tuple_percent float8,"
    " free_space bigint, free_percent float8"
)
_APPROXIMATE: Final = (
    "table_len bigint, scanned_percent float8, approx_tuple_count bigint, approx_tuple_len bigint,"
    " approx_tuple_percent float8, dead_tuple_count bigint, dead_tuple_len bigint,"
    " dead_tuple_percent float8, approx_free_space bigint, approx_free_percent float8"
)
_OF_BTREE: Final = (
    "version integer, tree_level integer, index_size bigint, root_block_no bigint,"
    " internal_pages bigint, leaf_pages bigint, empty_pages bigint, deleted_pages bigint,"
    " avg_leaf_density float8, leaf_fragmentation float8"
)
_OF_GIN: Final = "version integer, pending_pages integer, pending_tuples bigint"
_OF_HASH: Final = (
    "version integer, bucket_pages bigint, overflow_pages bigint, bitmap_pages bigint,"
    " unused_pages bigint, live_items bigint, dead_items bigint, free_percent float8"
)


def _record(columns: str, values: tuple[Datum, ...]) -> Datum:
    pairs = map(str.split, columns.split(","))
    fields = tuple((name, INT8 if kind == "bigint" else FLOAT8, NO_TYPMOD) for name, kind in pairs)
    return row_maker(fields)(values)


async def _tuples(context: ExecutionContext, oid: int) -> Datum:
    _require_storage(
        context, oid, FeatureNotSupported, 'cannot get tuple-level statistics for relation "{}"'
    )
    found = find_index(context.catalog.snapshot, oid)
    if found is not None and (index := found[1]).method not in _COUNTED_METHODS:
        method = index.method if index.method in ("gin", "spgist", "brin") else "unknown"
        raise FeatureNotSupported(f'index "{index.name}" ({method} index) is not supported')
    return _record(_EXACT, await _figures(context, oid))


async def _approximate_tuples(context: ExecutionContext, oid: int) -> Datum:
    _require_storage(
        context,
        oid,
        FeatureNotSupported,
        'relation "{}" is of wrong relation kind',
        only_tables=True,
    )
    length, *others = await _figures(context, oid)
    return _record(_APPROXIMATE, (length, 100.0 if length else 0.0, *others))


async def _pages(context: ExecutionContext, oid: int) -> int:
    _require_storage(context, oid, WrongObjectType, 'cannot get page count of relation "{}"')
    return await context.session.stored_bytes((oid,), with_long_values=False) // _BLOCK_BYTES


async def _figures(context: ExecutionContext, oid: int) -> tuple[Datum, ...]:
    found = find_index(context.catalog.snapshot, oid)
    relation = context.catalog.relation_by_id(oid) if found is None else found[0]
    if isinstance(relation, Table):
        stored = await context.session.count_versions(relation, oid)
    else:  # A system catalog is computed, and stores nothing.
        stored = _OF_SEQUENCE if isinstance(relation, Sequence) else VersionCounts()
    length = -(-(stored.live_bytes + stored.old_bytes) // _BLOCK_BYTES) * _BLOCK_BYTES
    live, old = (
        (count, size, round(100 * size / max(length, 1), 2))
        for count, size in (stored[:2], stored[2:])
    )
    return length, *live, *old, None, None


def _require_storage(
    context: ExecutionContext,
    oid: int,
    error: type[SqlError],
    message: str,
    *,
    only_tables: bool = False,
) -> None:
    relation, found = context.catalog.relation_by_id(oid), find_index(context.catalog.snapshot, oid)
    if found is not None:
        name, kind = found[1].name, "partitioned indexes" if found[0].partitioning else "indexes"
    elif isinstance(composite := context.catalog.snapshot.get(oid), Composite):
        name, kind = composite.name, "composite types"
    elif relation is None:
        raise InternalError(f"could not open relation with OID {oid}")
    elif isinstance(relation, Table):
        name, kind = relation.name, "foreign tables" if relation.foreign else "tables"
        kind = "partitioned tables" if relation.partitioning else kind
    elif isinstance(relation, VirtualTable) and not relation.is_view:
        name, kind = relation.name, "tables"
    else:
        name, kind = relation.name, "sequences" if isinstance(relation, Sequence) else "views"
    if kind != "tables" and (only_tables or kind not in ("indexes", "sequences")):
        raise error(message.format(name), detail=f"This operation is not supported for {kind}.")


async def _refuse_pages(_context: ExecutionContext, _oid: int) -> NoReturn:
    raise FeatureNotSupported(
        "an index has no pages of its own to describe",
        hint="nodedb_internal.relation_space shows what it takes on each node's disk.",
    )


async def _by_name(
    code: Callable[[ExecutionContext, int], Awaitable[Datum]], context: ExecutionContext, name: str
) -> Datum:
    return await code(context, RegResolver(context.catalog).input(REGCLASS, name))


def _declare(
    name: str, code: Callable[..., Awaitable[Datum]], columns: str, *arguments: str
) -> None:
    outputs = "".join(f", OUT {each.strip()}" for each in columns.split(",") if each)
    for argument in arguments:
        kind, result = argument.split()[1], "record" if columns else "bigint"
        MODULE.function(
            f"{name}({argument}{outputs}) RETURNS {result}",
            options="STRICT PARALLEL SAFE",
            context=True,
        )(partial(_by_name, code) if kind == "text" else code)
        MODULE.script += (
            f"REVOKE EXECUTE ON FUNCTION {name}({kind}) FROM PUBLIC",
            f"GRANT EXECUTE ON FUNCTION {name}({kind}) TO pg_stat_scan_tables",
        )


_declare("pgstattuple", _tuples, _EXACT, "relname text", "reloid regclass")
_declare("pgstattuple_approx", _approximate_tuples, _APPROXIMATE, "reloid regclass")
_declare("pg_relpages", _pages, "", "relname text", "relname regclass")
_declare("pgstatindex", _refuse_pages, _OF_BTREE, "relname text", "relname regclass")
_declare("pgstatginindex", _refuse_pages, _OF_GIN, "relname regclass")
_declare("pgstathashindex", _refuse_pages, _OF_HASH, "relname regclass")
