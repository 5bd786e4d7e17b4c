"""What the front end knows of TLS: what it offers, and what one connection made of it.

Both are replaced as a whole, never changed: a connection keeps the binding of the certificate that
it was shown, whatever the node has loaded since.
"""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from nodedb.pgwire.login.auth import end_point_binding

if TYPE_CHECKING:
    import asyncio
    import ssl

    from cryptography import x509

    from sql.types.base import Row

ALPN_NAME: Final = "postgresql"


class TlsOffer(NamedTuple):
    """A context for handshakes, and the channel binding of the certificate that it shows."""

    context: ssl.SSLContext
    binding: bytes

    @classmethod
    def of(cls, context: ssl.SSLContext, certificate_der: bytes) -> TlsOffer:
        """Make one; without ``certificate_der`` passwords are not bound to the channel."""
        context.set_alpn_protocols([ALPN_NAME])
        return cls(context, end_point_binding(certificate_der) if certificate_der else b"")


class TlsChannel(NamedTuple):
    """One connection's TLS session.

    ``binding`` is that of the certificate this very client was shown; ``client_certificate`` is
    what it has shown and proved, in DER, b"" for none.
    """

    binding: bytes = b""
    client_certificate: bytes = b""
    application_protocol: str | None = None
    """What was agreed on by ALPN."""

    @property
    def client_name(self) -> str:
        """The common name of the client's certificate, "" if there is none."""
        if not self.client_certificate:
            return ""
        from cryptography import x509  # noqa: PLC0415  slow to import

        subject = x509.load_der_x509_certificate(self.client_certificate).subject
        names = subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
        return str(names[0].value) if names else ""


def replay(transport: asyncio.Transport, data: bytes) -> None:
    """Give a transport's new TLS layer the bytes that were read before it was there."""
    layer = cast("asyncio.BufferedProtocol", transport.get_protocol())
    while data and not transport.is_closing():
        buffer = memoryview(layer.get_buffer(len(data)))
        count = min(len(buffer), len(data))
        buffer[:count], data = data[:count], data[count:]
        layer.buffer_updated(count)


def tls_facts(session: ssl.SSLObject | None) -> Row:
    """Return the columns of pg_stat_ssl for a client, without its process id."""
    cipher = None if session is None else session.cipher()
    if session is None or cipher is None:
        return (False, None, None, None, None, None, None)
    shown = session.getpeercert(binary_form=True)
    who: Row = (None, None, None)
    if shown:
        from cryptography import x509  # noqa: PLC0415  slow to import

        certificate = x509.load_der_x509_certificate(shown)
        serial = Decimal(certificate.serial_number)
        who = (_slashed(certificate.subject), serial, _slashed(certificate.issuer))
    return (True, session.version(), cipher[0], cipher[2], *who)


def _slashed(name: x509.Name) -> str:
    return "".join(f"/{each.rfc4514_attribute_name}={each.value!s}" for each in name)
