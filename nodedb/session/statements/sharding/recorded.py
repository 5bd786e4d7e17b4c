"""The statements that all processes have run in a database, ready to be bound again."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.context.prepared import declared_type
from nodedb.session.context.reports import FormExample
from nodedb.session.plans.plan_cache import as_dml
from nodedb.session.statements.admin.node_reports import Pacer, quick_reports
from sql.access.session_catalog import SessionCatalog
from sql.ast.utility import PrepareStatement
from sql.binder import bind_statement
from sql.errors import SqlError
from sql.functions.long_calls import falls_back, self_contained
from sql.parser import parse_statements

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.statement_ledger import FormKey
    from sql.binder.bound import BoundStatement
    from sql.catalog.snapshot import CatalogSnapshot

_BINDING_TICKS: Final = 10


async def report_examples(node: NodeContext, database_id: int) -> list[FormExample]:
    """Return one statement of each form that a process has run in a database."""
    node.settle_statements()
    ledger, pacer, found = node.ledger, Pacer(node), []
    for key, record in list(ledger.forms.items()):
        if key[1] == database_id and record.example is not None:
            calls = ledger.costs(key, 0, node.clock.wall_us()).calls
            found.append(FormExample(key, record.text, record.example, calls))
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
) -> BoundStatement | None:
    """Bind a form as its role, without a session. None if it is no longer valid, or too long."""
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


@falls_back(_BINDING_TICKS)
def _bound(session: SessionContext, form: FormExample, catalog: SessionCatalog) -> BoundStatement:
    parsed = self_contained(parse_statements, form.example.text, session.settings.rules)
    statement = parsed[0].statement
    query = as_dml(statement.statement if isinstance(statement, PrepareStatement) else statement)
    types = tuple(map(declared_type, form.example.type_oids))
    return self_contained(bind_statement, query, catalog, types)
