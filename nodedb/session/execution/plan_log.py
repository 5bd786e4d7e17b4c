"""The plans of slow statements in the log: PostgreSQL's auto_explain, which is always loaded here.

What is executed while ``auto_explain.log_min_duration`` is set leaves its plan with the session;
when the statement ends, plans that took as long are logged, each as one event. A statement on one
row by its key then takes the way of all others, for it has no plan to show otherwise. A statement
that fails leaves nothing, as there.

Differs from PostgreSQL: a cursor's plan is logged with each FETCH that took as long, not by CLOSE,
and without counts; of a statement with passwords the plan shows no strings.

Source: PostgreSQL docs, "auto_explain".
"""

from __future__ import annotations

import logging
import random
import re
from typing import TYPE_CHECKING, Final

from nodedb.runtime.statement_text import HIDDEN, without_passwords
from nodedb.session.context.attachments import Attachment
from nodedb.session.context.prepared import OpenedPlan
from nodedb.session.execution.statement_log import parameters_text
from sql.errors import InsufficientPrivilege, UndefinedFile
from sql.executor.explaining.explain import logged_lines
from sql.executor.explaining.options import ExplainOptions
from sql.executor.node import DISK_METER, INSTRUMENTATION

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.functions.context import ExecutionContext
    from sql.planner import PhysicalPlan
    from sql.types.base import SqlType

_LOGGER: Final = logging.getLogger("nodedb.statements")
_LEVELS: Final = {"warning": logging.WARNING, "notice": logging.INFO, "info": logging.INFO}
_STRING: Final = re.compile(r"'(?:[^']|'')*'")
_LIBRARIES: Final = ("auto_explain", "$libdir/auto_explain")
_PLUGINS: Final = "$libdir/plugins/"
_samples: Final = random.Random()


class _PlansToLog(Attachment):
    """The plans that the running statement executes. It is attached until that ends."""

    def __init__(self) -> None:
        self.plans: list[OpenedPlan] = []


def keep_plan(session: SessionContext, opened: OpenedPlan | None) -> None:
    """Have a plan logged at the end of the running statement, if that takes long."""
    if opened is not None:
        session.attached.ensure(_PlansToLog).plans.append(opened)


def take_plans(session: SessionContext) -> list[OpenedPlan]:
    """Return and forget the plans that were kept."""
    kept = session.attached.find(_PlansToLog)
    if kept is None:
        return []
    session.attached.remove(kept)
    return kept.plans


def note_opened(
    session: SessionContext,
    plan: PhysicalPlan,
    context: ExecutionContext,
    text: str,
    parameter_types: tuple[SqlType, ...],
    *,
    is_cursor: bool = False,
) -> OpenedPlan | None:
    """Return a plan that is about to be executed, None if it is not in the sample.

    It counts its rows if they are to be logged; a cursor runs copies of its steps, which cannot.
    """
    rate = float(session.settings.get("auto_explain.sample_rate"))
    if rate < 1.0 and _samples.random() >= rate:
        return None
    if session.settings.get("auto_explain.log_analyze") == "on" and not is_cursor:
        context.cache[INSTRUMENTATION] = {}
        context.cache[DISK_METER] = session.interrupts.disk_costs
    began = session.node.clock.monotonic()
    return OpenedPlan(plan, context, text, parameter_types, began)


def note_read(session: SessionContext, opened: OpenedPlan | None) -> None:
    """Have a cursor's plan logged if the statement that begins to read from it takes long."""
    if opened is not None and session.settings.explain_min_duration_ms >= 0:
        began = session.node.clock.monotonic()
        keep_plan(session, opened._replace(began=began))


def log_plans(session: SessionContext, now: float) -> None:
    """Log the plans of the statement that has just ended, as far as it took long enough."""
    least = session.settings.explain_min_duration_ms
    for each in take_plans(session):
        milliseconds = (now - each.began) * 1000
        if 0 <= least <= milliseconds:
            level = _LEVELS.get(session.settings.get("auto_explain.log_level"), logging.INFO)
            plan = "\n".join(_described(session, each))
            words = f"duration: {milliseconds:.3f} ms  plan:\n{plan}"
            _LOGGER.log(level, "%s", words, extra={"session": session.process_id})


def _described(session: SessionContext, opened: OpenedPlan) -> list[str]:
    """Return a query and its plan in the format that is asked for, without passwords."""
    get = session.settings.get
    analyze = get("auto_explain.log_analyze") == "on" and INSTRUMENTATION in opened.context.cache
    options = ExplainOptions(
        analyze=analyze,
        buffers=analyze and get("auto_explain.log_buffers") == "on",
        io_timing=get("track_io_timing") == "on",
        verbose=get("auto_explain.log_verbose") == "on",
        timing=get("auto_explain.log_timing") == "on",
        format=get("auto_explain.log_format"),
        changes=session.settings.format.postgres.changes,
    )
    text = without_passwords(opened.text)
    query = {"Query Text": text}
    length_max = int(get("auto_explain.log_parameter_max_length"))
    values = opened.context.parameters
    if values and length_max:
        query["Query Parameters"] = parameters_text(
            session.settings.format, opened.text, opened.parameter_types, values, length_max
        )
    hide = None if text == opened.text else _without_strings
    return logged_lines(opened.plan, options, opened.context, query, hide)


def _without_strings(text: str) -> str:
    return _STRING.sub(f"'{HIDDEN}'", text)


def load(session: SessionContext, name: str) -> None:
    """LOAD: auto_explain is there already, and nothing else is. Errors: 42501, 58P01."""
    if not session.catalog().is_superuser and not name.startswith(_PLUGINS):
        raise InsufficientPrivilege(f'access to library "{name}" is not allowed')
    if name not in _LIBRARIES:
        raise UndefinedFile(f'could not access file "{name}": No such file or directory')
