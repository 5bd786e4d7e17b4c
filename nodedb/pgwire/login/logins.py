"""Logins that failed: one line in the log each, and a count by reason.

A client that goes away when it is asked for a password has not failed: psql does so, asks its user,
and comes back.
"""

import logging
from typing import Final

_LOGGER: Final = logging.getLogger("nodedb.login")
REASONS: Final = (
    "password",
    "certificate",
    "rule",
    "role",
    "session",
    "too_many_connections",
    "shutdown",
    "timeout",
    "protocol",
    "tls",
)
"""What a login may fail for. ``session``: no such database, no right to connect, a bad setting."""
_BY_SQLSTATE: Final = {
    "53300": "too_many_connections",
    "57P01": "shutdown",
    "57P03": "shutdown",
    "57014": "timeout",
    "08P01": "protocol",
}


class LoginFailures:
    """The failures of one front end since it was made."""

    def __init__(self) -> None:
        self.counts = dict.fromkeys(REASONS, 0)

    def note(
        self,
        reason: str,
        message: str,
        *,
        peer: str,
        user: str = "",
        database: str = "",
        sqlstate: str = "",
        detail: str = "",
    ) -> None:
        """Log and count one; ``sqlstate`` says more than ``reason`` where it is of the node."""
        self.counts[_BY_SQLSTATE.get(sqlstate, reason)] += 1
        host, _, port = peer.rpartition(":")
        who = f'host={host} port={port} user="{user}" database="{database}"'
        text = f"login failed: {message} ({who}){': ' if detail else ''}{detail}"
        _LOGGER.warning("%s", _printable(text))


def _printable(text: str) -> str:
    """Escape a name that the client has chosen, so that it cannot forge log lines."""
    return "".join(
        each if each.isprintable() else each.encode("unicode_escape").decode() for each in text
    )
