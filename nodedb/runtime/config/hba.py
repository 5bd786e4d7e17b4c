"""Client authentication rules, in the syntax of ``pg_hba.conf``.

A rule is ``TYPE DATABASE USER ADDRESS METHOD [clientcert=...]``. The first one that fits a
connection decides; a connection that none fits is refused. Without rules there is one, the default.

Source: PostgreSQL docs, "The pg_hba.conf File", "Certificate Authentication".
"""

from __future__ import annotations

from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable

_TYPES: Final = ("host", "hostssl", "hostnossl")
_METHODS: Final = ("scram-sha-256", "cert", "reject")
_CLIENT_CERTIFICATES: Final = ("verify-ca", "verify-full")


class HbaRule(NamedTuple):
    """One rule. ``client_certificate`` is "", ``verify-ca`` or ``verify-full``."""

    text: str
    type: str
    database: str
    user: str
    network: IPv4Network | IPv6Network | None
    method: str
    client_certificate: str

    def fits(self, *, is_tls: bool, database: str, user: str, address: str) -> bool:
        """Tell whether the rule is about a connection."""
        return (
            self.type in ("host", "hostssl" if is_tls else "hostnossl")
            and self.database in ("all", database)
            and self.user in ("all", user)
            and (self.network is None or _is_in(address, self.network))
        )


def parse_rule(text: str) -> HbaRule:
    """Read one rule. Raises ValueError with what is wrong."""
    fields = text.split()
    if not 5 <= len(fields) <= 6:
        raise ValueError("expected TYPE DATABASE USER ADDRESS METHOD [clientcert=verify-full]")
    kind, database, user, address, method = fields[:5]
    if kind not in _TYPES:
        raise ValueError(f'type "{kind}": expected {_either(_TYPES)}')
    if method not in _METHODS:
        raise ValueError(f'method "{method}": expected {_either(_METHODS)}')
    certificate = "verify-full" if method == "cert" else ""
    if len(fields) > 5:
        name, _, certificate = fields[5].partition("=")
        if name != "clientcert" or certificate not in _CLIENT_CERTIFICATES:
            raise ValueError(f'"{fields[5]}": expected clientcert=verify-ca or verify-full')
        if method == "cert" and certificate != "verify-full":
            raise ValueError('clientcert only accepts "verify-full" when using "cert"')
    if certificate and kind != "hostssl":
        raise ValueError("client certificates need the type hostssl")
    try:
        network = None if address == "all" else ip_network(address, strict=False)
    except ValueError:
        raise ValueError(f'address "{address}": expected all or a network as 10.1.0.0/16') from None
    return HbaRule(text, kind, database, user, network, method, certificate)


def parse_rules(texts: Iterable[str]) -> tuple[HbaRule, ...]:
    """Read the rules of a node; without any there is the default one. Raises ValueError."""
    return tuple(parse_rule(text) for text in texts) or DEFAULT_RULES


def find_rule(
    rules: Iterable[HbaRule], *, is_tls: bool, database: str, user: str, address: str
) -> HbaRule | None:
    """Return the first rule that fits."""
    for rule in rules:
        if rule.fits(is_tls=is_tls, database=database, user=user, address=address):
            return rule
    return None


def rule_faults(texts: Iterable[str], *, has_certificates: bool, is_insecure: bool) -> list[str]:
    """Return what is wrong with the rules and what else is set, a sentence each."""
    faults = []
    for text in texts:
        try:
            rule = parse_rule(text)
        except ValueError as error:
            faults.append(f"--hba '{text}': {error}")
            continue
        if rule.type == "hostssl" and not has_certificates:
            faults.append(f"--hba '{text}': hostssl needs --certs-dir")
        if is_insecure:
            faults.append(f"--hba '{text}': --insecure trusts clients whatever the rules say")
    return faults


def _is_in(address: str, network: IPv4Network | IPv6Network) -> bool:
    try:
        parsed = ip_address(address)
    except ValueError:
        return False
    mapped = parsed.ipv4_mapped if isinstance(parsed, IPv6Address) else None
    return (mapped or parsed) in network


def _either(words: tuple[str, ...]) -> str:
    return f"{', '.join(words[:-1])} or {words[-1]}"


DEFAULT_RULES: Final = (parse_rule("host all all all scram-sha-256"),)
