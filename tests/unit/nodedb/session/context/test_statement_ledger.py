"""The ledger's time windows and its bounds."""

from nodedb.session.context.statistics.statement_costs import StatementCosts
from nodedb.session.context.statistics.statement_ledger import (
    CHARACTERS_MAX,
    FORMS_MAX,
    HOUR_US,
    MINUTE_US,
    PERIOD_FORMS_MAX,
    PLANS_MAX,
    StatementLedger,
    UsedPlan,
)

KEY = 10, 5, 0


def call(ledger, form_id=0, milliseconds=1.0):
    ledger.open_costs((10, 5, form_id), "text").add(StatementCosts(1, milliseconds))


def test_a_window_has_the_calls_of_its_periods():
    ledger, minutes = StatementLedger(0), 48 * 60
    for minute in range(1, minutes + 1):
        call(ledger)
        assert not ledger.is_minute_over(minute * MINUTE_US - 1)
        assert ledger.is_minute_over(minute * MINUTE_US)
        ledger.close_minute(minute * MINUTE_US)
    call(ledger)
    windows = 5 * MINUTE_US, HOUR_US, 24 * HOUR_US, 0
    calls = [ledger.costs(KEY, window, minutes * MINUTE_US).calls for window in windows]
    assert calls == [5 + 1, 60 + 1, 24 * 60 + 1, minutes + 1]
    assert (len(ledger._minutes.costs), len(ledger._hours.costs)) == (61, 25)


def test_a_slow_statement_outlasts_a_flood_of_cheap_ones():
    ledger = StatementLedger(0)
    call(ledger, milliseconds=900.0)
    for form_id in range(1, 3 * FORMS_MAX):
        call(ledger, form_id)
    ledger.close_minute(MINUTE_US)
    ledger.close_minute(2 * MINUTE_US)
    assert len(ledger.forms) <= FORMS_MAX
    assert len(ledger._minutes.costs[0]) == PERIOD_FORMS_MAX
    assert ledger.costs(KEY, HOUR_US, 2 * MINUTE_US).total_ms == 900.0


def test_plans_are_bounded_in_number_and_length():
    ledger, text = StatementLedger(0), "x" * 10_000
    for form_id in range(500):
        for plan_id in range(PLANS_MAX + 2):
            ledger.add_plan(ledger.record((10, 5, form_id), ""), UsedPlan(plan_id, 0, text, ""))
    counts = [len(record.plans) for record in ledger.forms.values()]
    assert max(counts) == PLANS_MAX
    assert sum(counts) * len(text) <= CHARACTERS_MAX
