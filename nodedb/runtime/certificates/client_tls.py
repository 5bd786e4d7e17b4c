"""The TLS certificate shown to clients: a directory's ``node.crt`` and ``node.key``, as a pair.

A context is made anew each time and never changed, so a file that cannot be used spoils nothing
that works, and a handshake under way ends with what it began with. ``node.crt`` may hold a chain:
the node's own certificate first, then the authorities between it and the one that clients trust.
"""

from __future__ import annotations

import datetime
import logging
import ssl
from typing import TYPE_CHECKING, Final, NamedTuple

from cryptography import x509

from cluster.transport.credentials.driver import (
    CredentialsError,
    load_authorities,
    load_key_pair,
)
from nodedb.runtime.certificates.files import key_file_problem
from nodedb.runtime.errors import CertificateError

if TYPE_CHECKING:
    from pathlib import Path

_LOGGER: Final = logging.getLogger("nodedb")


class ClientTls(NamedTuple):
    """A context for clients, and the DER form of the certificate that it shows them."""

    context: ssl.SSLContext
    certificate: bytes


def load_client_tls(
    directory: Path, now_seconds: float, *, verify_clients: bool, is_running: bool
) -> ClientTls:
    """Read what clients are shown. Raises CertificateError: which file cannot be used, and why.

    With ``verify_clients`` they are asked for a certificate, which has to be of an authority in
    ``ca.crt``. A node that ``is_running`` takes none that is out of date; one that starts has no
    other, and warns.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    # As in PostgreSQL: each connection shows and sees certificates, none goes on with an older one.
    context.options |= ssl.OP_NO_TICKET | ssl.OP_NO_RENEGOTIATION
    context.num_tickets = 0
    certificate_file, key_file = directory / "node.crt", directory / "node.key"
    try:
        shown = load_key_pair((context,), str(certificate_file), str(key_file))
        if verify_clients:
            load_authorities(context, str(directory / "ca.crt"))
            context.verify_mode = ssl.CERT_OPTIONAL
    except CredentialsError as error:
        raise CertificateError(str(error)) from error
    certificate = x509.load_der_x509_certificate(shown)
    now = datetime.datetime.fromtimestamp(now_seconds, datetime.UTC)
    problem = _date_problem(certificate, now)
    if problem and is_running:
        raise CertificateError(f"{certificate_file}: {problem}")
    for warning in (problem and f"{certificate_file}: {problem}", key_file_problem(key_file)):
        if warning:
            _LOGGER.warning("%s", warning)
    return ClientTls(context, shown)


def describe_tls(tls: ClientTls) -> str:
    """Return what the log says of it."""
    not_after = x509.load_der_x509_certificate(tls.certificate).not_valid_after_utc
    return f"certificate for clients, valid until {not_after:%Y-%m-%d %H:%M:%S} UTC"


def _date_problem(certificate: x509.Certificate, now: datetime.datetime) -> str:
    if now >= certificate.not_valid_after_utc:
        return f"the certificate expired on {certificate.not_valid_after_utc:%Y-%m-%d}"
    if now < certificate.not_valid_before_utc:
        return f"the certificate is not valid before {certificate.not_valid_before_utc:%Y-%m-%d}"
    return ""
