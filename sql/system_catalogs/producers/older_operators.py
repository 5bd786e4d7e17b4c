"""Finds the operators that trees from before cluster version 10 imply without a pin.

pg_depend has to list them, or pg_dump may write a definition before an operator that it names.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.ast.pins import join_pins, split_pins, with_older_operators
from sql.binder.overloads.user_routines import older_operators
from sql.binder.state import Recorder
from sql.binder.stored.stored_trees import with_trees
from sql.catalog.derived import derived_from_surroundings
from sql.catalog.descriptor import SUPERUSER_ID
from sql.catalog.descriptors.routines import UserOperator
from sql.errors import SqlError

if TYPE_CHECKING:
    from sql.binder.stored.stored_trees import TreeSite
    from sql.catalog.base import Descriptor
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.system_catalogs.catalog_view import CatalogView


def with_implied_operators(view: CatalogView, subject: Descriptor) -> Descriptor:
    """Return a descriptor whose trees have pinned the older operators that they may imply."""

    def find_schemas(snapshot: CatalogSnapshot) -> tuple[str, ...]:
        catalog, names = view.with_default_path, {each.name for each in snapshot.all(UserOperator)}
        ids = {each.schema_id for name in names for each in older_operators(catalog, name)}
        return tuple(map(catalog.schema_name, sorted(ids)))

    def pinned(site: TreeSite, tree: Any) -> Any:
        (bare, pins), recorder = split_pins(tree), Recorder()
        seen = with_older_operators(pins) if site.has_used_path else pins
        with suppress(SqlError):
            site.bind(view.with_default_path.as_role(SUPERUSER_ID, path), bare, seen, recorder)
        ids = {*pins.operator_ids, *(oid for _, oid in recorder.operators)}
        return join_pins(bare, replace(pins, operator_ids=tuple(sorted(ids))))

    key = "older operators", view.database_id
    path = derived_from_surroundings(view.snapshot, key, find_schemas)
    made: Descriptor = with_trees(subject, pinned) if path else subject
    return made
