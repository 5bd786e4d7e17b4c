"""Preparing statements: finding them by name, and planning them, or finding their plans still good.

A plan is good for as long as the key stays that ``plan_key`` gives: catalog, role, search path and
whatever else changes what a text means. A new plan keeps the parameters' types that Parse or
PREPARE found: after a column has become ``float8``, the client still sends the bytes of a
``bigint``.

Others run while a long statement is planned (``nodedb.runtime.preemption``), and no lock keeps them
from changing its tables. So those are looked at again afterwards: a plan is returned in an
iteration in which it fits them, and can be locked.
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.columns.parts.asking import PartCalls
from nodedb.derived.columns.pool import ColumnWorkers
from nodedb.derived.columns.session_engine import SessionEngine
from nodedb.derived.index_build import index_visibility
from nodedb.session.context.api import ResultColumn
from nodedb.session.context.prepared import (
    LiteralSettings,
    PlannedCall,
    Portal,
    PreparedNames,
    PreparedStatement,
    TableMaking,
    declared_types,
)
from nodedb.session.context.statement_tracking import note_planning
from nodedb.session.execution.older_storages import (
    admit,
    older_storages,
    open_for_inserts,
    storages_of,
    with_storages,
)
from nodedb.session.execution.result_shape import changed_result_type, has_same_shape, shape_of
from nodedb.session.execution.tables_in_use import reading_newest
from nodedb.session.plans.plan_cache import TEXT_BYTES_MAX, PlanKey, PreparedPlan, as_dml, is_dml
from sql.ast import utility as u
from sql.ast.ddl import CreateTableAs
from sql.ast.query import Parameter
from sql.ast.walk import walk
from sql.binder.literals.enum_literals import read_enum_literals
from sql.binder.procedure import bind_call
from sql.errors import FeatureNotSupported, InvalidSqlStatementName, SqlError
from sql.executor.columnar import ENGINE
from sql.functions.long_calls import self_contained
from sql.parser import parse_statements
from sql.planner import plan_statement
from sql.types.catalog import VOID
from sql.types.io import FormatContext

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext
    from sql.parser.rules import Rules
    from sql.planner import PhysicalPlan
    from sql.types.base import SqlType

PAUSED_ATTEMPTS_MAX: Final = 3
"""After its tables were changed so often under it, a statement is planned while others wait."""
_ANALYSIS_ERRORS: Final = ("0A", "22", "42")
"""The classes of errors that other types of parameters may avoid."""
_NULL_COMPARISON: Final = re.compile(
    r"=[\s(]*+(?:null|--|/\*)|null[\s)]*+(?:=|--|/\*)", re.IGNORECASE
)


def plan_key(session: SessionContext) -> tuple[object, ...] | None:
    """Return what a plan depends on beside its text, the catalog's version first.

    None where no version says what the session sees: it has uncommitted DDL, or an old snapshot.
    """
    return _if_committed(_cache_key(session))


def _if_committed(key: PlanKey | None) -> PlanKey | None:
    return None if key is None or key[0] is None else key


def _cache_key(session: SessionContext) -> PlanKey | None:
    """Return ``plan_key``, or for uncommitted DDL the same with None for the version."""
    catalog = session.catalog()
    if _readable_catalog(session) is not catalog:
        return None
    settings, overlay = session.settings, session.block.overlay
    return (
        None if overlay is not None and overlay.is_changed else catalog.snapshot.schema_version,
        session.database_id,
        session.user_id,
        settings.search_path_version if catalog.temp_schema_id else 0,
        settings.meaning,
        session.process_id if catalog.temp_schema_id else 0,
    )


def defining_query(session: SessionContext, query: u.Statement) -> Portal:
    """Plan the query of CREATE TABLE AS or a materialized view, with parameters and variables."""
    portal = Portal("", PreparedStatement("", "", query, ()), (), ())
    making = session.attached.find(TableMaking) or TableMaking()
    outer = making.portal
    is_carried = outer is not None and getattr(outer.prepared.statement, "query", None) is query
    if making.explained is not None and making.explained.query is query:
        outer, is_carried = making.explained.portal, True
    if outer is not None and is_carried:
        portal = Portal("", outer.prepared.carrying(query), outer.parameters, ())
    plan(session, portal.prepared)
    return portal


def _readable_catalog(session: SessionContext) -> SessionCatalog:
    """Return the catalog to plan with: for an old snapshot, with its indexes and storages."""
    catalog, transaction = session.catalog(), session.block.transaction
    is_old = transaction is not None and transaction.is_snapshot and transaction.snapshot
    if not (is_old or session.block.shared_snapshot):
        return catalog
    readable = index_visibility.readable_catalog(catalog.all_databases, session.block.first_catalog)
    if storages := older_storages(session):
        readable = with_storages(readable, storages)
    return catalog if readable is catalog.all_databases else catalog.over(readable)


def plan(session: SessionContext, prepared: PreparedStatement) -> PreparedPlan:
    """Plan a statement, or find its plan still good."""
    if (path := prepared.search_path) is not None and path != session.settings.search_path:
        with session.settings.searching(path):
            return plan(session, prepared)
    # A plan with another role's rights must not look current once the session is itself again.
    epoch = -1 if session.restriction else session.settings.search_path_version
    key = plan_key(session)
    known = prepared.plan
    if known is not None and key is not None and key == prepared.plan_key:
        prepared.plan_epoch = epoch
        return known
    literals = prepared.literal_settings, prepared.enum_literals
    if key is None and older_storages(session):
        with reading_newest(session):  # A write cannot even be planned with some former storages.
            trial, _, _ = _plan_anew(session, prepared)
        open_for_inserts(session, trial)
        admit(session, trial)
    made, key, snapshot = _plan_anew(session, prepared)
    if prepared.name and literals != (prepared.literal_settings, prepared.enum_literals):
        _note_reading(session, prepared)
    if key is None:
        admit(session, made)
    columns = session.result_columns(made)
    if prepared.columns is not None and columns is not None and known is not None:
        if not has_same_shape(prepared.columns, columns):
            raise changed_result_type()
    else:
        prepared.columns = columns
    if known is None or made.bound.parameters != prepared.parameter_types:
        prepared.take_types(made.bound.parameters)
    prepared.plan = made
    prepared.plan_key = key
    prepared.plan_snapshot = None if key is None else snapshot
    prepared.plan_epoch = epoch
    return made


def discard_plans(session: SessionContext) -> None:
    """Have named statements read their literals again. Nothing else of a plan can be stale."""
    for prepared in session.prepared.values():
        if prepared.literal_settings or prepared.enum_literals:
            prepared.literal_settings = prepared.enum_literals = prepared.plan_key = None
            session.settings.outdate_plans()  # Fast paths look only at that.
            _note_reading(session, prepared)


def _note_reading(session: SessionContext, prepared: PreparedStatement) -> None:
    """Have the session's other process told how a statement's literals are read now."""
    if isinstance(session.prepared, PreparedNames):
        session.prepared.changed.setdefault(prepared.name, False)


def plan_sent(session: SessionContext, prepared: PreparedStatement) -> PreparedPlan:
    """Plan a text that the client has just sent; pg_stat_statements may count that."""
    if not session.settings.tracks_planning:
        return plan(session, prepared)
    started = session.node.clock.monotonic()
    made = plan(session, prepared)
    note_planning(session, prepared.text, started)
    return made


def _plan_anew(
    session: SessionContext, prepared: PreparedStatement
) -> tuple[PreparedPlan, PlanKey | None, CatalogSnapshot]:
    """Return a plan that fits its tables as they are, and the key and catalog it was made for."""
    attempts_left = 0 if prepared.is_shared else PAUSED_ATTEMPTS_MAX
    rules = session.settings.rules
    if prepared.rules is None:
        prepared.rules = rules
    analysis = _read_null_tests(session, prepared, prepared.rules) if prepared.name else None
    # Under other rules the text means something else, so the cache must not know the plan by it.
    # Nor by the text of a PREPARE, which may have other statements.
    text = prepared.cached_as if prepared.rules == rules and not prepared.from_sql else ""
    while True:
        snapshot, key = session.catalog().all_databases, _cache_key(session)
        catalog, statement = _readable_catalog(session), with_present_labels(session, prepared)
        if prepared.bound_names is not None:
            catalog, text = prepared.bound_names.kept_in(catalog, session.node.metadata.catalog), ""
        make = partial(
            session.node.plans.plan,
            as_dml(statement),
            text if statement is prepared.statement else "",
            catalog=catalog,
            plan_key=key,
            fixed_parameters=prepared.fixed_parameters,
            rules=rules,
            avoided=session.settings.avoided_methods,
            names=prepared.names,
            may_pause=attempts_left > 0,
        )
        made = _with_settled_types(prepared, catalog, make)
        if prepared.name and not prepared.enum_literals and (places := made.enum_places(catalog)):
            prepared.enum_literals = read_enum_literals(
                statement, places, made.bound.relations, catalog, catalog.explicit_path
            )
        if prepared.name or prepared.reads_times_once or prepared.literal_settings:
            made = _with_own_times(session, prepared, made, may_pause=attempts_left > 0)
        if not attempts_left or made.is_good_in(session.catalog().all_databases, snapshot):
            prepared.literal_settings = analysis or prepared.literal_settings
            return made, _if_committed(key), snapshot
        attempts_left -= 1


def _read_null_tests(
    session: SessionContext, prepared: PreparedStatement, rules: Rules
) -> LiteralSettings | None:
    """Apply the present transform_null_equals if PostgreSQL would analyze the statement now.

    For a statement that may compare with NULL, returns the settings of its latest analysis.
    """
    text = prepared.text[prepared.start : prepared.start + prepared.length]
    if not _NULL_COMPARISON.search(text):
        return None
    analysis, is_on = _analysis_settings(session, prepared), session.settings.rules.null_equals
    if analysis is not prepared.literal_settings and rules.null_equals != is_on:
        prepared.rules = rules = rules._replace(null_equals=is_on)
        if prepared.from_sql:
            prepared.statement = named_in(" " * prepared.start + text, prepared.name, rules)
        else:
            prepared.statement = session.node.plans.parse_one(text, rules)
        _note_reading(session, prepared)
    return analysis


def _analysis_settings(session: SessionContext, prepared: PreparedStatement) -> LiteralSettings:
    """Return the statement's own, or new ones in the cases in which PostgreSQL analyzes again."""
    own, present, path = (
        prepared.literal_settings,
        session.settings.format,
        session.settings.search_path,
    )
    if (
        own is not None
        and (own.search_path == path or session.catalog().searches_as(own.search_path))
        and not _is_outdated(session, prepared)
    ):
        return own
    now = session.block.started_at or session.query_start
    return LiteralSettings(present.date_style, present.interval_style, present.time_zone, now, path)


def with_present_labels(session: SessionContext, prepared: PreparedStatement) -> u.Statement:
    """Return a statement's tree, with the names that its enum values have now."""
    assert prepared.statement is not None
    literals = prepared.enum_literals
    if literals is not None and literals.hold_in(
        session.catalog(), session.catalog().explicit_path
    ):
        return literals.written_into(prepared.statement, session.catalog())
    prepared.enum_literals = None
    return prepared.statement


def _with_settled_types(
    prepared: PreparedStatement,
    catalog: SessionCatalog,
    make: Callable[[tuple[SqlType | None, ...]], PreparedPlan],
) -> PreparedPlan:
    """Plan for the parameters' settled types. Mostly the plan that a new Parse shares has them."""
    settled = prepared.settled_oids
    try:
        made = make(prepared.declared_types)
    except SqlError as error:
        if not (settled and error.sqlstate.startswith(_ANALYSIS_ERRORS)):
            raise
    else:
        if not settled or settled == tuple([each.oid for each in made.bound.parameters]):
            return made
    prepared.has_older_types = True
    return make(declared_types(catalog, settled))


def _with_own_times(
    session: SessionContext, prepared: PreparedStatement, shared: PreparedPlan, *, may_pause: bool
) -> PreparedPlan:
    """Return a plan whose literals of dates and times no later SET changes, if it has any."""
    catalog, settings = _readable_catalog(session), session.settings
    if not shared.has_unread_times(catalog):
        return shared
    own, present = _analysis_settings(session, prepared), settings.format
    context = FormatContext(*own[:3], now=own.now, reg_resolver=present.reg_resolver)
    context.abbreviations, context.array_nulls = present.abbreviations, present.array_nulls
    context.reads_weakly = present.reads_weakly
    make = partial(shared.with_times_read, catalog, context, settings.avoided_methods)
    made = self_contained(make) if may_pause else make()
    prepared.literal_settings = own
    return made


def _is_outdated(session: SessionContext, prepared: PreparedStatement) -> bool:
    """Tell whether a statement's relations or routines have changed since it was planned."""
    known, planned_in = prepared.plan, prepared.plan_snapshot
    if known is None or planned_in is None:
        return False
    return not known.is_good_in(session.catalog().all_databases, planned_in)


def suited_plan(
    session: SessionContext, prepared: PreparedPlan, context: ExecutionContext
) -> PhysicalPlan:
    """Return the plan that suits an execution's values, and the place where it runs."""
    suited = prepared.plan
    if suited.guesses:
        mode = session.settings.get("plan_cache_mode")
        suited = prepared.suited(context, _readable_catalog(session), mode)
    if suited.columnar is None or session.reads_newest:
        return suited
    if (workers := session.node.attached.find(ColumnWorkers)) is None:
        return suited
    if any(each and each.rows for _, each in storages_of(session, prepared)):
        return suited  # A copy of the former storage has the former types.
    if not session.node.transactions.coordination.snapshots.may_use_copies(
        is_stale_read=session.is_stale_read
    ):
        return suited
    if context.store.scope.is_at_follower:
        prepared.suits_replica = False  # Its next executions go to the process with the copy.
        return suited
    context.cache[ENGINE] = SessionEngine(
        workers,
        session.node.attached.find(PartCalls),
        interrupts=session.interrupts,
        account=session.time_slice.job.account,
        now=session.node.clock.monotonic,
        database_id=session.database_id,
        file_bytes_max=session.settings.temporary_bytes_max,
    )
    return suited.columnar


def find(session: SessionContext, name: str) -> PreparedStatement:
    """Find a prepared statement. Raises InvalidSqlStatementName (26000)."""
    found = session.prepared.get(name)
    if found is None:
        raise missing_statement(name)
    if found.is_unplanned:
        try:
            plan_restored(session, found)
        except SqlError:
            session.block.check_usable()  # In a failed block, 25P02 goes before this error.
            raise
    return found


def missing_statement(name: str) -> InvalidSqlStatementName:
    """Return the error for a name that no prepared statement has."""
    if not name:
        return InvalidSqlStatementName("unnamed prepared statement does not exist")
    error = InvalidSqlStatementName(f'prepared statement "{name}" does not exist')
    error.routine = "FetchPreparedStatement"  # postgres.js prepares again by that.
    return error


def plan_restored(session: SessionContext, prepared: PreparedStatement) -> None:
    """Plan a statement that came from another node; raises what planning it raises."""
    statement = prepared.statement
    if carries_parameters(statement):
        settled = declared_types(session.catalog(), prepared.settled_oids)
        prepared.parameter_types = tuple(filter(None, settled)) or plan_carried(session, prepared)
    else:
        plan(session, prepared)
        if prepared.shape and prepared.shape != shape_of(prepared.columns or ()):
            prepared.plan = prepared.columns = None
            raise changed_result_type()
    prepared.settle_types()
    prepared.is_unplanned = False


def carries_parameters(statement: u.Statement | None) -> bool:
    """Tell whether a statement without a plan of its own has a query that may take parameters."""
    if isinstance(statement, CreateTableAs):
        return any(isinstance(node, Parameter) for node in walk(statement.query))
    return isinstance(statement, (u.CallProcedure, u.DeclareCursor, u.Explain))


def plan_carried(session: SessionContext, prepared: PreparedStatement) -> tuple[SqlType, ...]:
    """Plan the query that a statement may carry; returns the types of its parameters."""
    query = prepared.statement
    if isinstance(query, u.CallProcedure):
        return plan_call(session, prepared).arguments.bound.parameters
    if isinstance(query, u.Explain):
        if prepared.fixed_parameters and any(o.name == "generic_plan" for o in query.options):
            return prepared.parameter_types  # It may name more, and is planned when it runs.
        query = query.statement
    if isinstance(query, (u.DeclareCursor, CreateTableAs)):
        query = query.query
    if query is None or not is_dml(query):
        return ()
    carried = prepared.carrying(query)
    carried.declared_types = prepared.declared_types
    plan(session, carried)
    outer = prepared.statement
    if isinstance(outer, CreateTableAs) and outer.materialized_view and carries_parameters(outer):
        raise FeatureNotSupported("materialized views may not be defined using bound parameters")
    return carried.parameter_types


def plan_call(session: SessionContext, prepared: PreparedStatement) -> PlannedCall:
    """Plan CALL, or find its plan still good."""
    shared_key = plan_key(session)
    key = shared_key or session.catalog()
    if prepared.call is not None and prepared.call.key == key:
        return prepared.call
    types = prepared.parameter_types or prepared.declared_types
    # JDBC declares what it passes for output parameters as void.
    types = tuple(None if each is VOID else each for each in types)
    is_shared = shared_key and prepared.names is None and 0 < len(prepared.text) <= TEXT_BYTES_MAX
    cached_as = PlannedCall, prepared.text, types, prepared.fixed_parameters, (shared_key or ())[1:]
    kept = session.node.plans.kept.find(cached_as) if is_shared else None
    prepared.call = kept.statement if kept is not None and kept.statement.key == key else None
    if prepared.call is None:
        assert isinstance(prepared.statement, u.CallProcedure)
        catalog = session.catalog()
        bound = bind_call(
            prepared.statement.call,
            catalog,
            types,
            variables=None if prepared.names is None else prepared.names.variables,
            fixed_parameters=prepared.fixed_parameters,
        )
        arguments = PreparedPlan(bound.arguments, plan_statement(bound.arguments, catalog), catalog)
        columns = tuple(ResultColumn(*field) for field in bound.call.result_fields)
        prepared.call = PlannedCall(key, bound, arguments, columns or None)
        if is_shared:
            session.node.plans.keep(cached_as, prepared.text, catalog).statement = prepared.call
    return prepared.call


def named_in(text: str, name: str, rules: Rules) -> u.Statement | None:
    """Return what the last PREPARE of a name has: earlier releases send the whole message."""
    for parsed in reversed(parse_statements(text, rules)):
        if isinstance(parsed.statement, u.PrepareStatement) and parsed.statement.name == name:
            return parsed.statement.statement
    return None
