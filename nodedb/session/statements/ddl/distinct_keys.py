"""The quick check of a new foreign key: a key that many rows share is looked up once.

It can only confirm. Where a parent is missing, or keys hardly repeat, the caller checks row by row,
so errors are decided in one place.
"""

from __future__ import annotations

from itertools import islice
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.execution import admission
from sql.errors import OutOfMemory
from sql.executor.constraints.foreign_keys import needs_parent, parents_anywhere
from sql.executor.constraints.key_lookups import Constraint, constraint_of, has_readable_parents
from sql.executor.constraints.key_partitions import compare_alike
from sql.executor.node import BATCH_ROWS, RowMeter, row_bytes
from sql.executor.scan_counts import whole_table
from sql.types.compare import has_one_form

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import ForeignKey, Table
    from sql.functions.context import ExecutionContext

KEYS_BYTES_MAX: Final = 32 << 20
"""Keys are looked up and forgotten when they take so much memory."""
_ENTRY_BYTES: Final = 64
_ROWS_PER_KEY_MIN: Final = 2


async def confirms_parents(session: SessionContext, table: Table, key: ForeignKey) -> bool:
    """Return True if every row has its parent, and False if that is still open."""
    constraint = constraint_of(session.catalog(), table, key)
    if constraint is None or not _is_plain(constraint):
        return False
    session.end_command()
    context = await admission.new_context(session, (), None)
    meter = RowMeter(context)
    try:
        return await _confirms_rows(constraint, context, meter)
    except OutOfMemory:
        return False
    finally:
        meter.release()


def _is_plain(constraint: Constraint) -> bool:
    """Tell whether keys can be told apart, and looked up, as the datums that they are."""
    key, child, parent = constraint.key, constraint.child, constraint.parent
    return has_readable_parents(constraint) and all(
        has_one_form(child.columns[own].type)
        and compare_alike(child.columns[own], parent.columns[other])
        for own, other in zip(key.columns, key.referenced_columns, strict=True)
    )


async def _confirms_rows(
    constraint: Constraint, context: ExecutionContext, meter: RowMeter
) -> bool:
    table, columns = constraint.child, constraint.key.columns
    # A scan with a size for its first batch does not decode whole rows for the row cache.
    cursor = context.store.scan(table, limit=BATCH_ROWS, columns=frozenset(columns))
    keys: dict[Any, None] = {}
    row_count = confirmed_count = 0
    while batch := await cursor.next_batch():
        found, known_count = list(map(itemgetter(*columns), batch)), len(keys)
        keys |= dict.fromkeys(found)
        meter.add_bytes((len(keys) - known_count) * (row_bytes(found) + _ENTRY_BYTES))
        row_count += len(batch)
        if meter.bytes > KEYS_BYTES_MAX or meter.is_short():
            if not await _confirms_keys(constraint, keys, row_count - confirmed_count, context):
                return False
            meter.release(keys)
            keys, confirmed_count = {}, row_count
        await context.checkpoint()
    if not await _confirms_keys(constraint, keys, row_count, context):
        return False
    context.store.count_scan(whole_table(table), 1, row_count)
    return True


async def _confirms_keys(
    constraint: Constraint, keys: Collection[Any], row_count: int, context: ExecutionContext
) -> bool:
    """Look up the keys of so many rows, if that pays. A key of one column is no tuple here."""
    if len(keys) > max(row_count // _ROWS_PER_KEY_MIN, BATCH_ROWS):
        return False
    rest = iter(keys) if len(constraint.key.columns) > 1 else zip(keys)
    while batch := list(islice(rest, BATCH_ROWS)):
        asked = [each for each in batch if needs_parent(constraint.key, each)]
        # Parents need no locks: their writers wait, or keep the key already.
        if len(await parents_anywhere(constraint, asked, context)) < len(asked):
            return False
        await context.checkpoint()
    return True
