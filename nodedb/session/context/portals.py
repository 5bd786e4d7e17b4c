"""The portals of a session, cursors included, and which of them end when.

A portal ends with its transaction, with the savepoint that it is younger than, or when the client
closes it. What was declared WITH HOLD and committed stays until it is closed.

Source: PostgreSQL docs, "Message Flow", "DECLARE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.prepared import Portal, PreparedStatement


class Portals(dict[str, "Portal"]):
    """Open portals by name; "" is the unnamed one."""

    def __init__(self) -> None:
        super().__init__()
        self.made_count = 0
        """Portals made so far: a savepoint's rollback drops the younger ones."""
        self.spared: tuple[PreparedStatement, Sequence[int]] | None = None
        """The statement and result formats of an unnamed portal that the fast path has not made.

        It is made when the client next names any portal, since few clients ever ask for it.
        """
        self.named_count = 0
        """The number in the last name that ``new_name`` has given."""
        self.private: dict[Portal, int] = {}
        """The cursors of functions that are suspended between rows, with their transactions."""

    def keep_private(self, portal: Portal, transaction_id: int) -> None:
        """Note a cursor that SQL cannot name, and that its function closes."""
        self.made_count += 1
        portal.serial = self.made_count
        self.private[portal] = transaction_id

    def with_private(self, transaction_id: int) -> list[Portal]:
        """Return the open portals, and the private cursors of a transaction."""
        private = self.private.copy()  # The garbage collector may close one at any time.
        return [*self.values(), *(p for p in private if private[p] == transaction_id)]

    def keep(self, portal: Portal) -> None:
        """Give a portal to the running transaction."""
        self.made_count += 1
        portal.serial = self.made_count
        self[portal.name] = portal

    def close(self, name: str) -> None:
        """Close a portal, if there is one of that name."""
        found = self.pop(name, None)
        if found is not None and found.execution is not None:
            close_execution(found)

    def close_unnamed(self) -> None:
        """Close the unnamed portal, whether it has been made or spared."""
        self.spared = None
        if "" in self:
            self.close("")

    def has(self, portal: Portal) -> bool:
        """Tell whether a portal is still open."""
        return self.get(portal.name) is portal

    def discard(self, portal: Portal) -> None:
        """Close a portal, if it is still open."""
        if self.has(portal):
            self.close(portal.name)

    def new_name(self) -> str:
        """Return a name for a program's cursor that was given none."""
        while True:
            self.named_count += 1
            if (name := f"<unnamed portal {self.named_count}>") not in self:
                return name

    def close_those_of_programs(self) -> None:
        """Close what the functions of a statement have opened that is run again."""
        self._close([p.name for p in self.values() if p.is_of_program and not p.was_committed])

    def end_transaction(self, *, committed: bool) -> None:
        """Close the portals of a transaction.

        What was declared WITH HOLD survives from its commit on.
        """
        for name, portal in list(self.items()):
            if portal.is_held and (committed or portal.was_committed):
                portal.was_committed = True
            else:
                self.close(name)

    def undo(self, made_count: int) -> None:
        """Close what a rolled back savepoint takes with it: all that was made since."""
        for portal in self.private.copy():
            if portal.serial > made_count:
                self.private.pop(portal, None)
        self._close(
            [p.name for p in self.values() if p.serial > made_count and not p.was_committed]
        )

    def close_all(self) -> None:
        """CLOSE ALL: every portal but the one that says so, held ones included."""
        self._close([portal.name for portal in self.values() if not portal.is_active])

    def close_unheld(self) -> None:
        """Close those that a batch outside a transaction block leaves."""
        self._close([portal.name for portal in self.values() if not portal.is_held])

    def _close(self, names: list[str]) -> None:
        for name in names:
            self.close(name)


def close_execution(portal: Portal) -> None:
    """Stop a portal's execution, if one is under way."""
    execution: Any = portal.execution
    if execution is not None:
        portal.execution = None
        execution.close()


def rewind(portal: Portal) -> None:
    """Make a portal as it was before it was run."""
    close_execution(portal)
    portal.finished = portal.is_cursor = portal.is_active = False
    portal.buffer = []
    portal.position = portal.dropped = portal.kept_bytes = 0
