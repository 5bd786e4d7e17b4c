"""The application in ``examples/ledger`` works on one node, on three, and while one is killed."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.forwarding import roles
from tests.lib.node_process import running
from tests.lib.repository import ROOT
from tests.manual.page import blocks_of

pytestmark = pytest.mark.every_run

EXAMPLE = ROOT / "examples/ledger"


def started(command, url, **variables):
    """Start a command in the example's folder, with its errors among its output."""
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return subprocess.Popen(
        ["sh", "-c", command],
        cwd=EXAMPLE,
        env=os.environ | {"PATH": path, "LEDGER_URL": url} | variables,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def output_of(process, rest_of_input=""):
    try:
        output, _ = process.communicate(rest_of_input, timeout=90)
    finally:
        process.kill()
    assert process.returncode == 0, output
    return output


def follow_readme(url):
    (block,) = [each for each in blocks_of("examples/ledger/README.md") if each.kind == "console"]
    steps = block.steps()
    assert steps[-1].shown == "ada 70\nbob 30\n"
    for step in steps:
        lines = output_of(started(step.typed, url)).splitlines(keepends=True)
        # A new cluster is still handing its groups around, which may cost a transaction.
        assert "".join(each for each in lines if not each.startswith("retrying")) == step.shown


def test_its_own_tests_pass():
    command = "exec python -m pytest -p nodedb.pytest_plugin -p no:cacheprovider"
    assert "4 passed" in output_of(started(command, "", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1"))


def test_on_one_node(store):
    with running(store) as node:
        follow_readme(node.dsn())


@pytest.mark.distribution("home")
def test_on_three_nodes_and_while_the_leader_is_killed(tmp_path):
    with running_cluster(tmp_path) as cluster, contextlib.ExitStack() as stack:
        follow_readme(cluster.dsn())
        leader, *others = roles(cluster, "migration")

        def payments(name, numbers):
            payer, payee = ("ada", "bob") if name == "direct" else ("bob", "ada")
            return "".join(f"{name}-{number},{payer},{payee},1\n" for number in numbers)

        def paid(name):
            return query(others[0], "SELECT count(*) FROM payment WHERE id ^@ %s", name)[0][0]

        # One program loses its own node, and the other the node to which it is forwarded.
        # Either gets its last payment after the kill, so neither can end before it.
        query(leader, "UPDATE account SET balance = 1000")
        plans = {"direct": ([leader, *others], 60), "forwarded": ([*others, leader], 50)}
        programs = {}
        for name, (nodes, count) in plans.items():
            program = programs[name] = started("exec python ledger.py pay", cluster.dsn(nodes))
            stack.callback(program.kill)
            program.stdin.write(payments(name, range(1, count)))
            program.stdin.flush()
        wait_for(lambda: all(map(paid, plans)), 60, "payment of each program")
        leader.kill()

        outputs = {name: output_of(programs[name], payments(name, [0])) for name in plans}
        # If the kill meets the rollback after a deadlock, the driver reports the loss instead.
        signs = "retrying after a lost connection", "error ignored in rollback"
        assert any(sign in outputs["direct"] for sign in signs)
        assert [paid(name) for name in plans] == [count for _, count in plans.values()]
        balances = output_of(started("python ledger.py balances", cluster.dsn([leader, *others])))
        assert balances.endswith("ada 990\nbob 1010\n")
