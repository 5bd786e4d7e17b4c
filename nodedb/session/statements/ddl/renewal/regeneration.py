"""Computes outdated stored generated columns again, in short transactions (ADR 0164).

As in ``ALTER COLUMN ... SET EXPRESSION``, constraints are checked, but no trigger, rule or policy
applies. A row that a constraint refuses keeps its value, and the survey then names it.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster import features
from nodedb.session.execution import admission
from nodedb.session.statements.ddl.ddl import commit_step, locked_table
from nodedb.session.statements.ddl.owners_work import run_as_owner
from nodedb.session.statements.ddl.renewal.survey import REFUSALS, is_stored, outdated_generated
from nodedb.txn.rows.row_locker import not_serializable
from sql.catalog.key_versions.input_usage import InputUsage
from sql.catalog.key_versions.key_inputs import key_columns
from sql.catalog.key_versions.outside_inputs import (
    UNICODE,
    labels_of,
    present_version,
    unrecorded_version,
)
from sql.catalog.keys import key_positions
from sql.catalog.replication.publishing import check_identity
from sql.executor.writes.target import until_fault
from sql.planner.compiler.tables import bind_target
from sql.planner.writes.modify import TargetCodes

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.encoding.table_codec import Values
    from sql.catalog.descriptor import Column, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.executor.writes.target import TargetCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    _Change = tuple[Values, Row]
    """A stored row's clustering key, and the row with its new values."""

BATCH_ROWS: Final = 256
REFUSED_MAX: Final = 100_000
"""So many refused rows are tried again in one attempt."""


def regenerated_columns(snapshot: CatalogSnapshot, table: Table) -> list[Column]:
    """Return the outdated columns that the cluster may compute again without asking."""
    kept = {c.position for i in table.indexes if i.deferrable for c in key_columns(table, i.keys)}
    if table.referenced_by:  # A referential action would change the user's own values.
        kept.update(key_positions(table))

    def is_explained(column: Column) -> bool:
        """Tell a change by an upgrade from one by a user who has replaced a function."""
        usage = InputUsage(table, snapshot)
        usage.add_tree(column.generated)
        labels = set(labels_of(usage))
        is_older = table.key_version >= 0 and not features.UNICODE_KEYS.is_active(table.key_version)
        if not is_older and present_version(UNICODE) == unrecorded_version(UNICODE):
            labels.discard(UNICODE)  # Most functions of texts use it, and it has not changed.
        return not usage.sources or bool(labels)

    columns = outdated_generated(table) if table.partitioning is None else []
    return [each for each in columns if each.position not in kept and is_explained(each)]


class Regeneration:
    """One pass over a table. ``lock`` keeps DDL away for a transaction, and returns the table."""

    def __init__(
        self,
        session: SessionContext,
        table: Table,
        columns: list[Column],
        lock: Callable[[], Awaitable[Table]],
        checkpoint: Callable[[], Awaitable[None]],
    ) -> None:
        self._session = session
        self._table = table
        self._columns = columns
        self._positions = frozenset(each.position for each in columns)
        self._lock = lock
        self._checkpoint = checkpoint
        self._code: TargetCode | None = None
        self._refused: list[tuple[list[int], Values]] = []
        """The new values that are times or numbers, and the clustering key."""

    async def run(self) -> None:
        """Change the rows whose values differ. Those that a client has locked are left out."""
        after = b""
        while True:
            await self._begin()
            store = (await self._context()).store
            codec = store.codec_of(self._table)
            start, end = codec.rows.whole()
            scan = store.scan_keys([(max(start, after), end)], limit=BATCH_ROWS)
            if not (items := await scan.next_batch()):
                break
            after = items[-1][0] + b"\0"
            await self._renew([codec.clustering_of(codec.decode_unfetched(r)) for _, r in items])
        # If unique times all move by an hour, each needs the place that its neighbour gives up.
        for is_falling in (True, False):
            refused = sorted(self._refused, key=lambda each: each[0], reverse=is_falling)
            self._refused = []
            await self._renew([key for _, key in refused])
        await commit_step(self._session)

    async def _begin(self) -> None:
        session = self._session
        await commit_step(session)
        await self._checkpoint()
        table = await self._lock()
        if table.columns != self._table.columns or table.storage_id != self._table.storage_id:
            raise not_serializable("update")
        self._table, self._code = table, None

    async def _context(self) -> ExecutionContext:
        self._session.end_command()
        return await admission.new_context(self._session, (), None)

    def _target(self) -> TargetCode:
        if self._code is None:
            table, catalog = self._table, self._session.catalog()
            columns = tuple(
                c if c.is_virtual or c.position in self._positions else replace(c, generated=None)
                for c in table.columns
            )
            checks = tuple(each for each in table.checks if each.validated)
            bare = replace(table, columns=columns, checks=checks, triggers=())
            self._code = TargetCodes(catalog, is_update=True).of(bind_target(bare, catalog))
        return self._code

    async def _renew(self, keys: list[Values]) -> None:
        session = self._session
        for at in range(0, len(keys), BATCH_ROWS):
            rows: list[_Change] = []
            find = partial(self._find, keys[at : at + BATCH_ROWS], rows)
            if await run_as_owner(session, self._table, find) or not rows:
                continue
            await self._begin()
            session.node.ensure_free_space()
            await locked_table(session, self._table, "row exclusive")
            for key in self._table.foreign_keys:
                if parent := session.catalog().snapshot.table(key.referenced_table_id):
                    await locked_table(session, parent, "row share")
            if await run_as_owner(session, self._table, partial(self._write, rows)):
                for change in rows:
                    await self._write_alone(*change)

    async def _write_alone(self, key: Values, row: Row) -> None:
        error = await run_as_owner(self._session, self._table, partial(self._write, [(key, row)]))
        if error and error.sqlstate in ("23505", "23P01") and len(self._refused) < REFUSED_MAX:
            numbers = [row[c.position] for c in self._columns if type(row[c.position]) is int]
            self._refused.append((numbers, key))

    async def _computed(self, row: Row, context: ExecutionContext) -> Row | None:
        complete = self._target().complete
        assert complete is not None
        rows, fault = await until_fault(complete(), [row], context)
        if fault is not None and not fault.sqlstate.startswith(REFUSALS):
            raise fault
        return rows[0] if rows else None

    def _is_same(self, context: ExecutionContext, row: Row, other: Row) -> bool:
        return all(is_stored(context, each, row, other[each.position]) for each in self._columns)

    async def _find(self, keys: list[Values], found: list[_Change]) -> None:
        """Collect the rows that differ, with their new values."""
        found.clear()
        context = await self._context()
        for row in filter(None, await context.store.get_many(self._table, keys)):
            if (new := await self._computed(row, context)) and not self._is_same(context, row, new):
                found.append((tuple(row[at] for at in self._table.clustering_key), new))
            await self._checkpoint()

    async def _write(self, wanted: list[_Change]) -> None:
        context, target, table = await self._context(), self._target(), self._table
        check_identity(context.catalog, table, "update")
        stored = await context.store.get_many(table, [key for key, _ in wanted])
        pairs = [(row, new) for row, (_, new) in zip(stored, wanted, strict=True) if row]
        locks = await context.store.lock(table, [row for row, _ in pairs], "update", "skip")
        rows = []
        for (row, _), (_, new) in zip(locks, pairs, strict=True):
            # A function that only claims to be immutable gives each transaction another value.
            again = row and await self._computed(row, context)
            if row and again and self._is_same(context, again, new):
                rows.append(row)
        if rows:
            changes = target.begin({"UPDATE": self._positions}, context)
            await target.act(rows, rows, self._positions, context, changes)
            if changes is not None:
                await changes.end(context)
