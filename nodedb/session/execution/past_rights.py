"""Applies the rules of ``sql.access.past_reads`` to a session.

The role that counts is the one that the client acts as, also inside a SECURITY DEFINER routine.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.access import past_reads
from sql.errors import SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from sql.access.session_catalog import SessionCatalog


def _client_catalog(session: SessionContext) -> SessionCatalog:
    catalog = session.catalog()
    return catalog.as_role(session.outer_user_id) if session.outer_user_id else catalog


def has_right(session: SessionContext) -> bool:
    """Tell whether the session may read the rows of any time."""
    return past_reads.may_read_past(_client_catalog(session))


def may_lag(session: SessionContext, timestamp: int, relations: Collection[int] | None) -> bool:
    """Tell whether a replica may answer at a timestamp. A block's relations are unknown (None)."""
    catalog = _client_catalog(session)
    if past_reads.may_read_past(catalog):
        return True
    if timestamp < session.node.metadata.rights_since:
        return False
    if relations is None:
        return not past_reads.has_guarded_tables(catalog)
    return past_reads.guarded_table(catalog, relations) is None


def check_relations(session: SessionContext, relations: Collection[int]) -> None:
    """Refuse a statement in the past that needs a right which the session lacks (42501).

    Raises 40001 where only a grant during the transaction is in the way.
    """
    catalog = _client_catalog(session)
    if past_reads.may_read_past(catalog):
        return
    # The role may have been taken, or have lost the right, since the transaction was placed.
    then = session.block.rights_catalog
    is_for_other = catalog.user_id != session.user_id or then is None
    if table := past_reads.guarded_table(catalog, relations, is_for_other=is_for_other):
        raise past_reads.past_denied(f'table "{table.name}"')
    if then is None or session.block.read_timestamp >= session.node.metadata.rights_since:
        return
    if table := past_reads.closed_table(catalog.over(then), relations):
        raise SerializationFailure(
            "could not serialize access due to a concurrent change of privileges",
            detail=f'The role could not read all of table "{table.name}" at the time that the'
            " transaction reads.",
            hint="The transaction might succeed if retried.",
        )
