"""Decides which console requests are admitted, and under which role.

A cookie of ``nodedb.server.console.sign_in`` says who it is. On a node started with ``--insecure``
clients of the trusted networks are the superuser without one, as at the SQL port. There a page of
another site could do as it likes with the node of the user who opens it, so a request must also
come from the console's own pages (``nodedb.server.http.access``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.server.http.access import PROXY_HEADERS, is_own_page, is_unmistakable

if TYPE_CHECKING:
    from collections.abc import Mapping

COOKIE: Final = "nodedb-console"
PROOF_HEADER: Final = "X-Console-Proof"


def cookie_name(host: str) -> str:
    """Return the cookie's name: browsers send those of a host to all its ports."""
    port = host.rpartition(":")[2]
    return f"{COOKIE}-{port if port.isascii() and port.isdigit() else 80}"


def may_be_trusted(host: str, headers: Mapping[str, str]) -> bool:
    """Tell whether a request of a trusted address speaks for that address alone."""
    return not any(name in headers for name in PROXY_HEADERS) and is_unmistakable(host)


__all__ = ["COOKIE", "PROOF_HEADER", "cookie_name", "is_own_page", "may_be_trusted"]
