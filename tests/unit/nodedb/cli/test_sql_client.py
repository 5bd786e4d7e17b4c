"""The commands trust the certificates that libpq trusts, whichever Python runs them."""

import contextlib
import ssl
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from nodedb.cli.address import SqlTarget
from nodedb.cli.sql_client import _tls_context
from tests.lib.authority import Authority


def shake_hands(folder: Path) -> None:
    options = {"sslmode": "verify-full", "sslrootcert": str(folder / "ca.crt")}
    ours = _tls_context(SqlTarget((), "nodedb", None, "nodedb", options))
    assert isinstance(ours, ssl.SSLContext)
    theirs = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    theirs.load_cert_chain(folder / "node.crt", folder / "node.key")
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = ours.wrap_bio(down, up, server_hostname="localhost")
    for side in (client, theirs.wrap_bio(up, down, server_side=True)) * 2:
        with contextlib.suppress(ssl.SSLWantReadError):
            side.do_handshake()
    client.do_handshake()


def test_a_chain_needs_no_key_identifiers_but_its_root(tmp_path: Path) -> None:
    authority = Authority("company")
    authority.issue(tmp_path)
    shake_hands(tmp_path)
    (tmp_path / "ca.crt").write_bytes(authority.intermediate.public_bytes(Encoding.PEM))
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(tmp_path)
