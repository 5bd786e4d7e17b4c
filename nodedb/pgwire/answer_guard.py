"""Withholds the answers of a session that holds advisory locks or listens, while its lease is out.

Such a client takes any answer as proof that it still has its lock, or has missed no notification.
The proof is the lease of the process that grants the session's state: its epoch lease, or the
leader lease where one node coordinates. No other process takes over before that lease has expired.

The guard stands behind everything that produces output, so it need not know how a byte came about.
It is *armed* from the moment the session takes a lock or listens, until the first output that
leaves after it holds nothing. Sessions without a guard do not pass through this module.

While it is armed, the guard keeps the lease fresh. Without a lease, output waits here and the
connection takes no further requests. The session is ended when its epoch ends, or when the process
has found no lease for ``LAPSE_SECONDS_MAX``. What has waited is then never sent (PROTOCOL rule
128).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import AdminShutdown, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.pgwire.io import ConnectionIo
    from nodedb.runtime.timers import Timer
    from nodedb.session.context.context import SessionContext
    from sql.errors import SqlError

TICK_SECONDS: Final = 0.5
LAPSE_SECONDS_MAX: Final = 10.0
"""Counted in ticks, so that a pause of this process counts as only one."""
_OUT_OF_REACH: Final = "terminating connection because its node was out of reach"


class AnswerGuard:
    """One session's guard.

    ``send`` passes output on. ``on_change`` is called when ``is_armed`` or ``is_withholding`` has
    changed. ``on_lost`` must end the session, and is called again for as long as that takes.
    """

    def __init__(
        self,
        session: SessionContext,
        *,
        send: Callable[[bytes], None],
        on_change: Callable[[], None],
        on_lost: Callable[[SqlError], None],
    ) -> None:
        self.is_armed = False
        self._session = session
        self._send = send
        self._on_change = on_change
        self._on_lost = on_lost
        self._epoch = 0
        self._withheld: list[bytes] = []
        self._loss: SqlError | None = None
        self._has_cut_answer = False
        """The client waits for an answer that it will not get."""
        self.has_seen_parts = False
        """Some output has ended amid a message (``forwarding.relaying``)."""
        self._lapse_seconds = 0.0
        self._timer: Timer | None = None
        self._is_awaiting_lease = False
        self._unsubscribe: Callable[[], None] | None = None

    @property
    def is_withholding(self) -> bool:
        """Tell whether output waits for the lease."""
        return bool(self._withheld)

    def arm(self, epoch: int) -> None:
        """Note that the session has acquired something that ends with this epoch."""
        if self.is_armed:
            return
        node = self._session.node
        self.is_armed, self._epoch, self._lapse_seconds = True, epoch, 0.0
        if node.forwarding is not None:
            self._unsubscribe = node.forwarding.watch.subscribe(self._look)
        if self._timer is None:
            self._timer = node.timers.later(TICK_SECONDS, self._tick)
        self._on_change()

    def write(self, data: bytes) -> None:
        """Send output under the lease, or keep it until there is one. The guard must be armed."""
        if not self._withheld and self._is_sure():
            self._pass_on(data)
        elif self._loss is not None:
            self._has_cut_answer = True
        else:
            self._withheld.append(data)
            self._on_change()
            self._await_lease()

    @property
    def may_have_cut_message(self) -> bool:
        """Tell whether the client could take further output for the rest of a dropped row."""
        return self.has_seen_parts and self._has_cut_answer

    def close(self, unsent: bytearray) -> SqlError | None:
        """Stop, because the session is ending. Clears ``unsent`` output that must not leave.

        Returns an error to end with, if the client would take the intended one for a rollback.
        """
        if self._timer is not None:
            self._timer.cancel()
        if not self.is_armed:
            return None
        is_blocked = bool(self._withheld) or not self._is_sure()
        self._has_cut_answer |= is_blocked and bool(self._withheld or unsent)
        self._withheld = []
        self._disarm()
        if is_blocked:
            unsent.clear()
        if self._has_cut_answer and self._session.block.may_have_committed:
            return StatementCompletionUnknown(
                _OUT_OF_REACH,
                detail="The session's last transaction may have been committed.",
                hint="Connect again, and look for its effects before running it again.",
            )
        return None

    def _is_sure(self) -> bool:
        """Tell whether the session still has what it acquired, and renew an ageing lease."""
        session = self._session
        if not self._epoch or session.node.transactions.epoch != self._epoch:
            self._lose("The cluster has gone on without the session")
        return self._loss is None and session.leadership.may_serve

    def _pass_on(self, data: bytes) -> None:
        session = self._session
        if not session.is_running:
            session.block.may_have_committed = False  # The client is being told.
        self._send(data)
        if not self._withheld and not session.needs_lease:
            self._disarm()

    def _disarm(self) -> None:
        self.is_armed = False
        if self._unsubscribe is not None:
            self._unsubscribe()
        self._on_change()

    # Waiting for the lease

    def _await_lease(self) -> None:
        if not self._is_awaiting_lease:
            self._is_awaiting_lease = True
            self._session.leadership.changed().on_done(self._on_leadership)

    def _on_leadership(self) -> None:
        self._is_awaiting_lease = False
        self._look()
        if self._withheld:
            self._await_lease()

    def _look(self) -> None:
        if not self.is_armed or not self._is_sure():
            return
        self._lapse_seconds = 0.0
        if self._withheld:
            while self._withheld:
                self._pass_on(self._withheld.pop(0))
            self._on_change()

    def _tick(self) -> None:
        self._timer = None
        if not self.is_armed:
            return
        self._timer = self._session.node.timers.later(TICK_SECONDS, self._tick)
        self._end_session()
        self._lapse_seconds += TICK_SECONDS
        self._look()
        if self._lapse_seconds >= LAPSE_SECONDS_MAX:
            self._lose(f"The node has had no lease for {LAPSE_SECONDS_MAX:.0f} s")

    def _lose(self, cause: str) -> None:
        if self._loss is not None:
            return
        session = self._session
        what = "it may have missed notifications" if session.channels else ""
        if session.advisory_locks.are_held or not what:
            what = "its advisory locks are lost"
        self._loss = AdminShutdown(
            _OUT_OF_REACH, detail=f"{cause}, so {what}.", hint="Connect again."
        )
        self._has_cut_answer = bool(self._withheld) or session.is_running
        self._withheld = []
        # Not on the stack of the session's own write.
        session.node.timers.soon(self._end_session)

    def _end_session(self) -> None:
        if self.is_armed and self._loss is not None:
            self._on_lost(self._loss)
            self._on_change()


class GuardedIo:
    """A client's socket behind an armed guard. Implements ``nodedb.pgwire.io.ConnectionIo``."""

    def __init__(self, io: ConnectionIo, guard: AnswerGuard) -> None:
        self._io = io
        self._guard = guard

    def write(self, data: bytes, /) -> None:
        """Hand bytes to the guard."""
        self._guard.write(data)

    def pause_input(self) -> None:
        """Stop reading from the socket."""
        self._io.pause_input()

    def resume_input(self) -> None:
        """Read from the socket again."""
        self._io.resume_input()

    def close(self) -> None:
        """Close after what the guard has passed on is sent."""
        self._io.close()
