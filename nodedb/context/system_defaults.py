"""What ALTER SYSTEM has written, as one node has last read it.

A node reads when it starts, at SIGHUP, and when somebody anywhere has called pg_reload_conf().
The values go before the node's own, and behind those of a database, a role and a client. Running
sessions get them between two requests.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.metadata.settings import RELOADED, SYSTEM_PREFIX
from nodedb.variables.newer_variables import known_here
from nodedb.variables.settings import BY_NAME

if TYPE_CHECKING:
    from cluster.metadata.data import ClusterData
    from nodedb.context.context import NodeContext, SessionContext

AGAIN_SECONDS: Final = 1.0


def written_defaults(cluster: ClusterData) -> dict[str, str]:
    """Return what the next reading would find."""
    return {
        name.removeprefix(SYSTEM_PREFIX): value
        for (_, name), value in sorted(cluster.settings.items())
        if name.startswith(SYSTEM_PREFIX) and name != RELOADED
    }


class SystemDefaults:
    """The variables that the sessions of one node begin with."""

    def __init__(self, node: NodeContext, own: dict[str, str]) -> None:
        self._node = node
        self._own: dict[str, str] = {}
        self._written: dict[str, str] = {}
        self._reloaded = node.metadata.cluster.settings.get((0, RELOADED))
        self.values: dict[str, str] = {}
        """By their names in lower case."""
        self.renew(own)
        node.metadata.on_cluster_change.append(lambda _: self._follow())

    def renew(self, own: dict[str, str]) -> None:
        """Take the node's own values, and read what is written."""
        self._own = {name.lower(): value for name, value in own.items()}
        self._read()

    def is_off(self, name: str) -> bool:
        """Tell whether ALTER SYSTEM has switched something off."""
        return self._written.get(name) == "off"

    def _follow(self) -> None:
        reloaded = self._node.metadata.cluster.settings.get((0, RELOADED))
        if reloaded != self._reloaded:
            self._reloaded = reloaded
            self._read()

    def _read(self) -> None:
        before, written = self._written, known_here(written_defaults(self._node.metadata.cluster))
        if self._own.get("ssl") != "on":
            written.pop("ssl", None)  # There is no certificate to show.
        self._written, self.values = written, self._own | written
        changed = [name for name in before | written if before.get(name) != written.get(name)]
        if changed:
            self._tell_all(changed)
            # An executor may give a session back as it was.
            self._node.schedule.later(AGAIN_SECONDS, partial(self._tell_all, changed))

    def _tell_all(self, names: list[str]) -> None:
        for session in list(self._node.sessions.values()):
            if session.is_running:
                self._node.schedule.later(AGAIN_SECONDS, partial(self._tell_later, session, names))
                session.on_request_end.append(partial(self._tell, session, names))
            else:
                self._tell(session, names)

    def _tell_later(self, session: SessionContext, names: list[str]) -> None:
        """Wait for a session whose request ends without a word: the fast path's, an executor's."""
        if session.is_closed:
            return
        if session.is_running:
            self._node.schedule.later(AGAIN_SECONDS, partial(self._tell_later, session, names))
        else:
            self._tell(session, names)

    def _tell(self, session: SessionContext, names: list[str]) -> None:
        for name in names:
            variable = BY_NAME.get(name)
            is_fixed_at_start = variable is not None and variable.context.endswith("backend")
            if not (is_fixed_at_start or name in session.settings.given_at_start):
                built_in = "" if variable is None else variable.default
                session.settings.set_default(name, self.values.get(name, built_in))
