"""The functions that the HTTP port needs of the node; ``server.node.node`` supplies them.

Made before the node starts, and completed while it does: what is not there yet is None or answers
with nothing, and the port says "starting".
"""

from __future__ import annotations

import dataclasses
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol

from nodedb.server.http.faults import FaultController
from nodedb.server.http.phases import StartPhases
from nodedb.server.metrics import MetricsRegistry
from nodedb.session.context.cluster_view import ClusterView

if TYPE_CHECKING:
    from nodedb.server.drain import DrainProgress


class DrainControl(Protocol):
    """The drain, as far as it may be asked for over HTTP (``nodedb.server.drain.Drain``)."""

    def start(self, reason: str) -> None:
        """Begin; harmless when repeated."""

    def progress(self) -> DrainProgress:
        """Return where it stands."""


class Logins(Protocol):
    """Superuser logins. Each check returns why a client is not a superuser, or "" if it is."""

    async def check_password(self, address: str, role: str, password: str) -> str:
        """Check a password that was sent as it is."""

    def salt(self, role: str) -> tuple[bytes, int]:
        """Return the salt and the iterations of a role's password; any name has some."""

    def check_proof(self, address: str, role: str, proven: bytes, proof: str) -> str:
        """Check a proof of ``nodedb.server.http.proofs``."""


class IssuedToken(NamedTuple):
    """A join token for an operator. ``for_node`` 0: any. ``expires_unix_seconds`` is wall time."""

    token: str
    for_node: int
    expires_unix_seconds: float


class TokenRefused(Exception):
    """No token could be made: no quorum, or no secret to sign it with. The message says why."""


IssueToken = Callable[[int, float], Awaitable[IssuedToken]]
"""(node or 0 for any, seconds it lasts) -> token. Raises TokenRefused."""


MoveNode = Callable[[Literal["decommission", "recommission"], int, bool], Awaitable[str]]
"""(what, node, whether it is only tried) -> what it would do, or "".

Raises MoveRefused.
"""


class MoveRefused(Exception):
    """A node cannot go, or not stay: the message says why."""


def _zero() -> int:
    return 0


def _no_details() -> dict[str, Any]:
    return {}


@dataclasses.dataclass(slots=True, kw_only=True)
class HttpServices:
    """The node as the HTTP port sees it.

    ``store``: where the HTTP port makes the admin socket, whose path it then puts into
    ``admin_socket``; "" for none. ``trusts_this_machine``: ``--insecure``. ``admin_token``: the
    setting ``http_admin_token``, "" for none. ``logins``: there when roles can log in.
    ``debug_enabled`` and ``faults``: ``--debug`` and ``--fault-injection``.
    ``info``: what ``nodedb node info`` prints (``cluster.membership.info.node_info``).
    ``version_range``: ``min_version``, ``max_version``, ``mixed_version``, ``compat_mode`` of the
    cluster's nodes. ``raft_detail``: more of one group for ``/debug/raft/<group>``, None if it has
    no replica here.
    """

    phases: StartPhases
    drain: DrainControl
    metrics: MetricsRegistry = dataclasses.field(default_factory=MetricsRegistry)
    cluster: ClusterView | None = None
    node_id: Callable[[], int] = _zero
    cluster_id: Callable[[], str] = str
    info: Callable[[], dict[str, Any]] = _no_details
    connection_count: Callable[[], int] = _zero
    durable_index: Callable[[], int] = _zero
    version_range: Callable[[], dict[str, Any]] = _no_details
    disk_space: Callable[[], dict[str, Any]] = _no_details
    """How much free space the store has left (``nodedb.server.disk_space``)."""
    store: str = ""
    admin_socket: str = ""
    trusts_this_machine: bool = False
    metrics_token: str = ""
    """The setting ``http_metrics_token``; without one, ``/metrics`` is open."""
    admin_token: Callable[[], str] = str
    logins: Logins | None = None
    issue_token: IssueToken | None = None
    move_node: MoveNode | None = None
    faults: FaultController | None = None
    waits_for: Callable[[], str] = str
    """Why a new node is no member or no voter yet, or ""."""
    debug_enabled: bool = False
    raft_detail: Callable[[int], dict[str, Any] | None] | None = None
