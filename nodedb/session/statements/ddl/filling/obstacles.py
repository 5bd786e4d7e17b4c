"""Decides whether a rewrite can be online, and if not, why (PROTOCOL rule 137).

``statement_obstacle`` needs only the statement and its session. ``plan_obstacle`` looks at what a
rehearsal has planned. The remaining obstacles arise during the copy.
"""

from __future__ import annotations

from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.locks.table import ROW_SHARE, SHARE
from nodedb.kv.metadata.claims import object_resource
from nodedb.session.statements.ddl.owners_work import is_owner_asked_for
from sql.ast import ddl
from sql.catalog import descriptor
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.routines import Routine
from sql.catalog.key_versions.key_changes import with_trusted_indexes
from sql.catalog.temporary import is_temporary_of
from sql.ddl.alter_table.row_changes import tables_indexed_by
from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION
from sql.ddl.expressions.type_use import columns_holding, type_defined_by
from sql.planner.walk import called_functions

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.filling.rehearsal import NotedRowWork
    from sql.functions.registry import Function


class Obstacle(NamedTuple):
    """Why a rewrite blocks, and how to avoid that: the detail and the hint of a message."""

    reason: str
    remedy: str


_REHEARSED: Final = (
    ddl.AddColumn,
    ddl.AddConstraint,
    ddl.AlterColumnAddIdentity,
    ddl.AlterColumnDefault,
    ddl.AlterColumnNotNull,
    ddl.AlterColumnSetExpression,
    ddl.AlterColumnType,
    ddl.DropColumn,
    ddl.DropConstraint,
)
_OPTIONS: Final = frozenset((DISTRIBUTION, DISTRIBUTE_BY))
_GENERATORS: Final = frozenset(
    (
        *("nextval", "clock_timestamp", "random", "random_normal"),
        *("gen_random_uuid", "uuidv4", "uuidv7"),
    )
)
"""Volatile built-in functions that may run once more for a row that changes."""
_IN_STEPS: Final = "Add a plain column instead, and fill it by UPDATEs of a few rows each."

INDIRECT: Final = Obstacle(
    "The statement changes the table's keys as a side effect.",
    "First add or drop those keys with an ALTER TABLE of their own.",
)
REFRESH: Final = Obstacle(
    "REFRESH MATERIALIZED VIEW locks its view.",
    "Use REFRESH MATERIALIZED VIEW CONCURRENTLY, which needs a unique index.",
)
EVENT_TRIGGER: Final = Obstacle(
    "An event trigger watches the statement.", "Disable the event trigger for this statement."
)
OUTDATED: Final = Obstacle(
    "Another session has changed the table or a definition that the statement uses.",
    "Run the statement when no other session changes definitions.",
)
DEADLOCK: Final = Obstacle(
    "Another transaction has used the table, and now waits for this one.",
    "Run the statement first in its transaction, when no other one locks or analyzes the table.",
)
FUNCTION_WRITES: Final = Obstacle("A function that the statement calls has written.", _IN_STEPS)
FAST_WRITERS: Final = Obstacle(
    "Clients write the table faster than the copy follows.",
    "Run the statement when the table is written less.",
)


def only_distributes(action: ddl.AlterTableAction) -> bool:
    """Tell whether a subcommand does nothing but choose a distribution."""
    if isinstance(action, ddl.SetOptions):
        return all(option.name in _OPTIONS for option in action.options)
    return isinstance(action, ddl.ResetOptions) and _OPTIONS.issuperset(action.names)


def is_rehearsed(action: ddl.AlterTableAction) -> bool:
    """Tell whether a subcommand can be planned without its locks, and undone."""
    return isinstance(action, _REHEARSED) or only_distributes(action)


def statement_obstacle(
    session: SessionContext, statement: ddl.AlterTable, tables: Sequence[Table], *, is_last: bool
) -> Obstacle | None:
    """Judge ALTER TABLE for a table and those below it. If it ``is_last``, COMMIT follows."""
    if not all(map(is_rehearsed, statement.actions)):
        return Obstacle(
            "A subcommand does not concern columns, constraints or the distribution.",
            "Move that subcommand to a later statement.",
        )
    if is_owner_asked_for(session, tables[0]):
        return Obstacle("nodedb.run_as_owner is on.", "Turn it off for this statement.")
    transaction = session.block.ensure_transaction(session.query_start)
    # A later read at a snapshot from before the copy would see only a part of it.
    if not is_last and transaction.is_snapshot:
        return Obstacle(
            "The transaction keeps one snapshot for all its statements.", "Use READ COMMITTED."
        )
    if not is_last and any(p.is_cursor and not p.was_committed for p in session.portals.values()):
        return Obstacle("The transaction has an open cursor.", "Close the cursor first.")
    return session_obstacle(session, tables)


def session_obstacle(session: SessionContext, tables: Iterable[Table]) -> Obstacle | None:
    """Tell why a session cannot write some tables' rows outside its transaction."""
    if session.nested is not None:
        return Obstacle(
            "The statement is part of a function, a procedure or a DO block.",
            "Send it as a statement of its own.",
        )
    if session.block.charges is not None:  # It counts a statement's writes together.
        return Obstacle("The database has a size ceiling.", "Have the ceiling lifted meanwhile.")
    return use_obstacle(session, tables)


def use_obstacle(session: SessionContext, tables: Iterable[Table]) -> Obstacle | None:
    """Find a table that the transaction has changed. A copy reads only what is committed."""
    for table in tables:
        if _has_changed(session, table.id):
            return Obstacle(
                f'The transaction has already written, locked or changed "{table.name}".',
                "Commit that first, or make this the transaction's first change of the table.",
            )
    return None


def _has_changed(session: SessionContext, table_id: int) -> bool:
    """Tell by its locks whether the transaction may have changed a table, or locked its rows."""
    transaction, overlay = session.block.transaction, session.block.overlay
    assert transaction is not None
    modes_of = partial(session.node.transactions.locks.modes_of, transaction)
    if modes_of(table_id) | modes_of(object_resource(table_id)) >= ROW_SHARE:
        return True
    return overlay is not None and overlay.get(table_id) is not overlay.base.get(table_id)


def held_obstacle(session: SessionContext) -> Obstacle | None:
    """Find a relation that an earlier statement has locked against its clients.

    They would wait for the copy, and deadlock with its last lock if they have used the table.
    """
    transaction, catalog = session.block.transaction, session.node.metadata.catalog
    assert transaction is not None
    for each in chain(catalog.all(Table), catalog.all(View), catalog.all(descriptor.Sequence)):
        modes = session.node.transactions.locks.modes_of(transaction, each.id)
        if modes >= SHARE and not is_temporary_of(catalog.get(each.id), session.process_id):
            return Obstacle(
                f'The transaction has locked "{each.name}", whose clients wait for it anyway.',
                "Commit before this statement, or run it before those that lock other relations.",
            )
    return None


def plan_obstacle(work: NotedRowWork) -> Obstacle | None:
    """Judge the work that a statement has planned on rows."""
    return next(_plan_obstacles(work), None)


def _plan_obstacles(work: NotedRowWork) -> Iterator[Obstacle]:
    if work.has_foreign_key:
        yield Obstacle(
            "A foreign key has to be validated, because it is new or its values are converted.",
            "Drop or leave out the key, add it afterwards as NOT VALID, and then validate it.",
        )
    if work.has_other_work():
        yield Obstacle(
            "The statement also has to check rows that it does not rewrite.",
            "Add constraints in a later statement.",
        )
    has_changed_sequence = bool(work.sequences(are_new=False))
    for rows in work.rewrites():
        for function in (f for e in rows.expressions() for f in called_functions(e)):
            if not _is_repeatable(work, function):
                yield Obstacle(
                    f"Function {function.name} is not IMMUTABLE, so it may neither run early nor"
                    " twice for a row.",
                    f"Declare it IMMUTABLE if it is. {_IN_STEPS}",
                )
            # It might draw from a copy of the sequence, beside the writers.
            if function.name == "nextval" and has_changed_sequence:
                yield Obstacle(
                    "The statement calls nextval, and its transaction changes a sequence.",
                    "Change the sequence in another transaction.",
                )
        table = work.planned(rows)
        if any(each.kind == "d" for each in work.computed_types(rows)):
            yield Obstacle(
                "A computed column has a domain as its type, whose checks may call any function.",
                "Use the domain's base type and a CHECK constraint.",
            )
        yield from _key_obstacles(work, table)


def _is_repeatable(work: NotedRowWork, function: Function) -> bool:
    """Tell whether a function may run at any time, and more than once for a row.

    That of an extension's module can have an effect only through its context, and has none if it
    is declared PARALLEL SAFE.
    """
    if function.volatility == "immutable":
        return True
    if function.call is not None:
        return False
    if function.volatility == "stable":
        return True
    routine = work.env.overlay.get(function.oid)
    if isinstance(routine, Routine) and routine.library:
        return routine.parallel == "s" or not function.needs_context
    return function.name in _GENERATORS


def _key_obstacles(work: NotedRowWork, table: Table) -> Iterator[Obstacle]:
    """Require that equal keys are all that indexes forbid, and that no second rewrite follows."""
    for index in table.indexes:
        if index.deferrable or index.operators:
            yield Obstacle(
                f'Constraint "{index.name}" is a deferrable key or an exclusion constraint.',
                "Drop the constraint first, and add it again afterwards.",
            )
        if index.state != "public":
            yield Obstacle(f'Index "{index.name}" is not valid.', "Drop the index or REINDEX it.")
    if with_trusted_indexes(table) is not table:
        yield Obstacle(f'An index of "{table.name}" is outdated.', "Wait until it is rebuilt.")
    if columns_holding(work.env, type_defined_by(table)) or any(tables_indexed_by(work.env, table)):
        yield Obstacle(
            f'The row type of "{table.name}" is stored in a column or an index.',
            "Drop that column or index first.",
        )
