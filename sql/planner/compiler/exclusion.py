"""Exclusion constraints, compiled for the statements that write their table."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from sql.binder import bound as b
from sql.binder.exclusion import bind_conflict_test
from sql.catalog.key_versions.key_changes import outdated_indexes
from sql.executor.constraints.exclusion import Exclusion
from sql.executor.constraints.key_search import KeySearch
from sql.indexes.classes import key_type
from sql.indexes.differing_keys import is_mixed
from sql.planner.compiler.codegen import Writer, positions
from sql.planner.compiler.writer import seal
from sql.types.catalog import BOOL
from sql.types.compare import is_comparable

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index
    from sql.executor.store import TableAccess
    from sql.types.base import Row, SqlType


def plan_exclusions(access: TableAccess, catalog: Catalog) -> tuple[Exclusion, ...]:
    """Return a table's constraints, in the order of their indexes."""
    built = (index for index in access.table.indexes if index.operators and not index.is_unbuilt)
    return tuple(_plan(access, index, catalog) for index in built)


def _plan(access: TableAccess, index: Index, catalog: Catalog) -> Exclusion:
    table = access.table
    types = tuple(key_type(table, key) for key in index.keys)
    writer = Writer(None, columns=positions(range(2 * len(types))))
    for at, condition in enumerate(bind_conflict_test(catalog, types, index.operators)):
        test = _or_both_null(condition, types, at) if index.nulls_not_distinct else condition
        writer.guard(test, "return False")
    writer.line("return True")
    equal_places = tuple(
        at
        for at, name in enumerate(index.operators)
        if name == "=" and is_comparable(types[at], ordered=True)
        if not (index.keys[at].expression and is_mixed(index))
    )
    is_looked_up = index.is_ordered and index.index_id not in outdated_indexes(table)
    search = None if is_looked_up else KeySearch(table, index, index.operators)
    make_key = dict(access.makers).get(index.index_id) or partial(_columns_of, index)
    conflicts = seal(writer, "conflicts(r, context)").call
    return Exclusion(access, index, types, make_key, conflicts, equal_places, search)


def _or_both_null(condition: b.BoundExpr, types: tuple[SqlType, ...], at: int) -> b.BoundExpr:
    values = (b.ColumnVar(column, types[at]) for column in (at, len(types) + at))
    tests = tuple(b.NullTestExpr(value, negated=False, type=BOOL) for value in values)
    return b.BoolExpr("or", (condition, b.BoolExpr("and", tests, BOOL)), BOOL)


def _columns_of(index: Index, row: Row) -> Row:
    return tuple([row[key.position] for key in index.keys])
