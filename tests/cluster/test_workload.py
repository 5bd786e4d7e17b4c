"""``nodedb workload`` against three nodes, one of which is killed: clients go on at the others."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import NODEDB, run_to_end

RUN_SECONDS = 120.0


def next_second(process: subprocess.Popen[str]) -> dict[str, Any]:
    """Return the next line of progress, which comes every second."""
    assert process.stdout is not None
    second: dict[str, Any] = json.loads(process.stdout.readline())
    assert second["kind"] == "progress"
    return second


def wait_for_transactions(process: subprocess.Popen[str]) -> None:
    """Read on until a second had transactions. The run's end is the upper bound."""
    while not next_second(process)["transactions"]:
        pass


@pytest.mark.timeout(400)
def test_clients_survive_the_loss_of_a_node(tmp_path: Path) -> None:
    with running_cluster(tmp_path) as cluster:
        hosts = ",".join(f"{node.host}:{node.port}" for node in cluster.nodes)
        url = f"postgresql://nodedb@{hosts}/nodedb?sslmode=disable"
        made = run_to_end(["workload", "init", "bank", "--url", url], RUN_SECONDS)
        assert made.returncode == 0, made.stderr
        command = [NODEDB, "workload", "run", "bank", "--url", url, "--format", "json"]
        with subprocess.Popen(
            [*command, "--duration", "100"], stdout=subprocess.PIPE, text=True
        ) as process:
            wait_for_transactions(process)
            cluster.nodes[0].kill()
            # What this second says may have happened before.
            next_second(process)
            wait_for_transactions(process)
            process.terminate()
            output, _ = process.communicate(timeout=RUN_SECONDS)
        summary = json.loads(output.splitlines()[-1])
        assert summary["violations"] == []
        assert summary["errors"]["lost"]["08006"] >= 1
        # A third of the sixteen clients was at the lost node.
        assert summary["reconnects"] >= 5
