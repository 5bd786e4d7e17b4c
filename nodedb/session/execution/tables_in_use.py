"""Keeps a session's DDL and its other open work on the same table apart, which no lock does."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.session.plans.key_relations import written_tables
from sql.errors import ObjectInUse

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.catalog.descriptor import Table


def check_not_in_use(session: SessionContext, table: Table, command: str) -> None:
    """Refuse a command on a table that an open cursor or a calling statement uses (55006)."""
    is_used = session.nested is not None and table.id in session.nested.used_relations
    # ON COMMIT does its work before the transaction's cursors are closed.
    if not is_used and not table.on_commit:
        transaction = session.block.transaction
        is_used = any(
            table.id in portal.prepared.plan.lock_relations
            for portal in session.portals.with_private(0 if transaction is None else transaction.id)
            if portal.pace is not None and portal.prepared.plan and not portal.was_committed
        )
    if is_used:
        raise _in_use(table, command)


@contextmanager
def reading_newest(session: SessionContext) -> Iterator[None]:
    """Let DDL and ANALYZE see all rows, whatever the snapshot. COMMIT does not validate that.

    Source: PostgreSQL docs, "Caveats" of Concurrency Control.
    """
    before, session.reads_newest = session.reads_newest, True
    try:
        yield
    finally:
        session.reads_newest = before


@contextmanager
def working_on(session: SessionContext, table: Table) -> Iterator[None]:
    """Keep programs from changing a table while DDL computes expressions over its rows."""
    before = session.tables_in_work
    session.tables_in_work = (*before, table)
    try:
        yield
    finally:
        session.tables_in_work = before


def check_not_in_work(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse a program's write that such DDL would lose, or leave unchecked (55006)."""
    written = {each.id for each in written_tables(plan.bound, session.catalog().snapshot, {*"awd"})}
    written |= set(plan.lock_relations) - set(plan.bound.relations)  # By foreign keys' actions.
    for table in session.tables_in_work:
        if table.id in written:
            raise _in_use(table, "write to")


def _in_use(table: Table, command: str) -> ObjectInUse:
    return ObjectInUse(
        f'cannot {command} "{table.name}" because it is being used by active queries'
        " in this session"
    )
