"""Stored values of ``regclass`` and its kin, when the objects that they name get other OIDs."""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from typing import TYPE_CHECKING, Any, ClassVar, Final

from msgspec.structs import replace

from nodedb.storage.row_codec import decode_stored, encode_stored
from sql.catalog.base import FIRST_USER_ID
from sql.types import catalog as types
from sql.types.stored import StoredRowType

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from sql.catalog.descriptor import Column, Table
    from sql.types.base import SqlType

    Change = Callable[[Any], Any]

SEARCH_TYPES: Final = (types.REGCONFIG, types.REGDICTIONARY)
_NAMING_TYPES: Final = frozenset(
    (
        *(types.REGCLASS, types.REGTYPE, types.REGPROC, types.REGPROCEDURE, types.REGOPER),
        *(types.REGOPERATOR, types.REGNAMESPACE, types.REGCOLLATION, types.REGROLE, *SEARCH_TYPES),
    )
)


class NamedValues:
    """What makes a table's stored rows name objects by the new OIDs of ``ids``.

    ``positions`` are the columns that may name one; types that are ``done`` do not count.
    Values that differ stay different, also those that name nothing.
    """

    TYPES: ClassVar[frozenset[SqlType]] = _NAMING_TYPES

    def __init__(
        self, table: Table, ids: Mapping[int, int], done: Collection[SqlType] = ()
    ) -> None:
        self._table, self._ids = table, ids
        self._types = self.TYPES.difference(done)
        self._olds: dict[int, int] | None = None
        stored = {column.position: column.stored_type for column in table.visible_columns}
        self._changes = {
            position: change for position, each in stored.items() if (change := self._change(each))
        }
        self.positions = frozenset(self._changes)

    def without(self, done: Collection[SqlType]) -> NamedValues:
        """Return the like that leaves the values of some types as they are."""
        return NamedValues(self._table, self._ids, done)

    def row(self, stored: bytes) -> bytes:
        """Return a row with the new OIDs; the same object if it has none that changes."""
        old = decode_stored(stored)
        new = tuple(_changed(self._changes.get(at), value) for at, value in enumerate(old))
        return stored if new == old else encode_stored(new)

    def columns(self, table: Table) -> tuple[Column, ...]:
        """Return its columns with the new OIDs in the values of rows that are older than they."""

        def changed(column: Column) -> Column:
            if not column.missing_value or column.position not in self._changes:
                return column
            form = _changed(self._changes[column.position], decode_stored(column.missing_value)[0])
            return replace(column, missing_value=encode_stored((form,)))

        return tuple(map(changed, table.columns))

    def _change(self, sql_type: SqlType) -> Change | None:
        if sql_type in self._types:
            # The first schemas have numbers that built-in types and functions have too.
            least = 0 if sql_type is types.REGNAMESPACE else FIRST_USER_ID
            return lambda oid: self._new(oid, least) if oid >= least else oid
        if isinstance(sql_type, StoredRowType):
            fields = dict(zip(sql_type.places, map(self._change, sql_type.stored), strict=True))
            if any(fields.values()):
                return lambda row: [_changed(fields.get(at), each) for at, each in enumerate(row)]
        elif sql_type.element is not None and (change := self._change(sql_type.element)):
            # Its elements, then its shape.
            return lambda array: [[_changed(change, each) for each in array[0]], *array[1:]]
        return None

    def _new(self, oid: int, least: int) -> int:
        if oid in self._ids:
            return self._ids[oid]
        if self._olds is None:
            self._olds = {new: old for old, new in self._ids.items()}
        # It has named nothing. If something has its number now, it takes one that is given up.
        while self._olds.get(oid, -1) >= least:
            oid = self._olds[oid]
        return oid


def _changed(change: Change | None, form: Any) -> Any:
    return form if change is None or form is None else change(form)
