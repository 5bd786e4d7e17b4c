"""Lets a worker act as each table's owner, so that the owner's code gains no rights.

A deferred trigger would run at COMMIT, as the subscription's owner. So each table owner has its own
queue of deferred events, which the worker runs as that owner just before it commits.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.session.context.attachments import Cleanup
from nodedb.session.context.roles import acting_as
from nodedb.session.execution.constraints import check_waiting
from sql.access import acl
from sql.errors import InsufficientPrivilege
from sql.executor.constraints.deferred_checks import DeferredChecks

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext


class TableOwners:
    """The roles as which one local transaction has written."""

    def __init__(self, context: SessionContext) -> None:
        self._context = context
        self._queues: dict[int, DeferredChecks] = {}

    @property
    def has_deferred(self) -> bool:
        """Whether an event waits, of any role."""
        return bool(self._context.block.deferred) or any(self._queues.values())

    def concern(self, table_id: int) -> bool:
        """Tell whether an owner's queue has an event that writing a table has left."""
        return any(queue.concern(table_id) for queue in self._queues.values())

    @contextmanager
    def acting_as(self, role_id: int) -> Iterator[None]:
        """Run statements as a role; 42501 unless the subscription's owner may SET ROLE to it."""
        self._require_settable(role_id)
        context, own = self._context, self._context.block.deferred
        if role_id not in self._queues:
            self._queues[role_id] = DeferredChecks(own.defers)
            context.block.attached.add(Cleanup(self._queues[role_id].clear))
        with acting_as(context, role_id):
            context.block.deferred, context.point_context = self._queues[role_id], None
            try:
                yield
            finally:
                context.block.deferred = own

    async def run_deferred(self) -> None:
        """Run the events that wait in the owners' queues."""
        for role_id, queue in self._queues.items():
            if queue:
                with self.acting_as(role_id):
                    await check_waiting(self._context)

    def _require_settable(self, role_id: int) -> None:
        catalog, member_id = self._context.node.metadata.catalog, self._context.session_user_id
        if not acl.is_superuser(catalog, member_id) and role_id not in acl.settable_roles(
            catalog, member_id, self._context.database_id
        ):
            member, role = acl.role_name(catalog, member_id), acl.role_name(catalog, role_id)
            raise InsufficientPrivilege(f'role "{member}" cannot SET ROLE to "{role}"')
