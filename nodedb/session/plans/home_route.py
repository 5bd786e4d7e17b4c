"""Which home a plan is about, and whether another process may run it in the client's place."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from nodedb.session.plans.execution_site import depends_on_process
from nodedb.session.plans.key_relations import written_tables

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.binder.bound import BoundStatement
    from sql.catalog.snapshot import CatalogSnapshot


class HomeRoute(NamedTuple):
    """Where a statement is best run."""

    home: int = 0
    """The home that it writes, or else mostly reads; 0 if there is none."""
    is_hashed: bool = False
    """It writes, or else mostly reads, hashed tables."""
    may_move: bool = True
    """It gives the same answer in every process."""


def route_of(
    bound: BoundStatement, relation_ids: Iterable[int], snapshot: CatalogSnapshot
) -> HomeRoute:
    """Return the route of a statement that uses these relations."""
    tables = [table for table in map(snapshot.table, relation_ids) if table is not None]
    decisive = list(written_tables(bound, snapshot, {"a", "w", "d"})) or tables
    homes = [table.home for table in decisive if table.home]
    may_move = not depends_on_process(bound)
    if 2 * len(homes) > len(decisive):
        return HomeRoute(homes[0], may_move=may_move)
    return HomeRoute(is_hashed=bool(tables), may_move=may_move)
