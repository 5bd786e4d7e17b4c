"""Chooses whether a new table is at home, hashed or replicated."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION, REPLICATED
from sql.ddl.distribution.localities import refuse_hashing
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

AT_HOME: Final = {"home": "at home", REPLICATED: REPLICATED}
"""The distributions that need a home, and what messages call them."""


def distribution_of(table: Table) -> str:
    """Name a table's present distribution."""
    return REPLICATED if table.is_replicated else "home" if table.home else "hash"


def displaces_tenant(distribution: str, table: Table) -> bool:
    """Tell whether asking for a distribution overrides a table's ``distribute_by``.

    Releases up to 0.3.0 dropped that option with the primary key, so their migrations send such
    a table home without a RESET. A table that has ever lacked its key has a hidden column.
    """
    return distribution.lower() in AT_HOME and any(column.hidden for column in table.columns)


async def distributed(env: DdlEnvironment, table: Table) -> Table:
    """Return a new table with the distribution that its options, parent or session ask for."""
    options = dict(table.options)
    given = options.pop(DISTRIBUTION, "").lower()
    if DISTRIBUTE_BY in options:
        if given in AT_HOME:
            raise InvalidParameterValue(f"a table with {DISTRIBUTE_BY} cannot be {AT_HOME[given]}")
        given = "hash"
    chosen = given or _fixed_by_parent(env, table) or env.placement.default_distribution
    home = 0
    if chosen != "hash" and table.foreign is None:
        home = await env.placement.home_for(table.schema_id, is_required=given in AT_HOME)
    if not home and table.foreign is None:
        refuse_hashing(env.overlay.snapshot.get(env.catalog.database_id), f'table "{table.name}"')
    is_as_chosen = chosen in AT_HOME if home else chosen == "hash"
    return replace(
        table,
        options=tuple(options.items()),
        home=home,
        is_replicated=is_as_chosen and chosen == REPLICATED,
        has_fixed_distribution=is_as_chosen,
    )


def _fixed_by_parent(env: DdlCatalog, table: Table) -> str:
    parent = env.overlay.snapshot.table(table.parent_ids[0]) if table.is_partition else None
    if parent is None or not parent.has_fixed_distribution:
        return ""
    return distribution_of(parent)
