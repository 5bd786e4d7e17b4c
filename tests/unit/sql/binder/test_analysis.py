"""The binder says what a PostgreSQL 15 server says (recorded by ``record_answers.py``)."""

from pathlib import Path

import pytest
from analysis import answer, read_golden
from binder_schema import make_catalog

from sql.types.catalog import composite_type, name_type

GOLDEN = Path(__file__).resolve().parents[3] / "golden" / "binder" / "analysis.golden"
CATALOG = make_catalog()
TABLE_T_OID = 16384


@pytest.mark.parametrize(
    ("statement", "expected"), [pytest.param(s, a, id=s) for s, a in read_golden(GOLDEN)]
)
def test_same_answer_as_the_server(statement: str, expected: str) -> None:
    assert answer(statement, CATALOG) == expected


def test_an_answer_does_not_depend_on_what_other_catalogs_have_named() -> None:
    statement = "select row(1, 'x')::t"
    name_type(composite_type(TABLE_T_OID, "other", "other"), "other", "other")
    assert answer(statement, CATALOG) == dict(read_golden(GOLDEN))[statement]
