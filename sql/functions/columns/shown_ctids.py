"""What happens when a ``ctid`` leaves its statement (ADR 0186)."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table, View
from sql.errors import InsufficientPrivilege, SerializationFailure
from sql.functions.columns.system_columns import map_key, row_facts, stable_function
from sql.types.catalog import TID

if TYPE_CHECKING:
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function

Places = frozenset[tuple[int, int]]
"""The (relation id, position) of the columns of tables and views that show one column of a key."""


async def _shown(context: ExecutionContext, root_id: int, ctid: Tid, *, is_written: bool) -> Tid:
    row_facts(context).note_shown_ctid(root_id, map_key(root_id, ctid), is_written=is_written)
    return ctid


async def _unrenewed(_: ExecutionContext, ctid: Tid, is_unrenewed: bool) -> Tid:  # noqa: FBT001
    if not is_unrenewed:
        raise SerializationFailure(
            "could not compare the ctid of a row due to concurrent update",
            hint="Try again, or compare the ctid in the query that names the row's table.",
        )
    return ctid


SHOWN: Final = stable_function("ctid", TID, partial(_shown, is_written=False))
SHOWN_AS_WRITTEN: Final = stable_function("ctid", TID, partial(_shown, is_written=True))
"""Both are ``f(root table id, ctid)``, and leave a note for ``system_columns.IS_AS_SHOWN``."""
UNRENEWED: Final = stable_function("ctid", TID, _unrenewed)
"""``f(ctid, is_unrenewed)`` returns the ctid, or raises 40001."""


def _may_read(context: ExecutionContext, relation_id: int, position: int) -> bool:
    relation = context.catalog.snapshot.get(relation_id)
    return isinstance(relation, Table | View) and context.catalog.has_column_privilege(
        relation, "r", position
    )


def key_guard(table_name: str, key: tuple[Places, ...]) -> Function:
    """Return ``f(ctid)``, which raises 42501 unless the user may read the key that it spells."""

    async def guard(context: ExecutionContext, ctid: Tid) -> Tid:
        if guard not in context.cache:
            if not all(any(_may_read(context, *place) for place in places) for places in key):
                raise InsufficientPrivilege(
                    f'permission denied for system column "ctid" of table {table_name}',
                    detail="A ctid spells the row's key, which the view does not show to you.",
                    hint="Add the key to the view, or grant SELECT on the key's columns.",
                )
            context.cache[guard] = True
        return ctid

    return stable_function("ctid", TID, guard)
