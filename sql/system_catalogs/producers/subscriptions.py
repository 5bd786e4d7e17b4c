"""Subscriptions in pg_catalog.

Source: PostgreSQL docs, "pg_subscription".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.subscriptions import Subscription
from sql.functions.definitions.as_listed import listed_context
from sql.system_catalogs.registry import Record, live_table
from sql.types.array import ArrayValue
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView

_STREAMING: Final = {"off": "f", "on": "t", "parallel": "p"}


@live_table("pg_subscription")
def pg_subscription(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """List the subscriptions of all databases."""
    has_modes = Change.CATALOG_SHAPES in view.postgres.changes
    for each in listed_context(context).catalog.all_databases.all(Subscription):
        yield {
            "oid": each.id,
            "subdbid": each.database_id,
            "subskiplsn": each.skip_lsn,
            "subname": each.name,
            "subowner": each.owner,
            "subenabled": each.enabled,
            "subbinary": each.binary,
            "substream": _STREAMING[each.streaming] if has_modes else each.streaming != "off",
            "subtwophasestate": "d",
            "subdisableonerr": each.disable_on_error,
            "subpasswordrequired": each.password_required,
            "subrunasowner": each.run_as_owner,
            "subfailover": each.failover,
            "subconninfo": each.conninfo,
            "subslotname": each.slot_name,
            "subsynccommit": each.synchronous_commit,
            "subpublications": ArrayValue(each.publications),
            "suborigin": each.origin,
        }
