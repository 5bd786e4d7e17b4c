"""Settings of the front end: limits with their units."""

import dataclasses

from nodedb.pgwire.buffers import ClientBuffers
from nodedb.runtime.config.hba import DEFAULT_RULES, HbaRule


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class PgWireSettings:
    """What an operator may set of the front end. Times in seconds, 0 switches a timeout off.

    ``insecure_networks`` holds CIDR texts; a client from there is trusted without
    a password, whatever the rules of ``hba`` say of it. ``mock_secret`` seeds the salts shown for
    unknown roles: the same on all nodes, or a client can tell such a role by its changing salt;
    empty means a random one per process.
    """

    max_connections: int = 100
    # Connections that are no sessions: not introduced yet, refused, or closing.
    handshakes_max: int = 64
    authentication_timeout_seconds: float = 60.0
    idle_timeout_seconds: float = 0.0
    drain_timeout_seconds: float = 10.0
    hba: tuple[HbaRule, ...] = DEFAULT_RULES
    insecure_networks: tuple[str, ...] = ()
    message_bytes_max: int = 256 * 1024 * 1024
    # Input that piles up behind a running statement before the socket is no longer read.
    input_bytes_pause: int = 256 * 1024
    # Results are handed to the socket in pieces of about this size.
    output_bytes_flush: int = 64 * 1024
    mock_secret: bytes = b""
    # Shared by all connections of this node, forwarded ones included.
    buffers: ClientBuffers = dataclasses.field(default_factory=ClientBuffers)
