"""Reloads a running node's certificates: at SIGHUP, and automatically when the files change.

The files are looked at by their names, through symbolic links. So it makes no difference whether
they are overwritten, renamed into place, or swapped with their directory, as Kubernetes does with
a mounted secret. They are read once they have stayed the same from one look to the next: a tool
that copies them does it one by one.

No operator stands by at an automatic reload, so it is stricter then: a member takes no certificate
that its peers would refuse. SIGHUP is the operator's word that it is meant.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from cluster.transport.credentials.driver import CredentialsError, refusal_by_peers
from nodedb.pgwire.login.tls import TlsOffer
from nodedb.runtime.certificates.client_tls import describe_tls
from nodedb.runtime.errors import CertificateError
from nodedb.runtime.supervised import SupervisedTask
from nodedb.server.member.maintenance.key_change import change_key, is_new_key
from nodedb.server.node.client_port import read_client_tls
from nodedb.server.reload import FileStamps, file_stamps

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from nodedb.pgwire.driver import PgWireServer
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig
    from nodedb.server.member.member import ClusterMember
    from nodedb.session.manager import SessionManager

_LOGGER: Final = logging.getLogger("nodedb.reload")
_ALERT: Final = "NodedbCertificateRefused"
LOOK_SECONDS: Final = 2.0
RETRY_LOOKS: Final = 15
"""What was not taken is tried again: it may become valid, or a quorum may come back."""


class CertificateRenewal:
    """One process's. ``refusal`` says why the files are not in force; "" if they are."""

    def __init__(
        self,
        directory: Path,
        config: Callable[[], NodeConfig],
        clock: Clock,
        sessions: SessionManager,
        sql: PgWireServer,
        member: ClusterMember | None,
    ) -> None:
        self.refusal = ""
        self._directory = directory
        self._config = config
        self._clock = clock
        self._sessions = sessions
        self._sql = sql
        self._member = member
        self._seen: FileStamps = ()
        self._tried: FileStamps = ()
        self._looks = 0
        self._is_key_pending = False

    def watch(self, read_at_start: FileStamps) -> None:
        """Look again and again. A start may take minutes, and the files change meanwhile."""
        self._seen = self._tried = read_at_start
        SupervisedTask(
            self._sessions.timers, "certificates", self._look, period=LOOK_SECONDS
        ).schedule()

    def reload(self, *, is_ordered: bool = True) -> str:
        """Take the files over for clients and between nodes: all of them, or none.

        Returns a sentence for the log. Raises CertificateError, CredentialsError.
        """
        self._seen = self._tried = file_stamps(self._directory)
        self._looks = 0
        try:
            told = self._take(is_ordered=is_ordered)
        except (CertificateError, CredentialsError) as error:
            self._note(str(error))
            raise
        self._note("")
        return told

    def _look(self) -> None:
        if self._sessions.is_draining:
            return
        before, self._seen = self._seen, file_stamps(self._directory)
        self._looks += 1
        is_new = self._seen != self._tried
        is_due = (self.refusal or self._is_key_pending) and self._looks >= RETRY_LOOKS
        if self._seen != before or not (is_new or is_due):
            return
        known = self.refusal
        try:
            told = self.reload(is_ordered=False)
        except (CertificateError, CredentialsError) as error:
            if is_new or str(error) != known:
                _LOGGER.error("changed certificates are refused, the old ones stay: %s", error)
        else:
            _LOGGER.info("took over changed certificates: %s", told)

    def _take(self, *, is_ordered: bool) -> str:
        tls = read_client_tls(self._directory, self._config(), self._clock, is_running=True)
        offer = TlsOffer.of(*tls)
        between = "" if self._member is None else self._show_peers(self._member, is_ordered)
        self._sql.tls = offer
        return describe_tls(tls) + between

    def _show_peers(self, member: ClusterMember, is_ordered: bool) -> str:  # noqa: FBT001
        credentials = member.transport.read_credentials()
        if credentials is not None and not is_ordered:
            refusal = refusal_by_peers(credentials, member.addresses.rpc)
            if refusal:
                raise CredentialsError(f"{self._directory / 'node.crt'}: {refusal}")
        if credentials is None or not is_new_key(member, credentials):
            self._is_key_pending = False
            return f"; {len(member.transport.use(credentials))} certificates between nodes"

        async def tell() -> None:
            await change_key(member, self._sessions.metadata, credentials)
            self._is_key_pending = is_new_key(member, credentials)

        member.tasks.start("new key", tell())
        return "; the cluster is told of this node's new key"

    def _note(self, refusal: str) -> None:
        self.refusal = refusal
        if not refusal:
            self._sessions.health.alerts.end(_ALERT)
            return
        node_id = self._sessions.metadata.cluster.machine_of(self._sessions.node_id)
        self._sessions.health.alerts.hold(
            _ALERT,
            "",
            f"node {node_id} goes on with its old certificates: {refusal}",
            "Fix the files; it reloads them automatically. With these it may not start again.",
        )
