"""Reads certificates and keys into new TLS contexts. What cannot be used changes nothing.

A context is never changed after it was made, so connections and handshakes keep what they began
with. A certificate's file may hold a chain: the node's own first, then the authorities between it
and the one that others trust.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import ssl
import stat
from typing import TYPE_CHECKING, Final, NoReturn

from cluster.transport.certificate import CertificateInfo, describe, is_node_certificate
from cluster.transport.key_modes import is_exposed

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cluster.transport.config import TlsFiles

_MISMATCHES: Final = ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH")
_FLIGHTS: Final = 3
"""Of each side in a handshake of TLS 1.3, at most."""


class CredentialsError(Exception):
    """Certificates or keys cannot be used; the message says which file and why."""


@dataclasses.dataclass(frozen=True, slots=True)
class Credentials:
    """What was read from the TLS files at one time."""

    client: ssl.SSLContext
    server: ssl.SSLContext
    der: bytes
    certificates: tuple[CertificateInfo, ...]


def load_credentials(files: TlsFiles, *, checks_mode: bool = True) -> Credentials:
    """Read what a node shows other nodes. Raises CredentialsError."""
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.verify_mode = ssl.CERT_REQUIRED
    server.num_tickets = 0  # each connection proves itself anew
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if checks_mode and (problem := key_mode_problem(files.key)):
        raise CredentialsError(problem)
    der = load_key_pair((server, client), files.certificate, files.key)
    for context in (server, client):
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        load_authorities(context, files.authority)
    if not is_node_certificate(der):
        raise CredentialsError(f"{files.certificate} is not the certificate of a node")
    authorities = [describe("authority", each) for each in client.get_ca_certs(binary_form=True)]
    return Credentials(client, server, der, (describe("node", der), *authorities))


def load_key_pair(contexts: Iterable[ssl.SSLContext], certificate: str, key: str) -> bytes:
    """Have contexts show a certificate with its chain; returns the certificate itself, in DER.

    Raises CredentialsError: which file cannot be used, and why.
    """
    files = _read(certificate), _read(key)

    from cryptography import x509  # noqa: PLC0415  slow to import
    from cryptography.hazmat.primitives.serialization import Encoding  # noqa: PLC0415

    def refuse() -> NoReturn:
        # Without this OpenSSL would ask on the terminal, and the node would stand still.
        raise CredentialsError(f"{key}: the key is encrypted, and nobody is there to ask")

    try:
        for context in contexts:
            context.load_cert_chain(certificate, key, refuse)
        der = x509.load_pem_x509_certificates(files[0])[0].public_bytes(Encoding.DER)
    except ssl.SSLError as error:
        if error.reason in _MISMATCHES:
            text = f"{key} is not the key of the first certificate in {certificate}"
        else:
            text = f"{certificate}, {key}: not a certificate and its key in PEM form"
        raise CredentialsError(text) from error
    except (OSError, ValueError) as error:
        raise CredentialsError(f"{certificate}: {error}") from error
    if files != (_read(certificate), _read(key)):
        raise CredentialsError(f"{certificate} or its key was replaced while it was read")
    return der


def load_authorities(context: ssl.SSLContext, file: str) -> None:
    """Have a context trust the authorities of a file. Raises CredentialsError."""
    _read(file)
    try:
        context.load_verify_locations(file)
    except ssl.SSLError as error:
        raise CredentialsError(f"{file}: no certificate in PEM form") from error
    if not context.get_ca_certs():
        raise CredentialsError(f"{file}: none of its certificates is that of an authority")


def refusal_by_peers(credentials: Credentials, address: str) -> str:
    """Return why nodes with the same authorities would refuse them at an address; "" if not.

    It is a handshake with oneself, in memory, so OpenSSL judges as it will then.
    """
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    host = address.rpartition(":")[0].strip("[]")
    client = credentials.client.wrap_bio(back, there, server_hostname=host)
    server = credentials.server.wrap_bio(there, back, server_side=True)
    try:
        for side in (client, server) * _FLIGHTS:
            with contextlib.suppress(ssl.SSLWantReadError):
                side.do_handshake()
    except ssl.SSLCertVerificationError as error:
        return f"other nodes would not accept it: {error.verify_message.rstrip('.')}"
    except ssl.SSLError as error:
        return f"other nodes would not accept it: {error.reason}"
    return ""


def key_mode_problem(file: str, reader: int | None = None) -> str:
    """Return why a file may not hold a key or a secret, "" if it may; for this user, or another."""
    try:
        found = os.stat(file)
    except OSError as error:
        return f"{file}: {error.strerror}"
    reader = os.geteuid() if reader is None else reader
    if is_exposed(found.st_mode, owner=found.st_uid, reader=reader):
        return f"{file} has mode {stat.S_IMODE(found.st_mode):04o}; it must be 0600"
    return ""


def _read(file: str) -> bytes:
    try:
        with open(file, "rb") as stream:
            return stream.read()
    except OSError as error:
        raise CredentialsError(f"{file}: {error.strerror}") from error
