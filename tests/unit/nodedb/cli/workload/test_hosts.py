"""Clients are spread over the nodes, and know which are out of reach."""

from nodedb.cli.workload.hosts import Host, Hosts


def names(hosts: Hosts, client_number: int) -> str:
    return " ".join(host.name for host in hosts.in_order(client_number))


def test_each_client_begins_at_its_home() -> None:
    hosts = Hosts([Host(name, {}) for name in "abc"])
    assert [names(hosts, number) for number in range(4)] == ["a b c", "b c a", "c a b", "a b c"]


def test_lost_nodes_come_last_until_they_are_found() -> None:
    a, b, c = (Host(name, {}) for name in "abc")
    hosts = Hosts([a, b, c])
    hosts.lose(b)
    assert [names(hosts, number) for number in range(3)] == ["a c b", "c a b", "c a b"]
    assert hosts.is_lost(hosts.home_of(4))
    hosts.find(b)
    assert names(hosts, 1) == "b c a"


def test_a_password_is_not_shown() -> None:
    assert "secret" not in repr(Host("a", {"password": "secret"}))
