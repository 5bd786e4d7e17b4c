"""What depends on what, and DROP with RESTRICT and CASCADE.

An object is an ``ObjectAddress``: a descriptor, or a part of one (column, default, constraint,
index, trigger, rule); descriptors say what they and their parts need (``sql.catalog.base.Need``).
Dependents come in two strengths: automatic ones go silently with what they belong to (an index with
its table, a serial's sequence with its column), normal ones need CASCADE. The order of messages is
PostgreSQL's: what was made first comes first.

Source: PostgreSQL docs, "Dependency Tracking", "DROP TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import msgspec

from sql.ast.deparse_names import quote_identifier
from sql.catalog.base import Descriptor, Need, TypeDescriptor
from sql.catalog.descriptor import (
    PRIMARY_INDEX_ID,
    PRIMARY_KEY_PLACE,
    Check,
    ForeignKey,
    Index,
    Role,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.routines import UserCast, UserOperator
from sql.catalog.descriptors.user_types import Composite, Domain, Multirange, Range
from sql.catalog.groups import WITH_DEFAULT_PRIVILEGES
from sql.catalog.inheritance.derived_keys import declared_key, derived_from
from sql.catalog.inheritance.partitioned_indexes import all_indexes, attached_index, partitions_of
from sql.catalog.packaging.extensions import Extension
from sql.catalog.tenants import without_clustering_name
from sql.ddl.address import DroppedObject, ObjectAddress
from sql.ddl.distribution.distribution_key import (
    after_drops,
)
from sql.ddl.distribution.succession import clear_unless_kept, rewritten
from sql.ddl.drop.parts import without_parts
from sql.ddl.expressions.older_casts import pin_older_casts
from sql.ddl.expressions.rewrite import columns_in
from sql.ddl.expressions.stored_statements import follow_column_drop
from sql.ddl.expressions.view_queries import columns_dropped, follow_in_views, places_of
from sql.ddl.naming.objects import describe, programs_of, qualified, required_by, shown_name
from sql.ddl.naming.routine_names import shown_types
from sql.ddl.partitions.links import leave_parent, lock_for_drop
from sql.ddl.partitions.triggers import copies_of
from sql.ddl.tables.inheritance import require_parents_columns, unlink_child
from sql.errors import DependentObjectsStillExist
from sql.types.catalog import ROW_ARRAY_OFFSET, type_by_oid

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

CASCADE_HINT = "Use DROP ... CASCADE to drop the dependent objects too."
DETAIL_LINES_MAX = 100


class Dependent(NamedTuple):
    """Something that goes with, or stands in the way of, what it depends on."""

    address: ObjectAddress
    automatic: bool
    order: int
    """OID, or something close to it: creation order."""
    type_oid: int = 0
    """The type that it needs, where that comes with the object: of its arrays, of its rows."""


def dependents(snapshot: CatalogSnapshot, address: ObjectAddress) -> list[Dependent]:
    """Return the direct dependents of an object."""
    match address.kind:
        case "object":
            found = snapshot.get(address.id)
            if isinstance(found, Schema):
                return [*_in_schema(snapshot, found), *_needing(snapshot, found)]
            assert found is not None, address
            keys = _keys_to(snapshot, found) if isinstance(found, Table) else ()
            members = found.member_ids if isinstance(found, Extension) else ()
            own = (Dependent(ObjectAddress("object", m), automatic=True, order=m) for m in members)
            return [*keys, *own, *_needing(snapshot, found)]
        case "column":
            return list(_of_column(snapshot, address))
        case "constraint" | "index":
            return [*_of_key(snapshot, address), *_parts_in_partitions(snapshot, address)]
        case "trigger":
            table = snapshot.table(address.id)
            return [
                Dependent(
                    ObjectAddress("trigger", below.id, copy.id), automatic=True, order=copy.id
                )
                for below, copy in (copies_of(snapshot, table, address.part) if table else ())
            ]
        case "default" | "rule" | "statistics" | "policy":
            return []


def extension_of(snapshot: CatalogSnapshot, descriptor_id: int) -> Extension | None:
    """Return the extension that an object is a member of."""
    users = snapshot.users(descriptor_id, Extension)
    return next((each for each in users if descriptor_id in each.member_ids), None)


def _needing(
    snapshot: CatalogSnapshot, found: Descriptor, column: int | None = None
) -> Iterator[Dependent]:
    """Yield what says that it needs an object or a type of it, or one ``column``."""
    oids = found.type_oids if isinstance(found, TypeDescriptor) else (found.id,)
    if isinstance(found, Range | Multirange):
        oids += found.constructor_ids
    users = {user.id: user for oid in oids for user in snapshot.users(oid, Descriptor)}
    for user in users.values():
        for need in user.needed:
            if need.on % ROW_ARRAY_OFFSET not in oids or column not in (None, need.column):
                continue
            is_row = need.column is None and isinstance(found, Table | View)
            yield Dependent(
                ObjectAddress(need.kind, user.id, need.part),
                need.automatic,
                _creation_order(user, need),
                need.on if is_row or (need.on != found.id and type_by_oid(need.on)) else 0,
            )


def _creation_order(user: Descriptor, need: Need) -> int:
    if need.kind == "index" and isinstance(user, Table):
        return next(index.id for index in user.indexes if index.index_id == need.part)
    return user.id if need.kind in ("object", "column", "default") else need.part


def _newest_first(item: Dependent) -> tuple[int, int, int]:
    """Sort by age: an object's types come right after it, a table's defaults after its columns."""
    default = item.address.part + 1 if item.address.kind == "default" else 0
    return item.type_oid, -item.order, -default


def _in_schema(snapshot: CatalogSnapshot, schema: Schema) -> Iterator[Dependent]:
    for item in snapshot.children(schema.id):
        if not (isinstance(item, Sequence) and item.owned_by):
            # A range cannot be without its multirange.
            number = item.range_id if isinstance(item, Multirange) else item.id
            yield Dependent(ObjectAddress("object", number), automatic=False, order=number)


def _keys_to(snapshot: CatalogSnapshot, table: Table) -> Iterator[Dependent]:
    for other_id in table.referenced_by:
        other = snapshot.table(other_id)
        if other is None or other_id == table.id:
            continue
        for key in other.foreign_keys:
            if key.referenced_table_id == table.id and key.acts:
                yield _declared(snapshot, other, key)


def _declared(snapshot: CatalogSnapshot, table: Table, key: ForeignKey) -> Dependent:
    """Return a foreign key as a dependent: one that is derived goes only with the whole."""
    table, key = declared_key(snapshot, table, key)
    return Dependent(ObjectAddress("constraint", table.id, key.id), automatic=False, order=key.id)


def _parts_in_partitions(snapshot: CatalogSnapshot, address: ObjectAddress) -> Iterator[Dependent]:
    """Yield what stands for an index or a key in partitions, as older than all that needs it."""
    table = snapshot.table(address.id)
    if table is None:
        return
    for key in table.foreign_keys:
        if address.kind == "constraint" and key.id == address.part:
            for holder, derived in derived_from(snapshot, table, key):
                part = ObjectAddress("constraint", holder.id, derived.id)
                yield Dependent(part, automatic=True, order=0)
    for index in all_indexes(table):
        if _index_address(table, index) == address:
            for partition in partitions_of(snapshot, table):
                if (own := attached_index(partition, index.id)) is not None:
                    yield Dependent(_index_address(partition, own), automatic=True, order=0)


def _index_address(table: Table, index: Index) -> ObjectAddress:
    if index.constraint:
        return ObjectAddress("constraint", table.id, index.constraint_id)
    return ObjectAddress("index", table.id, index.index_id)


def _of_column(snapshot: CatalogSnapshot, address: ObjectAddress) -> Iterator[Dependent]:
    table, position = snapshot.get(address.id), address.part
    assert table is not None, address
    yield from _needing(snapshot, table, position)
    if not isinstance(table, Table):
        return
    name = table.columns[position].name
    for column in table.visible_columns:
        if column.generated is not None and name in columns_in(column.generated):
            yield Dependent(
                ObjectAddress("column", table.id, column.position), automatic=False, order=table.id
            )
    for check in table.checks:
        if name in columns_in(check.expression):
            yield Dependent(
                ObjectAddress("constraint", table.id, check.id), automatic=True, order=check.id
            )
    for key in table.foreign_keys:
        if position in key.columns:
            yield Dependent(
                ObjectAddress("constraint", table.id, key.id), automatic=True, order=key.id
            )
    if table.primary_name and position in (*table.clustering_key, *table.primary_include):
        yield Dependent(
            ObjectAddress("constraint", table.id, table.primary_id + 1),
            automatic=True,
            order=table.primary_id,
        )
    for index in table.indexes:
        if index_uses(table, index, position):
            yield Dependent(_index_address(table, index), automatic=True, order=index.id)


def index_uses(table: Table, index: Index, position: int) -> bool:
    """Tell whether an index mentions a column."""
    name = table.columns[position].name
    return (
        position in index.include
        or any(key.position == position for key in index.keys)
        or any(
            key.expression is not None and name in columns_in(key.expression) for key in index.keys
        )
        or (index.predicate is not None and name in columns_in(index.predicate))
    )


def _of_key(snapshot: CatalogSnapshot, address: ObjectAddress) -> Iterator[Dependent]:
    """Foreign keys, and views, that rely on a primary key or unique index."""
    table = snapshot.table(address.id)
    if table is None:
        return
    index_id = address.part if address.kind == "index" else 0
    if address.kind == "constraint":
        if table.primary_name and address.part == table.primary_id + 1:
            index_id = PRIMARY_INDEX_ID
        for index in table.indexes:
            if index.constraint and index.constraint_id == address.part:
                index_id = index.index_id
    if not index_id:
        return
    if index_id in (PRIMARY_INDEX_ID, *(each.index_id for each in table.indexes if each.primary)):
        yield from _needing(snapshot, table, PRIMARY_KEY_PLACE)
    for other_id in table.referenced_by:
        other = snapshot.table(other_id)
        if other is None:
            continue
        for key in other.foreign_keys:
            if key.referenced_table_id == table.id and key.referenced_index_id == index_id:
                yield _declared(snapshot, other, key)


def constraint_name(table: Table, constraint_id: int) -> str:
    """Return the name of a constraint by its OID."""
    items: tuple[Check | ForeignKey, ...] = (*table.checks, *table.foreign_keys)
    for item in items:
        if item.id == constraint_id:
            return item.name
    for index in table.indexes:
        if index.constraint and index.constraint_id == constraint_id:
            return index.name
    assert table.primary_name, constraint_id
    return table.primary_name


def describe_address(env: DdlCatalog, address: ObjectAddress, *, key_as_index: bool = False) -> str:
    """Return an object as dependency messages name it."""
    found = env.overlay.snapshot.get(address.id)
    assert found is not None, address
    if address.kind == "object":
        return describe(env, found)
    if isinstance(found, Domain):
        return "constraint " + next(c.name for c in found.checks if c.id == address.part)
    if isinstance(found, Composite):
        name = found.attributes[address.part].name
        return f"column {name} of composite {describe(env, found)}"
    assert isinstance(found, Table | View), address
    if address.kind in ("trigger", "rule", "policy"):
        name = next(p.name for p in programs_of(found, address.kind) if p.id == address.part)
        return f"{address.kind} {name} on {describe(env, found)}"
    if isinstance(found, View):
        assert address.kind == "default", address
        name = quote_identifier(found.columns[address.part].name)
        return f"default value for column {name} of view {shown_name(env, found)}"
    table = describe(env, found)
    match address.kind:
        case "column":
            return f"column {quote_identifier(found.columns[address.part].name)} of {table}"
        case "default":
            name = quote_identifier(found.columns[address.part].name)
            return f"default value for column {name} of {table}"
        case "constraint":
            name = constraint_name(found, address.part)
            if key_as_index:
                return f"index {qualified(env, found.schema_id, name)}"
            return f"constraint {quote_identifier(name)} on {table}"
        case "statistics":
            name = next(s.name for s in found.statistics_objects if s.id == address.part)
            return f"statistics object {qualified(env, found.schema_id, name)}"
        case _:
            index = next(i for i in found.indexes if i.index_id == address.part)
            return f"index {qualified(env, found.schema_id, index.name)}"


def _class_used(env: DdlCatalog, target: DropTarget) -> str:
    """Name the operator class by which an index depends on an extension; "" for other targets."""
    table = env.overlay.snapshot.table(target.address.id)
    if table is None or target.because is None:
        return ""
    for index in table.indexes:
        if target.address[::2] in (("index", index.index_id), ("constraint", index.constraint_id)):
            for chosen in filter(None, (key.chosen_class for key in index.keys)):
                if chosen.extension_id == target.because.id:
                    return f"operator class {chosen.name} for access method {index.method}"
    return ""


class DropTarget(NamedTuple):
    """Something that goes, ``because`` another does; ``type_oid`` as in ``Dependent``."""

    address: ObjectAddress
    automatic: bool
    because: ObjectAddress | None
    type_oid: int = 0


class DropPlan:
    """Everything that one DROP removes, found before anything is removed."""

    def __init__(self, env: DdlEnvironment, roots: list[ObjectAddress]) -> None:
        self.env = env
        self.roots = roots
        self._targets: dict[ObjectAddress, DropTarget] = {}
        self._order: list[ObjectAddress] = []
        for root in roots:
            self._visit(DropTarget(root, automatic=False, because=None))

    def _visit(self, target: DropTarget) -> None:
        address = target.address
        is_reached = address.kind == "object" and target.because is not None
        if is_reached and (holder := self._holder(address.id)):
            # A member goes only with its extension, which alone is mentioned.
            whole = ObjectAddress("object", holder.id)
            if whole not in self._targets:
                self._visit(target._replace(address=whole))
                return
            target = target._replace(automatic=True)
        known = self._targets.get(address)
        if known is not None:
            if target.automatic and not known.automatic and known.because is not None:
                self._targets[address] = known._replace(automatic=True)
            return
        self._targets[address] = target
        found = dependents(self.env.overlay.snapshot, address)
        if self._is_released(address.id):
            found = [
                each for each in found if each.address.id != self.env.overlay.open_extension_id
            ]
        for item in sorted(found, key=_newest_first):
            if not self._is_inside(item.address):
                self._visit(DropTarget(item.address, item.automatic, address, item.type_oid))
        self._order.append(address)

    def _is_released(self, descriptor_id: int) -> bool:
        """Tell whether an object is a member of the extension whose script is running."""
        overlay = self.env.overlay
        extension = overlay.get(overlay.open_extension_id)
        return isinstance(extension, Extension) and descriptor_id in extension.member_ids

    def _holder(self, descriptor_id: int) -> Extension | None:
        """Return the extension without which an object cannot go."""
        if self._is_released(descriptor_id):
            return None
        return extension_of(self.env.overlay.snapshot, descriptor_id)

    def _is_inside(self, address: ObjectAddress) -> bool:
        """Tell whether it is a part of a table that goes as a whole: no need to mention it."""
        if address.kind == "object":
            return False
        if address.kind == "default" and address._replace(kind="column") in self._targets:
            return True
        return ObjectAddress("object", address.id) in self._targets

    def older_casts(self) -> list[UserCast]:
        """Return the casts that go, and that stored trees may use without saying so."""
        snapshot = self.env.overlay.snapshot
        return [
            each
            for each in self.env.catalog.user_casts()
            if ObjectAddress("object", each.id) in self._targets
            and not (each.needs_pin or extension_of(snapshot, each.id))
        ]

    def run_checks(self, *, cascade: bool) -> None:
        """DependentObjectsStillExist (2BP01) without CASCADE.

        Else the notice about what goes too.
        """
        self._refuse_members()
        require_parents_columns(self.env, self._targets)
        others = [
            target
            for target in (self._targets[address] for address in reversed(self._order))
            if target.because is not None
            and not target.automatic
            and target.address not in self.roots
            and not self._is_inside(target.address)
        ]
        if not others:
            return
        if not cascade:
            lines = [
                f"{describe_address(self.env, target.address)} depends on {self._cause(target)}"
                for target in others
            ]
            what = describe_address(self.env, self.roots[0])
            message = f"cannot drop {what} because other objects depend on it"
            if len(self.roots) > 1:
                message = "cannot drop desired object(s) because other objects depend on them"
            raise DependentObjectsStillExist(message, detail=_lines(lines), hint=CASCADE_HINT)
        texts = [f"drop cascades to {describe_address(self.env, t.address)}" for t in others]
        if len(texts) == 1:
            self.env.notice("NOTICE", "00000", texts[0])
        else:
            self.env.notice(
                "NOTICE", "00000", f"drop cascades to {len(texts)} other objects", _lines(texts)
            )

    def _refuse_members(self) -> None:
        """Raise 2BP01 for a member of an extension that is named without it."""
        named = {root.id for root in self.roots if root.kind == "object"}
        for number in sorted(named):
            extension = self._holder(number)
            if extension is not None and extension.id not in named:
                shown = describe_address(self.env, ObjectAddress("object", number))
                raise required_by(shown, describe(self.env, extension))

    def _cause(self, target: DropTarget) -> str:
        assert target.because is not None, target
        if target.type_oid:
            return f"type {shown_types(self.env, target.type_oid)}"
        return _class_used(self.env, target) or describe_address(
            self.env, target.because, key_as_index=True
        )

    async def lock(self) -> None:
        """Lock the objects to drop before reporting on them: a concurrent DROP may come first.

        Of a part the table's descriptor; its rows are locked only when it really goes.
        """
        whole = {a.id for a in self._targets if a.kind == "object"}
        await lock_for_drop(self.env, whole)
        if all(a.id in whole for a in self._targets):  # Removing a part may rewrite a table.
            await _announce(self.env, sorted(whole))
        for target in sorted(self._targets):
            if target.kind != "object":
                await self.env.locks.lock_object(target.id)
            elif isinstance(self.env.overlay.snapshot.get(target.id), (Table, View, Sequence)):
                await self.env.locks.lock_table(target.id, "access exclusive")
            else:
                await self.env.locks.lock_object(target.id, to_drop=True)

    async def execute(self) -> None:
        """Remove everything in the plan from the overlay and mark storages for clearing."""
        for address in reversed(self._order):
            is_root = address in self.roots
            if not self._is_inside(address):
                is_cascaded = not is_root and not self._targets[address].automatic
                self.env.dropped.append(DroppedObject(address, is_root, is_cascaded))
        whole = {a.id for a in self._targets if a.kind == "object"}
        parts: dict[int, list[ObjectAddress]] = {}
        for address in self._targets:
            if address.kind != "object" and address.id not in whole:
                parts.setdefault(address.id, []).append(address)
        for descriptor_id, addresses in parts.items():
            await self._remove_parts(descriptor_id, addresses)
        for descriptor_id in whole:
            await self._remove(descriptor_id, whole)

    async def _remove_parts(self, descriptor_id: int, addresses: list[ObjectAddress]) -> None:
        env = self.env
        old = env.overlay.snapshot.get(descriptor_id)
        assert old is not None, descriptor_id
        if isinstance(old, Table | View):
            await env.locks.lock_table(descriptor_id, "access exclusive")
        new = without_parts(old, addresses)
        if not isinstance(old, Table) or not isinstance(new, Table):
            env.overlay.put(new)
            return
        for index in old.indexes:
            if index not in new.indexes:
                await env.storage.drop_index_entries(old, index)
        if (
            old.primary_name
            and ObjectAddress("constraint", old.id, old.primary_id + 1) in addresses
        ):
            new = without_clustering_name(new)
        new = after_drops(env, old, new)
        await _unlink(env, old, new)
        if new.storage_id != old.storage_id:
            new = rewritten(env, old, new, {})
        env.overlay.put(new)
        self._tell_views(old, addresses)
        if new.storage_id != old.storage_id:
            await env.rows.rewrite_table(old, new, {})
            await clear_unless_kept(env.storage, old, new)

    def _tell_views(self, table: Table, addresses: list[ObjectAddress]) -> None:
        """Take dropped columns out of the lists of names by which views know the table's."""
        gone = {table.columns[a.part].name for a in addresses if a.kind == "column"}
        places = places_of(table)
        if gone:
            follow_in_views(
                self.env, table.id, lambda query: columns_dropped(query, table.id, places, gone)
            )
            follow_column_drop(self.env, table.id, places, gone)

    async def _remove(self, descriptor_id: int, gone: set[int]) -> None:
        found = self.env.overlay.snapshot.get(descriptor_id)
        assert found is not None, descriptor_id
        if isinstance(found, (Table, View, Sequence)):
            await self.env.locks.lock_table(descriptor_id, "access exclusive")
        if isinstance(found, Table):
            self.env.locks.require_unused(found, "DROP TABLE")
        if isinstance(found, Table):
            await _unlink(self.env, found, msgspec.structs.replace(found, foreign_keys=()))
            await self.env.storage.clear_storage(found.storage_id)
            for parent_id in set(found.parent_ids) - gone:
                (leave_parent if found.is_partition else unlink_child)(
                    self.env, parent_id, found.id
                )
        elif isinstance(found, Sequence):
            await self.env.storage.clear_sequence(found.storage_id)
        elif isinstance(found, UserOperator):
            _unlink_operator(self.env, found)
        elif isinstance(found, Schema):
            _forget_default_privileges(self.env, found)
        self.env.overlay.delete(descriptor_id)


async def drop_objects(env: DdlEnvironment, roots: list[ObjectAddress], *, cascade: bool) -> None:
    """Drop objects and what goes with them; 2BP01 if that needs ``cascade``."""
    plan = DropPlan(env, roots)
    if older := plan.older_casts():
        pin_older_casts(env, older)
        plan = DropPlan(env, roots)
    await plan.lock()
    plan.run_checks(cascade=cascade)
    await plan.execute()


async def _announce(env: DdlEnvironment, dropped_ids: list[int]) -> None:
    """Announce the locks on objects that go, and on the tables to which their keys refer."""
    dropped = map(env.overlay.snapshot.get, dropped_ids)
    relations = [each for each in dropped if isinstance(each, (Table, View, Sequence))]
    keys = [key for each in relations if isinstance(each, Table) for key in each.foreign_keys]
    referenced = sorted({key.referenced_table_id for key in keys if key.acts})
    await env.locks.announce_drop([each.id for each in relations] + referenced, dropped_ids)


def _forget_default_privileges(env: DdlCatalog, gone: Schema) -> None:
    for role in env.overlay.snapshot.members(WITH_DEFAULT_PRIVILEGES, Role):
        kept = tuple(entry for entry in role.default_acls if entry.schema_id != gone.id)
        if kept != role.default_acls:
            env.overlay.put(msgspec.structs.replace(role, default_acls=kept))


def _unlink_operator(env: DdlCatalog, gone: UserOperator) -> None:
    for other in env.overlay.snapshot.all(UserOperator):
        links = {k: 0 for k in ("commutator_id", "negator_id") if getattr(other, k) == gone.id}
        if links:
            env.overlay.put(msgspec.structs.replace(other, **links))


def _lines(lines: list[str]) -> str:
    if len(lines) <= DETAIL_LINES_MAX:
        return "\n".join(lines)
    rest = len(lines) - DETAIL_LINES_MAX
    return (
        "\n".join(lines[:DETAIL_LINES_MAX])
        + f"\nand {rest} other objects (see server log for list)"
    )


async def _unlink(env: DdlEnvironment, old: Table, new: Table) -> None:
    """Take ``old`` out of ``referenced_by`` of the tables that ``new`` no longer references.

    A transaction that is changing them may be about to look into ``old``, so they are locked as
    PostgreSQL does.
    """
    kept = {key.referenced_table_id for key in new.foreign_keys}
    acted_for = {key.referenced_table_id for key in old.foreign_keys if key.acts}
    for target_id in sorted({key.referenced_table_id for key in old.foreign_keys} - kept):
        if target_id != old.id and env.overlay.snapshot.table(target_id) is not None:
            if target_id in acted_for:
                await env.locks.lock_table(target_id, "access exclusive")
            else:
                await env.locks.lock_object(target_id)
        target = env.overlay.snapshot.table(target_id)
        if target is not None and old.id in target.referenced_by:
            ids = tuple(i for i in target.referenced_by if i != old.id)
            env.overlay.put(msgspec.structs.replace(target, referenced_by=ids))
