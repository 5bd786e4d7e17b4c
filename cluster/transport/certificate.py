"""What a DER certificate says that the handshake and the operator need; no I/O, no trust decided.

A node's certificate is one that may be used by servers *and* clients (extended key usage). A
client's certificate of the same authority may only be used by clients, so it does not pass as a
node's.
"""

from __future__ import annotations

import hashlib
from ipaddress import ip_address
from typing import NamedTuple


class CertificateInfo(NamedTuple):
    """One certificate in use; times are Unix seconds."""

    name: str  # "node" or "authority"
    subject: str
    not_before: float
    not_after: float
    spki_pin: str


class KeyPin(NamedTuple):
    """A member's key and advertised address, as the cluster has recorded them."""

    spki_pin: str
    address: str


def names_host(der: bytes, host: str) -> bool:
    """Tell whether a certificate's alternative names cover a host, as they must for a dialler."""
    from cryptography import x509  # noqa: PLC0415  slow to import

    try:
        extensions = x509.load_der_x509_certificate(der).extensions
        names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except (x509.ExtensionNotFound, ValueError):
        return False
    try:
        return ip_address(host) in names.get_values_for_type(x509.IPAddress)
    except ValueError:
        listed = {name.lower() for name in names.get_values_for_type(x509.DNSName)}
        domain = host.lower().partition(".")[2]
        return host.lower() in listed or ("." in domain and f"*.{domain}" in listed)


def spki_pin(der: bytes) -> str:
    """Return the pin of a certificate: SHA-256 of its SubjectPublicKeyInfo, in hex (RFC 7469)."""
    from cryptography import x509  # noqa: PLC0415  slow to import
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat  # noqa: PLC0415

    key = x509.load_der_x509_certificate(der).public_key()
    spki = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return hashlib.sha256(spki).hexdigest()


def is_node_certificate(der: bytes) -> bool:
    """Tell whether a certificate may be a node's."""
    from cryptography import x509  # noqa: PLC0415  slow to import
    from cryptography.x509 import oid  # noqa: PLC0415

    try:
        usage = x509.load_der_x509_certificate(der).extensions.get_extension_for_class(
            x509.ExtendedKeyUsage
        )
    except (x509.ExtensionNotFound, ValueError):
        return False
    needed = {oid.ExtendedKeyUsageOID.SERVER_AUTH, oid.ExtendedKeyUsageOID.CLIENT_AUTH}
    return needed <= set(usage.value)


def describe(name: str, der: bytes) -> CertificateInfo:
    """Return what an operator wants to know."""
    from cryptography import x509  # noqa: PLC0415  slow to import

    certificate = x509.load_der_x509_certificate(der)
    return CertificateInfo(
        name,
        certificate.subject.rfc4514_string(),
        certificate.not_valid_before_utc.timestamp(),
        certificate.not_valid_after_utc.timestamp(),
        spki_pin(der),
    )
