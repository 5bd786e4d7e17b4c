"""Tells systemd that the node serves, for units of ``Type=notify``.

Source: sd_notify(3). It is one datagram, for which no library is needed.
"""

from __future__ import annotations

import logging
import os
import socket
from typing import Final

_VARIABLE: Final = "NOTIFY_SOCKET"
_SEND_SECONDS: Final = 1.0


class ServiceManager:
    """The service manager that started the node, if the environment names its socket."""

    def __init__(self) -> None:
        """Take the socket's name out of the environment: the node's children are not to use it."""
        name = os.environ.pop(_VARIABLE, "")
        self._address = "\0" + name[1:] if name.startswith("@") else name

    def tell_ready(self, status: str) -> None:
        """Say that clients may come; ``systemctl status`` shows the line."""
        if not self._address:
            return
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
                channel.settimeout(_SEND_SECONDS)
                channel.sendto(f"READY=1\nSTATUS={status}\n".encode(), self._address)
        except OSError as error:
            logging.getLogger("nodedb").warning("%s cannot be told: %s", _VARIABLE, error)
