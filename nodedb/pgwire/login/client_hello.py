"""Reads the ALPN names of a TLS ClientHello before the TLS library sees it.

A server must refuse a client with which it has no protocol in common, or a browser could be led to
talk to the database. Python's ``ssl`` completes such a handshake, and has no hook to prevent that.

Sources: RFC 8446, sections 4.1.2 and 5.1; RFC 7301, section 3.
"""

import asyncio
import ssl
from typing import Final

from nodedb.pgwire.login.tls import ALPN_NAME

_HANDSHAKE_RECORD: Final = b"\x16"
_CLIENT_HELLO: Final = b"\x01"
_ALPN_EXTENSION: Final = b"\x00\x10"
_VERSION_AND_RANDOM_BYTES: Final = 34
_RECORD_HEADER_BYTES: Final = 5
_MESSAGE_HEADER_BYTES: Final = 4
_HELLO_BYTES_MAX: Final = 1 << 16
_NO_APPLICATION_PROTOCOL: Final = b"\x15\x03\x03\x00\x02\x02\x78"
"""A record with the fatal alert 120."""


async def read_hello(transport: asyncio.Transport, begun: bytes) -> bytes:
    """Read the rest of a hello from a paused transport, and return all of it. Raises OSError.

    Afterwards the caller must give the transport a protocol again, as ``start_tls`` does.
    """
    if transport.is_closing():
        raise ConnectionResetError
    reader = _HelloReader(transport)
    transport.set_protocol(reader)
    transport.resume_reading()
    reader.data_received(begun)
    await reader.is_over.wait()
    if transport.is_closing():
        raise reader.failure
    return bytes(reader.received)


class _HelloReader(asyncio.Protocol):
    """Gathers the first message, which may span records. TLS itself judges what is no hello."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self.is_over = asyncio.Event()
        self.failure: OSError = ConnectionResetError()
        self.received = bytearray()
        self._transport = transport
        self._position = 0
        self._message = bytearray()

    def data_received(self, data: bytes) -> None:
        self.received += data
        if len(self.received) > _HELLO_BYTES_MAX:
            self._refuse("excessive message size", b"")
        elif self._take_records():
            names = _offered_protocols(memoryview(self._message))
            if names and ALPN_NAME.encode() not in names:
                self._refuse("no application protocol", _NO_APPLICATION_PROTOCOL)
            else:
                self._transport.pause_reading()
                self.is_over.set()

    def connection_lost(self, error: Exception | None) -> None:
        del error
        self.is_over.set()

    def _take_records(self) -> bool:
        """Add whole records to the message, and tell whether enough has arrived."""
        received, message = self.received, self._message
        while (start := self._position + _RECORD_HEADER_BYTES) <= len(received):
            if not received.startswith(_HANDSHAKE_RECORD, self._position):
                return True
            end = start + int.from_bytes(received[start - 2 : start])
            if end > len(received):
                break
            message += received[start:end]
            self._position = end
            is_whole = len(message) >= _MESSAGE_HEADER_BYTES + int.from_bytes(message[1:4])
            if is_whole or bytes(message[:1]) not in (b"", _CLIENT_HELLO):
                return True
        return False

    def _refuse(self, reason: str, alert: bytes) -> None:
        self.failure = ssl.SSLError(ssl.SSL_ERROR_SSL, reason)
        self._transport.write(alert)
        self._transport.close()


def _offered_protocols(hello: memoryview) -> list[bytes]:
    rest = hello[_MESSAGE_HEADER_BYTES + _VERSION_AND_RANDOM_BYTES :]
    for width in (1, 2, 1):  # Skip the session id, the cipher suites and the compression methods.
        _, rest = _split_vector(rest, width)
    extensions, _ = _split_vector(rest, 2)
    while extensions and bytes(extensions[:2]) != _ALPN_EXTENSION:
        _, extensions = _split_vector(extensions[2:], 2)
    extension, _ = _split_vector(extensions[2:], 2)
    listed, _ = _split_vector(extension, 2)
    names = []
    while listed:
        name, listed = _split_vector(listed, 1)
        names.append(bytes(name))
    return names


def _split_vector(data: memoryview, width: int) -> tuple[memoryview, memoryview]:
    """Return the content of a field that begins with its length, and what follows the field."""
    end = width + int.from_bytes(data[:width])
    return data[width:end], data[end:]
