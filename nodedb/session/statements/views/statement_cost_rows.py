"""The views ``statement_costs``, ``statement_plans`` and ``index_advice`` of ``nodedb_internal``.

Each sums the ledgers of all processes. A role sees its own statements; superusers and members of
``pg_read_all_stats`` see all.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.reports import FormAdvice, FormCosts, FormPlans
from nodedb.session.context.statistics.statement_costs import percentile_ms
from nodedb.session.execution.used_plans import written_plans
from nodedb.session.statements.admin.node_reports import Pacer, quick_reports
from sql.functions.information.system_acl import PG_READ_ALL_STATS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.reports import FormExample, Subject
    from nodedb.session.context.statistics.statement_ledger import FormKey, UsedPlan
    from sql.types.base import Row

ADVICE_SECONDS: Final = 0.4
"""A report starts no further analysis after this long. The next report goes on with the rest."""
_Form = TypeVar("_Form", FormCosts, FormPlans, FormAdvice)


async def report_costs(node: NodeContext, window_seconds: int) -> list[FormCosts]:
    """Return the costs of the forms that a process has run in a window; 0 stands for all time."""
    node.statements.settle()
    ledger, now_us, pacer, found = node.statements.ledger, node.clock.wall_us(), Pacer(node), []
    for key, record in list(ledger.forms.items()):
        costs = ledger.costs(key, window_seconds * 1_000_000, now_us)
        if record.is_by_key:
            costs.rows_read = max(costs.rows_read, costs.rows)
        if costs.calls:
            found.append(FormCosts(key, record.text, costs))
        await pacer.checkpoint()
    return found


async def report_plans(node: NodeContext, form_id: int) -> list[FormPlans]:
    """Return the plans that a process has used for one form, or with 0 for all."""
    ledger, pacer, found = node.statements.ledger, Pacer(node), []
    for key in [key for key in ledger.forms if form_id in (0, key[2])]:
        if (record := ledger.forms.get(key)) and record.plans:
            found.append(FormPlans(key, record.text, written_plans(ledger, key)))
            await pacer.checkpoint()
    return found


async def report_advice(node: NodeContext, user_id: int) -> list[FormAdvice]:
    """Return a process's advice for the statements of one role, or with 0 of all."""
    node.statements.settle()
    ledger, snapshot, pacer, found = node.statements.ledger, node.metadata.catalog, Pacer(node), []
    deadline = node.clock.monotonic() + ADVICE_SECONDS
    for key, sample in sorted(ledger.samples.items(), key=lambda item: -ledger.total_ms(item[0])):
        if user_id not in (0, key[0]) or None in map(snapshot.get, key[:2]):
            continue
        if sample.known_advice(snapshot) is None and node.clock.monotonic() < deadline:
            await sample.work_out_advice(snapshot, pacer.checkpoint)
        if (advice := sample.known_advice(snapshot)) and key in ledger.forms:
            found.append(FormAdvice(key, ledger.forms[key].text, advice))
    return found


def only_visible_user(session: SessionContext) -> int:
    """Return the one role whose statements a session may see, or 0 if it may see all."""
    catalog = session.catalog()
    may_see_all = catalog.is_superuser or PG_READ_ALL_STATS in catalog.roles_of(session.user_id)
    return 0 if may_see_all else session.user_id


async def _gather(
    session: SessionContext,
    subject: Subject,
    report: Callable[[NodeContext, int], Awaitable[list[_Form]]],
    argument: int,
) -> list[list[_Form]]:
    """Return, for each form that the session may see, what the processes say of it."""
    by_form: dict[FormKey, list[_Form]] = {}
    user_id = only_visible_user(session)
    told = await quick_reports(session, subject, lambda node: report(node, argument), (argument,))
    for forms, _ in told:
        for form in forms or ():
            if user_id in (0, form.key[0]):
                by_form.setdefault(form.key, []).append(form)
    return list(by_form.values())


def form_columns(
    session: SessionContext, form: FormCosts | FormPlans | FormAdvice | FormExample
) -> Row:
    """Return the columns with which all views of forms begin."""
    user_id, database_id, form_id = form.key
    owners = map(session.node.metadata.catalog.get, (database_id, user_id))
    return form_id, *(None if owner is None else owner.name for owner in owners), form.text


async def cost_rows(session: SessionContext, window_seconds: int | None = None) -> list[Row]:
    """Return the rows of ``statement_costs``, by default for the session's window."""
    if window_seconds is None:
        window_seconds = int(session.settings.get("nodedb.statistics_window"))
    shown_trips = session.node.transactions.coordination.coordinators.shown_round_trips
    rows: list[Row] = []
    for first, *others in await _gather(session, "forms' costs", report_costs, window_seconds):
        costs = first.costs
        for other in others:
            costs.add(other.costs)
        rows.append(
            (
                *form_columns(session, first),
                costs.calls,
                costs.total_ms,
                min(costs.total_ms / costs.calls, costs.max_ms),
                *(percentile_ms(costs.histogram, percent, costs.max_ms) for percent in (50, 99)),
                costs.max_ms,
                min(costs.cpu_ms, costs.total_ms),  # One sample may outweigh a few short calls.
                costs.lock_wait_ms,
                costs.rows_read,
                costs.rows,
                shown_trips(costs.round_trips),
                costs.retries,
                costs.disk_bytes,
                costs.disk_wait_ms,
            )
        )
        await session.time_slice.checkpoint()
    return rows


async def plan_rows(session: SessionContext, form_id: int = 0) -> list[Row]:
    """Return the rows of ``statement_plans``, of all forms or of one."""
    rows: list[Row] = []
    for forms in await _gather(session, "forms' plans", report_plans, form_id):
        names, latest = form_columns(session, forms[0]), {form.plans[-1].plan_id for form in forms}
        earliest: dict[int, UsedPlan] = {}
        for plan in sorted(plan for form in forms for plan in form.plans if plan.text):
            earliest.setdefault(plan.plan_id, plan)
        for plan_id, first_used_us, text, tree in earliest.values():
            rows.append(
                (*names, plan_id, sql_timestamp(first_used_us), plan_id in latest, text, tree)
            )
        await session.time_slice.checkpoint()
    return rows


async def advice_rows(session: SessionContext) -> list[Row]:
    """Return the rows of ``index_advice``. Where processes differ, the greatest saving counts."""
    rows: list[Row] = []
    for forms in await _gather(session, "forms' advice", report_advice, only_visible_user(session)):
        best = max(forms, key=lambda form: form.advice[0].cost_before - form.advice[0].cost_after)
        rows += [(*form_columns(session, best), *advice) for advice in best.advice]
    return rows
