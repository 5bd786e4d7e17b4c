"""Chooses the objects that a table restore creates, their names, and those it only reports.

With a table come its partitions and its sequences. One that gets its own name back also brings
what DROP ... CASCADE took with it, as far as that is still missing and can be made.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from nodedb.backup.catalog.restored_tables.links import TableLink, key_link, parent_link, unlinked
from nodedb.backup.catalog.restored_tables.matching import NameMatching
from nodedb.backup.catalog.restored_tables.naming import FreeNames
from sql.ast.deparse_names import quote_identifier
from sql.catalog.base import Descriptor, SchemaObject
from sql.catalog.descriptor import Sequence, Table, View
from sql.catalog.descriptors.subscriptions import SubscribedTable
from sql.catalog.inheritance.derived_keys import declared_key
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.catalog.listed.made_up_names import NAME_BYTES_MAX
from sql.catalog.snapshot import constraint_names
from sql.errors import (
    DuplicateTable,
    InvalidName,
    ObjectNotInPrerequisiteState,
    UndefinedTable,
)
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.catalog.base import Need
    from sql.catalog.descriptor import AnyDescriptor, ForeignKey
    from sql.catalog.snapshot import CatalogSnapshot


class WantedTable(NamedTuple):
    """A table or view of the backup, and the name that it is to have in the same schema."""

    database: str
    schema: str
    name: str
    new_name: str


class TableChoice:
    """One restore of tables, planned against the catalog of this moment.

    Errors: 42P01 for a table that the backup lacks, 42P07 for a name that is taken, and those of
    ``NameMatching.resolve``.
    """

    def __init__(
        self,
        saved: CatalogSnapshot,
        target: CatalogSnapshot,
        wanted: Iterable[WantedTable],
        *,
        with_dependents: bool = True,
        with_keys: bool = True,
    ) -> None:
        self._saved = saved
        self._names = FreeNames(target)
        self._with_keys = with_keys
        self.matching = NameMatching(saved, target)
        self.own: dict[int, str] = {}
        """What was asked for and what comes with it, with the names that they get."""
        self.dependents: list[int] = []
        self.links: list[TableLink] = []
        self.left_out: list[str] = []
        """A sentence for each thing that is not brought back."""
        self._renamings: dict[int, tuple[str, str]] = {}
        """By relation: the old and the new name of the wanted one that it comes with."""
        roots = [(self._find(each), each.new_name) for each in wanted]
        for root, name in roots:
            self._take_name(root, name)
        for root, name in roots:
            self._add_partition_tree(root, (root.name, name))
        self._make_own()
        self._bring_dependents(is_wanted=with_dependents)
        self._name_parts()
        self._link(with_dependents=with_dependents)

    @property
    def tables(self) -> list[Table]:
        """All that are made, whose rows are needed."""
        return [each for _, each in sorted(self.matching.made.items()) if isinstance(each, Table)]

    def _find(self, wanted: WantedTable) -> Table | View:
        database = self._saved.database(wanted.database)
        schema = database and self._saved.schema(database.id, wanted.schema)
        found = schema and self._saved.relation(schema.id, wanted.name)
        if isinstance(found, Table | View):
            return found
        alike = [t for t in self._saved.all(Table) if t.name.lower() == wanted.name.lower()]
        raise UndefinedTable(
            f"the backup has no table {'.'.join(map(quote_identifier, wanted[:3]))}",
            hint=f"It has {', '.join(map(self.matching.path, alike))}."
            if alike
            else "Choose a backup or a time from before it was dropped.",
        )

    def _live_schema(self, old: SchemaObject) -> int:
        schema = self._saved.get(old.schema_id)
        live = schema and self.matching.namesake(schema)
        return -old.schema_id if live is None else live.id

    def _take_name(self, root: Table | View, name: str) -> None:
        path = self.matching.path(root)
        if not name or len(name.encode()) > NAME_BYTES_MAX or "\0" in name:
            raise InvalidName(f"a table's name has 1 to {NAME_BYTES_MAX} bytes")
        if root.id in self.own:
            raise DuplicateTable(f"{path} is named twice")
        if self._names.is_taken(self._live_schema(root), name):
            raise DuplicateTable(
                f'the name "{name}" is taken',
                hint=f"Give the table a new one: --table {path}=NEW_NAME.",
            )
        self._names.give(self._live_schema(root), name)
        self.own[root.id] = name

    def _add_partition_tree(self, root: Table | View, renaming: tuple[str, str]) -> None:
        """Name a table's partitions, and the sequences of all of them."""
        members = list(partition_tree_of(self._saved, root)) if isinstance(root, Table) else [root]
        for member in members:
            owned = self._saved.users(member.id, Sequence)
            for each in (member, *owned):
                self._renamings.setdefault(each.id, renaming)
                if each.id not in self.own:
                    self.own[each.id] = self._names.choose(
                        self._live_schema(each), each.name, renaming
                    )

    def _make_own(self) -> None:
        made = self.matching.made
        for number in self.own:
            old = self._saved.get(number)
            assert old is not None, number
            made[number] = unlinked(self._saved, old, self.own) if isinstance(old, Table) else old
        for each in list(made.values()):
            self.matching.resolve(each)

    # What went with the tables

    def _is_in_place(self, number: int) -> bool:
        """Tell whether a restored object is what others knew under its name."""
        old, new = self._renamings.get(number, ("", ""))
        return old == new

    def _bring_dependents(self, *, is_wanted: bool) -> None:
        """Make what is missing, round by round: one may need another."""
        reasons: dict[int, str] = {}
        is_growing = True
        while is_growing:
            is_growing = False
            for user, used in list(self._missing_users()):
                if user.id in self.matching.made:
                    continue
                if not is_wanted:
                    reasons[user.id] = "it was not asked for"
                elif not self._is_in_place(used):
                    reasons[user.id] = "the table has a new name"
                else:
                    reasons[user.id] = self._try_to_bring(user)
                    is_growing |= not reasons[user.id]
        for number, reason in sorted(reasons.items()):
            old = self._saved.get(number)
            if old is not None and number not in self.matching.made:
                self.left_out.append(f"{self.matching.describe(old)}: {reason}")
        for old, need in self._parts_of_living():
            self.left_out.append(
                f"{need.kind} {quote_identifier(_part_name(old, need))} of "
                f"{self.matching.describe(old)}: that has lived on, and is not changed"
            )
        self.left_out = list(dict.fromkeys(self.left_out))

    def _uses(self) -> Iterator[tuple[AnyDescriptor, Need, int]]:
        """Yield who is not restored and needs a table or view that is, with the need and its id."""
        for number in (*self.own, *self.dependents):
            for each in self._saved.users(number, Descriptor):
                user = self._saved.get(each.id)
                if user is not None and user.id not in self.matching.made:
                    needs = (n for n in user.needed if n.on % ROW_ARRAY_OFFSET == number)
                    yield from ((user, need, number) for need in needs)

    def _missing_users(self) -> Iterator[tuple[AnyDescriptor, int]]:
        for user, need, number in self._uses():
            if need.kind == "object" and self._is_gone(user):
                yield user, number

    def _is_gone(self, user: AnyDescriptor) -> bool:
        """Tell by names alone: what uses the living original of a copy is still there."""
        return NameMatching(self._saved, self.matching.target).namesake(user) is None

    def _parts_of_living(self) -> Iterator[tuple[AnyDescriptor, Need]]:
        """Yield the policies, columns and the like that living tables have lost."""
        for user, need, _ in self._uses():
            live = None if need.kind == "object" else self.matching.namesake(user)
            name = _part_name(user, need)
            if live is not None and name not in _part_names(live, need):
                yield user, need

    def _try_to_bring(self, user: AnyDescriptor) -> str:
        """Have a dependent made; returns why it cannot be, or ""."""
        if isinstance(user, SubscribedTable):
            return "the table has missed changes since the backup"
        branch = self.matching.branch()
        if isinstance(user, Table):  # A child table, or a materialized view.
            together = {user.id, *self.own, *self.dependents}
            owned = self._saved.users(user.id, Sequence)
            branch.made.update((s.id, s) for s in owned if branch.namesake(s) is None)
            user = unlinked(self._saved, user, together)
        try:
            branch.make(user)
        except ObjectNotInPrerequisiteState as error:
            return error.message.replace(branch.describe(user), "it", 1)
        self.dependents += sorted(branch.made.keys() - self.matching.made.keys())
        self.matching = branch
        return ""

    def _name_parts(self) -> None:
        """Give each table its last shape: all that come together are known now."""
        made = self.matching.made
        for table in self.tables:
            old = self._saved.table(table.id)
            assert old is not None, table.name
            renaming = self._renamings.get(table.id, ("", ""))
            table = unlinked(self._saved, old, made)  # noqa: PLW2901
            made[table.id] = self._names.with_free_parts(table, self._live_schema(table), renaming)
        for number, name in self.own.items():
            made[number] = replace(made[number], name=name)

    # Links

    def _link(self, *, with_dependents: bool) -> None:
        saved, made = self._saved, self.matching.made
        keys: dict[int, tuple[Table, ForeignKey]] = {}
        for table in self.tables:
            old = saved.table(table.id)
            assert old is not None, table.name
            for parent in filter(None, map(saved.table, old.parent_ids)):
                if parent.id not in made and table.id in parent.child_ids:
                    self._link_to_parent(table, parent)
            for key in old.foreign_keys:
                if not key.parent_key_id and key.referenced_table_id not in made:
                    self._link_from(table, key)
            for holder in filter(None, map(saved.table, old.referenced_by)):
                for key in holder.foreign_keys:
                    if key.referenced_table_id == table.id:
                        owner, declared = declared_key(saved, holder, key)
                        if owner.id not in made:
                            keys[declared.id] = owner, declared
                            self._renamings.setdefault(declared.id, self._renaming_of(table))
        for owner, key in keys.values():
            self._link_to(owner, key, is_wanted=with_dependents)

    def _renaming_of(self, table: Table) -> tuple[str, str]:
        return self._renamings.get(table.id, ("", ""))

    def _link_to_parent(self, table: Table, parent: Table) -> None:
        if not self._is_in_place(table.id):
            reason = "the table has a new name"
        elif not isinstance(self.matching.namesake(parent), Table):
            reason = "that does not exist"
        else:
            self.links.append(parent_link(self._saved, table, parent))
            return
        describe = self.matching.describe
        self.left_out.append(f"the place of {describe(table)} in {describe(parent)}: {reason}")

    def _link_from(self, table: Table, key: ForeignKey) -> None:
        other = self._saved.table(key.referenced_table_id)
        assert other is not None, key.name
        if not self._is_in_place(table.id):
            self.left_out.append(f"{self.describe_key(table, key)}: the table has a new name")
        elif not self._with_keys:
            self.left_out.append(f"{self.describe_key(table, key)}: it was not asked for")
        elif self.matching.namesake(other) is None:
            raise ObjectNotInPrerequisiteState(
                f"{self.describe_key(table, key)} needs {self.matching.describe(other)}, "
                "which does not exist",
                hint=f"Restore it too: --table {self.matching.path(other)}. "
                "Or go without such keys: --foreign-keys skip.",
            )
        else:
            self.links.append(key_link(self._saved, table, key, other))

    def _link_to(self, owner: Table, key: ForeignKey, *, is_wanted: bool) -> None:
        live = self.matching.namesake(owner)
        if not isinstance(live, Table) or key.name in constraint_names(live):
            return
        other = self._saved.table(key.referenced_table_id)
        assert other is not None, key.name
        if not self._is_in_place(key.id):
            self.left_out.append(f"{self.describe_key(owner, key)}: the table has a new name")
        elif is_wanted and self._with_keys:
            self.links.append(key_link(self._saved, owner, key, other))
        else:
            self.left_out.append(f"{self.describe_key(owner, key)}: it was not asked for")

    def describe_key(self, table: Table, key: ForeignKey) -> str:
        """Return a foreign key as the report names it."""
        return f"foreign key {quote_identifier(key.name)} of {self.matching.describe(table)}"


def _parts(owner: AnyDescriptor, need: Need) -> dict[int, str]:
    """Return the names of an object's parts of one kind, by what a ``Need`` knows them by."""
    if need.kind in ("column", "default"):
        columns = getattr(owner, "columns", None) or getattr(owner, "attributes", ())
        return {
            place: column.name
            for place, column in enumerate(columns)
            if need.kind == "column" or column.default is not None
        }
    if need.kind == "index":
        return {index.index_id: index.name for index in getattr(owner, "indexes", ())}
    field = {"constraint": "checks", "policy": "policies", "statistics": "statistics_objects"}
    parts = getattr(owner, field.get(need.kind, f"{need.kind}s"), ())
    return {part.id: part.name for part in parts}


def _part_name(owner: AnyDescriptor, need: Need) -> str:
    return _parts(owner, need).get(need.part, "")


def _part_names(owner: AnyDescriptor, need: Need) -> set[str]:
    return set(_parts(owner, need).values())
