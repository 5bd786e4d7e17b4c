"""A client may begin TLS with its first byte, if it names the protocol by ALPN."""

import asyncio
import contextlib
import ssl

import pytest
import uvloop
from pgwire_fakes import FakeFactory

from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.driver import PgWireServer
from nodedb.pgwire.login.tls import TlsOffer
from nodedb.runtime.certificates.client_tls import load_client_tls
from tests.lib.authority import Authority
from tests.unit.nodedb.pgwire.test_driver import outbox_of
from tests.unit.nodedb.pgwire.test_logins import log_in

SSL_REQUEST = (8).to_bytes(4) + (80877103).to_bytes(4)


@pytest.fixture(params=[asyncio.run, uvloop.run], ids=["asyncio", "uvloop"])
def with_server(request, tmp_path):
    """Run a client, which is given the server."""
    Authority("green").issue(tmp_path)

    async def main(client):
        outbox = outbox_of(asyncio.get_running_loop())
        server = PgWireServer(FakeFactory(), PgWireSettings(), outbox)
        server.tls = TlsOffer.of(
            *load_client_tls(tmp_path, 0, verify_clients=False, is_running=False)
        )
        await server.start("127.0.0.1", 0)
        try:
            await asyncio.wait_for(client(server), 20)
        finally:
            await server.close()

    return lambda client: request.param(main(client))


def connect(server, *protocols):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(protocols)
    return asyncio.open_connection("127.0.0.1", server.port, ssl=context)


def test_a_login_is_bound_to_the_channel_and_tls_does_not_nest(with_server):
    async def client(server):
        reader, writer = await connect(server, "h2", "postgresql")
        with contextlib.closing(writer):
            assert writer.get_extra_info("ssl_object").selected_alpn_protocol() == "postgresql"
            writer.write(SSL_REQUEST)
            assert await reader.readexactly(1) == b"N"
            assert await log_in(reader, writer, server.tls.binding)
        assert server.factory.opened[0]["tls"]

    with_server(client)


def test_a_client_that_names_no_protocol_hears_nothing(with_server):
    async def client(server):
        reader, writer = await connect(server)
        with contextlib.closing(writer):
            assert await reader.read() == b""
        assert server.login_failures.counts["tls"] == 1

    with_server(client)


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_handshake_that_cannot_succeed_ends_the_connection(with_server, has_tls):
    async def client(server):
        server.offers_tls = lambda: has_tls
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        with contextlib.closing(writer):
            writer.write(b"\x16\x03\x01\x00\x08no hello")
            assert (await reader.read())[:1] in (b"", b"\x15"), "at most an alert of TLS"
        assert not server.factory.opened

    with_server(client)


@pytest.mark.parametrize("is_direct", [False, True])
@pytest.mark.parametrize("record_bytes", [3, 16384])
@pytest.mark.parametrize("protocols", [["h2", "postgresq"], ["h2", "postgresql"], []])
def test_only_foreign_names_get_an_alert(with_server, is_direct, record_bytes, protocols):
    context, sent = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    context.set_alpn_protocols(protocols)
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="postgresql").do_handshake()
    header, hello = sent.read(5), sent.read()

    async def client(server):
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        with contextlib.closing(writer):
            if not is_direct:
                writer.write(SSL_REQUEST)
                assert await reader.readexactly(1) == b"S"
            for start in range(0, len(hello), record_bytes):
                piece = hello[start : start + record_bytes]
                writer.write(header[:3] + len(piece).to_bytes(2))
                await asyncio.sleep(0)
                writer.write(piece)
            if "postgresq" in protocols:
                assert await reader.read() == bytes([21, 3, 3, 0, 2, 2, 120])
            else:
                assert await reader.readexactly(1) == header[:1], "the server's hello"

    with_server(client)
