"""Finds stored values of type ``oid`` that name an object whose copy has another OID.

Unlike values of ``regclass``, they cannot be made to follow: such a value may be a plain number
that only happens to equal an OID. So a copy of a template is refused, and a restore reports them.
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from typing import TYPE_CHECKING, Final

from nodedb.session.statements.ddl.named_values import NamedValues
from nodedb.storage.row_codec import decode_stored
from sql.catalog.large_objects import find_store
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.types.catalog import OID

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

_OTHERS_MAX: Final = 1000


class _PlainOids(NamedValues):
    """Changes no value, but notes in ``met`` the OIDs that ``ids`` would change.

    ``others`` has the first of the remaining values.
    """

    TYPES = frozenset((OID,))

    def __init__(self, table: Table, ids: Mapping[int, int]) -> None:
        super().__init__(table, ids)
        self.met: dict[int, set[int]] = {position: set() for position in self.positions}
        self.others: dict[int, set[int]] = {position: set() for position in self.positions}
        self._position = 0

    def read(self, position: int, form: object) -> None:
        """Look through a column's value."""
        self._position = position
        if form is not None:
            self._changes[position](form)

    def _new(self, oid: int, least: int) -> int:  # noqa: ARG002  as in the base
        if self._ids.get(oid, oid) != oid:
            self.met[self._position].add(oid)
        elif len(others := self.others[self._position]) < _OTHERS_MAX:
            others.add(oid)
        return oid


def has_plain_oids(table: Table) -> bool:
    """Tell whether a column's type is ``oid``, or contains it."""
    return bool(_PlainOids(table, {}).positions)


async def outdated_oids(
    session: SessionContext,
    store: StatementStore,
    catalog: CatalogSnapshot,
    table: Table,
    ids: Mapping[int, int],
) -> dict[str, set[int]]:
    """Return such values by their column's name.

    Large objects keep their OIDs. A value that is also one of theirs does not count if its column
    surely is for large objects: it has the type ``lo``, or a value that can name nothing else.
    """
    oids, schema = _PlainOids(table, ids), catalog.get(table.schema_id)
    if not oids.positions or schema is None or schema.name in HIDDEN_SCHEMAS:
        return {}
    columns = [each for each in table.visible_columns if each.position in oids.positions]
    scan = store.scan_stored(table)
    while rows := await scan.next_batch():
        for row in map(decode_stored, rows):
            for column in columns:
                if column.position < len(row):
                    oids.read(column.position, row[column.position])
                elif column.missing_value:
                    oids.read(column.position, decode_stored(column.missing_value)[0])
        await session.checkpoint()
    large_objects = find_store(catalog, catalog.database_of(table))
    if large_objects is not None and any(oids.met.values()):
        asked, kept = set[int]().union(*oids.met.values(), *oids.others.values()), set[int]()
        scan = store.scan_stored(large_objects.objects)
        while rows := await scan.next_batch():
            kept |= asked.intersection(decode_stored(row)[0] for row in rows)
            await session.checkpoint()
        for column in columns:
            if column.type.name == "lo" or kept & oids.others[column.position]:
                oids.met[column.position] -= kept
    return {each.name: oids.met[each.position] for each in columns if oids.met[each.position]}
