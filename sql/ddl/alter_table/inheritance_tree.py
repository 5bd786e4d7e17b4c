"""The tables that one ALTER TABLE changes: the named one, and its child tables or partitions.

Source: PostgreSQL docs, "ALTER TABLE" (Notes).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.temporary import refuse_other_sessions
from sql.ddl.alter_table.converted_keys import changed_values, validate_converted
from sql.ddl.distribution.row_layout import follow_primary_key
from sql.ddl.naming.objects import require_owner
from sql.ddl.tables.editor import TableEditor
from sql.errors import InvalidTableDefinition

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlEnvironment

NOT_ONLY: Final = "Do not specify the ONLY keyword."


def descendant_ids(snapshot: CatalogSnapshot, table: Table) -> dict[int, int]:
    """Return the tables below one, level by level, each with how many of its parents are met."""
    found: dict[int, int] = {}
    queue = [table]
    for parent in queue:
        for number in sorted(parent.child_ids):
            if number not in found:
                child = snapshot.table(number)
                assert child is not None, number
                queue.append(child)
            found[number] = found.get(number, 0) + 1
    return found


class InheritanceTree:
    """An editor for each table that is changed. Children are locked when first asked for."""

    def __init__(self, env: DdlEnvironment, table: Table, mode: str, *, only: bool) -> None:
        self.env = env
        self.only = only
        self._root_id = table.id
        self._mode = mode
        self._editors: dict[int, TableEditor] = {}

    @property
    def root(self) -> TableEditor:
        """The editor of the table that the statement names."""
        return self._editor(self._root_id)

    def _editor(self, table_id: int) -> TableEditor:
        if table_id not in self._editors:
            table = self.env.overlay.snapshot.table(table_id)
            assert table is not None, table_id
            self._editors[table_id] = TableEditor(self.env, table, table)
        return self._editors[table_id]

    async def _member(self, table_id: int) -> TableEditor:
        if table_id not in self._editors:
            await self.env.locks.lock_table(table_id, self._mode)
            table = self._editor(table_id).table
            require_owner(self.env, table)
            refuse_other_sessions(table, self.env.session_id, "alter")
            self.env.locks.require_unused(table, "ALTER TABLE")
        return self._editors[table_id]

    async def children(self, parent: TableEditor) -> list[TableEditor]:
        """Return the tables right below one, whether or not the statement says ONLY."""
        return [await self._member(number) for number in sorted(parent.table.child_ids)]

    async def descendants(self) -> dict[TableEditor, int]:
        """Return all below the named table, as ``descendant_ids`` does."""
        found = descendant_ids(self.env.overlay.snapshot, self.root.table)
        return {await self._member(number): count for number, count in found.items()}

    async def reached(self) -> list[TableEditor]:
        """Return the named table and, without ONLY, all below it."""
        return [self.root, *(() if self.only else await self.descendants())]

    def require_whole(self, message: str) -> None:
        """Raise InvalidTableDefinition (42P16) if ONLY leaves children out."""
        if self.only and self.root.table.child_ids:
            raise InvalidTableDefinition(message)

    def require_all_partitions(self, action: str) -> None:
        """Refuse ONLY for a removal that partitions must share; child tables need not."""
        table = self.root.table
        if self.only and table.partitioning is not None and table.child_ids:
            raise InvalidTableDefinition(
                f"cannot {action} from only the partitioned table when partitions exist",
                hint=NOT_ONLY,
            )

    async def store_children(self) -> None:
        """Store all if any child is under change: what follows may change them in the overlay."""
        if self._editors.keys() - {self._root_id}:
            await self.store()

    async def store(self) -> None:
        """Store every table; the editors that are asked for afterwards are new ones.

        A partitioned table comes after its partitions, to which it may hand indexes and keys.
        """
        editors = list(self._editors.values())
        self._editors.clear()
        with_rows = [each for each in editors if each.table.partitioning is None]
        others = [each for each in reversed(editors) if each.table.partitioning is not None]
        for editor in (*with_rows, *others):
            await editor.store()
        for editor in editors:  # One of them may have stored foreign keys to another.
            follow_primary_key(self.env, editor.old or editor.table, editor.table)
        converted = {each.table.id: changed_values(each) for each in with_rows if each.conversions}
        await validate_converted(self.env, converted)
