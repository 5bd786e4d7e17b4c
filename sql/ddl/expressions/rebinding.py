"""Binds all stored trees of a descriptor again, to learn what the trees themselves do not say."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from sql.ast.pins import join_pins, split_pins
from sql.binder.state import Recorder
from sql.binder.stored.stored_trees import with_trees
from sql.catalog.descriptor import SUPERUSER_ID
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.query import Pins
    from sql.binder.stored.stored_trees import TreeSite
    from sql.catalog.descriptor import AnyDescriptor
    from sql.ddl.environment import DdlEnvironment


class Rebinder:
    """Gives ``revise`` each tree's pins and what binding it has recorded; that returns new pins."""

    def __init__(self, env: DdlEnvironment, revise: Callable[[Pins, Recorder], Pins]) -> None:
        self._catalog = env.catalog.as_role(SUPERUSER_ID)
        self._revise = revise

    def descriptor(self, old: AnyDescriptor) -> AnyDescriptor:
        """Return a descriptor with the revised pins."""
        new: AnyDescriptor = with_trees(old, self._tree)
        return new

    def _tree(self, site: TreeSite, tree: Any) -> Any:
        (bare, pins), recorder = split_pins(tree), Recorder()
        with suppress(SqlError):  # What cannot be bound has nothing to lose.
            site.bind(self._catalog, bare, pins, recorder)
        new = self._revise(pins, recorder)
        return tree if new == pins else join_pins(bare, new)
