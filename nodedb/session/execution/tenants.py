"""The tenant of a session's statement: the one that it names, or else a guess.

The guess is the tenant of an earlier statement, or the one that a gateway has found in the index of
a primary key. A wrong guess only costs time (PROTOCOL rule 161).
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.confinement import UNCONFINED, RowTenant

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.encoding.table_codec import TableCodec
    from nodedb.txn.groups.confinement import Confinement
    from sql.types.base import Row

_HINT: Final = struct.Struct(">QQ")
"""A table's id and its storage's. The payload of an index entry follows."""


def confinement_of(
    session: SessionContext, plan: PreparedPlan, parameters: Row, *, runs_now: bool = True
) -> Confinement:
    """Return the confinement of a statement that is being admitted."""
    if plan.tenants is None:
        return UNCONFINED
    found = plan.tenants.confinement(parameters, session.make_context, runs_now=runs_now)
    if found.tenant is None:
        found.tenant, found.is_guess = session.recent_rows.likely_tenant, True
    else:
        session.recent_rows.note_tenant(found.tenant, session.query_start)
    return found


def note_row(session: SessionContext, codec: TableCodec, clustering: Row, vshard: int) -> None:
    """Expect the next statements to be about the tenant of a row."""
    values = clustering[: len(codec.table.distribute_by)]
    if None not in values:  # A guess is also tried in tables whose keys cannot hold NULL.
        session.recent_rows.note_tenant(RowTenant(vshard, codec.table, values), session.query_start)


async def tenant_by_key(
    session: SessionContext, plan: PreparedPlan, parameters: Row
) -> tuple[int, bytes] | None:
    """Ask for the vshard of the row that ``PlanTenants.by_key`` names; return it with a hint."""
    by_key = None if plan.tenants is None else plan.tenants.by_key
    if by_key is None or (values := by_key[1].of(parameters, session.make_context)) is None:
        return None
    table, codec = by_key[0], codec_of(by_key[0])
    index = codec.index_by_id[codec.key_index_id]
    key, fetch = (
        index.entry_key(values, ())[0],
        session.node.transactions.coordination.rows.fetch_row,
    )
    answer = await fetch(key, index.vshard_of(key), session.interrupts)
    if answer is None or (pointer := answer.payloads[0]) is None:
        return None
    return _tenant_in(codec, pointer).vshard, _HINT.pack(table.id, table.storage_id) + pointer


def take_hint(session: SessionContext, hint: bytes) -> None:
    """Expect the next statements to be about the tenant that ``tenant_by_key`` has found."""
    table_id, storage_id = _HINT.unpack_from(hint)
    table = session.node.metadata.catalog.table(table_id)
    if table is not None and table.storage_id == storage_id:
        tenant = _tenant_in(codec_of(table), hint[_HINT.size :])
        if None not in tenant.values:
            session.recent_rows.likely_tenant = tenant


def _tenant_in(codec: TableCodec, pointer: bytes) -> RowTenant:
    values = codec.decode_clustering(pointer)[: codec.vshard_positions]
    return RowTenant(codec.tenant_vshard(values), codec.table, values)
