"""The search of an inverted index for the rows that stand in a relation to one key.

Exclusion constraints find conflicts so, and temporal foreign keys the rows at their other end.
"""

from __future__ import annotations

from contextlib import aclosing
from typing import TYPE_CHECKING

from sql.catalog.key_versions.key_changes import outdated_indexes
from sql.catalog.tokens import Exact, all_of
from sql.executor.searches.search import SearchedKey
from sql.indexes.classes import class_of, key_type, tagged, type_names

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Sequence

    from sql.catalog.descriptor import Index, Table
    from sql.catalog.operator_classes import Search
    from sql.executor.store import ReadStore
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def search_for(table: Table, index: Index, number: int, operator: str) -> Search | None:
    """Return how a key's class finds values by an operator and one of their own type, if it can."""
    found = class_of(index, number)
    operands = *type_names(key_type(table, index.keys[number])), found.type
    return next(filter(None, (found.searches.get(f"{operator} {each}") for each in operands)), None)


class KeySearch:
    """An inverted index, with an operator for each of its keys."""

    def __init__(self, table: Table, index: Index, operators: Sequence[str]) -> None:
        self._table = table
        self._searches = [
            (SearchedKey(table, index, number), search)
            for number, operator in enumerate(operators)
            if index.index_id not in outdated_indexes(table)
            if (search := search_for(table, index, number, operator)) is not None
        ]

    async def candidates(
        self, store: ReadStore, key: Row, context: ExecutionContext
    ) -> AsyncGenerator[list[Row], None]:
        """Yield the rows that match, and maybe more. A NULL in the key matches anything."""
        searcher, queries = store.searcher(self._table), []
        for place, search in self._searches:
            if key[place.number] is not None:
                found = search(key[place.number], place.facts(searcher, context))
                query = found.query if isinstance(found, Exact) else found
                queries.append(tagged(place.tag, query))
        pointers = await searcher.find(all_of(queries), is_exact=False) if queries else None
        every = searcher.other_rows if pointers is None else searcher.rows
        async with aclosing(every(pointers or set(), None)) as batches:
            async for rows in batches:
                yield rows
