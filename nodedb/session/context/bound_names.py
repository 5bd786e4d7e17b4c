"""What the names in a portal's statement meant at its Bind message.

A portal is planned again after DDL, because its tables may have new storages or indexes. That must
not lead it to a namesake that has been created since.

Bind takes no locks, so another session can drop or rename an object, which in PostgreSQL would
wait. Such a name is looked up anew, as if the Bind had come after that change.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar, cast

from sql.ast.query import QualifiedName
from sql.catalog.base import Descriptor

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.base import TypeDescriptor
    from sql.catalog.catalog import BindableRelation
    from sql.catalog.descriptors.routines import Routine, UserOperator
    from sql.catalog.snapshot import CatalogSnapshot

_Found = TypeVar("_Found")


class BoundNames(NamedTuple):
    """The catalog at a Bind message, without and with the DDL of its own transaction."""

    committed: CatalogSnapshot
    seen: CatalogSnapshot
    role_id: int

    def kept_in(self, catalog: SessionCatalog, committed: CatalogSnapshot) -> SessionCatalog:
        """Return a catalog that has the present definitions under the names of that time."""
        return cast("SessionCatalog", _KeptNames(self, catalog, committed))


class _KeptNames:
    """Stands in for a ``SessionCatalog``, and answers the binder's searches by name."""

    def __init__(
        self, names: BoundNames, present: SessionCatalog, committed: CatalogSnapshot
    ) -> None:
        self._present, self._former = present, present.over(names.seen).as_role(names.role_id)
        # An inlined function must compute what its call would, or an index gets wrong entries.
        self.for_bodies = present
        self._committed_then, self._committed = names.committed, committed

    def __getattr__(self, name: str) -> Any:
        return getattr(self._present, name)

    def schema_id(self, name: str) -> int | None:
        """Resolve a schema name. A schema that has been renamed keeps its former one."""
        former = self._former.schema_id(name)
        return (
            former
            if former and self._present.snapshot.get(former)
            else self._present.schema_id(name)
        )

    def search_path_ids(self) -> tuple[int, ...]:
        """Return the former path and then what has joined it, if all of it may still be used."""
        former, present = self._former.search_path_ids(), self._present.search_path_ids()
        if not all(map(self._present.may_use_schema, former)):
            return present
        return tuple(dict.fromkeys(former + present))

    def find_relation(self, name: QualifiedName) -> BindableRelation | None:
        """Resolve a relation name."""
        return self._one(lambda catalog: catalog.find_relation(name))

    def find_type(self, name: str, schema: str = "") -> TypeDescriptor | None:
        """Find a type's descriptor in a schema, or along the search path."""
        return self._of_type(name, lambda catalog: catalog.find_type(name, schema))

    def relation_in(self, schema_id: int, name: str) -> BindableRelation | None:
        """Find a relation in one schema, for the sake of its row type."""
        return self._of_type(name, lambda catalog: catalog.relation_in(schema_id, name))

    def routines_reached(self, name: str, schema: str) -> tuple[Routine, ...]:
        """Return users' routines of a name in a schema, or on the search path."""
        return self._all(lambda catalog: catalog.routines_reached(name, schema))

    def operators_named(self, name: str) -> tuple[UserOperator, ...]:
        """Return users' operators of a name."""
        return self._all(lambda catalog: catalog.operators_named(name))

    def _one(self, find: Callable[[SessionCatalog], _Found | None]) -> _Found | None:
        former = find(self._former)
        if former is None or self._is_displaced(former):
            return find(self._present)
        return self._as_now(former)

    def _of_type(self, name: str, find: Callable[[SessionCatalog], _Found | None]) -> _Found | None:
        """Types and relations share their names, so a new one of either kind may hide the other."""
        former = self._former
        meant = former.find_type(name) or former.find_relation(QualifiedName(name))
        if find(former) is None and meant is not None and not self._is_displaced(meant):
            return None
        return self._one(find)

    def _all(self, find: Callable[[SessionCatalog], tuple[_Found, ...]]) -> tuple[_Found, ...]:
        former = find(self._former)
        if any(map(self._is_displaced, former)):
            return find(self._present)
        return tuple(filter(None, map(self._as_now, former)))

    def _as_now(self, former: _Found) -> _Found | None:
        if not isinstance(former, Descriptor):
            return former
        return cast("_Found | None", self._present.snapshot.get(former.id))

    def _is_displaced(self, former: object) -> bool:
        """Tell whether another transaction has dropped, renamed or moved an object.

        An object also counts as gone for a new role that may not use its schema.
        """
        if not isinstance(former, Descriptor):
            return False
        present = self._present
        if present.user_id != self._former.user_id and not present.may_use_schema(former.parent_id):
            return True
        if not (then := self._committed_then.get(former.id)):
            return False
        now = self._committed.get(former.id)
        return now is None or (now.name, now.parent_id) != (then.name, then.parent_id)
