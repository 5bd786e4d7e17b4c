"""Logins that fail are logged in one line each and counted; TLS belongs to each connection."""

import asyncio
import logging
import ssl
from pathlib import Path

import pytest
import scramp
from pgwire_fakes import FakeFactory, Harness, frame, startup

from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.driver import PgWireServer
from nodedb.pgwire.login.auth import end_point_binding
from nodedb.pgwire.login.tls import TlsOffer
from nodedb.pgwire.messages.errors import FatalError
from nodedb.runtime.certificates.client_tls import load_client_tls
from nodedb.runtime.config.hba import parse_rule
from sql.errors import QueryCanceled
from tests.lib.authority import Authority
from tests.unit.nodedb.pgwire.test_driver import outbox_of


@pytest.mark.parametrize(
    ("user", "reason", "said"),
    [
        ("eve\nil", "password", 'user "eve\\nil" (host=192.0.2.1 port=4711 user="eve\\nil"'),
        ("stranger", "password", ': Role "stranger" does not exist. Connection matched rule "host'),
        ("nopassword", "password", ': User "nopassword" has no password assigned'),
        ("nologin", "role", 'role "nologin" is not permitted to log in'),
    ],
)
def test_a_line_and_a_count(
    user: str, reason: str, said: str, caplog: pytest.LogCaptureFixture
) -> None:
    harness = Harness(is_trusted=False)
    harness.send(startup(user=user, database="shop"))
    client = scramp.ScramClient(["SCRAM-SHA-256"], "anybody", "secret")
    first = client.get_client_first().encode()
    harness.connection.receive(
        frame("p", b"SCRAM-SHA-256\0" + len(first).to_bytes(4, "big") + first)
    )
    client.set_server_first(harness.io.take()[9:].decode())
    harness.send(frame("p", client.get_client_final().encode()))
    (record,) = caplog.records
    assert record.getMessage().startswith("login failed: ")
    assert said in record.getMessage()
    assert "\n" not in record.getMessage()
    assert "secret" not in record.getMessage()
    counts = harness.door.failures.counts
    assert {name: count for name, count in counts.items() if count} == {reason: 1}


def test_who_is_refused_before_any_password(caplog: pytest.LogCaptureFixture) -> None:
    settings = PgWireSettings(hba=(parse_rule("host all all 10.0.0.0/8 scram-sha-256"),))
    harness = Harness(settings, is_trusted=False)
    harness.send(startup(user="alice", database="shop"))
    slow = Harness(is_trusted=False)
    slow.send(startup(user="alice"))
    slow.connection.terminate(FatalError(QueryCanceled("canceling authentication due to timeout")))
    silent = Harness(is_trusted=False)
    silent.send(startup(user="alice"))
    silent.connection.lost()
    assert harness.door.failures.counts["rule"] == 1
    assert slow.door.failures.counts["timeout"] == 1
    assert not any(silent.door.failures.counts.values()), "psql comes back with a password"
    assert [record.levelno for record in caplog.records] == [logging.WARNING] * 2


def test_a_handshake_under_way_keeps_its_certificate(tmp_path: Path) -> None:
    """The server's certificate is replaced between a client's request for TLS and its handshake."""

    async def main() -> None:
        authority = Authority("green")
        offers = []
        for _ in range(2):
            authority.issue(tmp_path)
            tls = load_client_tls(tmp_path, 0, verify_clients=False, is_running=False)
            offers.append(TlsOffer.of(*tls))
        outbox = outbox_of(asyncio.get_running_loop())
        server = PgWireServer(FakeFactory(), PgWireSettings(), outbox)
        server.tls = offers[0]
        await server.start("127.0.0.1", 0)
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
            writer.write((8).to_bytes(4, "big") + (80877103).to_bytes(4, "big"))
            assert await reader.readexactly(1) == b"S"
            server.tls = offers[1]
            context = ssl.create_default_context(cafile=tmp_path / "ca.crt")
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # As libpq; set from Python 3.13 on.
            await writer.start_tls(context, server_hostname="localhost")
            shown = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
            assert end_point_binding(shown) == offers[0].binding != offers[1].binding
            assert await log_in(reader, writer, offers[0].binding)
            writer.close()
        finally:
            await server.close()

    asyncio.run(main())


async def log_in(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, binding: bytes
) -> bool:
    """Log in by SCRAM-SHA-256-PLUS; tells whether the server says yes."""
    client = scramp.ScramClient(
        ["SCRAM-SHA-256-PLUS"],
        "alice",
        "secret",
        channel_binding=("tls-server-end-point", binding),
    )
    writer.write(startup(user="alice"))
    await reader.readuntil(b"SCRAM-SHA-256\0\0")
    first = client.get_client_first().encode()
    writer.write(frame("p", b"SCRAM-SHA-256-PLUS\0" + len(first).to_bytes(4, "big") + first))
    head = await reader.readexactly(9)
    challenge = await reader.readexactly(int.from_bytes(head[1:5], "big") - 8)
    client.set_server_first(challenge.decode())
    writer.write(frame("p", client.get_client_final().encode()))
    return (await reader.readexactly(9))[-1] == 12
