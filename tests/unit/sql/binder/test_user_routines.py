"""Binding calls of users' routines, and the variables of programs."""

from __future__ import annotations

from typing import Any

import pytest

from sql.binder import bind_statement
from sql.binder.bound import BoundStatement, ParameterRef
from sql.binder.inlining import BODIES_MAX
from sql.binder.scopes.names import ArgumentNames
from sql.binder.tree import walk
from sql.catalog.descriptor import FIRST_USER_ID, PUBLIC_SCHEMA_ID, Index, IndexKey
from sql.catalog.descriptors.routines import Routine, RoutineArgument, UserCast
from sql.errors import AmbiguousColumn, UndefinedFunction
from sql.parser import parse_expression, parse_statements
from sql.planner import plan_statement
from sql.types.catalog import INT4, TEXT
from tests.lib.catalog_fixture import DATABASE_ID, FixtureCatalog, make_table


def routine(source: str, number: int = 0, **options: Any) -> Routine:
    return Routine(
        id=FIRST_USER_ID + number,
        name=f"f{number}",
        schema_id=PUBLIC_SCHEMA_ID,
        arguments=(RoutineArgument("n", INT4.oid),),
        result_oid=INT4.oid,
        source=source,
        **options,
    )


def bound(text: str, *objects: Any, **options: Any) -> BoundStatement:
    return bind_statement(parse_statements(text)[0].statement, FixtureCatalog(objects), **options)


@pytest.mark.parametrize(
    ("query", "function", "is_called"),
    [
        ("select f0(1)", routine("select n + n"), False),
        ("select f0(f0(1))", routine("select n + 1", strict=True), False),
        ("select f0(random()::int)", routine("select n + n"), True),
        ("select f0(1)", routine("select coalesce(n, 0)", strict=True), True),
        ("select f0(1)", routine("select random()::int", volatility="s"), True),
        ("select f0(1)", routine("select n", security_definer=True), True),
        ("select f0(1)", routine("select n", settings=(("search_path", ""),)), True),
        ("select f0(1)", routine("select f0(n)"), True),
        ("select f0(1)", routine("select no_such_column"), True),
        ("select * from f0(1)", routine("values (n)", returns_set=True, volatility="s"), False),
        ("select * from f0(1)", routine("values (n)", returns_set=True), True),
        ("select f0(1)", routine("values (n)", returns_set=True, volatility="s"), True),
    ],
)
def test_what_is_inlined_still_needs_the_privilege(
    query: str, function: Routine, is_called: bool
) -> None:
    statement = bound(query, function)
    assert statement.runs_routines is is_called
    assert statement.routines == (function.id,)


def test_inlining_stops_at_its_limit() -> None:
    def tower(height: int) -> list[Routine]:
        doubling = [routine(f"select f{n + 1}(n) + f{n + 1}(n)", n) for n in range(height)]
        return [*doubling, routine("select n", height)]

    assert not bound("select f0(1)", *tower(3)).runs_routines
    assert bound("select f0(1)", *tower(BODIES_MAX.bit_length())).runs_routines


def test_an_index_on_an_inlined_function_serves() -> None:
    key = IndexKey(position=-1, expression=parse_expression("f0(a)"))
    index = Index(id=FIRST_USER_ID + 2, name="by_f0", index_id=2, keys=(key,))
    table = make_table("t", [("a", INT4), ("b", INT4)], table_id=FIRST_USER_ID + 1, indexes=[index])
    objects = table, routine("select n + 1", volatility="i")
    plan = plan_statement(
        bound("select a from t where f0(a) = 3", *objects), FixtureCatalog(objects)
    )
    assert plan.explain(costs=False) == [
        "Index Scan using by_f0 on t",
        "  Index Cond: ((a + 1) = 3)",
    ]


def test_a_cast_counts_only_in_its_catalog() -> None:
    cast = UserCast(
        id=FIRST_USER_ID,
        name="",
        database_id=DATABASE_ID,
        source_oid=INT4.oid,
        target_oid=TEXT.oid,
        context="i",
        method="i",
    )
    for _ in range(2):
        with pytest.raises(UndefinedFunction):
            bound("select 1 ~ 2")
        assert bound("select 1 ~ 2", cast).columns[0].type.name == "bool"


def test_a_name_that_is_both_a_variable_and_a_column() -> None:
    def is_variable(conflict: Any, name: str = "n") -> bool:
        variables = ArgumentNames("f", ("n",), (INT4,), conflict=conflict)
        plan = bound(f"select {name} from (values (1)) v (n)", variables=variables).plan
        return any(type(node) is ParameterRef for node in walk(plan))

    assert is_variable("use_variable")
    assert not is_variable("use_column")
    assert is_variable("error", "f.n")
    assert not is_variable("error", "v.n")
    with pytest.raises(AmbiguousColumn):
        is_variable("error")
