"""amcheck: verifying one index or one table (``docs/design/checks.md``).

A check of an index always compares it with all rows, so ``heapallindexed``, ``rootdescend`` and
``checkunique`` ask for nothing more.

Source: PostgreSQL docs, "amcheck".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Sequence, Table
from sql.catalog.inheritance.partitioned_indexes import find_index
from sql.catalog.packaging.modules import Module
from sql.errors import (
    FeatureNotSupported,
    IndexCorrupted,
    InternalError,
    InvalidParameterValue,
    WrongObjectType,
)
from sql.types.base import NO_TYPMOD
from sql.types.catalog import INT4, INT8, TEXT
from sql.types.record import row_maker

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

MODULE: Final = Module("amcheck")
_READING: Final = "row exclusive"
"""It holds up no writer, and waits for a CREATE INDEX whose entries appear after its definition."""
_WITHOUT_WRITERS: Final = "share row exclusive"
_COLUMNS: Final = (("blkno", INT8), ("offnum", INT4), ("attnum", INT4), ("msg", TEXT))
_FAULT: Final = row_maker(tuple((*column, NO_TYPMOD) for column in _COLUMNS))


async def _check_index(
    method: str, lock: str, context: ExecutionContext, oid: int, *_more: bool
) -> str:
    found = find_index(context.catalog.snapshot, oid)
    if found is None:
        other = context.catalog.relation_by_id(oid)
        raise _missing(oid) if other is None else WrongObjectType(f'"{other.name}" is not an index')
    table, index = found
    if index.method != method or table.partitioning is not None:
        kind = {"btree": "B-Tree", "gin": "GIN"}[method]
        raise FeatureNotSupported(
            f"only {kind} indexes are supported as targets for verification",
            detail=f'Relation "{index.name}" is not a {kind} index.',
        ).in_18(
            message=f'expected "{method}" index as targets for verification',
            detail=f'Relation "{index.name}" is a {index.method} index.',
        )
    if faults := await context.session.check_relation(table, oid, lock):
        raise IndexCorrupted(
            f'index "{index.name}" is corrupt: {faults[0]}',
            hint="CHECK CLUSTER tells what to do." if index.primary else "REINDEX it.",
        )
    return ""


async def _check_table(context: ExecutionContext, *arguments: Datum) -> list[Row]:
    for name, value in zip(
        ("relation", "on_error_stop", "check_toast", "skip"), arguments, strict=False
    ):
        if value is None:
            raise InvalidParameterValue(f"{name} cannot be null")
    oid, stops, has_long_values, skip, *blocks = arguments
    if skip.lower() not in ("all-visible", "all-frozen", "none"):
        raise InvalidParameterValue(
            "invalid skip option",
            hint='Valid skip options are "all-visible", "all-frozen", and "none".',
        )
    table, index = context.catalog.relation_by_id(oid), find_index(context.catalog.snapshot, oid)
    if isinstance(table, Sequence) or (isinstance(table, VirtualTable) and not table.is_view):
        return []  # They have no stored rows.
    if not isinstance(table, Table) or table.partitioning or table.foreign:
        refused = index[1] if index else table
        if refused is None:
            raise _missing(oid)
        kind = "indexes" if index else "views"
        if isinstance(table, Table):
            kind = "foreign tables" if table.foreign else "partitioned tables"
        raise WrongObjectType(
            f'cannot check relation "{refused.name}"',
            detail=f"This operation is not supported for {kind}.",
        )
    if blocks != [None, None]:
        raise FeatureNotSupported("a table has no blocks, so a range of them cannot be checked")
    check = context.session.check_relation
    faults = await check(table, oid, "access share", with_long_values=has_long_values)
    return [_FAULT((None, None, None, each)) for each in faults[: 1 if stops else None]]


def _missing(oid: int) -> InternalError:
    return InternalError(f"could not open relation with OID {oid}")


def _declare(signature: str, result: str, options: str, code: Callable[..., Datum]) -> None:
    MODULE.function(f"{signature} RETURNS {result}", options=options, context=True)(code)
    name, _, arguments = signature.partition("(")
    plain = ",".join(each.partition(" DEFAULT")[0] for each in arguments[:-1].split(","))
    MODULE.script.append(f"REVOKE ALL ON FUNCTION {name}({plain}) FROM PUBLIC")


def _declare_btree(name: str, lock: str, *flags: str) -> None:
    arguments = ", ".join(("index regclass", *(f"{flag} boolean" for flag in flags)))
    code = partial(_check_index, "btree", lock)
    _declare(f"{name}({arguments})", "void", "STRICT PARALLEL RESTRICTED", code)


_plain = partial(_declare_btree, "bt_index_check", _READING)
_parent = partial(_declare_btree, "bt_index_parent_check", _WITHOUT_WRITERS)
_plain()
_parent()
_plain("heapallindexed")
_parent("heapallindexed")
_parent("heapallindexed", "rootdescend")
_declare(
    "verify_heapam(relation regclass, on_error_stop boolean DEFAULT false,"
    " check_toast boolean DEFAULT false, skip text DEFAULT 'none',"
    " startblock bigint DEFAULT NULL::bigint, endblock bigint DEFAULT NULL::bigint,"
    " OUT blkno bigint, OUT offnum integer, OUT attnum integer, OUT msg text)",
    "SETOF record",
    "",
    _check_table,
)
with MODULE.update("1.4"):
    _parent("heapallindexed", "rootdescend", "checkunique")
    _plain("heapallindexed", "checkunique")
with MODULE.update("1.5"):
    _declare(
        "gin_index_check(index regclass)", "void", "STRICT", partial(_check_index, "gin", _READING)
    )
