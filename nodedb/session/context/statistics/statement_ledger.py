"""One process's costs and plans of statements, by form and by period (ADR 0133).

Statements add to the open minute, without looking at a clock. The node's monitor closes each
minute. The ledger keeps the minutes of the last hour, the hours of the last day, and the totals.
"""

from __future__ import annotations

from collections import defaultdict
from heapq import nlargest
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.context.statistics.statement_costs import StatementCosts

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.statistics.index_samples import IndexSample
    from sql.planner import PhysicalPlan

FORMS_MAX: Final = 1000
CHARACTERS_MAX: Final = 4 * 1024 * 1024
"""Of all texts and plans. Beyond either limit, the half that has taken the least time goes."""
PERIOD_FORMS_MAX: Final = 250
"""A closed minute or hour keeps the forms that took the most time in it."""
PLANS_MAX: Final = 4
SAMPLES_MAX: Final = 50
MINUTE_US: Final = 60_000_000
HOUR_US: Final = 60 * MINUTE_US
FormKey = tuple[int, int, int]
"""Role, database, and the id of the form."""
CostsByForm = defaultdict[FormKey, StatementCosts]


class UsedPlan(NamedTuple):
    """A plan as EXPLAIN showed it at its first use, as text and JSON; empty if that has failed."""

    plan_id: int
    first_used_us: int
    text: str
    tree: str

    @property
    def characters(self) -> int:
        """What it counts against ``CHARACTERS_MAX``."""
        return len(self.text) + len(self.tree)


class UnwrittenPlan(NamedTuple):
    """A plan that nobody has asked for yet. ``characters`` is an estimate."""

    plan_id: int
    first_used_us: int
    plan: PhysicalPlan
    characters: int


class StatementExample(NamedTuple):
    """One statement of a form, with what is needed to bind it again. It is never shown."""

    text: str
    type_oids: tuple[int, ...]
    search_path: tuple[str, ...]


class FormRecord:
    """What is known of one form, apart from its costs by period."""

    __slots__ = ("characters", "example", "is_by_key", "plans", "text", "total")

    def __init__(self, text: str) -> None:
        self.text = text
        self.characters = len(text)
        """Of its text, its example and its plans."""
        self.example: StatementExample | None = None
        self.total = StatementCosts()
        """Without the open minute."""
        self.plans: dict[int, UsedPlan | UnwrittenPlan] = {}
        """By id; the plan that was chosen last comes last."""
        self.is_by_key = False
        """It reads one row by its key, which the fast path does not count as a read."""


class _Periods:
    """The costs of the latest periods of one length, by their number since 1970."""

    def __init__(self, length_us: int, count: int) -> None:
        self._length_us = length_us
        self._count = count
        self.costs: dict[int, CostsByForm] = {}

    def add(self, at_us: int, added: CostsByForm) -> None:
        number = at_us // self._length_us
        if number not in self.costs:
            kept = range(number - self._count, number)
            self.costs = {n: _heaviest(costs) for n, costs in self.costs.items() if n in kept}
            self.costs[number] = defaultdict(StatementCosts)
        for key, costs in added.items():
            self.costs[number][key].add(costs)

    def since(self, at_us: int) -> list[CostsByForm]:
        return [costs for n, costs in self.costs.items() if n >= at_us // self._length_us]


def _heaviest(costs: CostsByForm) -> CostsByForm:
    if len(costs) <= PERIOD_FORMS_MAX:
        return costs
    kept = nlargest(PERIOD_FORMS_MAX, costs.items(), key=lambda item: item[1].total_ms)
    return defaultdict(StatementCosts, kept)


class StatementLedger:
    """The forms that a process has run."""

    def __init__(self, now_us: int) -> None:
        self.forms: dict[FormKey, FormRecord] = {}
        self.samples: dict[FormKey, IndexSample] = {}
        """Executions that have read many rows for few."""
        self.unwritten: dict[FormKey, FormRecord] = {}
        """The forms that may have an ``UnwrittenPlan``, oldest first."""
        self.error_count = self.restart_count = 0
        """The statements that have failed, and how often the server has restarted one."""
        self._open: CostsByForm = defaultdict(StatementCosts)
        self._opened_us = now_us
        self._minutes = _Periods(MINUTE_US, 60)
        self._hours = _Periods(HOUR_US, 24)
        self._characters = 0

    def record(self, key: FormKey, text: str) -> FormRecord:
        """Return the record of a form, which is made with this text if there is none."""
        record = self.forms.get(key)
        if record is None:
            if len(self.forms) >= FORMS_MAX or self._characters >= CHARACTERS_MAX:
                self._shrink()
            record = self.forms[key] = FormRecord(text)
            self._characters += len(text)
        return record

    def open_costs(self, key: FormKey, text: str) -> StatementCosts:
        """Return a form's costs in the open minute, to be added to."""
        self.record(key, text)
        return self._open[key]

    def add_plan(self, record: FormRecord, plan: UsedPlan | UnwrittenPlan) -> None:
        """Keep a plan in place of that with its id, or if need be of the longest unused one."""
        plans = record.plans
        replaced = plans.get(plan.plan_id)
        plans[plan.plan_id] = plan
        if len(plans) > PLANS_MAX:
            replaced = plans.pop(next(iter(plans)))
        added = plan.characters - (replaced.characters if replaced else 0)
        record.characters += added
        self._characters += added
        if self._characters >= CHARACTERS_MAX:
            self._shrink()

    def add_example(self, record: FormRecord, example: StatementExample) -> None:
        """Keep a form's first statement."""
        added = len(example.text) + sum(map(len, example.search_path))
        record.example = example
        record.characters += added
        self._characters += added

    def drop_unwritten(self, database_ids: set[int]) -> None:
        """Let go of the plans of dropped databases, which hold on to their catalogs."""
        for key in [key for key in self.unwritten if key[1] in database_ids]:
            record = self.unwritten.pop(key)
            self._characters -= record.characters - len(record.text)
            record.plans, record.example, record.characters = {}, None, len(record.text)

    def add_sample(self, key: FormKey, sample: IndexSample) -> None:
        """Keep an execution for index advice, if need be in place of the cheapest form's."""
        self.samples[key] = sample
        if len(self.samples) > SAMPLES_MAX:
            del self.samples[min(self.samples, key=self.total_ms)]

    def total_ms(self, key: FormKey) -> float:
        """Return the time that all calls of a form have taken."""
        record, recent = self.forms.get(key), self._open.get(key)
        return (record.total.total_ms if record else 0.0) + (recent.total_ms if recent else 0.0)

    def is_minute_over(self, now_us: int) -> bool:
        """Tell whether ``close_minute`` is due."""
        return now_us // MINUTE_US != self._opened_us // MINUTE_US

    def close_minute(self, now_us: int) -> None:
        """Move the open minute's costs to its periods and to the totals."""
        self._minutes.add(self._opened_us, self._open)
        self._hours.add(self._opened_us, self._open)
        for key, costs in self._open.items():
            self.forms[key].total.add(costs)
        self._open, self._opened_us = defaultdict(StatementCosts), now_us

    def costs(self, key: FormKey, window_us: int, now_us: int) -> StatementCosts:
        """Sum a form's costs over the periods that a window touches; 0 stands for all time."""
        parts = [self._open.get(key)]
        if window_us:
            periods = self._minutes if window_us <= HOUR_US else self._hours
            parts += [period.get(key) for period in periods.since(now_us - window_us)]
        elif key in self.forms:
            parts.append(self.forms[key].total)
        total = StatementCosts()
        for part in filter(None, parts):
            total.add(part)
        return total

    def forget(self, is_meant: Callable[[FormKey], bool]) -> None:
        """Drop everything about some forms."""
        gone = set(filter(is_meant, self.forms))
        periods = *self._minutes.costs.values(), *self._hours.costs.values()
        tables: list[dict[FormKey, Any]] = [self.forms, self.samples, self._open, *periods]
        for by_form in (*tables, self.unwritten):
            for key in gone.intersection(by_form):
                del by_form[key]
        self._characters = sum(record.characters for record in self.forms.values())

    def _shrink(self) -> None:
        kept = set(sorted(self.forms, key=self.total_ms, reverse=True)[: len(self.forms) // 2])
        self.forget(lambda key: key not in kept)


class LedgerAccount(NamedTuple):
    """Where the calls of one text are entered. It stays valid if the ledger drops the form."""

    ledger: StatementLedger
    key: FormKey
    text: str

    def open_costs(self) -> StatementCosts:
        """Return the form's costs in the open minute."""
        return self.ledger.open_costs(self.key, self.text)
