"""Every node refuses, in the TLS handshake, a client that offers only other protocols."""

import contextlib
import socket
import ssl
import struct

import pytest

from tests.doctor.practice import make_trust
from tests.lib.cluster_process import ClusterProcess
from tests.lib.node_process import running

SSL_REQUEST = struct.pack("!ii", 8, 80877103)


@pytest.fixture(params=["node", pytest.param("cluster", marks=pytest.mark.slow)])
def ports(request, tmp_path):
    """The cluster of ``serve`` is insecure, and so cannot have certificates."""
    make_trust(tmp_path, "certs0", "certs1", "certs2")
    if request.param == "node":
        with running(tmp_path / "store", "--certs-dir", str(tmp_path / "certs0")) as node:
            yield [node.port]
        return
    flags = ["--cluster-secret-file", str(tmp_path / "secret")]
    flags += ["--superuser-password-file", str(tmp_path / "password")]
    with contextlib.closing(ClusterProcess(tmp_path, 3, *flags)) as cluster:
        for place, node in enumerate(cluster.nodes):
            node.flags.remove("--insecure")
            node.flags += ["--certs-dir", str(tmp_path / f"certs{place}")]
        yield [node.port for node in cluster.start().nodes]


def test_a_foreign_name_is_refused(ports, tmp_path):
    context = ssl.create_default_context(cafile=tmp_path / "authority/ca.crt")

    def agreed(port, *names, is_direct):
        context.set_alpn_protocols(names)
        with socket.create_connection(("127.0.0.1", port), timeout=30) as plain:
            if not is_direct:
                plain.sendall(SSL_REQUEST)
                assert plain.recv(1) == b"S"
            with context.wrap_socket(plain, server_hostname="127.0.0.1") as secured:
                return secured.selected_alpn_protocol()

    for port in ports:
        for is_direct in False, True:
            with pytest.raises(ssl.SSLError, match="no application protocol"):
                agreed(port, "h2", is_direct=is_direct)
            assert agreed(port, "h2", "postgresql", is_direct=is_direct) == "postgresql"
