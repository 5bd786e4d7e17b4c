"""The arguments of ``nodedb workload``."""

import pytest

from nodedb.cli.address import parse_sql_url
from nodedb.cli.main import main
from nodedb.cli.workload.command import hosts_of, percent, positive, rate_of


def test_each_host_has_the_whole_address() -> None:
    url = "postgresql://ada:p%40ss@one,two:7000,[::1]:7001/shop?sslmode=require&connect_timeout=3"
    hosts = hosts_of(parse_sql_url(url)).all
    assert [host.name for host in hosts] == ["one:6432", "two:7000", "[::1]:7001"]
    for host in hosts:
        assert host.arguments["password"] == "p@ss"
        assert host.arguments["database"] == "shop"
        assert "sslmode=require" in host.arguments["dsn"]
        assert "connect_timeout" not in host.arguments["dsn"]
        assert host.arguments["timeout"] == 3


@pytest.mark.parametrize(
    "arguments",
    [
        ["run", "bank", "--concurrency", "0"],
        ["run", "bank", "--rate", "inf"],
        ["run", "bank", "--rate", "-1"],
        ["run", "bank", "--read-percent", "101"],
        ["run", "bank", "--duration", "soon"],
        ["run", "bank", "--isolation", "chaos"],
        ["run", "casino"],
        ["init", "bank", "--accounts", "none"],
        ["check"],
    ],
)
def test_bad_arguments_are_refused(
    arguments: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as caught:
        main(["workload", *arguments])
    assert caught.value.code == 2
    assert "usage: nodedb workload" in capsys.readouterr().err


def test_numbers() -> None:
    assert (positive("3"), percent("0"), percent("100"), rate_of("0.5")) == (3, 0, 100, 0.5)
