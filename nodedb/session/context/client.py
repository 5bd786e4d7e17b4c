"""The identity of a session's client."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.session.context.attachments import Attachment

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.errors import SqlError

KEY_TAIL_BYTES: Final = 28


class ClientIdentity(NamedTuple):
    """What a client has proved when its session began, and where it is."""

    process_id: int
    """The number by which all nodes know the session."""
    secret_key: int
    """What a cancel request has to give."""
    user_id: int
    """The role that logged in."""
    database_id: int
    peer: str
    """Address and port, as they are shown."""
    server_address: str
    connected_at: int
    key_tail: bytes = b""
    """Under protocol 3.2, what a cancel request has to give behind ``secret_key``."""
    system_user: str = ""
    """The method of authentication and the name that it proved; empty for a trusted client."""

    def has_key(self, secret_key: int, key_tail: bytes) -> bool:
        """Tell whether a cancel request has the whole key, in a time that does not betray it."""
        own = self.secret_key.to_bytes(4, "big") + self.key_tail
        return secrets.compare_digest(own, secret_key.to_bytes(4, "big") + key_tail)

    @property
    def address(self) -> str:
        """The peer without its port."""
        return self.peer.rpartition(":")[0]

    @property
    def port(self) -> int:
        """The peer's port, -1 where it has none."""
        port = self.peer.rpartition(":")[2]
        return int(port) if port.isdigit() else -1


class WithoutConnection(Attachment):
    """Marks a session that no front end knows, such as a schedule's or the console's."""

    def __init__(self, stop: Callable[[SqlError], None]) -> None:
        self.stop = stop
        """Ends the session for a reason, as a front end would by closing its connection."""


class SharedSessionCounts:
    """The sessions of the node's other processes, for limits on connections: here, of none."""

    def sessions_elsewhere(self, *, role_id: int = 0, database_id: int = 0) -> int:
        """Count them: all, those of a role, or those in a database."""
        del role_id, database_id
        return 0

    def note(self, process_id: int, *, role_id: int, database_id: int) -> None:
        """Have the others count a session of this process."""

    def forget(self, process_id: int) -> None:
        """Have them count it no more."""
