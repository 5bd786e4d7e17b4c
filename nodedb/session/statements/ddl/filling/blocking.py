"""Tells a client that its statement rewrites a large table under a lock, or refuses the statement.

Every such rewrite passes through ``RowWork``, which calls ``BlockingReport.note``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.snapshot import SMALL_BYTES
from nodedb.runtime.fibers import send_notices
from nodedb.session.statements.ddl.filling.next_storage import SessionFill
from sql.catalog.replacements import Truncated
from sql.errors import SUCCESS, ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.filling.obstacles import Obstacle
    from sql.catalog.descriptor import Table

VARIABLE: Final = "nodedb.blocking_rewrites"
FRESH_SECONDS: Final = 0.5
"""A table is measured again after so long, because it may grow while its lock is waited for."""


class BlockingReport:
    """The report of one statement. ``obstacle`` is why it would block, as far as is known."""

    def __init__(self, session: SessionContext, obstacle: Obstacle) -> None:
        self.obstacle = obstacle
        self.name = ""
        """The table that the statement names, which stands for its partitions."""
        self._session = session
        self._noted: dict[int, Table] = {}
        self._sizes: dict[int, int] = {}
        self._measured_at = 0.0
        self._has_announced = False

    @property
    def refuses(self) -> bool:
        """Whether a rewrite that blocks is an error."""
        return self._session.settings.get(VARIABLE) == "error"

    async def is_large(self, tables: Sequence[Table]) -> bool:
        """Tell whether the committed rows of some tables together are worth a fill."""
        session, now = self._session, self._session.node.clock.monotonic()
        if now - self._measured_at > FRESH_SECONDS:
            self._sizes.clear()
        byte_count = 0
        for table in filter(None, [session.node.metadata.catalog.table(t.id) for t in tables]):
            if table.id not in self._sizes:
                self._sizes[table.id] = await SessionFill(session, table, "").measure()
                self._measured_at = session.node.clock.monotonic()
            if (byte_count := byte_count + self._sizes[table.id]) > SMALL_BYTES:
                return True
        return False

    async def note(self, table: Table) -> None:
        """Hear that a table is about to be rewritten. Small ones count together."""
        if self._has_announced or self._session.settings.get(VARIABLE) == "allow":
            return
        replacements = self._session.block.ensure_overlay().replacements
        if any(isinstance(how, Truncated) and how.table_id == table.id for how in replacements):
            return
        self._noted[table.id] = table
        if await self.is_large(list(self._noted.values())):
            self._has_announced = True
            self.name = self.name or table.name
            self.announce(self.obstacle)

    def announce(self, obstacle: Obstacle) -> None:
        """Send the notice at once, or raise 55000."""
        session, (reason, remedy) = self._session, obstacle
        if self.refuses:
            raise ObjectNotInPrerequisiteState(
                f'rewriting "{self.name}" would block other sessions',
                detail=reason,
                hint=f"{remedy} To let them wait, set {VARIABLE} to notice.",
            )
        if session.settings.get(VARIABLE) == "notice":
            message = f'rewriting "{self.name}" blocks other sessions until this transaction ends'
            session.notice("NOTICE", SUCCESS, message, reason, remedy)
            send_notices()
