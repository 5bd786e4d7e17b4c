"""Finds the dependencies of restored objects by name in the live catalog, or restores them too.

Ids are the backup's throughout. ``made`` has what is restored, ``found`` what stands in.
"""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.backup.catalog.restored_tables.fitting import misfit, row_misfit
from sql.ast.deparse_names import quote_identifier
from sql.catalog.base import Descriptor, InSchema, Need, TypeDescriptor
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    Database,
    Schema,
    Sequence,
    Table,
    View,
    is_materialized,
    is_plain_table,
)
from sql.catalog.descriptors.publications import Publication
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE, Routine, UserCast, UserOperator
from sql.catalog.descriptors.text_search import TextSearchConfiguration, TextSearchDictionary
from sql.catalog.descriptors.user_types import Multirange, Range
from sql.catalog.packaging.extensions import Extension
from sql.ddl.drop.dependency import extension_of
from sql.errors import InvalidCatalogName, ObjectNotInPrerequisiteState
from sql.types.catalog import REGCONFIG, REGDICTIONARY, ROW_ARRAY_OFFSET, type_by_oid

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

_MADE_INSTEAD: Final = "Give the live one another name, and the restore makes the backup's."


class NameMatching:
    """The closure of some objects of ``saved`` over what they need, against ``target``."""

    def __init__(self, saved: CatalogSnapshot, target: CatalogSnapshot) -> None:
        self.saved = saved
        self.target = target
        self.made: dict[int, AnyDescriptor] = {}
        self.found: dict[int, AnyDescriptor] = {}
        self._ids: dict[int, int] = {}
        """The live ids of what is found, of its parts too."""

    def branch(self) -> NameMatching:
        """Return a copy with which to try something."""
        other = copy(self)
        other.made, other.found, other._ids = dict(self.made), dict(self.found), dict(self._ids)  # noqa: SLF001
        return other

    def live_id(self, old: int) -> int:
        """Return the id that stands in for one; a negative one, which nothing has, if none does."""
        if old >= ROW_ARRAY_OFFSET:
            inner = self.live_id(old - ROW_ARRAY_OFFSET)
            return inner + ROW_ARRAY_OFFSET if inner > 0 else -old
        return self._ids.get(old, old if old < FIRST_USER_ID else -old)

    def namesake(self, old: AnyDescriptor) -> AnyDescriptor | None:
        """Return the live object that has the name of one of the backup's. Changes nothing."""
        if isinstance(old, Database):
            return self.target.database(old.name)
        home = self.saved.get(old.parent_id)
        parent = None if home is None else self.namesake(home)
        if parent is None:
            return None
        extension = extension_of(self.saved, old.id)
        live = None if extension is None else self.namesake(extension)
        parent_id = parent.id
        if isinstance(live, Extension) and isinstance(old, InSchema):
            parent_id = live.home_id or parent_id  # It may be in another schema now.
        if isinstance(old, Schema):
            return self.target.schema(parent_id, old.name)
        if isinstance(old, Table | View | Sequence):
            return self.target.relation(parent_id, old.name)
        if isinstance(old, TypeDescriptor):
            there = self.target.user_type(parent_id, old.name)
            return None if there is None else self.target.get(there.id)
        signature = tuple(map(self._named_id, old.signature))
        return self.target.find(type(old), parent_id, old.name, signature)

    def _named_id(self, old: int) -> int:
        """Return a live id as far as names tell, whether or not the object fits."""
        if old < FIRST_USER_ID:
            return old
        found = self.saved.defining(old)
        live = None if found is None or found.id in self.made else self.namesake(found)
        if found is None or live is None:
            return -old
        if isinstance(live, TypeDescriptor) and old != found.id:
            return live.array_id
        return live.id + old - found.id

    def make(self, old: AnyDescriptor) -> None:
        """Have an object restored, with what it needs. Raises as ``resolve``."""
        self.made[old.id] = old
        self.resolve(old)

    def resolve(self, made: AnyDescriptor) -> None:
        """Find or make what a restored object needs.

        Errors: 3D000 for a database that is not there, 55000 for a table that is not, and for an
        object that does not fit.
        """
        for need in self._needs(made):
            old = self._meant_by(need.on)
            if old is None or old.id == made.id:
                continue
            self._provide(old, made)
            live = self.found.get(old.id)
            if live is None or not isinstance(old, Table | View):
                continue
            if need.on % ROW_ARRAY_OFFSET != old.id:
                self._find_index(need.on, old, live, made)
            elif need.column is None or need.column >= 0:
                self._require_columns(old, live, need.column, made)

    def _meant_by(self, oid: int) -> AnyDescriptor | None:
        place = self.saved.index_by_id(oid)
        return self.saved.defining(oid) or self.saved.owner_of_part(oid) or (place and place.table)

    def _needs(self, made: AnyDescriptor) -> Iterator[Need]:
        """Yield its ``needed``, and what else it cannot be made without."""
        database_id = self.saved.database_of(made)
        yield from (Need(database_id), Need(made.parent_id))
        yield from (need for need in made.needed if need.on >= FIRST_USER_ID)
        match made:
            case Range():
                yield Need(made.multirange_id)
            case UserOperator():
                links = made.commutator_id, made.negator_id
                yield from (Need(each) for each in links if each >= FIRST_USER_ID)
            case Extension():
                yield Need(made.home_id)
            case Routine() if made.language == PYTHON_LANGUAGE:
                found = self.saved.named(Extension, database_id, PYTHON_LANGUAGE)
                yield from (Need(each.id) for each in found)
            case Table():
                yield from (Need(c.sequence_id) for c in made.visible_columns if c.sequence_id)
                if any(_names_search_objects(c.type_oid) for c in made.visible_columns):
                    kinds = TextSearchConfiguration, TextSearchDictionary
                    for each in (each for kind in kinds for each in self.saved.all(kind)):
                        if self.saved.database_of(each) == database_id:
                            yield Need(each.id)
            case _:
                pass
        if isinstance(made, TypeDescriptor):
            # Stored expressions do not say which casts they use.
            casts = (c for c in self.saved.all(UserCast) if set(c.signature) & set(made.type_oids))
            yield from (Need(cast.id) for cast in casts)

    def _provide(self, old: AnyDescriptor, user: AnyDescriptor) -> None:
        if old.id in self.made or old.id in self.found:
            return
        extension = extension_of(self.saved, old.id)
        if extension is not None and extension.id not in self.made:
            self._provide(extension, user)
            if old.id in self.made:
                return
        live = self.namesake(old)
        if live is not None:
            self._take(old, live, user)
        elif isinstance(old, Database):
            raise InvalidCatalogName(
                f'database "{old.name}" does not exist',
                hint=f"Create it, or restore all of it: --database {old.name}.",
            )
        elif is_plain_table(old) or isinstance(old, Publication):
            raise ObjectNotInPrerequisiteState(
                f"{self.describe(user)} needs {self.describe(old)}, which does not exist",
                hint=f"Restore it too: --table {self.path(old)}." if is_plain_table(old) else "",
            )
        elif isinstance(old, Sequence):
            self.make(replace(old, owned_by=None, identity=False))  # Its table is not restored.
        else:
            self.make(old)

    def _take(self, old: AnyDescriptor, live: AnyDescriptor, user: AnyDescriptor) -> None:
        """Have a live object stand in, if it fits."""
        self.found[old.id], self._ids[old.id] = live, live.id
        if isinstance(old, TypeDescriptor) and isinstance(live, TypeDescriptor):
            self._ids[old.array_id] = live.array_id
        if isinstance(old, Range | Multirange) and isinstance(live, Range | Multirange):
            self._ids.update(zip(old.constructor_ids, live.constructor_ids, strict=False))
        if isinstance(old, Database) and isinstance(live, Database) and old.locale != live.locale:
            raise ObjectNotInPrerequisiteState(
                f'database "{old.name}" has another locale than in the backup',
                hint=f"Restore it under another name: --database {old.name}=NEW.",
            )
        inner = [need.on for need in old.needed] if isinstance(old, TypeDescriptor) else []
        for each in filter(None, (self._meant_by(on) for on in inner if on >= FIRST_USER_ID)):
            # One that a live type does not use is not made: they differ, and it is said below.
            if self.namesake(each) is not None:
                self._provide(each, user)
                if isinstance(each, Table | View) and each.id in self.found:
                    self._require_columns(each, self.found[each.id], None, user)
        self._require(misfit(old, live, self._named_id), old, user)

    def _require_columns(
        self, old: Table | View, live: AnyDescriptor, place: int | None, user: AnyDescriptor
    ) -> None:
        """See to it that a live relation has one column as it was, or with None all of them."""
        places = None if place is None else [place]
        for column in old.columns if place is None else ():
            kind = self._meant_by(column.type_oid) if column.type_oid >= FIRST_USER_ID else None
            if kind is not None and self.namesake(kind) is not None:
                self._provide(kind, user)  # Rows of it are stored.
        self._require(row_misfit(old, live, self._named_id, places), old, user)

    def _find_index(
        self, oid: int, old: Table | View, live: AnyDescriptor, user: AnyDescriptor
    ) -> None:
        """Match an index that a constant names."""
        place = self.saved.index_by_id(oid)
        if place is None:
            return
        name = place.table.primary_name if place.definition is None else place.definition.name
        there = self.target.index(live.parent_id, name)
        self._require("" if there else f'it has no index "{name}" any more', old, user)
        assert there is not None
        self._ids[oid] = there.table.primary_id if there.definition is None else there.definition.id

    def _require(self, fault: str, old: AnyDescriptor, user: AnyDescriptor) -> None:
        if fault:
            raise self.refusal(fault, old, user)

    def refusal(
        self, fault: str, old: AnyDescriptor, user: AnyDescriptor
    ) -> ObjectNotInPrerequisiteState:
        """Return the error about a live object that does not fit."""
        return ObjectNotInPrerequisiteState(
            f"{self.describe(user)} needs {self.describe(old)} as it was, but {fault}",
            hint="" if is_plain_table(old) else _MADE_INSTEAD,
        )

    def describe(self, old: Descriptor) -> str:
        """Return the kind and the whole name of an object of the backup."""
        kind = old.NAMES
        if isinstance(old, Table | View | Sequence):
            kind = "materialized view" if is_materialized(old) else type(old).__name__.lower()
        if not old.name:
            of = self.saved.get(getattr(old, "publication_id", getattr(old, "subscription_id", 0)))
            return f"a {kind}" if of is None else f"its place in {self.describe(of)}"
        return f"{kind} {self.path(old)}"

    def path(self, old: Descriptor) -> str:
        """Return ``database.schema.name``, as far as an object has those."""
        parent = self.saved.get(old.parent_id)
        above = "" if parent is None else self.path(parent) + "."
        return above + quote_identifier(old.name)


def _names_search_objects(type_oid: int) -> bool:
    found = type_by_oid(type_oid) if type_oid < FIRST_USER_ID else None
    return found is not None and (found.element or found) in (REGCONFIG, REGDICTIONARY)
