"""Applies the rules of ``--hba`` to password logins over HTTP, as to those over SQL."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.server.http.access import is_loopback

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.runtime.config.hba import HbaRule


def refusal(rules: Iterable[HbaRule], *, user: str, database: str, address: str) -> str:
    """Return why a role may not log in from an address, "" if it may.

    The port has no TLS: only what stays on this machine is as good as encrypted.
    """
    who = f'for host "{address}", user "{user}", database "{database}", no encryption'
    kinds = (False, True) if is_loopback(address) else (False,)
    for rule in rules:
        if any(
            rule.fits(is_tls=is_tls, database=database, user=user, address=address)
            for is_tls in kinds
        ):
            if rule.method == "reject":
                return f"pg_hba.conf rejects connection {who}"
            if rule.client_certificate:
                return "connection requires a valid client certificate"
            return ""
    return f"no pg_hba.conf entry {who}"
