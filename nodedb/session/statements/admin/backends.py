"""pg_cancel_backend and pg_terminate_backend: acting on other sessions, at any node.

A session's gateway cancels or ends it, and passes the signal on to the node that runs the
statement. Which node that is the process id says (``nodedb.session.plans.process_ids``).

Source: PostgreSQL docs, "Server Signaling Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

from cluster.transport.api import RemoteError, TransportError
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.attachments import Attachment
from nodedb.session.peers.signals import Signal
from nodedb.session.plans.process_ids import node_of
from sql.access import acl
from sql.errors import InsufficientPrivilege

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.peers.signals import Outcome
    from sql.catalog.snapshot import CatalogSnapshot

SIGNAL_BACKEND: Final = 4200
"""The role pg_signal_backend."""
_Verb = Literal["cancel", "terminate"]


async def cancel_backend(session: SessionContext, process_id: int) -> bool:
    """Cancel a session's statement; False, with a warning, if there is no such session."""
    return await _signal(session, Signal(process_id, "cancel", role_id=session.user_id))


async def terminate_backend(session: SessionContext, process_id: int, timeout_ms: int) -> bool:
    """End a session; with a timeout, wait so long for its end, and warn if it has not come."""
    signal = Signal(process_id, "terminate", role_id=session.user_id, timeout_ms=timeout_ms)
    return await _signal(session, signal)


async def _signal(session: SessionContext, signal: Signal) -> bool:
    """Deliver a signal here or elsewhere. Raises InsufficientPrivilege (42501)."""
    await session.before_outside_effect()
    node, process_id = session.node, signal.process_id
    node_id = node_of(process_id) if process_id > 0 else node.node_id
    is_here = node_id == node.node_id or node.colleagues is None
    if is_here or process_id == session.process_id:
        other = node.sessions.find(process_id)
        outcome: Outcome = "nobody"
        if other is not None:
            snapshot = session.catalog().snapshot
            _check_may_act(snapshot, session.user_id, session.database_id, other, signal.verb)
            outcome = await _act(other, signal, session)
    else:
        assert node.colleagues is not None
        try:
            outcome = await node.colleagues.signals.ask(node_id, signal, session.interrupts)
        except TransportError as error:
            if isinstance(error, RemoteError) and error.code == InsufficientPrivilege.sqlstate:
                raise InsufficientPrivilege(error.message) from error
            session.notice(
                "WARNING",
                "01000",
                f"could not send signal to process {process_id}: node {node_id} does not answer",
                detail=f"{error}.",
            )
            return False
    if outcome == "nobody":
        session.notice("WARNING", "01000", f"PID {process_id} is not a PostgreSQL backend process")
    elif outcome == "late":
        session.notice(
            "WARNING",
            "01000",
            f"backend with PID {process_id} did not terminate within {signal.timeout_ms} "
            f"millisecond{'' if signal.timeout_ms == 1 else 's'}",
        )
    return outcome == "done"


class _AwaitedEnd(Attachment):
    """Another session waits for the end of this one."""

    def __init__(self) -> None:
        self.ended: Waiter[bool] = Waiter()

    def end_session(self) -> None:
        self.ended.set_result(True)


async def _act(other: SessionContext, signal: Signal, asking: SessionContext | None) -> Outcome:
    """Do what a signal says, for a session of this node or for another node's (None)."""
    if signal.verb == "cancel":
        other.cancel()
    else:
        other.terminate()
    if other is asking:
        asking.interrupts.check()
    if not signal.timeout_ms or other.is_closed:
        return "done"
    ended = other.attached.add(_AwaitedEnd()).ended
    timer = other.node.timers.later(signal.timeout_ms / 1000, lambda: _give_up(ended))
    try:
        has_ended = await (ended if asking is None else asking.interrupts.wait(ended))
    finally:
        timer.cancel()
    return "done" if has_ended else "late"


def _give_up(ended: Waiter[bool]) -> None:
    ended.set_result(False)


def _check_may_act(
    snapshot: CatalogSnapshot, role_id: int, database_id: int, other: SessionContext, verb: _Verb
) -> None:
    """Raise InsufficientPrivilege (42501) if the role may not act on another session."""
    what, doing = ("query", "canceled") if verb == "cancel" else ("process", "terminated")
    if acl.is_superuser(snapshot, role_id):
        return
    if acl.is_superuser(snapshot, other.session_user_id):
        raise InsufficientPrivilege(f"must be a superuser to {verb} superuser {what}")
    roles = acl.roles_of(snapshot, role_id, database_id)
    if other.session_user_id not in roles and SIGNAL_BACKEND not in roles:
        raise InsufficientPrivilege(
            f"must be a member of the role whose {what} is being {doing} "
            "or member of pg_signal_backend"
        )


async def deliver_signal(node: NodeContext, signal: Signal) -> Outcome:
    """Do what another node asks for. Raises InsufficientPrivilege (42501)."""
    if not signal.role_id:
        node.cancel(signal.process_id, signal.secret_key, signal.key_tail)
        return "done"
    other = node.sessions.find(signal.process_id)
    if other is None:
        return "nobody"
    snapshot = node.metadata.catalog
    _check_may_act(snapshot, signal.role_id, other.database_id, other, signal.verb)
    return await _act(other, signal, None)
