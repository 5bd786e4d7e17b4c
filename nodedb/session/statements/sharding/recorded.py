"""The statements that all processes have run in a database, ready to be bound again."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from nodedb.session.context.prepared import declared_type
from nodedb.session.context.reports import FormExample
from nodedb.session.context.statistics.statement_ledger import StatementExample
from nodedb.session.plans.footprints import Footprint, RoutineFootprints, own_footprint
from nodedb.session.plans.plan_cache import as_dml
from nodedb.session.statements.admin.node_reports import Pacer, quick_reports
from sql.access.session_catalog import SessionCatalog
from sql.ast.utility import CallProcedure, PrepareStatement
from sql.binder import bind_statement
from sql.binder.procedure import bind_call
from sql.errors import SqlError
from sql.functions.long_calls import self_contained
from sql.parser import parse_statements

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.statistics.statement_ledger import FormKey
    from sql.binder.bound import BoundStatement
    from sql.catalog.snapshot import CatalogSnapshot

_DEFAULT_PATH: Final = ("$user", "public")


class BoundForm(NamedTuple):
    """A statement with the tables that it uses itself, and with what its routines use."""

    bound: BoundStatement
    own: Footprint
    called: Footprint


async def report_examples(node: NodeContext, database_id: int) -> list[FormExample]:
    """Return one statement of each form that a process has run in a database."""
    node.statements.settle()
    ledger, pacer, found = node.statements.ledger, Pacer(node), []
    for key, record in list(ledger.forms.items()):
        example = record.example
        if example is None and record.text[:4].upper() == "CALL":  # Only plans leave an example.
            example = StatementExample(record.text, (), _DEFAULT_PATH)
        if key[1] == database_id and example is not None:
            calls = ledger.costs(key, 0, node.clock.wall_us()).calls
            found.append(FormExample(key, record.text, example, calls))
        await pacer.checkpoint()
    return found


async def recorded_forms(session: SessionContext) -> list[FormExample]:
    """Return the forms of all roles in the session's database, the most called first."""
    forms: dict[FormKey, FormExample] = {}
    database_id = session.database_id
    answers = await quick_reports(
        session, "forms' examples", lambda node: report_examples(node, database_id), (database_id,)
    )
    for report, _ in answers:
        for form in report or ():
            known = forms.get(form.key)
            forms[form.key] = replace(form, calls=form.calls + (known.calls if known else 0))
    return sorted((form for form in forms.values() if form.calls), key=lambda form: -form.calls)


def bound_again(
    session: SessionContext, form: FormExample, snapshot: CatalogSnapshot
) -> BoundForm | None:
    """Bind a form as its role, without running anything. None if it is no longer valid."""
    user_id, database_id, _ = form.key
    if snapshot.get(user_id) is None:
        return None
    catalog = SessionCatalog(
        snapshot,
        database_id=database_id,
        user_id=user_id,
        search_path=form.example.search_path,
        virtual_tables=session.catalog().virtual_tables,
        postgres=session.catalog().postgres,
    )
    try:
        return _bound(session, form, catalog)
    except SqlError:
        return None


def _bound(session: SessionContext, form: FormExample, catalog: SessionCatalog) -> BoundForm:
    parsed = self_contained(parse_statements, form.example.text, session.settings.rules)
    statement, procedure = parsed[0].statement, None
    types = tuple(map(declared_type, form.example.type_oids))
    if isinstance(statement, CallProcedure):
        procedure, bound, _ = self_contained(bind_call, statement.call, catalog, types)
    else:
        query = statement.statement if isinstance(statement, PrepareStatement) else statement
        bound = self_contained(bind_statement, as_dml(query), catalog, types)
    called = Footprint()
    routines = RoutineFootprints(catalog, session.make_context((), None))
    self_contained(routines.add_calls, called, bound, procedure)
    return BoundForm(bound, own_footprint(bound, bound.relations, (), catalog.snapshot), called)
