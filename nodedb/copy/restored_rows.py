"""Rows of a backup that name users' text search configurations, which a restore gives new ids."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.txn.table_codec import codec_of
from sql.catalog.text_search import TextSearchObject
from sql.types.array import ArrayValue
from sql.types.catalog import REGCONFIG, REGDICTIONARY

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Datum


def with_new_ids(snapshot: CatalogSnapshot, staged: Table, rows: list[bytes]) -> list[bytes]:
    """Return stored rows whose regconfig and regdictionary columns mean what they meant."""
    positions = {
        column.position
        for column in staged.visible_columns
        if (column.type.element or column.type).base in (REGCONFIG, REGDICTIONARY)
    }
    objects = snapshot.all(TextSearchObject) if positions else ()
    ids = {int(each.name): each.id for each in objects if each.schema_id == staged.schema_id}
    if not ids:
        return rows

    def changed(value: Datum) -> Datum:
        if isinstance(value, ArrayValue):
            return ArrayValue(tuple(map(changed, value.elements)), value.dims, value.lower_bounds)
        return ids.get(value, value)

    codec = codec_of(staged)
    return [
        codec.encode(tuple(changed(v) if at in positions else v for at, v in enumerate(row)))
        for row in codec.batch_decoder(None)(rows, 0)
    ]
