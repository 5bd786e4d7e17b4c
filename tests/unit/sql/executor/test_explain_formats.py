"""EXPLAIN for programs: the same properties in three notations."""

import json
from xml.etree import ElementTree as ET

import pytest

from sql.executor.explaining.explain import explain_lines
from sql.executor.explaining.options import ExplainOptions
from sql.types.catalog import INT4, TEXT
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner, finish

QUERY = (
    """select t.a from t join t u on u.b = t.b where t.a > 3 and t.b <> '<"&' order by t.b, t.a"""
)


@pytest.fixture
def db() -> Runner:
    columns = [("a", INT4, {"not_null": True}), ("b", TEXT)]
    return Runner(make_table("t", columns, ["a"], table_id=20001))


def explain(db: Runner, form: str, query: str = QUERY, *, costs: bool = False) -> str:
    options = ExplainOptions(format=form, costs=costs)
    return "\n".join(finish(explain_lines(db.plan(query), options, db.context())))


def test_yaml_is_laid_out_as_in_postgresql(db: Runner) -> None:
    assert explain(db, "yaml", "select a from t where a > 3 order by b, a") == (
        "- Plan: \n"
        '    Node Type: "Sort"\n'
        "    Parallel Aware: false\n"
        "    Async Capable: false\n"
        "    Sort Key: \n"
        '      - "b"\n'
        '      - "a"\n'
        "    Plans: \n"
        '      - Node Type: "Index Scan"\n'
        '        Parent Relationship: "Outer"\n'
        "        Parallel Aware: false\n"
        "        Async Capable: false\n"
        '        Scan Direction: "Forward"\n'
        '        Index Name: "t_pkey"\n'
        '        Relation Name: "t"\n'
        '        Alias: "t"\n'
        '        Index Cond: "(a > 3)"'
    )


def test_xml_says_what_json_does(db: Runner) -> None:
    def of_json(plan: dict[str, object]) -> object:
        items = {k.replace(" ", "-"): v for k, v in plan.items()}
        plans = items.pop("Plans", [])
        assert isinstance(plans, list)
        simple = {k: v if isinstance(v, list) else str(v).lower() for k, v in items.items()}
        return simple, [of_json(p) for p in plans]

    def of_xml(plan: ET.Element) -> object:
        simple: dict[str, object] = {}
        for element in plan:
            tag = element.tag.partition("}")[2]
            if tag != "Plans":
                texts = [item.text for item in element]
                simple[tag] = texts or str(element.text).lower()
        below = [element for element in plan if element.tag.endswith("Plans")]
        return simple, [of_xml(p) for each in below for p in each]

    root = ET.fromstring(explain(db, "xml"))
    (plan,) = root[0]
    assert of_xml(plan) == of_json(json.loads(explain(db, "json"))[0]["Plan"])


def test_costs_have_two_places(db: Runner) -> None:
    text = explain(db, "yaml", "select a from t", costs=True)
    assert "    Startup Cost: 0.00\n" in text
