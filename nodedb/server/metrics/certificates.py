"""Metrics of certificate expiry, so that an alert can fire before it causes an outage."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

from cryptography import x509
from prometheus_client.core import GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator


_IN_USE: Final = ("ca.crt", "node.crt")


class CertificateFiles:
    """Expiry of the certificates in a directory; a file is read again only after it changed."""

    def __init__(self, directory: Path | None) -> None:
        self._directory = directory
        self._read: dict[str, tuple[int, float]] = {}
        self._taken: dict[str, tuple[bytes, float]] = {}

    def take_over(self) -> list[str]:
        """Note that the node uses its files as they are now; returns those that were others.

        A renewed file that it has not taken must not end an alert.
        """
        renewed = []
        for name in _IN_USE if self._directory is not None else ():
            try:
                pem = Path(self._directory or "", name).read_bytes()
                before, self._taken[name] = self._taken.get(name), (pem, _first_expiry(pem))
            except (OSError, ValueError):
                continue
            if before is not None and before[0] != pem:
                renewed.append(name)
        return renewed

    def in_use(self) -> dict[str, float]:
        """Return the expiry of the node's own certificate and of its authorities, by file."""
        return {name: expiry for name, (_, expiry) in self._taken.items()}

    def expiries(self) -> list[tuple[str, float]]:
        """Return (file name, seconds since the Unix epoch) of each ``*.crt``, sorted.

        A file of several certificates counts with its first to expire; one that is none is left
        out: the reload or the start complains about it.
        """
        if self._directory is None:
            return []
        found = []
        for path in sorted(self._directory.glob("*.crt")):
            try:
                changed = path.stat().st_mtime_ns
                if self._read.get(path.name, (0, 0.0))[0] != changed:
                    self._read[path.name] = (changed, _first_expiry(path.read_bytes()))
            except (OSError, ValueError):
                self._read.pop(path.name, None)
                continue
            found.append((path.name, self._read[path.name][1]))
        return sorted((dict(found) | self.in_use()).items())


def _first_expiry(pem: bytes) -> float:
    certificates = x509.load_pem_x509_certificates(pem)
    return min(certificate.not_valid_after_utc.timestamp() for certificate in certificates)


def collect_certificates(
    expiries: Callable[[], Iterable[tuple[str, float]]],
) -> Iterator[Metric]:
    """Yield the expiry of each certificate that the node has loaded or trusts."""
    family = GaugeMetricFamily(
        "nodedb_certificate_expiry_timestamp_seconds",
        "When the certificate expires, in seconds since the Unix epoch",
        labels=["certificate"],
    )
    for name, expiry in expiries():
        family.add_metric([name], expiry)
    yield family
