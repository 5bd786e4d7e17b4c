"""``bench.cliffs`` finds the cliffs and the wrong answers that are planted in a node."""

import re
from collections import Counter

import psycopg
import pytest

from bench.cliffs import tables
from bench.cliffs.__main__ import main
from bench.cliffs.clients import TIMED_OUT
from bench.cliffs.comparison import Comparison
from bench.cliffs.report import failures
from bench.cliffs.statements import Statement, all_statements
from tests.fuzz.plans import Reading
from tests.lib import postgres_18

pytestmark = pytest.mark.distribution("auto")


def test_there_are_enough_different_statements() -> None:
    statements = all_statements()
    assert len({each.shape for each in statements if each.source != "known"}) >= 500
    sources = Counter(each.source for each in statements)
    assert min(sources[orm] for orm in ("django", "sqlalchemy", "activerecord")) >= 150


def test_a_verdict_follows_the_answers_and_the_rows_read() -> None:
    def verdict(answer: object, rows_read: int) -> list[str]:
        ours, theirs = Reading(answer, rows_read), Reading("right", 80)
        return failures([Comparison(Statement("django.one", "SELECT 1"), ours, theirs)])

    assert verdict("right", 800) == []
    assert verdict("other", 800) == ["1 answers are wrong"]
    for (said,) in (verdict("right", 801), verdict(TIMED_OUT, 0)):
        assert said.endswith("of the statements are cliffs")


@pytest.mark.soak
@pytest.mark.skipif(postgres_18.BINARIES is None, reason="PostgreSQL 18 is not installed")
def test_a_missing_index_and_a_changed_row_are_found(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The small test is ``test_a_verdict_follows_the_answers_and_the_rows_read``."""
    fill = tables.fill

    def fill_with_faults(connection: psycopg.Connection) -> None:
        fill(connection)
        if connection.info.user == "nodedb":
            connection.execute("DROP INDEX orders_coupon_idx")
            connection.execute("UPDATE products SET name = 'Changed' WHERE id = 77")

    monkeypatch.setattr(tables, "fill", fill_with_faults)
    by_key, by_coupon, by_tag = (f"django.filters.{number}" for number in (1, 13, 21))
    only = f"^({by_key}|{by_coupon}|{by_tag})$"
    status = main(["--only", only, "--hidden", "view", "subquery", "--plans"])
    printed = capsys.readouterr().out

    assert status == 1
    assert re.findall(r"^CLIFF (\S+) .*: 8,000 rows", printed, re.M) == [by_coupon] * 2, printed
    assert re.findall(r"^WRONG (\S+)", printed, re.M) == [by_tag] * 2, printed
    assert re.search(r"^all +6 +6 +2 +33.3 % +2 +33.3 %$", printed, re.M), printed
    assert "orders_coupon_idx" in printed, "PostgreSQL's plan is missing"
