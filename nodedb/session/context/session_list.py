"""The sessions that run in one process, and the way to their clients.

Sessions are made elsewhere (``nodedb.session.manager``). Here they are only kept and found, so
their type is a parameter, and no more is known of it than ``ListedSession`` says.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Generic, Protocol, TypeVar

from nodedb.session.context.notifications import ChannelUser
from nodedb.session.plans.process_ids import ProcessIds
from nodedb.session.variables.client_socket import SocketOwner

if TYPE_CHECKING:
    from nodedb.session.context.client import ClientIdentity
    from sql.errors import SqlError
    from sql.types.base import Row

AUTOVACUUM_WORKER: Final = "autovacuum worker"
"""The ``backend_type`` of automatic ANALYZE, and of the renewal of outdated keys."""


class FrontEnd(SocketOwner, Protocol):
    """What sessions ask of the server their clients are connected to."""

    def deliver_asynchronous(self, process_id: int) -> None:
        """Send what a session has pending for its idle client."""

    def terminate(self, process_id: int, error: SqlError) -> bool:
        """End a session's connection with a FATAL error."""

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""


class LocalFrontEnd(FrontEnd, Protocol):
    """The SQL port of this process."""

    def tls_facts(self) -> dict[int, Row]:
        """Return the columns of pg_stat_ssl for each connection, by process id."""


class RemoteFrontEnd(FrontEnd, Protocol):
    """The stream from a forwarded session to its gateway, which has the client's connection."""

    async def announce_effect(self) -> None:
        """Have the gateway promise not to run the batch again: no rollback undoes what follows."""


class ListedSession(ChannelUser, Protocol):
    """What it takes to find the session that works for a client, and to cancel its statement."""

    client: ClientIdentity
    is_running: bool

    @property
    def remote_front_end(self) -> FrontEnd | None:
        """The way to the client, if that is connected to another process."""

    def cancel(self) -> None:
        """Cancel the running statement, if any."""

    def terminate(self) -> None:
        """End it."""


SessionT = TypeVar("SessionT", bound=ListedSession)


class SessionList(Generic[SessionT]):
    """One process's sessions, by process id. A client may have a local and a forwarded one."""

    __slots__ = ("_process_ids", "analyzing", "forwarded", "front_end", "local", "own_work_ids")

    def __init__(self, node_id: int) -> None:
        self.local: dict[int, SessionT] = {}
        """The sessions that have begun here: those of clients, and those of workers."""
        self.forwarded: dict[int, SessionT] = {}
        """The sessions that run statements for clients of other processes."""
        self.analyzing: dict[int, SessionT] = {}
        """Those of automatic ANALYZE. They take no connection, and keep no database in use."""
        self.own_work_ids: set[int] = set()
        """The local sessions that hash tables or renew keys. DROP DATABASE ignores them too."""
        self.front_end: LocalFrontEnd | None = None
        """The server that has the connections of the local sessions, once its port is open."""
        self._process_ids = ProcessIds(node_id)

    def take_process_id(self) -> int:
        """Return the number of a new session, or of what works like one in the background."""
        return self._process_ids.take(self.local)

    def remove(self, session: SessionT) -> bool:
        """Take a session off the list. Tell whether it was there, and not a successor instead."""
        known = self.local if session.remote_front_end is None else self.forwarded
        if known.get(session.process_id) is not session:
            return False
        del known[session.process_id]
        return True

    def local_and_forwarded(self) -> list[SessionT]:
        """Return the sessions of both kinds, also where two belong to one client."""
        return [*self.local.values(), *self.forwarded.values()]

    def find(self, process_id: int) -> SessionT | None:
        """Return the session that works for a client: its own, or its forwarded session."""
        forwarded, session = self.forwarded.get(process_id), self.local.get(process_id)
        if forwarded is None or session is None:
            return forwarded or session or self.analyzing.get(process_id)
        is_engaged = forwarded.is_running or forwarded.block.state != "idle"
        return forwarded if is_engaged or forwarded.query_start >= session.query_start else session

    def all(self) -> list[SessionT]:
        """Return the session that works for each client that is known here, as ``find`` does.

        An idle session at a home's leader is left out: its gateway may have gone on without it.
        """
        forwarded = (
            process_id
            for process_id, each in self.forwarded.items()
            if each.is_running or each.block.state != "idle"
        )
        process_ids = dict.fromkeys((*self.local, *forwarded))
        found = [self.find(process_id) for process_id in process_ids]
        return [session for session in found if session is not None]

    def is_own_work(self, process_id: int) -> bool:
        """Tell whether pg_stat_activity shows a session as an ``AUTOVACUUM_WORKER``."""
        return process_id in self.analyzing or process_id in self.own_work_ids

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""
        waits = {} if self.front_end is None else self.front_end.client_waits()
        for process_id, forwarded in self.forwarded.items():
            if forwarded.remote_front_end is not None and self.find(process_id) is forwarded:
                waits.pop(process_id, None)
                waits |= forwarded.remote_front_end.client_waits()
        return waits
