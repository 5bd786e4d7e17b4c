"""An authority as a company has one: a root, one below it that signs, and chains in one file."""

from __future__ import annotations

import datetime
import ipaddress
from typing import TYPE_CHECKING

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

if TYPE_CHECKING:
    from pathlib import Path

_BOTH = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]


class Authority:
    """``root`` is what clients and nodes trust; ``issue`` writes a leaf with what is between."""

    def __init__(self, name: str, days: int = 10) -> None:
        self._root_key = ec.generate_private_key(ec.SECP256R1())
        self._key = ec.generate_private_key(ec.SECP256R1())
        self.root = _sign(
            f"{name} root", self._root_key, f"{name} root", self._root_key, ca=True, days=days
        )
        self.intermediate = _sign(
            f"{name} 1", self._key, f"{name} root", self._root_key, ca=True, days=days
        )
        self._name = f"{name} 1"

    def issue(
        self,
        directory: Path,
        stem: str = "node",
        name: str = "node",
        digest: hashes.HashAlgorithm | None = None,
        days: int = 10,
    ) -> None:
        """Write STEM.crt (leaf, intermediate), STEM.key and ca.crt (the root)."""
        directory.mkdir(exist_ok=True)
        key = ec.generate_private_key(ec.SECP256R1())
        leaf = _sign(name, key, self._name, self._key, digest=digest, days=days)
        pem = leaf.public_bytes(Encoding.PEM) + self.intermediate.public_bytes(Encoding.PEM)
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        (directory / f"{stem}.key").touch(0o600)
        (directory / f"{stem}.key").write_bytes(private)
        (directory / f"{stem}.crt").write_bytes(pem)
        (directory / "ca.crt").write_bytes(self.root.public_bytes(Encoding.PEM))


def _sign(
    name: str,
    key: ec.EllipticCurvePrivateKey,
    issuer: str,
    issuer_key: ec.EllipticCurvePrivateKey,
    *,
    ca: bool = False,
    digest: hashes.HashAlgorithm | None = None,
    days: int = 10,
) -> x509.Certificate:
    now = datetime.datetime.now(datetime.UTC)
    hosts = [x509.DNSName("localhost"), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]
    builder = (
        x509.CertificateBuilder()
        .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)]))
        .issuer_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, issuer)]))
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=30))
        .not_valid_after(now + datetime.timedelta(days=days))
        .add_extension(x509.BasicConstraints(ca=ca, path_length=None), critical=True)
    )
    if not ca:
        builder = builder.add_extension(x509.SubjectAlternativeName(hosts), critical=False)
        builder = builder.add_extension(x509.ExtendedKeyUsage(_BOTH), critical=False)
    return builder.sign(issuer_key, digest or hashes.SHA256())
