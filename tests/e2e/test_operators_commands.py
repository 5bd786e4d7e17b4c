"""Commands find their node, tell secrets apart, and refuse what would have no effect."""

from __future__ import annotations

import json
import os
import re
import subprocess
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.cli.free_ports import free_ports
from nodedb.cli.main import main
from tests.e2e.test_console import Browser
from tests.lib.cluster_process import http, query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SECRET = "correct horse battery staple"
TOKEN = "an admin token that nobody may see"


@pytest.fixture(scope="module")
def member(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A cluster of one with a secret."""
    base = tmp_path_factory.mktemp("member")
    (base / "secret").touch(0o600)
    (base / "secret").write_text(SECRET)
    rpc = f"127.0.0.1:{free_ports(1)[0]}"
    flags = ["--rpc-addr", rpc, "--join", rpc, "--cluster-secret-file", str(base / "secret")]
    with running(base / "store", *flags, "--http-admin-token", TOKEN) as node:
        yield node


@pytest.mark.parametrize("by", ["variables", "file"])
@pytest.mark.parametrize(
    ("command", "expected"),
    [
        (["token", "create"], ""),
        (["node", "info"], "secret_hash"),
        (["node", "status"], "quorum"),
        (["node", "restart-order"], "leads"),
        (["node", "ready", "--local"], ""),
    ],
)
def test_commands_go_where_the_node_s_own_settings_have_it_listen(
    member: NodeProcess,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    by: str,
    command: list[str],
    expected: str,
) -> None:
    for name in [name for name in os.environ if name.startswith("NODEDB_")]:
        monkeypatch.delenv(name)
    # Were the settings passed over, it would be a port of ours on which nobody listens.
    nobody = f"127.0.0.1:{free_ports(1)[0]}"
    for module in ("address", "node", "token"):
        for name, scheme in (("HTTP", "http"), ("SQL", "postgresql")):
            target = f"nodedb.cli.{module}.{name}_URL_DEFAULT"
            monkeypatch.setattr(target, f"{scheme}://{nobody}", raising=False)
    assert main(command) == 1
    own = {
        "sql_addr": f"0.0.0.0:{member.port}",
        "http_addr": member.http_url.removeprefix("http://"),
    }
    if by == "file":
        (tmp_path / "f").write_text("".join(f'{name} = "{value}"\n' for name, value in own.items()))
        monkeypatch.setenv("NODEDB_CONFIG", str(tmp_path / "f"))
    else:
        for name, value in own.items():
            monkeypatch.setenv(f"NODEDB_{name.upper()}", value)
    assert main(command) == 0, capsys.readouterr().err
    assert expected in capsys.readouterr().out


def test_info_has_one_hash_of_the_secret_however_it_is_asked(
    member: NodeProcess, capsys: pytest.CaptureFixture[str]
) -> None:
    def hash_by(*words: str) -> str | None:
        assert main(["node", "info", "--format", "json", *words]) == 0
        return json.loads(capsys.readouterr().out)["secret_hash"]

    by_sql = hash_by("--url", f"postgresql://nodedb@127.0.0.1:{member.port}/nodedb")
    assert by_sql is not None
    assert len(by_sql) == 16
    assert hash_by("--url", member.http_url) == by_sql
    secret = str(member.store.with_name("secret"))
    assert hash_by("--store", str(member.store), "--cluster-secret-file", secret) == by_sql
    query(member, "CREATE ROLE watcher LOGIN IN ROLE pg_monitor")
    assert hash_by("--url", f"postgresql://watcher@127.0.0.1:{member.port}/nodedb") is None


def test_the_settings_of_nodes_are_shown_without_secrets(member: NodeProcess) -> None:
    rows = query(member, "SELECT name, value, is_default FROM nodedb_internal.node_settings")
    assert ("insecure", "true", False) in rows
    assert ("max_connections", "1000", True) in rows
    assert ("http_admin_token", "(hidden)", False) in rows
    assert TOKEN not in str(rows)
    assert SECRET not in str(rows)


def test_the_console_issues_join_tokens_where_there_is_a_cluster(
    member: NodeProcess, store: Path
) -> None:
    browser = Browser(member).trust()
    (first,), (second,) = (browser.post("actions/token")[1]["said"] for _ in range(2))
    assert re.fullmatch("[0-9a-f]{96}", first)
    assert first != second
    with running(store) as alone:
        assert "issues no tokens" in Browser(alone).trust().post("actions/token")[1]["error"]


def test_join_tokens_are_required_only_where_there_is_a_secret(
    member: NodeProcess, store: Path
) -> None:
    query(member, "ALTER CLUSTER SET require_join_token = on")
    with running(store, groups="1") as without:
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="need a cluster sec"):
            query(without, "ALTER CLUSTER SET require_join_token = on")
        query(without, "ALTER CLUSTER SET require_join_token = off")


def test_a_node_may_go_as_soon_as_its_successor_is_ready(tmp_path: Path) -> None:
    """The newcomer's answers reach the others late, so it is ready long before it counts."""
    with running_cluster(tmp_path, 3, "--fault-injection") as cluster:
        asked, going = cluster.nodes[0], cluster.node_ids()[2]
        newcomer = cluster.make_node(3)
        cluster.nodes.append(newcomer)
        delay = {"delay": [{"peer": cluster.rpc[3], "seconds": 0.2, "direction": "in"}]}
        for node in cluster.nodes[:3]:
            assert http(node, "/debug/fault", delay)[0] == 200
        connection = asked.connect()
        states = "SELECT state FROM [SHOW NODES] WHERE address = %s"
        with subprocess.Popen(newcomer.command(), stdout=subprocess.PIPE, text=True) as process:
            try:
                # Not later than its ready line, and surely before it counts.
                wait_for(
                    lambda: connection.execute(states, [cluster.rpc[3]]).fetchall(), 60, "join"
                )
                assert connection.execute(states, [cluster.rpc[3]]).fetchall() == [("learner",)]
                connection.execute(f"ALTER CLUSTER DECOMMISSION NODE {going}")
                url = f"postgresql://nodedb@127.0.0.1:{asked.port}/nodedb"
                command = [NODEDB, "node", "decommission", str(going), "--wait", "--url", url]
                subprocess.run(command, check=True, timeout=120)
            finally:
                process.kill()
