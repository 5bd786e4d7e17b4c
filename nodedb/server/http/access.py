"""Tells from a request's address and headers where it comes from.

A browser is led by pages, and a page may be anybody's: it is recognised by the headers that only
browsers send, and by the host that it asks for. A name may have been pointed at this machine to get
round the browser's rules (DNS rebinding); an IP address or localhost cannot.
"""

from __future__ import annotations

import hmac
import ipaddress
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

_BROWSER_HEADERS: Final = ("Origin", "Sec-Fetch-Site", "Referer")
# What a proxy on this machine adds when it forwards a request.
PROXY_HEADERS: Final = ("Forwarded", "X-Forwarded-For", "X-Real-IP")


def is_loopback(address: str | None) -> bool:
    """Tell whether an address is this machine's own, IPv4 in IPv6 included."""
    if not address:
        return False
    try:
        parsed = ipaddress.ip_address(address.partition("%")[0])
    except ValueError:
        return False
    if isinstance(parsed, ipaddress.IPv6Address) and parsed.ipv4_mapped is not None:
        parsed = parsed.ipv4_mapped
    return parsed.is_loopback


def is_from_here(address: str | None, headers: Mapping[str, str]) -> bool:
    """Tell whether a request comes from this machine, and not through a proxy."""
    return is_loopback(address) and not any(name in headers for name in PROXY_HEADERS)


def is_local_request(address: str | None, headers: Mapping[str, str]) -> bool:
    """Tell whether a request comes from a program on this machine, and from no page."""
    return (
        is_from_here(address, headers)
        and not any(name in headers for name in _BROWSER_HEADERS)
        and is_unmistakable(headers.get("Host", ""))
    )


def is_unmistakable(host: str) -> bool:
    """Tell whether a Host header can only mean this machine: an IP address, localhost, or none."""
    name = host[1:].partition("]")[0] if host.startswith("[") else host.partition(":")[0]
    if not host or name == "localhost" or name.endswith(".localhost"):
        return True
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


def is_own_page(host: str, headers: Mapping[str, str]) -> bool:
    """Tell whether a request is one that a page of this node makes, or no browser's."""
    if headers.get("Sec-Fetch-Site", "same-origin") not in {"same-origin", "none"}:
        return False
    origin = headers.get("Origin")
    return origin is None or origin.partition("://")[2] == host


def is_visit(method: str, headers: Mapping[str, str]) -> bool:
    """Tell whether a user follows a link: the page that has it does not see the answer."""
    return method == "GET" and headers.get("Sec-Fetch-Mode") == "navigate"


def shows_token(authorization: str, token: str) -> bool:
    """Tell whether an Authorization header has this bearer token."""
    scheme, _, given = authorization.partition(" ")
    shown = given.strip().encode(errors="surrogateescape")
    return scheme.lower() == "bearer" and hmac.compare_digest(shown, token.encode())


def may_scrape(headers: Mapping[str, str], metrics_token: str) -> bool:
    """Tell whether a request may read ``/metrics`` without being an administrator's."""
    return not metrics_token or shows_token(headers.get("Authorization", ""), metrics_token)
