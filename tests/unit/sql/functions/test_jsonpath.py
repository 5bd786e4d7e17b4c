"""Evaluation of paths without a server; the answers of PostgreSQL are in 28_jsonpath."""

from typing import Any

import pytest

from sql.errors import FeatureNotSupported, SingletonJsonItemRequired, SqlError
from sql.functions.json.layout import container_offsets
from sql.functions.jsonpath.evaluation import SILENCED, Evaluation
from sql.types.json.text import jsonb_parse
from sql.types.jsonpath import jsonpath_in, parse_jsonpath


def evaluation(document: str, path: str, variables: str = "{}") -> Evaluation:
    tree = parse_jsonpath(jsonpath_in(path))
    return Evaluation(tree, jsonb_parse(document), jsonb_parse(variables))


def query(document: str, path: str, variables: str = "{}") -> list[Any]:
    return list(evaluation(document, path, variables).items())


def test_lax_mode_adapts_to_the_structure() -> None:
    document = '{"a": [{"b": 1}, {"b": [2, 3]}, 4]}'
    assert query(document, "$.a.b") == [1, [2, 3]]
    assert query(document, "$.a.b[*]") == [1, 2, 3]
    assert query(document, "$[0].a[last]") == [4]
    with pytest.raises(SqlError, match="can only be applied to an object"):
        query(document, "strict $.a.b")


def test_items_come_lazily_and_errors_only_when_reached() -> None:
    items = evaluation('["1", "x"]', "$[*].double()").items()
    assert next(items) == 1
    with pytest.raises(SqlError, match="not a valid representation"):
        next(items)
    assert evaluation('["1", "x"]', "$[*].double()").exists()
    with pytest.raises(SqlError):
        evaluation('["1", "x"]', "strict $[*].double()").exists()


def test_predicates_have_three_values() -> None:
    assert query('{"a": 1}', "$.a == 1 && $.a > 0") == [True]
    assert query('{"a": 1}', '$.a > "x"') == [None]
    assert query('{"a": 1}', '$.a > "x" || $.a == 1') == [True]
    assert query('{"a": 1}', '$.a > "x" && $.a == 2') == [False]
    assert query('{"a": 1}', '($.a > "x") is unknown') == [True]


def test_levels_end_where_they_are_told_to() -> None:
    document = '{"a": {"b": {"c": 1}}}'
    assert query(document, "$.**{0}") == [jsonb_parse(document)]
    assert query(document, "$.**{2 to 3}") == [{"c": 1}, 1]
    assert query(document, "$.**{last}") == [1]


def test_long_chains_and_deep_documents_need_no_stack() -> None:
    deep = "[" * 800 + "1" + "]" * 800
    assert query(deep, "strict $" + "[0]" * 800) == [1]
    assert query(deep, "$.**{last}") == [1]


def test_the_time_zone_is_used_only_where_it_may() -> None:
    path = '"2024-01-01".datetime() < "2024-01-01 00:00:00+01".datetime()'
    assert FeatureNotSupported not in SILENCED
    with pytest.raises(FeatureNotSupported, match="without time zone usage"):
        query("1", path)


@pytest.mark.parametrize("path", ["$ + 1", "1 + $", "$[*] * 2"])
def test_arithmetic_takes_single_numbers(path: str) -> None:
    with pytest.raises(SingletonJsonItemRequired):
        query("[1, 2]", path)


def places(document: str) -> list[int]:
    return [offset for _, offset in container_offsets(jsonb_parse(document))]


def test_objects_are_told_apart_by_their_place_in_the_stored_form() -> None:
    assert places("{}") == [0]
    # header:4, key entry:4, value entry:4, "a":1, up to the next multiple of 4
    assert places('{"a": {}}') == [0, 16]
    # header:4, three entries:12, "xy":2, up to a multiple of 4, numeric:8
    assert places('["xy", 1, {}]') == [28]
    assert places("[true, null, {}]") == [16]
