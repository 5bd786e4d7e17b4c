"""An application that runs on release 4457c64 comes over to this commit, and stays at work."""

import contextlib
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.doctor.practice import Doctor
from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, run_to_end, running
from tests.lib.servers import has_spread
from tests.lib.upgrading import start_all
from tests.upgrade.help_desk import HelpDesk, wait_for_renewal

pytestmark = pytest.mark.timeout(600)
TABLES_WITH_ROWS = ("embedding", "ticket_0", "ticket_1", "ticket_north")


@pytest.fixture(scope="module")
def old_release(release) -> dict[str, str]:
    return release("4457c64")


def url_of(node: NodeProcess) -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/nodedb"


def test_a_store_that_was_killed_under_load_and_its_backup(
    tmp_path: Path, old_release: dict[str, str]
) -> None:
    node, repository = NodeProcess(tmp_path / "store"), str(tmp_path / "backups")
    node.environment = old_release
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        stack.callback(lambda: print(node.log()))
        desk = HelpDesk([node.start()])
        with desk.under_load():
            desk.go_on()
        backup = [NODEDB, "backup", "--url", url_of(node), "--repository", repository]
        subprocess.run(backup, env=os.environ | old_release, check=True)
        with running(tmp_path / "restored") as restored:
            done = run_to_end(["restore", "--url", url_of(restored), repository])
            assert done.returncode == 0, done.stderr
            desk.check_rows(restored)

        with desk.under_load():
            desk.read_slot(node)
            desk.go_on()
            node.kill()
            node.environment = {}
            node.start()
            desk.go_on()
        desk.check()


def test_a_default_cluster_is_killed_and_started_with_this_release(
    tmp_path: Path, old_release: dict[str, str]
) -> None:
    """Afterwards the tables go home, still under load."""
    with running_cluster(tmp_path, environment=old_release) as cluster:
        wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
        desk = HelpDesk(cluster.nodes)
        with desk.under_load():
            desk.go_on()
            node = cluster.nodes[0]
            desk.read_slot(node)
            desk.go_on()
            cluster.close()
            start_all(cluster.nodes)
            desk.go_on()
            wait_for_renewal(node)
            bring_tables_home(node)
            desk.go_on()
        desk.check()


def bring_tables_home(node: NodeProcess) -> None:
    """Run the statements that doctor gives for the tables of the older release."""
    report = Doctor().at("--url", url_of(node)).report()
    findings = [f for f in report["findings"] if f["check"] == "small-table-hashed"]
    assert len(findings) == len(TABLES_WITH_ROWS), report
    for finding in findings:
        query(node, shlex.split(finding["command"])[-1])
    at_home = "SELECT table_name FROM nodedb_internal.table_distributions WHERE home = 'nodedb'"
    assert query(node, at_home) == [(name,) for name in TABLES_WITH_ROWS]
