"""The defaults that ALTER SYSTEM has written, as this node last read them.

A node reads when it starts, at SIGHUP, and when a session at any node has called pg_reload_conf().
The values go before the node's own, and behind those of a database, a role and a client. Running
sessions get them between two requests.
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.metadata.settings import RELOADED, SYSTEM_PREFIX
from nodedb.session.variables.settings import BY_NAME, CHARACTERISTICS, Settings
from sql.errors import SqlError

if TYPE_CHECKING:
    from cluster.metadata.data import ClusterData
    from nodedb.session.context.context import NodeContext, SessionContext

_LOGGER: Final = logging.getLogger("nodedb.reload")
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
        before, found = self._written, written_defaults(self._node.metadata.cluster)
        written = {name: value for name, value in found.items() if _is_valid_here(name, value)}
        if self._own.get("ssl") != "on":
            written.pop("ssl", None)  # There is no certificate to show.
        self._written, self.values = written, self._own | written
        changed = [name for name in before | written if before.get(name) != written.get(name)]
        if changed:
            self._tell_all(changed)
            # A forwarded session may give a session back as it was.
            self._node.timers.later(AGAIN_SECONDS, partial(self._tell_all, changed))

    def _tell_all(self, names: list[str]) -> None:
        for session in list(self._node.sessions.local.values()):
            if session.is_running:
                session.on_request_end.append(partial(self._tell, session, names))
            self._tell_until_idle(session, names)

    def _tell_until_idle(self, session: SessionContext, names: list[str]) -> None:
        """Look again and again: requests of the fast path and of upstreams end without a word."""
        if session.is_closed:
            return
        if not session.is_running:
            self._tell(session, names)
        if session.is_running or session.block.client_state != "idle":
            again = partial(self._tell_until_idle, session, names)
            self._node.timers.later(AGAIN_SECONDS, again)

    def _tell(self, session: SessionContext, names: list[str]) -> None:
        settings = session.settings
        for name in names:
            variable = BY_NAME.get(name)
            is_fixed_at_start = variable is not None and variable.context.endswith("backend")
            if is_fixed_at_start or name in settings.given_at_start:
                continue
            is_in_block = session.block.client_state != "idle"
            if name.removeprefix("default_") in CHARACTERISTICS and is_in_block:
                continue  # A transaction stays what it began as.
            built_in = "" if variable is None else variable.default
            settings.set_default(name, self.values.get(name, built_in))


def _is_valid_here(name: str, value: str) -> bool:
    """Tell whether sessions can begin with it: the node that checked it may know more zones."""
    try:
        Settings({name: value}, is_superuser=lambda: True)
    except SqlError as error:
        _LOGGER.error("a default of ALTER SYSTEM is left out: %s", error.message)
        return False
    return True
