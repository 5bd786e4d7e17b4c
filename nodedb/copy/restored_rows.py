"""Rows of a backup that name users' text search configurations, which a restore gives new ids."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.storage.row_codec import decode_stored, encode_stored
from sql.catalog.text_search import TextSearchObject
from sql.types.catalog import REGCONFIG, REGDICTIONARY

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot


def with_other_ids(
    snapshot: CatalogSnapshot, staged: Table, rows: Sequence[bytes], *, backwards: bool = False
) -> list[bytes]:
    """Return stored rows whose regconfig and regdictionary columns have the new ids.

    ``backwards`` gives them the backup's again, whose digest they must have.
    """
    positions = {
        column.position
        for column in staged.visible_columns
        if (column.type.element or column.type).base in (REGCONFIG, REGDICTIONARY)
    }
    objects = snapshot.all(TextSearchObject) if positions else ()
    pairs = [(int(each.name), each.id) for each in objects if each.schema_id == staged.schema_id]
    if not pairs:
        return list(rows)
    ids = {new: old for old, new in pairs} if backwards else dict(pairs)

    def changed(form: Any) -> Any:
        if isinstance(form, list):  # An array: its elements, then its shape.
            return [list(map(changed, form[0])), *form[1:]]
        return ids.get(form, form)

    return [
        encode_stored(tuple(changed(v) if at in positions else v for at, v in enumerate(row)))
        for row in map(decode_stored, rows)
    ]
