"""The settings that are about a client's socket, whose owner is the front end.

Source: PostgreSQL docs, "Connections and Authentication" (TCP Settings).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

CHECK_INTERVAL: Final = "client_connection_check_interval"
TCP_OPTIONS: Final = (
    "tcp_keepalives_idle",
    "tcp_keepalives_interval",
    "tcp_keepalives_count",
    "tcp_user_timeout",
)


class SocketOwner(Protocol):
    """What the front end does with the socket of a session."""

    def set_client_options(
        self, process_id: int, check_interval_ms: int, tcp_options: dict[str, int]
    ) -> None:
        """Look after a lost client that often (0: never), and set options; 0 is the system's."""

    def tcp_option(self, process_id: int, name: str) -> str | None:
        """Return what the system says; None when there is no such socket."""


class SocketVariables:
    """A session's way to them: ``follow`` after a change, ``shown`` for SHOW."""

    def __init__(self, owner: SocketOwner, process_id: int, get: Callable[[str], str]) -> None:
        self._owner = owner
        self._process_id = process_id
        self._get = get

    @property
    def is_asked_for(self) -> bool:
        """Tell whether any setting is not the system's."""
        get = self._get
        return any(get(name) != "0" for name in (CHECK_INTERVAL, *TCP_OPTIONS))

    def follow(self) -> None:
        """Have the socket do what the settings say."""
        get = self._get
        self._owner.set_client_options(
            self._process_id,
            int(get(CHECK_INTERVAL)),
            {name: int(get(name)) for name in TCP_OPTIONS},
        )

    def shown(self, name: str) -> str | None:
        """Return the text of SHOW where the system knows better."""
        return self._owner.tcp_option(self._process_id, name) if name in TCP_OPTIONS else None
