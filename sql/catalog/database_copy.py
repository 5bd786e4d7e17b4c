"""The definitions of a database that is made from a template.

One space of ids serves all databases, so every object of the copy gets a new one, also where a
stored expression names it. Roles keep theirs. No kind of object is named here: what is in the
template is copied (``sql.catalog.renumber``).
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.descriptor import FIRST_USER_ID, Role, Schema, Sequence, Table, View
from sql.catalog.keys import identity_oid
from sql.catalog.lookup.row_types import row_type
from sql.catalog.renumber import renumbered
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from sql.catalog.changes import CatalogOverlay
    from sql.catalog.descriptor import AnyDescriptor, Database

_CONSTANT_KEY: Final = "_nodedb_constant_parts"


class DatabaseCopy:
    """One copy, which ``put`` makes in an overlay."""

    def __init__(self, overlay: CatalogOverlay, template_id: int, made: Database) -> None:
        self._overlay = overlay
        self._template_id = template_id
        self._made = made
        self._roles = list(overlay.snapshot.all(Role))
        self._places = {template_id: made.id}
        self.ids = {role.id: role.id for role in self._roles}
        """The copy's, by the template's."""

    def put(self, originals: list[AnyDescriptor]) -> list[AnyDescriptor]:
        """Make the database with its template's objects, given in id order; returns the copies."""
        for old in originals:
            # In this order: a type has a higher id than those it is over.
            if isinstance(old, Schema):
                self._places[old.id] = self._overlay.allocate_id()
                if old.id >= FIRST_USER_ID:
                    self.ids[old.id] = self._places[old.id]
            else:
                self._id_of(old.id)
            if isinstance(old, Table) and (oid := identity_oid(old)):
                self._number_primary_key(oid)
        types = {
            n.on % ROW_ARRAY_OFFSET for old in originals for n in old.needed if n.column is None
        }
        copies = list(map(self._copy, originals))
        self._overlay.put(self._made)
        for old, new in zip(originals, copies, strict=True):
            if old.id in types and isinstance(new, Table | View):
                row_type(new)
        for new in copies:
            self._overlay.put(new)
        self._put_default_privileges()
        return copies

    def _number_primary_key(self, old: int) -> None:
        """Give its index an id and its constraint the next; a process has its ids in ranges."""
        first, second = self._overlay.allocate_id(), self._overlay.allocate_id()
        while second != first + 1:
            first, second = second, self._overlay.allocate_id()
        self.ids[old], self.ids[old + 1] = first, second

    def _id_of(self, old: int) -> int:
        if old < FIRST_USER_ID:
            return old
        if old >= ROW_ARRAY_OFFSET:
            return self._id_of(old - ROW_ARRAY_OFFSET) + ROW_ARRAY_OFFSET
        known = self.ids.get(old)
        if known is None:
            known = self.ids[old] = self._overlay.allocate_id()
        return known

    def _place_of(self, old: int) -> int:
        return self._places.get(old) or self._id_of(old)

    def _copy(self, old: AnyDescriptor) -> AnyDescriptor:
        if isinstance(old, Table) and old.side_storage_ids:
            old = old.without_side_storages()
        constant = old.__dict__.setdefault(_CONSTANT_KEY, set())  # Both die together.
        new = renumbered(old, self._id_of, self._place_of, keeps_entries=True, constant=constant)
        if isinstance(new, Sequence):  # It gets the home of its table's copy.
            return replace(new, version=1, storage_id=new.id, home=0)
        if isinstance(new, Table):
            return replace(new, version=1, storage_id=new.id)
        if isinstance(new, Schema):
            return replace(new, version=1, id=self._places[old.id])
        return replace(new, version=1)

    def _put_default_privileges(self) -> None:
        """Copy what ALTER DEFAULT PRIVILEGES has said in the template; roles keep that."""
        for role in self._roles:
            more = tuple(
                renumbered(default, self._id_of, self._place_of)
                for default in role.default_acls
                if default.database_id == self._template_id
            )
            if more:
                self._overlay.put(replace(role, default_acls=role.default_acls + more))
