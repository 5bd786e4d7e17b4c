"""Types as storage sees them: without domains and enums, and rows with all their fields."""

from collections.abc import Mapping, Sequence

from sql.types.base import SqlType
from sql.types.catalog import INT8, RECORD
from sql.types.methods import ExtensionType

RowPlaces = Sequence[tuple[str, SqlType] | None]
"""Name and type of each attribute that a composite type has ever had; None: it is dropped."""


class StoredRowType(SqlType):
    """A composite type as one version of a table knows it.

    ``places`` tells where each field stands in a stored row, ``stored`` what form it has there.
    """

    __slots__ = ("names", "places", "stored", "types")

    def __init__(self, composite: SqlType, layouts: Mapping[int, RowPlaces]) -> None:
        super().__init__(composite.oid, composite.name, -1, "C", kind="c")
        live = {at: each for at, each in enumerate(layouts[composite.oid]) if each is not None}
        self.places = tuple(live)
        self.names = tuple(name for name, _ in live.values())
        self.types = tuple(sql_type for _, sql_type in live.values())
        self.stored = tuple(stored_type(sql_type, layouts) for sql_type in self.types)


def stored_type(sql_type: SqlType, layouts: Mapping[int, RowPlaces] | None = None) -> SqlType:
    """Return the type whose stored form a type's values have: int8 for an enum.

    Without ``layouts`` rows are records, which is enough for keys.
    """
    base = sql_type.base
    if not base.descriptor_id or isinstance(base, ExtensionType):
        return base
    if base.kind == "e":
        return INT8
    if base.kind == "c":
        return RECORD if layouts is None else StoredRowType(base, layouts)
    element, subtype, member = (
        None if part is None else stored_type(part, layouts)
        for part in (base.element, base.subtype, base.member)
    )
    return SqlType(
        base.oid, base.name, -1, base.category, element=element, subtype=subtype, member=member
    )
