"""Who may change a node over HTTP."""

import pytest

from nodedb.server.http.access import is_local_request, is_loopback, is_own_page


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("127.0.0.1", True),
        ("127.8.9.1", True),
        ("::1", True),
        ("::ffff:127.0.0.1", True),
        ("10.0.0.1", False),
        ("::ffff:10.0.0.1", False),
        ("fe80::1%eth0", False),
        ("localhost", False),
        ("", False),
        (None, False),
    ],
)
def test_loopback(address: str | None, expected: bool) -> None:
    assert is_loopback(address) is expected


@pytest.mark.parametrize(
    "header", ["Origin", "Sec-Fetch-Site", "Referer", "X-Forwarded-For", "Forwarded", "X-Real-IP"]
)
def test_a_browser_or_a_proxy_on_this_machine_is_not_local(header: str) -> None:
    assert is_local_request("127.0.0.1", {})
    assert not is_local_request("127.0.0.1", {header: "http://127.0.0.1"})


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("127.0.0.1:6480", True),
        ("[::1]:6480", True),
        ("localhost:6480", True),
        ("node.localhost", True),
        ("rebound.example:6480", False),
        ("localhost.example", False),
    ],
)
def test_a_name_may_have_been_pointed_at_this_machine(host: str, expected: bool) -> None:
    assert is_local_request("127.0.0.1", {"Host": host}) is expected


@pytest.mark.parametrize(
    ("headers", "expected"),
    [
        ({}, True),
        ({"Origin": "http://node:6480"}, True),
        ({"Origin": "http://node:6481"}, False),
        ({"Origin": "null"}, False),
        ({"Sec-Fetch-Site": "none"}, True),
        ({"Sec-Fetch-Site": "same-site"}, False),
        ({"Sec-Fetch-Site": "cross-site"}, False),
    ],
)
def test_own_pages(headers: dict[str, str], expected: bool) -> None:
    assert is_own_page("node:6480", headers) is expected
