"""Exclusion constraints, compiled for the statements that write their table."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from sql.binder.exclusion import bind_conflict_test
from sql.executor.exclusion import Exclusion
from sql.executor.search import SearchedKey
from sql.indexes.classes import class_of, key_type, type_names
from sql.planner.codegen import Writer, positions
from sql.planner.writer import seal
from sql.types.compare import is_comparable

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index, Table
    from sql.catalog.operator_classes import Search
    from sql.executor.store import TableAccess
    from sql.types.base import Row


def plan_exclusions(access: TableAccess, catalog: Catalog) -> tuple[Exclusion, ...]:
    """Return a table's constraints, in the order of their indexes."""
    built = (index for index in access.table.indexes if index.operators and not index.is_unbuilt)
    return tuple(_plan(access, index, catalog) for index in built)


def search_for(table: Table, index: Index, number: int) -> Search | None:
    """Return how a key's class finds the values that conflict with one, if it can."""
    found = class_of(index, number)
    operands = *type_names(key_type(table, index.keys[number])), found.type
    named = (found.searches.get(f"{index.operators[number]} {each}") for each in operands)
    return next(filter(None, named), None)


def _plan(access: TableAccess, index: Index, catalog: Catalog) -> Exclusion:
    table = access.table
    types = tuple(key_type(table, key) for key in index.keys)
    writer = Writer(None, columns=positions(range(2 * len(types))))
    for condition in bind_conflict_test(catalog, types, index.operators):
        writer.guard(condition, "return False")
    writer.line("return True")
    equal_places = tuple(
        at
        for at, name in enumerate(index.operators)
        if name == "=" and is_comparable(types[at], ordered=True)
    )
    searches = tuple(
        (SearchedKey(table, index, number), search)
        for number in range(0 if index.is_ordered else len(types))
        if (search := search_for(table, index, number)) is not None
    )
    make_key = dict(access.makers).get(index.index_id) or partial(_columns_of, index)
    conflicts = seal(writer, "conflicts(r, context)").call
    return Exclusion(access, index, types, make_key, conflicts, equal_places, searches)


def _columns_of(index: Index, row: Row) -> Row:
    return tuple([row[key.position] for key in index.keys])
