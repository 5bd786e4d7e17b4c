"""Translates stored numbers in a backup's rows that mean something else in the target cluster.

Those are the ids of users' text search configurations, and the labels of an enum that was made
anew. The staged copy of such an object tells both numbers: it is called ``OLD`` and has the new id,
or ``OLD=ID`` when a live one stands in for it. Then an enum's labels are called by the old numbers.
"""

from __future__ import annotations

from itertools import starmap
from typing import TYPE_CHECKING, Any

from nodedb.backup.catalog.restored_tables.descriptors import moved_form
from nodedb.storage.row_codec import decode_stored, encode_stored
from sql.catalog.descriptor import Enum
from sql.catalog.descriptors.text_search import TextSearchObject
from sql.catalog.renumber import holds_search_ids, with_search_ids

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Column, Table
    from sql.catalog.snapshot import CatalogSnapshot


def with_other_ids(
    snapshot: CatalogSnapshot, staged: Table, rows: Sequence[bytes], *, backwards: bool = False
) -> list[bytes]:
    """Return stored rows with the target's numbers.

    ``backwards`` gives them the backup's again, whose digest they must have.
    """
    moved = {
        column.position: {new: old for old, new in pairs} if backwards else dict(pairs)
        for column in staged.visible_columns
        if (pairs := _pairs(snapshot, staged, column))
    }
    if not moved:
        return list(rows)
    searching = {at for at in moved if holds_search_ids(staged.columns[at])}

    def converted(at: int, form: Any) -> Any:
        if at in searching:
            return with_search_ids(staged.columns[at], form, lambda old: moved[at].get(old, old))
        return moved_form(form, moved[at]) if at in moved else form

    return [
        encode_stored(tuple(starmap(converted, enumerate(row)))) for row in map(decode_stored, rows)
    ]


def _pairs(snapshot: CatalogSnapshot, staged: Table, column: Column) -> list[tuple[int, int]]:
    """Return the old and the new numbers of what a column may hold."""
    base = column.type.base
    base = (base.element or base).base
    if holds_search_ids(column):
        own = (
            each for each in snapshot.all(TextSearchObject) if each.schema_id == staged.schema_id
        )
        named = ((*each.name.partition("="), each.id) for each in own)
        return [(int(old), int(live or new)) for old, _, live, new in named]
    enum = snapshot.get(base.descriptor_id)
    if isinstance(enum, Enum) and "=" in enum.name:
        return [(int(label.name), label.position) for label in enum.labels]
    return []
