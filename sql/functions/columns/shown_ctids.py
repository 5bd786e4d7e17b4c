"""What a system column's value passes before its statement may use or show it (ADR 0189)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table, View
from sql.errors import InsufficientPrivilege, SerializationFailure
from sql.functions.columns.system_columns import row_facts, stable_function
from sql.types.catalog import TID, XID

if TYPE_CHECKING:
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.types.base import Datum

Places = frozenset[tuple[int, int]]
"""The (relation id, position) of the columns of tables and views that show one column of a key."""


async def _shown(context: ExecutionContext, ctid: Tid) -> Tid:
    row_facts(context).note_shown_ctid()
    return ctid


async def _uncontested(_: ExecutionContext, value: Datum, is_unrenewed: bool) -> Datum:  # noqa: FBT001
    if not is_unrenewed:
        raise SerializationFailure(
            "could not read a system column due to concurrent update",
            hint="Try again, or lock each table in only one place of the statement.",
        )
    return value


UNCONTESTED: Final = {each: stable_function("version", each, _uncontested) for each in (TID, XID)}
"""``f(value, is_unrenewed)`` returns a ctid or an xmin, or raises 40001."""
SHOWN: Final = stable_function("ctid", TID, _shown)
"""``f(ctid)`` returns the ctid, and ensures that it will still name its row after the commit."""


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
