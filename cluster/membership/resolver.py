"""SRV look-ups for ``--join srv:NAME``, by the rules of resolv.conf(5)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from cluster.membership.seeds import SrvRecord

if TYPE_CHECKING:
    from collections.abc import Sequence

_LOOKUP_SECONDS_MAX: Final = 3.0


class LookupFailed(Exception):
    """DNS gave no answer; the text says why."""


class SrvResolver(Protocol):
    """Looks SRV names up."""

    async def lookup(self, name: str) -> list[SrvRecord]:
        """Return the records. Raises LookupFailed within a few seconds."""


class DnsResolver:
    """SRV over the machine's name servers and search domains, or over given ones."""

    def __init__(
        self,
        nameservers: Sequence[str] | None = None,
        port: int = 53,
        search: Sequence[str] = (),
        ndots: int = 1,
    ) -> None:
        self._nameservers = nameservers
        self._port = port
        self._search = search
        self._ndots = ndots

    async def lookup(self, name: str) -> list[SrvRecord]:
        """Return the records. Raises LookupFailed."""
        import dns.asyncresolver  # noqa: PLC0415  not needed by the nodes that list addresses
        import dns.exception  # noqa: PLC0415
        import dns.resolver  # noqa: PLC0415

        nothing: Exception | None = None
        try:
            given = self._nameservers
            resolver = dns.asyncresolver.Resolver(configure=given is None)
            search, ndots = [each.to_text() for each in resolver.search], resolver.ndots or 1
            if given is not None:
                resolver.nameservers = list(given)
                resolver.port = self._port
                search, ndots = list(self._search), self._ndots
            for candidate in names_to_try(name, search, ndots):
                # Only a silent server takes long, and ends the look-up.
                try:
                    answer = await resolver.resolve(candidate, "SRV", lifetime=_LOOKUP_SECONDS_MAX)
                except (dns.resolver.NXDOMAIN, dns.resolver.NoAnswer) as error:
                    nothing = nothing or error
                    continue
                return [SrvRecord(record.target.to_text(), record.port) for record in answer]
        except (dns.exception.DNSException, OSError) as error:
            raise LookupFailed(str(error) or type(error).__name__) from error
        raise LookupFailed(str(nothing)) from nothing


def names_to_try(name: str, search: Sequence[str], ndots: int) -> list[str]:
    """Return the full names that a name may stand for, in the order of resolv.conf(5)."""
    if name.endswith("."):
        return [name]
    found = [f"{name}.{suffix.rstrip('.')}." for suffix in search if suffix.strip(".")]
    found.insert(0 if name.count(".") >= ndots else len(found), f"{name}.")
    return found
