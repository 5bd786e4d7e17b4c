"""An application that runs on release 4457c64 comes over to this commit, and stays at work."""

import contextlib
import os
import shlex
import subprocess
from functools import partial
from pathlib import Path

import pytest
from psycopg.rows import dict_row

from tests.doctor.practice import Doctor
from tests.lib.cluster_process import READY_SECONDS, http, query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, run_to_end, running
from tests.lib.releases import unpack
from tests.lib.servers import has_spread
from tests.upgrade.help_desk import HelpDesk, wait_for_renewal
from tests.upgrade.test_rolling import is_raised

pytestmark = pytest.mark.timeout(600)
TABLES_WITH_ROWS = ("embedding", "ticket_0", "ticket_1", "ticket_north")


@pytest.fixture(scope="module")
def old_release(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return unpack("4457c64", tmp_path_factory.mktemp("release"))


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


def test_a_default_cluster_is_replaced_node_by_node(
    tmp_path: Path, old_release: dict[str, str]
) -> None:
    """Two nodes are drained, as the manual says. One is killed, so its log has to be replayed.

    Then the version is raised, and the tables go home, still under load.
    """
    with running_cluster(tmp_path, environment=old_release) as cluster:
        wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
        desk = HelpDesk(cluster.nodes)
        with desk.under_load():
            desk.go_on()
            for node in cluster.nodes:
                desk.read_slot(node)
                desk.go_on()
                if node is cluster.nodes[1]:
                    node.kill()
                else:
                    assert node.stop() == 0
                node.environment = {}
                node.start()
                wait_for(lambda n=node: http(n, "/health/ready")[0] == 200, READY_SECONDS, "ready")
                desk.go_on()
                check_statistics(cluster.nodes, f"after_{node.port}")
            wait_for(lambda: is_raised(node), READY_SECONDS, "the new version")
            wait_for_renewal(node)
            bring_tables_home(node)
            desk.go_on()
        desk.check()


def check_statistics(nodes: list[NodeProcess], label: str) -> None:
    """Have each node count a statement. Nodes of both releases must then show all the calls."""
    for node in nodes:
        query(node, f"SELECT 1 AS {label}")
    text = f"SELECT * FROM nodedb_internal.statements WHERE query LIKE 'SELECT % AS {label}'"

    def shows_all(node: NodeProcess) -> bool:
        """A node that has just started may be left out at first."""
        with node.connect() as connection:
            rows = connection.cursor(row_factory=dict_row).execute(text).fetchall()
        trips = "absent" if "PYTHONPATH" in node.environment else 0
        found = [(row["calls"], row.get("mean_round_trips", "absent")) for row in rows]
        return found == [(len(nodes), trips)]

    for node in nodes:
        wait_for(partial(shows_all, node), READY_SECONDS, "the calls of all nodes")


def bring_tables_home(node: NodeProcess) -> None:
    """Run the statements that doctor gives for the tables of the older release."""
    report = Doctor().at("--url", url_of(node)).report()
    findings = [f for f in report["findings"] if f["check"] == "small-table-hashed"]
    assert len(findings) == len(TABLES_WITH_ROWS), report
    for finding in findings:
        query(node, shlex.split(finding["command"])[-1])
    at_home = "SELECT table_name FROM nodedb_internal.table_distributions WHERE home = 'nodedb'"
    assert query(node, at_home) == [(name,) for name in TABLES_WITH_ROWS]
