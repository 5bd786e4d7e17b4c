"""Finds the stored trees behind a value of type pg_node_tree, which holds only their text."""

from __future__ import annotations

import re
from contextvars import Context
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.ast.deparse_names import printing_as
from sql.ast.query import Modification, Select, SetOperation, Values
from sql.catalog.derived import derived
from sql.catalog.descriptor import PG_CATALOG_ID, Table, View
from sql.catalog.descriptors.publications import PublishedTable
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.replication.publishing import row_filter
from sql.functions.definitions.stored_text import check_expression, printable_check, stored_text

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.base import Descriptor
    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot

_PLAIN: Final = re.compile(r"[\w.]+|'[^']*'::[\w ]+|\w+\((?:'\d+'::regclass)?\)")
"""A constant, or a call such as ``now()``. Most defaults are, and are not worth a search."""


def printable_text(catalog: Catalog, text: str, relation_id: int) -> str:
    """Return a pg_node_tree that means the same under a session's search path."""
    plain = _PLAIN.fullmatch(text)
    if plain and catalog.search_path_ids()[0] == PG_CATALOG_ID:
        return text
    relation = catalog.snapshot.get(relation_id)
    if not isinstance(relation, Table | View):
        relation, relation_id = None, 0
    key = "node trees", relation_id, catalog.postgres
    # In an empty context names are quoted as the system tables have them.
    find = partial(Context().run, printing_as(catalog.postgres, _by_text), catalog, relation)
    found = derived(catalog.snapshot, key, find)
    if text not in found:
        return text
    owner, trees = found[text]
    if isinstance(owner, Domain):
        for check in owner.checks:
            if check.expression is trees[0]:
                return stored_text(check_expression(owner, printable_check(catalog, owner, check)))
    made = [catalog.printable(owner, each) for each in trees]
    return text if made == trees else stored_text(*made)


def _by_text(
    catalog: Catalog, relation: Table | View | None, snapshot: CatalogSnapshot
) -> dict[str, tuple[Descriptor, list[Any]]]:
    """Return the trees of a relation, or else those of all domains and routines."""
    found: dict[str, tuple[Descriptor, list[Any]]] = {}
    for owner in (relation,) if relation else (*snapshot.all(Domain), *snapshot.all(Routine)):
        for listed in _lists(catalog, owner):
            if trees := [each for each in listed if each is not None]:
                found[stored_text(*trees)] = owner, trees
        if isinstance(owner, Domain):
            for check in owner.checks:
                found[stored_text(check_expression(owner, check))] = owner, [check.expression]
    return found


def _lists(catalog: Catalog, owner: Descriptor) -> Iterator[list[Any]]:
    """Yield the expressions that stand together in one value."""
    if isinstance(owner, Routine):
        yield [each.default for each in owner.arguments]
        return
    for tree in catalog.trees_of(owner):
        if not isinstance(tree, Select | SetOperation | Values | Modification):
            yield [tree]
    if isinstance(owner, Table):
        keyed: tuple[Any, ...] = (*owner.indexes, *owner.statistics_objects, owner.partitioning)
        for each in filter(None, keyed):
            yield [key.expression for key in each.keys]
        for listed in catalog.snapshot.users(owner.id, PublishedTable):
            yield [row_filter(listed, owner)]
