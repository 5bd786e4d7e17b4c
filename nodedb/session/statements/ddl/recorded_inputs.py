"""Records the outside inputs of the tables that a DDL statement has changed (ADR 0164)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.kv.locks.modes import SHARE
from nodedb.session.execution.differing_inputs import holds_at_least
from nodedb.session.statements.admin.node_reports import peer_reports
from sql.catalog.descriptor import Table
from sql.catalog.key_versions.input_records import InputRecords, awaits_writers, may_differ
from sql.catalog.key_versions.input_usage import computes_keys, computes_rows
from sql.catalog.key_versions.outside_inputs import input_name, installed_releases

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import AnyDescriptor, Index


async def record_inputs(
    session: SessionContext, changed: Iterable[tuple[AnyDescriptor | None, AnyDescriptor | None]]
) -> bool:
    """Complete the records of changed tables; tell whether any descriptor was replaced."""
    has_put = False
    for old, new in changed:
        if type(new) is not Table or not _computes(new):
            continue
        if isinstance(old, Table) and _definition(old) == _definition(new):
            continue
        snapshot = session.block.ensure_overlay().snapshot
        table = InputRecords(snapshot, new).completed()
        if any(each.state != "public" and not each.is_unbuilt for each in table.indexes):
            table = replace(table, indexes=tuple([await _built(session, i) for i in table.indexes]))
        elif may_differ(table):  # A rewrite, a copy or a restore has made keys as this node does.
            with_constraints = not _has_earlier_writers(session, old)
            table = InputRecords(snapshot, table).set_aside(with_constraints=with_constraints)
        if table is not new and table != new:
            session.block.ensure_overlay().put(table)
            has_put = True
    return has_put


def _has_earlier_writers(session: SessionContext, old: AnyDescriptor | None) -> bool:
    """Tell whether writers may still rely on a constraint that was to be set aside before."""
    if not isinstance(old, Table) or holds_at_least(session, old, SHARE):
        return False
    records = InputRecords(session.block.ensure_overlay().snapshot, old)
    return any(map(awaits_writers, records.trusted_wrongly()))


def _computes(table: Table) -> bool:
    for index in table.indexes:
        if computes_keys(table, index):
            return True
    return computes_rows(table)


def _definition(table: Table) -> tuple[object, ...]:
    stored = table.schema_id, table.storage_id, table.outside_inputs
    return stored, table.columns, table.checks, table.indexes


async def _built(session: SessionContext, index: Index) -> Index:
    """Mark an index as mixed if a node that differs will write to it during its online build."""
    record, node = index.outside_inputs, session.node
    if index.state == "public" or not (record and record.versions):
        return index
    for report in await peer_reports(node, "health", session.interrupts, ()):
        own = (installed_releases().get(input_name(label), "") for label, _ in record.versions)
        if not all(each in report.key_rules for each in own):
            return replace(index, outside_inputs=replace(record, is_mixed=True))
    return index
