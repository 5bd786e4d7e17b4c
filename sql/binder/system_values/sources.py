"""The calls that read system columns, and what the uses of their values add to them."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.binder import bound as b
from sql.binder.expressions.system_columns import of_scan
from sql.binder.system_values.marks import CtidSource, Mark
from sql.binder.system_values.refusals import refused
from sql.catalog.descriptors.policies import POLICY_ROW
from sql.catalog.keys import has_rowid, row_identity
from sql.functions.columns import given_ctids, shown_ctids, write_ranks
from sql.functions.columns import system_columns as calls
from sql.span import NO_SPAN
from sql.types.catalog import BOOL, BYTEA, OID, TID

if TYPE_CHECKING:
    from sql.binder.system_values.flow import ValueFlow
    from sql.catalog.descriptor import Table
    from sql.functions.registry import Function

_READING: Final = calls.forms_of(
    calls.CTID, calls.NEWEST_CTID, calls.XMIN, calls.NEWEST_XMIN, calls.XMAX, calls.COMMAND
) | {calls.OF_CATALOGS["xmin"]: calls.NEWEST_XMIN}


def of_row(function: Function, scan: b.Scan) -> b.CallExpr:
    """Return a call on the key of a scan's row. The user needs no privilege on that key."""
    return of_scan(function, scan, POLICY_ROW, "ctid", NO_SPAN)


def is_unrenewed(flow: ValueFlow, source: CtidSource) -> b.CallExpr | None:
    """Return the test that a source's row has not changed during a wait, if it is locked."""
    when = source.scan and flow.facts.locked.get(source.scan)
    return of_row(calls.IS_UNRENEWED[when], source.scan) if source.scan and when else None


def unless_renewed(flow: ValueFlow, source: CtidSource, rank: b.BoundExpr) -> b.BoundExpr:
    """Return a rank by which a row that has changed during a wait is the last one."""
    if (unchanged := is_unrenewed(flow, source)) is None:
        return rank
    test = b.BoolExpr("not", (unchanged,), BOOL)
    return b.CaseExpr(None, ((test, b.Const(write_ranks.LAST_RANK, BYTEA)),), rank, BYTEA)


def rank_in_row(flow: ValueFlow, source: CtidSource, function: Function) -> b.BoundExpr:
    """Return when the row of a source's scan was written."""
    assert source.scan is not None
    return unless_renewed(flow, source, of_row(function, source.scan))


def root_of(source: CtidSource) -> b.Const:
    """Return the argument that names a source's hierarchy."""
    return b.Const(source.root_id, OID)


def tables_of(flow: ValueFlow, source: CtidSource) -> tuple[Table, ...]:
    """Return the tables whose keys a source's ctids are made of."""
    table = flow.state.catalog.snapshot.table(source.table_id)
    assert table is not None
    if type(source.scan) is b.HierarchyScan and not calls.lends_ctids(table):
        return source.scan.hierarchy.members
    return (table,)


def read_column(flow: ValueFlow, call: b.CallExpr) -> b.BoundExpr | None:
    """Return a call that reads a system column, marked or refused; None for any other call."""
    function = _READING.get(call.function)
    if function is None:
        return None
    last = call.args[-1]
    scan = flow.facts.scans.get(last.id) if type(last) is b.ColumnVar else None
    if function in calls.CTIDS:
        return _ctid(flow, call, scan)
    if function in (calls.XMAX, calls.COMMAND):
        is_cmax = type(last) is b.ColumnVar and last.name == "cmax"
        return flow.wrapping(refused(call, "cmax" if is_cmax else function.name, "reading"), call)
    if function is calls.XMIN and scan is not None and (when := flow.facts.locked.get(scan)):
        call = _after_lock(flow, call, calls.LOCKED_XMIN[when], scan)
    found: b.BoundExpr = flow.marked(call, Mark("xmin"))
    return found


def _after_lock(flow: ValueFlow, call: b.CallExpr, function: Function, scan: b.Scan) -> b.CallExpr:
    """Read a column of the version that a scan's lock has returned.

    The store does not tell two FOR UPDATEs of one table apart, nor two writes. So a row that has
    changed fails there.
    """
    facts, snapshot = flow.facts, flow.state.catalog.snapshot
    call, when = replace(call, function=of_row(function, scan).function), facts.locked[scan]
    is_contested = any(
        facts.lockers[other] != facts.lockers[scan]
        and calls.root_id(snapshot, other.table) == calls.root_id(snapshot, scan.table)
        for other, its in facts.locked.items()
        if its == when
    )
    if not is_contested:
        return call
    args = call, of_row(calls.IS_UNRENEWED[when], scan)
    return b.CallExpr(shown_ctids.UNCONTESTED[call.type], args, call.type)


def _table_of(flow: ValueFlow, call: b.CallExpr, scan: b.Scan | None) -> Table | None:
    """Return the table that a ctid's query names."""
    if scan is not None:
        return scan.table
    last = call.args[-1]
    is_partition = type(last) is b.CallExpr and last.function is calls.MEMBER_KEY
    first = last.args[0] if type(last) is b.CallExpr and is_partition else call.args[0]
    return flow.state.catalog.snapshot.table(first.value) if type(first) is b.Const else None


def _ctid(flow: ValueFlow, call: b.CallExpr, scan: b.Scan | None) -> b.BoundExpr:
    known, table = flow.known, _table_of(flow, call, scan)
    if table is None:
        return refused(call, "ctid", "this use of")
    source = CtidSource(table.id, calls.root_id(flow.state.catalog.snapshot, table), scan)
    value = address = call
    if scan is not None:
        last = call.args[-1]
        assert type(last) is b.ColumnVar
        address = of_scan(calls.ADDRESS, scan, last.qualifier, "ctid", call.span)
        if when := flow.facts.locked.get(scan):
            value = _after_lock(flow, call, calls.LOCKED_CTID[when], scan)
    # A barrier may hide rows after this step, so nothing may be noted that tells of one of them.
    is_hidden = id(scan) in flow.facts.hidden
    if source in known.sought and not is_hidden:
        copy = b.CallExpr(calls.in_form_of(call.function, calls.MAY_BE_COPY), call.args, BOOL)
        value = b.CallExpr(given_ctids.SOUGHT, (root_of(source), value, copy), TID)
    if flow.state.needs.view_privileges and (source in known.shown or source in known.probed):
        value, address = (_guarded(flow, each, table, source) for each in (value, address))
    flow.note_address(bare := value, address)
    if scan is not None and source in known.ranked and not is_hidden:
        args = root_of(source), value, rank_in_row(flow, source, write_ranks.RANK_IF_KNOWN)
        value = b.CallExpr(write_ranks.REMEMBERED, args, TID)
    if source in known.shown:
        value = b.CallExpr(shown_ctids.SHOWN, (value,), TID)
    flow.marked(value, Mark("ctid", frozenset((source,)), frozenset((source,))))
    return flow.wrapping(value, bare)


def _sought_roots(flow: ValueFlow, value: b.BoundExpr, other: Mark | None) -> list[b.Const]:
    """Return the hierarchies whose ctids a tid from outside the statement is compared with."""
    if other is None or other.is_packed or flow.mark(value) is not None:
        return []
    element = (value.type.base.element or value.type).base
    if element is not TID and element.category != "S":
        return []
    flow.found.probed |= other.sources
    flow.found.sought |= other.sources
    return [b.Const(each, OID) for each in sorted({each.root_id for each in other.sources})]


def given(flow: ValueFlow, value: b.BoundExpr, other: Mark | None) -> b.BoundExpr:
    """Return a value that is compared with, or stands beside, one with the mark ``other``."""
    for root in _sought_roots(flow, value, other):
        value = b.CallExpr(
            given_ctids.giving(value.type), (root, value), value.type, typmod=value.typmod
        )
    return value


def given_rows(
    flow: ValueFlow, rows: b.LogicalPlan, column: b.BoundExpr, other: Mark | None
) -> b.LogicalPlan:
    """Do the same for a column of a query."""
    for root in _sought_roots(flow, column, other):
        rows = b.FilterPlan(rows, b.CallExpr(given_ctids.IS_GIVEN, (root, column), BOOL))
    return rows


def _guarded(flow: ValueFlow, call: b.CallExpr, table: Table, source: CtidSource) -> b.CallExpr:
    """Keep a view's ``ctid`` from a user who may not read the key that it spells."""
    names = {
        member.columns[position].name
        for member in tables_of(flow, source)
        if not has_rowid(member)
        for position in row_identity(member)
    }
    # A child's key may have columns that the parent lacks. The whole parent stands for those.
    columns = [each for each in table.visible_columns if each.name in names]
    key = []
    for column in columns if len(columns) == len(names) else table.visible_columns:
        places = {(table.id, column.position)}
        if source.scan is not None:
            places |= flow.facts.places_of(source.scan.columns[column.position].id)
        key.append(frozenset(places))
    return b.CallExpr(shown_ctids.key_guard(table.name, tuple(key)), (call,), TID) if key else call
