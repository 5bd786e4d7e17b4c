"""Plans in the form of ``describe_plan``; GOLDEN_REWRITE=1 writes them anew for review."""

import inspect
import os
import sys
from pathlib import Path

import pytest
from analysis import read_golden, write_golden
from binder_schema import make_catalog

from sql.binder import bind_statement
from sql.errors import StatementTooComplex
from sql.parser import parse_statements
from tests.lib.describe_bound import describe_plan

GOLDEN = Path(__file__).resolve().parents[3] / "golden" / "binder" / "plans.golden"
CATALOG = make_catalog()


def plan_of(statement: str) -> str:
    return describe_plan(bind_statement(parse_statements(statement)[0].statement, CATALOG).plan)


if os.environ.get("GOLDEN_REWRITE"):
    write_golden(GOLDEN, [(s, plan_of(s)) for s, _ in read_golden(GOLDEN)])


@pytest.mark.parametrize(
    ("statement", "expected"), [pytest.param(s, p, id=s) for s, p in read_golden(GOLDEN)]
)
def test_plan(statement: str, expected: str) -> None:
    assert plan_of(statement) == expected


def test_a_statement_that_overflows_the_stack_is_refused() -> None:
    (parsed,) = parse_statements("select " + " + ".join(["1"] * 1000))
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(len(inspect.stack(0)) + 200)
    try:
        with pytest.raises(StatementTooComplex, match="stack depth limit exceeded"):
            bind_statement(parsed.statement, CATALOG)
    finally:
        sys.setrecursionlimit(limit)
