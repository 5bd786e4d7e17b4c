"""``nodedb workload`` on a real node: it runs clean, and finds what was broken behind its back."""

import asyncio
import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from nodedb.cli.workload.client import Client
from nodedb.cli.workload.hosts import Host, Hosts
from nodedb.cli.workload.tpcc import Tpcc
from nodedb.cli.workload.workload import Options
from tests.e2e.test_process import wait_until
from tests.e2e.test_security import make_certificates
from tests.lib.node_process import NODEDB, NodeProcess, run_to_end, running

RUN_SECONDS = 120.0
"""Upper bound of a run of one or two seconds and its check."""


def url_of(node: NodeProcess) -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/nodedb"


def workload(
    node: NodeProcess, action: str, name: str, *flags: str
) -> subprocess.CompletedProcess[str]:
    return run_to_end(["workload", action, name, "--url", url_of(node), *flags], RUN_SECONDS)


def run_clean(node: NodeProcess, name: str, *flags: str) -> dict[str, Any]:
    """Run for a second; returns the summary."""
    done = workload(node, "run", name, "--duration", "1", "--format", "json", *flags)
    assert done.returncode == 0, done.stdout + done.stderr
    *seconds, summary = map(json.loads, done.stdout.splitlines())
    assert all(second["kind"] == "progress" for second in seconds)
    assert summary["transactions"] > 0
    assert summary["violations"] == []
    return summary


def run_sabotaged(node: NodeProcess, name: str, statement: str) -> str:
    """Run clients until a statement has hit a row behind their backs; returns what they say."""
    command = [NODEDB, "workload", "run", name, "--url", url_of(node), "--duration", "60"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        with node.connect() as connection:
            wait_until(lambda: connection.execute(statement).fetchone() is not None, statement)
        # Ends the run early; it is checked all the same.
        process.terminate()
        output, _ = process.communicate(timeout=RUN_SECONDS)
    assert process.returncode == 1, output
    return output


def test_bank(node: NodeProcess) -> None:
    made = workload(node, "init", "bank", "--accounts", "50", "--drop")
    assert (made.returncode, made.stdout) == (0, "bank: made, accounts 50\n"), made.stderr
    summary = run_clean(node, "bank", "--concurrency", "8", "--read-percent", "30")
    assert set(summary["operations"]) == {"move", "move in block", "sum", "sum in block"}
    paced = run_clean(node, "bank", "--isolation", "serializable", "--rate", "50")
    assert paced["transactions"] <= 50

    again = workload(node, "init", "bank", "--accounts", "50")
    assert again.stdout == "bank: there already, accounts 50\n"
    other = workload(node, "init", "bank", "--accounts", "51")
    assert other.returncode == 1
    assert "--drop makes them anew" in other.stderr


def test_stolen_money_is_found(node: NodeProcess) -> None:
    workload(node, "init", "bank", "--accounts", "10", "--drop")
    with node.connect() as connection:
        connection.execute("UPDATE workload_bank.account SET balance = balance - 1 WHERE id = 7")
    for action, flags in (("check", []), ("run", ["--duration", "1"])):
        done = workload(node, action, "bank", *flags)
        assert done.returncode == 1, done.stdout + done.stderr
        assert "the accounts hold 9999, not 10000" in done.stdout
        assert "account 7 holds " in done.stdout


def test_a_transfer_that_vanishes_is_found(node: NodeProcess) -> None:
    workload(node, "init", "bank", "--accounts", "10", "--drop")
    output = run_sabotaged(
        node,
        "bank",
        "DELETE FROM workload_bank.transfer"
        " WHERE (run, client, number) = (1, 3, 1) RETURNING number",
    )
    assert "of client 3 of run 1, transfer 1 was acknowledged, but is lost" in output


def test_kv(node: NodeProcess) -> None:
    workload(node, "init", "kv", "--keys", "40", "--drop")
    summary = run_clean(node, "kv", "--concurrency", "8")
    assert set(summary["operations"]) == {"read", "write"}
    # More clients than keys: some only read, and what the last run wrote is known.
    run_clean(node, "kv", "--concurrency", "50", "--read-percent", "80")


def test_a_value_that_nobody_wrote_is_found(node: NodeProcess) -> None:
    workload(node, "init", "kv", "--keys", "3", "--drop")
    statement = "UPDATE workload_kv.item SET value = 9e18 WHERE key = 1 RETURNING key"
    output = run_sabotaged(node, "kv", statement)
    assert "key 1 was " in output
    assert "9000000000000000000" in output


def test_append(node: NodeProcess) -> None:
    workload(node, "init", "append", "--keys", "5", "--drop")
    summary = run_clean(node, "append", "--concurrency", "8")
    assert {"append", "read"} <= set(summary["operations"])
    run_clean(node, "append", "--isolation", "serializable", "--read-percent", "70")


def test_a_lost_append_is_found(node: NodeProcess) -> None:
    workload(node, "init", "append", "--keys", "3", "--drop")
    output = run_sabotaged(
        node,
        "append",
        "UPDATE workload_append.list SET items = '' WHERE (run, key) = (1, 2) RETURNING key",
    )
    assert re.search(r"list 2 (lacks|was|has changed)", output)


def test_ycsb(node: NodeProcess) -> None:
    workload(node, "init", "ycsb", "--records", "200", "--drop")
    kinds = [set(run_clean(node, "ycsb", "--mix", mix)["operations"]) for mix in "abcdef"]
    assert set().union(*kinds) == {"read", "update", "insert", "scan", "modify"}


def test_a_foreign_field_is_found(node: NodeProcess) -> None:
    workload(node, "init", "ycsb", "--records", "20", "--drop")
    with node.connect() as connection:
        connection.execute("UPDATE workload_ycsb.usertable SET field3 = '8.3:' WHERE id = 7")
        connection.execute("DELETE FROM workload_ycsb.usertable WHERE id = 9")
    done = workload(node, "check", "ycsb")
    assert done.returncode == 1
    assert "record 7 has '8.3:' in field3" in done.stdout
    assert "19 of the first 20 records are there" in done.stdout


def test_tpcc(node: NodeProcess) -> None:
    workload(node, "init", "tpcc", "--scale-down", "100", "--drop")
    summary = run_clean(node, "tpcc", "--concurrency", "4", "--duration", "2")
    assert {"new order", "payment"} <= set(summary["operations"])
    assert summary["figures"]["tpmC"] > 0


def test_each_transaction_of_tpcc_runs_however_rare(node: NodeProcess) -> None:
    workload(node, "init", "tpcc", "--scale-down", "100", "--drop")
    tpcc = Tpcc({"warehouses": 1, "scale-down": 100}, Options(), pytest.fail)
    host, path = Host("node", {"dsn": url_of(node)}), "SET search_path = workload_tpcc"
    client = Client(0, Hosts([host]), seed=1, setup=(path,), timeout_seconds=RUN_SECONDS)

    async def run_each() -> list[str]:
        connection = await host.connect()
        await connection.execute(path)
        await tpcc.begin(connection)
        await client.connect(lambda failed: pytest.fail(str(failed)), lambda: False)
        operations = dict(tpcc.draw(client) for _ in range(500))
        assert len(operations) == 5
        for run in operations.values():
            await run(client)
        await client.close()
        violations = await tpcc.check(connection) + await tpcc.check_told(connection)
        await connection.close()
        return violations

    assert asyncio.run(run_each()) == []


BREACHES = (
    "UPDATE warehouse SET w_ytd = w_ytd + 1",
    "UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_id = 4",
    "DELETE FROM new_order WHERE no_o_id = 25",
    "DELETE FROM order_line WHERE ol_o_id = 3 AND ol_number = 2",
)
"""Each breaks one condition of TPC-C, in the order of their numbers."""


def test_each_condition_of_tpcc_is_checked(node: NodeProcess) -> None:
    workload(node, "init", "tpcc", "--scale-down", "100", "--drop")
    for number, statement in enumerate(BREACHES, 1):
        node.connect().execute(f"SET search_path = workload_tpcc; {statement}")
        done = workload(node, "check", "tpcc")
        assert done.returncode == 1
        assert done.stdout.count("violation: ") == number
        assert f"condition {number}: " in done.stdout


def test_tls_and_a_password(store: Path, tmp_path: Path) -> None:
    certificates = make_certificates(tmp_path / "certificates")
    password_file = tmp_path / "password"
    password_file.write_text("r@ot")
    flags = ("--certs-dir", str(certificates), "--superuser-password-file", str(password_file))
    with running(store, *flags, insecure=False) as node:
        place = f"{node.host}:{node.port}/nodedb"
        tls = f"sslmode=verify-full&sslrootcert={certificates / 'node.crt'}"
        for password, status in (("r%40ot", 0), ("wrong", 1)):
            url = f"postgresql://nodedb:{password}@{place}?{tls}"
            done = run_to_end(["workload", "init", "bank", "--url", url], RUN_SECONDS)
            assert done.returncode == status, done.stderr
        assert "password authentication failed" in done.stderr


def test_work_that_finds_no_client_is_counted(node: NodeProcess) -> None:
    workload(node, "init", "kv", "--drop")
    summary = run_clean(node, "kv", "--rate", "100000", "--concurrency", "1")
    assert summary["transactions"] + summary["not_begun"] == pytest.approx(100_000, rel=0.01)
    # Latency counts from when work was due, and most of it had to wait.
    assert summary["p50_ms"] > 100


def test_without_tables_the_command_says_what_to_do(node: NodeProcess) -> None:
    with node.connect() as connection:
        connection.execute("DROP SCHEMA IF EXISTS workload_bank CASCADE")
    done = workload(node, "run", "bank")
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.endswith("there are no tables yet: nodedb workload init bank\n")


def test_without_a_server_the_command_says_so() -> None:
    url = "postgresql://nodedb@127.0.0.1:1,127.0.0.1:2/nodedb?sslmode=disable"
    done = run_to_end(["workload", "run", "bank", "--url", url])
    assert done.returncode == 1
    assert done.stderr.startswith("nodedb: 127.0.0.1:1: ")


def test_ended_sessions_and_refused_logins_are_counted(store: Path) -> None:
    with running(store) as node, node.connect() as connection:
        workload(node, "init", "kv", "--keys", "4")
        connection.execute("CREATE ROLE runner LOGIN SUPERUSER")
        url = url_of(node).replace("nodedb@", "runner@")
        # At this rate the clients are idle nearly all the time.
        flags = ["--rate", "4", "--concurrency", "4", "--duration", "60", "--format", "json"]
        command = [NODEDB, "workload", "run", "kv", "--url", url, *flags]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            seconds = map(json.loads, process.stdout)
            assert any(second["transactions"] for second in seconds)
            connection.execute("ALTER ROLE runner NOLOGIN")
            connection.execute(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'runner'"
            )
            assert any("28000" in second["errors"] for second in seconds)
            connection.execute("ALTER ROLE runner LOGIN")
            assert any(second["reconnects"] for second in seconds)
            process.terminate()
            *_, summary = seconds
    assert process.returncode == 1
    assert summary["errors"]["lost"]
    assert any(line.startswith("connecting: ") for line in summary["unexpected"]), summary
    assert summary["violations"] == []
