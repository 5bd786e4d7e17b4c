"""The descriptors of a restore of tables: those that rows are loaded into, and the final ones.

Staging tables have copies of their types, so that nothing live depends on them or locks them. Rows
and keys hold no ids of types: at the end a table keeps its id and storage, and names the live ones.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.backup.catalog.restored_catalog import (
    late_indexes,
    staged_form,
    staging_home,
    with_row_arrays,
)
from nodedb.backup.catalog.restored_tables.fitting import moved_labels
from nodedb.storage.row_codec import decode_stored, encode_stored
from sql.access.acl import column_acls
from sql.ast.query import TypeName
from sql.catalog.derived import contents
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    Enum,
    EnumLabel,
    Role,
    Schema,
    Sequence,
    Table,
    View,
    is_plain_table,
)
from sql.catalog.descriptors.text_search import TextSearchConfiguration, TextSearchDictionary
from sql.catalog.descriptors.user_types import Composite, Domain, Range
from sql.catalog.keys import identity_oid
from sql.catalog.lookup.row_types import attributes_in
from sql.catalog.renumber import renumbered
from sql.ddl.expressions.rewrite import rename_row
from sql.ddl.expressions.type_use import map_trees
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from typing import Any

    from nodedb.backup.catalog.restored_tables.choice import TableChoice
    from sql.ast.node import Node
    from sql.catalog.descriptor import AnyDescriptor, Column


class ChosenDescriptors:
    """Gives ids to what a ``TableChoice`` makes. 55000 where stored values would not fit."""

    def __init__(self, choice: TableChoice, allocate: Callable[[], int]) -> None:
        self._choice = choice
        self._matching = matching = choice.matching
        self._saved = matching.saved
        self._allocate = allocate
        self._ids: dict[int, int] = {}
        self.moved: dict[int, dict[int, int]] = {}
        """By enum: what rows hold for its labels now, if that is not what they held."""
        for number, live in matching.found.items():
            old = self._saved.get(number)
            if isinstance(old, Enum) and isinstance(live, Enum) and moved_labels(old, live):
                self.moved[number] = moved_labels(old, live)
        for table in choice.tables:
            self._require_convertible(table)
        self._require_whole_rows()
        self.roles = self._missing_roles()
        """Roles that the restore creates. They were dropped, so they own but cannot log in."""

    # What stored values allow

    def _within(self, oid: int) -> Iterator[AnyDescriptor]:
        """Yield the types and collations that values of a type are stored and ordered by."""
        old = self._saved.defining(oid) if oid >= FIRST_USER_ID else None
        if old is None:
            return
        yield old
        for need in _as_type(old).needed:
            yield from self._within(need.on)
        if isinstance(old, Range) and (multirange := self._saved.get(old.multirange_id)):
            yield multirange

    def _plain_enum(self, oid: int) -> int:
        """Return the enum that a column holds by itself or in one array, 0 if there is none."""
        depth = 0
        while oid >= FIRST_USER_ID and (old := self._saved.defining(oid)) is not None:
            depth += oid != old.id
            if not isinstance(old, Domain):
                return old.id if isinstance(old, Enum) and depth <= 1 else 0
            oid = old.base_oid
        return 0

    def _require_convertible(self, table: Table) -> None:
        is_hashed = table.partitioning is not None and table.partitioning.strategy == "hash"
        for column in table.visible_columns:
            for old in self._within(column.type_oid) if self.moved else ():
                is_plain = self._plain_enum(column.type_oid) == old.id and not is_hashed
                if old.id in self.moved and not is_plain:
                    fault = f'it was made anew, and column "{column.name}" cannot follow'
                    raise self._matching.refusal(fault, old, table)

    def _require_whole_rows(self) -> None:
        """Refuse constants of a composite type, and tables of one, that has more fields now."""
        grown = {
            number
            for number, live in self._matching.found.items()
            if len(attributes_in(live) or ()) > len(attributes_in(self._saved.get(number)) or ())
        }
        for made in self._matching.made.values() if grown else ():
            named = [made.of_type] if isinstance(made, Table) else []

            def note(node: Node, named: list[int] = named) -> Node:
                named += [node.type_id] if isinstance(node, TypeName) else []
                return node

            map_trees(made, note)
            for old in (each for oid in named for each in self._within(oid)):
                if old.id in grown:
                    raise self._matching.refusal("it has more fields now", old, made)

    def _with_moved_defaults(self, table: Table) -> Table:
        def moved(column: Column) -> Column:
            positions = self.moved.get(self._plain_enum(column.type_oid))
            if not positions or not column.missing_value:
                return column
            value = moved_form(decode_stored(column.missing_value)[0], positions)
            return replace(column, missing_value=encode_stored((value,)))

        return replace(table, columns=tuple(map(moved, table.columns)))

    # Staging

    def staging(self, name: str) -> list[AnyDescriptor]:
        """Return the staging database, its schema, the tables and copies of their types."""
        database, schema = staging_home(name, self._allocate)
        olds: dict[int, AnyDescriptor] = {}
        for table in self._choice.tables:
            late = late_indexes(self._saved, table, is_cautious=bool(self.moved))
            olds[table.id] = staged_form(self._with_moved_defaults(table), late, self._allocate)
        for bare in list(olds.values()):
            for old in (each for need in bare.needed for each in self._within(need.on)):
                olds.setdefault(old.id, _as_type(old))
        for number in (*self._matching.made, *self._matching.found):
            named = self._saved.get(number)
            if isinstance(named, TextSearchConfiguration | TextSearchDictionary):
                olds[number] = staged_form(named, set(), self._allocate)
        ids = {number: self._allocate() for number in sorted(olds)}

        def id_of(old: int) -> int:
            if old >= ROW_ARRAY_OFFSET:
                return id_of(old - ROW_ARRAY_OFFSET) + ROW_ARRAY_OFFSET
            if old >= FIRST_USER_ID and old not in ids:
                ids[old] = self._allocate()
            return ids.get(old, old)

        staged = []
        for number, old in sorted(olds.items()):
            new = renumbered(self._labelled(old), id_of)
            staged.append(replace(new, name=self.staged_name(number), schema_id=schema.id))
        return [database, schema, *staged]

    def destination(self, schema: Schema) -> Schema:
        """Return the live schema for one of the backup, or else one with a provisional id."""
        live = self._matching.found.get(schema.id)
        if isinstance(live, Schema):
            return live
        return replace(schema, id=self._allocate(), database_id=self._place_of(schema.database_id))

    def staged_name(self, number: int) -> str:
        """Return what a copy is called: ``copy.backup.restored_rows`` converts rows by it."""
        live = self._matching.found.get(number)
        is_search = isinstance(live, TextSearchConfiguration | TextSearchDictionary)
        return (
            f"{number}={live.id}" if live and (is_search or number in self.moved) else str(number)
        )

    def _labelled(self, old: AnyDescriptor) -> AnyDescriptor:
        if not isinstance(old, Enum) or old.id not in self.moved:
            return old
        pairs = self.moved[old.id].items()
        return replace(old, labels=tuple(EnumLabel(0, str(was), now) for was, now in pairs))

    # The end

    def final(self, staged: Mapping[str, AnyDescriptor]) -> list[AnyDescriptor]:
        """Return everything as it is to be, roles first; ``staged`` are by their names."""
        made = sorted(self._matching.made.items())
        self._ids = {}
        for role in self._saved.all(Role):
            live = self._live_role(role)
            if live is not None or role in self.roles:
                self._ids[role.id] = self._allocate() if live is None else live.id
        for number, old in made:
            # Rows hold the ids of text search objects. A type needs a higher id than its parts.
            is_kept = isinstance(old, Table | TextSearchConfiguration | TextSearchDictionary)
            self._ids[number] = staged[str(number)].id if is_kept else self._allocate()
        for table in self._choice.tables:
            while oid := identity_oid(table):
                # The constraint's id is the one behind its index's.
                first, second = self._allocate(), self._allocate()
                self._ids[oid], self._ids[oid + 1] = first, second
                if second == first + 1:
                    break
        roles = [Role(id=self._ids[role.id], name=role.name) for role in self.roles]
        return [*roles, *(self._placed(old, staged.get(str(number))) for number, old in made)]

    def id_of(self, old: int) -> int:
        """Return the id that an object of the backup has in the target, after ``final``."""
        if old >= ROW_ARRAY_OFFSET:
            return self.id_of(old - ROW_ARRAY_OFFSET) + ROW_ARRAY_OFFSET
        if old < FIRST_USER_ID:
            return old
        return self._place_of(old)

    def new_ids(self) -> dict[int, int]:
        """Return what the backup's ids stand for, after ``final``: a live namesake comes first."""
        ids = dict(self._ids)
        homes = {self._saved.database_of(table) for table in self._choice.tables}
        for old in contents(self._saved, *homes):
            live = self._matching.namesake(old)
            if live is not None:
                ids[old.id] = live.id
        return with_row_arrays(ids)

    def _place_of(self, old: int) -> int:
        """Do so for a database or a schema too, whose id may be a low one."""
        if old not in self._ids:
            live = self._matching.live_id(old)
            self._ids[old] = live if live >= 0 else self._allocate()
        return self._ids[old]

    def _placed(self, old: AnyDescriptor, staged: AnyDescriptor | None) -> AnyDescriptor:
        changes: dict[str, Any] = {"id": self._ids[old.id], "version": 1}
        if isinstance(old, Table) and isinstance(staged, Table):
            old = self._with_moved_defaults(old).stored_in(staged.home)
            changes["storage_id"] = staged.storage_id
            was = self._saved.get(old.id)
            if is_plain_table(old) and was is not None and was.name != old.name:
                names = was.name, old.name
                old = map_trees(old, lambda node: rename_row(node, *names))
        elif isinstance(old, Sequence):
            changes |= {"storage_id": self._allocate(), "home": 0}
        if staged is not None and staged.id == changes["id"]:
            changes["version"] = staged.version
        return replace(renumbered(old, self.id_of, self._place_of), **changes)

    def _live_role(self, old: Role) -> Role | None:
        target = self._matching.target
        return target.role_by_id(old.id) if old.id < FIRST_USER_ID else target.role(old.name)

    def _missing_roles(self) -> list[Role]:
        named: set[int] = set()
        for made in self._matching.made.values():
            named.add(made.owner)
            for items in (made.acl, *column_acls(made).values()):
                named.update(role for item in items or () for role in (item.grantee, item.grantor))
            if isinstance(made, Table):
                named.update(*(policy.role_ids for policy in made.policies))
        roles = filter(None, map(self._saved.role_by_id, sorted(named)))
        return [role for role in roles if self._live_role(role) is None]


def moved_form(form: Any, moved: Mapping[int, int]) -> Any:
    """Return a stored value, or array of values, with other numbers."""
    if isinstance(form, list):  # An array: its elements, then its shape.
        return [[moved.get(each, each) for each in form[0]], *form[1:]]
    return moved.get(form, form)


def _as_type(old: AnyDescriptor) -> AnyDescriptor:
    """Return what staging needs of a type; of a relation that is its row."""
    if isinstance(old, Table | View):
        array_id, fields = old.id + ROW_ARRAY_OFFSET, attributes_in(old) or ()
        return Composite(id=old.id, name="", schema_id=0, array_id=array_id, attributes=fields)
    return staged_form(old, set(), int)
