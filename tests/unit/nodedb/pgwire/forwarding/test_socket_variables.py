"""SHOW tells what the client's socket has, wherever the session runs."""

import socket
from types import SimpleNamespace

import pytest
from forwarding_world import Client

from nodedb.pgwire.client_socket import ClientSocket

OPTIONS = {
    "tcp_keepalives_idle": socket.TCP_KEEPIDLE,
    "tcp_keepalives_interval": socket.TCP_KEEPINTVL,
    "tcp_keepalives_count": socket.TCP_KEEPCNT,
    "tcp_user_timeout": socket.TCP_USER_TIMEOUT,
}

pytestmark = pytest.mark.parametrize("is_pinned", [False, True], ids=["at the gateway", "pinned"])


def give_socket(client, own):
    transport = SimpleNamespace(get_extra_info=lambda _name: own)
    client.server.client_sockets[client.process_id] = ClientSocket(transport)


def shown_after(client, text, name):
    """Return the one value that all ways to ask give."""
    setting = f"SELECT setting FROM pg_settings WHERE name = '{name}'"
    values = client.rows(f"{text}; SHOW {name}; SELECT current_setting('{name}'); {setting}")
    assert values == values[:1] * 3
    return values[0]


@pytest.mark.parametrize("name", OPTIONS)
@pytest.mark.parametrize("first", [0, 7], ids=["the default first", "set before"])
def test_over_tcp(client, is_pinned, name, first):
    with socket.socket() as own:
        give_socket(client, own)
        default = str(own.getsockopt(socket.IPPROTO_TCP, OPTIONS[name]))
        client.run(f"SET {name} = {first}")
        if is_pinned:
            client.pin()
        assert shown_after(client, f"SET {name} = 11", name) == "11"
        assert own.getsockopt(socket.IPPROTO_TCP, OPTIONS[name]) == 11
        assert shown_after(client, f"BEGIN; SET LOCAL {name} = 120", name) == "120"
        assert shown_after(client, "ROLLBACK", name) == "11"
        assert shown_after(client, f"RESET {name}", name) == default


def test_a_value_that_the_system_rejects(client, is_pinned):
    name = "tcp_keepalives_interval"
    with socket.socket() as own:
        give_socket(client, own)
        if is_pinned:
            client.pin()
        client.run(f"SET {name} = 11")
        assert shown_after(client, f"SET {name} = 40000", name) == "11"


def test_the_default_is_that_of_the_clients_node(client, is_pinned):
    name = "tcp_keepalives_idle"
    with socket.socket() as own:
        own.setsockopt(socket.IPPROTO_TCP, OPTIONS[name], 1234)
        give_socket(client, own)
        if is_pinned:
            client.pin()
        client.run(f"SET {name} = 11")
        assert shown_after(client, f"RESET {name}", name) == "1234"


def test_a_unix_socket_shows_zeros(world, is_pinned):
    client = Client(world, world.gateway, {}, peer="")
    with socket.socket(socket.AF_UNIX) as own:
        give_socket(client, own)
        if is_pinned:
            client.pin()
        assert [shown_after(client, f"SET {name} = 11", name) for name in OPTIONS] == ["0"] * 4
