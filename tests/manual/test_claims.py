"""What pages promise beyond their commands, tried on what those commands have set up."""

import shutil
from pathlib import Path

import pytest

from tests.manual.page import blocks_of, prelude_of
from tests.manual.reader import reading

pytestmark = pytest.mark.timeout(900)
BALANCED = "-h 127.0.0.1 -p 5432 -U nodedb"
POOLED = "-h 127.0.0.1 -p 5433 -U nodedb"


def test_clients_behind_a_pool_and_a_balancer(tmp_path: Path) -> None:
    for program in ("haproxy", "pgbouncer", "pgbench"):
        if not (shutil.which(program) or shutil.which(program, path="/usr/sbin")):
            pytest.skip(f"{program} is not installed")
    with reading(tmp_path) as reader:
        reader.follow("docs/tasks/pools.md")

        def nodes_reached() -> set[str]:
            ask = f"psql -At {BALANCED} -c 'SELECT pg_backend_pid() >> 22'"
            return {reader.type(ask) for _ in range(12)}

        assert len(nodes_reached()) > 1

        # The cancel request is a connection of its own, which the balancer sends elsewhere.
        reader.type(f"psql {BALANCED} -c 'SELECT pg_sleep(600)' >slept 2>&1 & SLEEPER=$!")
        sleeping = "SELECT 'found' FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(600)'"
        reader.type(f'until psql {BALANCED} -c "{sleeping}" | grep found; do sleep 0.2; done')
        assert "canceling statement" in reader.type("kill -INT $SLEEPER; wait $SLEEPER; cat slept")

        assert "processed: 160/160" in reader.type(f"pgbench {POOLED} -n -c 8 -t 20 nodedb")
        counted = f"psql -At {POOLED} -c 'SELECT count(*) FROM pgbench_history'"
        assert reader.type(counted).strip() == "160"

        reader.type("stop_node 1")
        assert len(nodes_reached()) <= 2
        assert reader.type(counted).strip() == "160"


def test_going_back_by_replacing_nodes(tmp_path: Path) -> None:
    """Before the version is raised, old nodes with empty stores take the place of new ones."""
    with reading(tmp_path, wait_seconds=300) as reader:
        reader.type(prelude_of("docs/tasks/upgrades.md"), may_start=False)
        reader.type("upgrade_each_node")
        reader.type("psql $NODEDB_URL -c 'INSERT INTO kept VALUES (8)'")
        last = "postgresql://nodedb@127.0.0.1:6435/nodedb"
        for new, old in ((2, 3), (1, 4), (0, 5)):
            reader.type(f"PATH=$OLD_PATH; start_node {old} && await_node {old}; PATH=$NEW_PATH")
            port = 6432 + new
            find = f"SELECT node_id FROM [SHOW NODES] WHERE sql_address = '127.0.0.1:{port}'"
            node_id = int(reader.type(f'psql -At {last} -c "{find}"'))
            leave = f"nodedb node decommission {node_id} --wait --url {last}"
            reader.type(f"until {leave}; do sleep 0.5; done; wait ${{PIDS[{new}]}}")
        assert reader.type(f"psql -At {last} -c 'SELECT sum(n) FROM kept'").strip() == "15"


def test_going_back_by_a_backup(tmp_path: Path) -> None:
    with reading(tmp_path) as reader:
        assert "restore" in blocks_of("docs/tasks/upgrades.md")[-1].text
        reader.follow("docs/tasks/upgrades.md")
        assert "/old/bin/" in reader.type("command -v nodedb")
        assert reader.type("psql -At $NODEDB_URL -c 'TABLE kept'").strip() == "7"
