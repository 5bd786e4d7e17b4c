"""Finds the stored rows that a corrected function or order would no longer accept as they are."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.statements.ddl.renewal.findings import (
    ROWS_MAX,
    RenewalFinding,
    condition_for,
    full_name,
    row_names,
    run_by_owner,
)
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.inheritance.hierarchy import ancestor_ids, members
from sql.catalog.key_orders import superseded_collation
from sql.catalog.key_versions.key_changes import (
    KEY_VERSION,
    UNTRUSTED,
    change_since,
    has_outdated_placement,
    has_outdated_primary_key,
    with_trusted_primary_key,
    word_columns,
)
from sql.catalog.key_versions.key_inputs import column_types, columns_read, key_columns
from sql.ddl.keys.key_renewal import EARLIER_ORDER
from sql.errors import CheckViolation, SqlError
from sql.executor.joins.join import run_code
from sql.functions.containers.domains import check_value
from sql.functions.definitions.stored_text import check_text, shown, tree_text
from sql.functions.partition_bounds import Bounds
from sql.functions.text_search.earlier_words import has_earlier_word
from sql.planner.compiler.codegen import batch_function
from sql.planner.compiler.tables import bind_target
from sql.planner.partitions.routing import Routers
from sql.planner.plan import code
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from sql.binder.bound import BoundExpr, TargetTable
    from sql.catalog.descriptor import Check, Column, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

    RowTest = Callable[[Row], Awaitable[bool]]

REFUSALS: Final = ("22", "23", "P0")
"""The classes of errors by which an expression rejects a row."""
_NOT_VALID: Final = "Correct the rows. Dumps also load if the check is NOT VALID."


def needs_survey(snapshot: CatalogSnapshot, table: Table) -> bool:
    """Tell whether a change of keys may concern a table's rows."""
    if table.partitioning is not None:
        keys = table.partitioning.keys
        return has_outdated_placement(table) or any(superseded_collation(table, k) for k in keys)
    if table.key_version == UNTRUSTED or (table.outside_inputs is None and word_columns(table)):
        return True
    if table.key_version == KEY_VERSION or table.foreign is not None:
        return False
    has_domains = any(_domain_checks(snapshot, table, each) for each in table.visible_columns)
    return bool(
        has_domains
        or _checks(table)
        or outdated_generated(table)
        or has_outdated_primary_key(table)
    )


def _checks(table: Table) -> list[Check]:
    valid = (each for each in table.checks if each.validated)
    return [each for each in valid if change_since(table.key_version, table, (), each.expression)]


def is_stored(context: ExecutionContext, column: Column, row: Row, value: Datum) -> bool:
    """Tell whether a row has just this value, and not only an equal one."""
    stored, write = row[column.position], text_output(column.type, context.format)
    if stored is None or value is None:
        return stored is value
    return write(stored) == write(value)


def outdated_generated(table: Table) -> list[Column]:
    """Return the stored generated columns that may get other values now."""
    stored = (each for each in table.visible_columns if each.generated and not each.is_virtual)
    return [each for each in stored if change_since(table.key_version, table, (), each.generated)]


def _domain_checks(
    snapshot: CatalogSnapshot, table: Table, column: Column
) -> list[tuple[Domain, Check]]:
    return [
        (domain, check)
        for each in (column_types(column) if column.type.descriptor_id else ())
        if each.kind == "d" and isinstance(domain := snapshot.get(each.descriptor_id), Domain)
        for check in domain.checks
        if check.validated and change_since(table.key_version, table, (), check.expression)
    ]


class RowSurvey:
    """Reads one table regardless of privileges and policies. The caller acts as its owner."""

    def __init__(
        self, context: ExecutionContext, table: Table, checkpoint: Callable[[], Awaitable[None]]
    ) -> None:
        self._context = context
        self._table = table
        self._checkpoint = checkpoint
        self._name = full_name(context, table)

    async def of_rows(self) -> list[RenewalFinding]:
        """Check a table that has rows."""
        parts = self._of_checks, self._of_domains, self._of_generated, self._of_words
        return [finding for part in parts async for finding in part()]

    async def of_partitions(self, present: Table) -> list[RenewalFinding]:
        """Check that rows lie where ``present``, the table in today's order, would put them."""
        catalog, table = self._context.catalog, self._table
        assert table.partitioning is not None
        find, routers = Bounds(catalog, present).find, Routers(catalog)
        names = [each.name for each in key_columns(table, table.partitioning.keys)]

        async def lies_in(child: Table, key_of: Callable[[Row], Row], row: Row) -> bool:
            return find(key_of(row)) == child.id

        named, conditions = [], []
        for child in filter(None, map(catalog.snapshot.table, table.child_ids)):
            for leaf in (each for each in members(catalog.snapshot, child) if not each.foreign):
                division = routers.division(leaf, table.id)
                assert division is not None
                if rows := await self._failing(leaf, partial(lies_in, child, division.key_of)):
                    read = [leaf.column_by_name[name] for name in names]
                    named.append(row_names(self._context, leaf, rows, read))
                    conditions.append(condition_for(self._context, rows, read) or "true")
        if not named:
            return []
        column = quote_identifier(names[0])
        condition = " OR ".join(conditions) if len(named) <= ROWS_MAX else "true"
        statement = f"UPDATE {self._name} SET {column} = {column} WHERE {condition}"
        if present is not table:
            statement = f"ALTER TABLE {self._name} RESET ({EARLIER_ORDER}); {statement}"
        statement = run_by_owner(self._context, table, statement)
        summary = f"rows of table {self._name} belong in another partition now: "
        advice = "Move them; add a partition first if none takes them."
        return [RenewalFinding(summary + "; ".join(named[:ROWS_MAX]), advice, statement)]

    async def _of_checks(self) -> AsyncIterator[RenewalFinding]:
        context, table = self._context, self._table
        for check in _checks(table):
            target = bind_target(replace(table, checks=(check,), indexes=()), context.catalog)
            bound = next(each.expression for each in target.checks if each.name == check.name)
            rows = await self._failing_on(target, bound, lambda _row, value: value is not False)
            if not rows:
                continue
            read, name = columns_read(table, [check.expression]), quote_identifier(check.name)
            advice, text = _NOT_VALID, self._not_valid(table, check)
            is_alone = not (check.inherited or check.no_inherit or table.inheritor_ids)
            if is_alone and (condition := condition_for(context, rows, read)):
                advice = "Correct the rows, or have the check accept their values as before."
                text = f"({condition} OR {shown(context, tree_text(check.expression))})"
            declaring = self._declaring(check)
            statement = (
                f"ALTER TABLE {full_name(context, declaring)}"
                f" DROP CONSTRAINT {name}, ADD CONSTRAINT {name} CHECK {text}"
            )
            summary = self._summary(f"break the check {name}", rows, read)
            yield RenewalFinding(summary, advice, run_by_owner(context, declaring, statement))

    def _declaring(self, check: Check) -> Table:
        """Return the table from which a check is inherited, or the table itself."""
        snapshot = self._context.catalog.snapshot
        above = filter(None, map(snapshot.table, ancestor_ids(snapshot, self._table)))
        return next(
            table
            for table in (self._table, *above)
            if any(each.name == check.name and not each.inherited for each in table.checks)
        )

    def _not_valid(self, owner: Table | Domain, check: Check) -> str:
        return shown(self._context, check_text(owner, replace(check, validated=False)))

    async def _of_domains(self) -> AsyncIterator[RenewalFinding]:
        context, table = self._context, self._table

        async def passes(column: Column, check: Check, row: Row) -> bool:
            try:
                check_value(context, column.type, row[column.position])
            except CheckViolation as error:
                return error.constraint != check.name
            return True

        for column in table.visible_columns:
            for domain, check in _domain_checks(context.catalog.snapshot, table, column):
                if rows := await self._failing(table, partial(passes, column, check)):
                    owner, name = full_name(context, domain), quote_identifier(check.name)
                    yield RenewalFinding(
                        self._summary(f"break the check {name} of {owner}", rows, [column]),
                        _NOT_VALID,
                        f"ALTER DOMAIN {owner} DROP CONSTRAINT {name}; ALTER DOMAIN {owner}"
                        f" ADD CONSTRAINT {name} CHECK {self._not_valid(domain, check)}",
                    )

    async def _of_generated(self) -> AsyncIterator[RenewalFinding]:
        context, table = self._context, self._table
        for column in outdated_generated(table):
            target = bind_target(replace(table, checks=(), indexes=()), context.catalog)
            bound = dict(target.generated)[column.position]
            if rows := await self._failing_on(target, bound, partial(is_stored, context, column)):
                name = quote_identifier(column.name)
                condition = condition_for(context, rows, [column]) or "true"
                statement = f"UPDATE ONLY {self._name} SET {name} = DEFAULT WHERE {condition}"
                yield RenewalFinding(
                    self._summary(f"would get another {name} now", rows, [column]),
                    "Compute the column again, and correct the rows that a constraint refuses.",
                    run_by_owner(context, table, statement),
                )

    async def _of_words(self) -> AsyncIterator[RenewalFinding]:
        """Name the columns whose right values only their trigger or their program knows."""

        async def passes(column: Column, row: Row) -> bool:
            value = row[column.position]
            return value is None or not has_earlier_word(value)

        advice, statement = "Update the rows so that your trigger or program fills it again.", ""
        if self._table.stored_query is not None:
            advice, statement = "Refresh the view.", f"REFRESH MATERIALIZED VIEW {self._name}"
        for column in word_columns(self._table):
            if rows := await self._failing(self._table, partial(passes, column)):
                name = quote_identifier(column.name)
                fault = f"have words in column {name} that an earlier release has split wrongly"
                yield RenewalFinding(self._summary(fault, rows, [column]), advice, statement)

    async def has_misplaced_rows(self) -> bool:
        """Tell whether a row is stored under another key than today's."""
        codec = self._context.store.codec_of(with_trusted_primary_key(self._table))
        scan = self._context.store.scan_keys([codec.rows.whole()])
        while items := await scan.next_batch():
            if any(codec.key_of(codec.decode_unfetched(row)) != key for key, row in items):
                return True
            await self._checkpoint()
        return False

    def _summary(self, fault: str, rows: list[Row], read: Sequence[Column]) -> str:
        named = row_names(self._context, self._table, rows, read)
        return f"rows of table {self._name} {fault}: {named}"

    async def _failing_on(
        self, target: TargetTable, bound: BoundExpr, accepts: Callable[[Row, Datum], bool]
    ) -> list[Row]:
        compute = code(batch_function([], [bound], [c.id for c in target.row_columns], None))

        async def passes(row: Row) -> bool:
            ((value,),) = await run_code(compute, [row], self._context)
            return accepts(row, value)

        return await self._failing(self._table, passes)

    async def _failing(self, table: Table, passes: RowTest) -> list[Row]:
        """Return the rows that fail a test, or some more than ``ROWS_MAX`` of them."""
        found: list[Row] = []
        cursor = self._context.store.scan(table)
        while len(found) <= ROWS_MAX and (rows := await cursor.next_batch()):
            for row in rows:
                try:
                    if await passes(row):
                        continue
                except SqlError as error:
                    if not error.sqlstate.startswith(REFUSALS):
                        raise
                found.append(row)
            await self._checkpoint()
        return found
