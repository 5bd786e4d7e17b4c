"""postgres_exporter and check_postgres against a node, as a superuser and with pg_monitor."""

from __future__ import annotations

import os
import shutil
import subprocess
import urllib.error
import urllib.request
from typing import TYPE_CHECKING

import pytest
from prometheus_client.parser import text_string_to_metric_families

from nodedb.cli.free_ports import free_ports
from tests.lib.cluster_process import wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from prometheus_client.samples import Sample

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

EXPORTER = shutil.which("prometheus-postgres-exporter") or shutil.which("postgres_exporter")
CHECK = shutil.which("check_postgres")
SECONDS = 60
TABLE_QUERY = """
table:
  query: SELECT relname, idx_scan, n_tup_ins, n_live_tup FROM pg_stat_user_tables
  metrics:
    - relname: {usage: LABEL, description: Table}
    - idx_scan: {usage: COUNTER, description: Scans by index}
    - n_tup_ins: {usage: COUNTER, description: Rows inserted}
    - n_live_tup: {usage: GAUGE, description: Rows}
"""


@pytest.fixture(scope="module")
def watched(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("monitors")) as node:
        with node.connect() as connection:
            connection.execute("CREATE ROLE watcher LOGIN IN ROLE pg_monitor")
            connection.execute("CREATE TABLE orders (id serial PRIMARY KEY, note text)")
            connection.execute("CREATE INDEX ON orders (note)")
            connection.execute("GRANT SELECT ON SEQUENCE orders_id_seq TO watcher")
            connection.execute(
                "INSERT INTO orders (note) SELECT md5(n::text) FROM generate_series(1, 1000) n"
            )
            for number in range(1, 8):
                connection.execute("DELETE FROM orders WHERE id = %s", (number,), prepare=True)
            connection.execute("VACUUM ANALYZE orders")
        yield node


def scrape(port: int) -> list[Sample]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://127.0.0.1:{port}/metrics", timeout=SECONDS) as answer:
            families = text_string_to_metric_families(answer.read().decode())
            return [sample for family in families for sample in family.samples]
    except urllib.error.URLError:
        return []


@pytest.mark.skipif(EXPORTER is None, reason="postgres_exporter is not installed")
@pytest.mark.parametrize("user", ["nodedb", "watcher"])
def test_postgres_exporter(watched: NodeProcess, tmp_path: Path, user: str) -> None:
    assert EXPORTER is not None
    (port,) = free_ports(1)
    (tmp_path / "queries.yaml").write_text(TABLE_QUERY)
    source = f"postgresql://{user}@127.0.0.1:{watched.port}/nodedb?sslmode=disable"
    flags = f"--web.listen-address=127.0.0.1:{port}", "--extend.query-path=queries.yaml"
    with subprocess.Popen(
        [EXPORTER, *flags],
        env={"DATA_SOURCE_NAME": source},
        cwd=tmp_path,
        stderr=subprocess.PIPE,
        text=True,
    ) as exporter:
        try:
            samples = wait_for(lambda: scrape(port), SECONDS, "the exporter")
        finally:
            exporter.terminate()
        log = exporter.communicate()[1]

    def values(name: str, **labels: str) -> list[float]:
        named = (each for each in samples if each.name in (name, f"{name}_total"))
        return [each.value for each in named if labels.items() <= each.labels.items()]

    assert [line for line in log.splitlines() if "level=error" in line.lower()] == []
    assert "Proceeding with outdated query maps" not in log
    assert values("pg_up") == [1]
    assert values("pg_exporter_last_scrape_error") == [0]
    assert set(values("pg_scrape_collector_success")) == {1}
    assert values("pg_stat_database_tup_inserted", datname="nodedb") == [1000]
    assert values("pg_stat_database_tup_deleted", datname="nodedb") == [7]
    assert 100_000 < values("pg_database_size_bytes", datname="nodedb")[0] < 250_000
    assert values("pg_stat_activity_count", datname="nodedb", state="active")[0] >= 1
    assert len(values("pg_stat_bgwriter_checkpoints_timed")) == 1
    assert values("table_idx_scan", relname="orders") == [7]
    assert values("table_n_tup_ins", relname="orders") == [1000]
    assert values("table_n_live_tup", relname="orders") == [993]


CHECKS = {
    "archive_ready": 'WAL ".ready" files found: 0',
    "autovac_freeze": "nodedb=0%",
    "backends": "connections",
    "bloat": "OK",
    "commitratio": "nodedb",
    "connection": "version 15",
    "database_size --critical=1MB": "nodedb: 1",
    "disabled_triggers": "Disabled triggers: 0",
    "hitratio": "nodedb: 100.00",
    "index_size --critical=1MB": "public.orders_note_idx",
    "indexes_size --critical=1MB": "public.orders",
    "last_analyze": "public.orders",
    "last_vacuum": "public.orders",
    "locks": "total=",
    "prepared_txns": "No prepared transactions",
    "query_time --critical=1h": "OK",
    "relation_size --critical=1MB": "public.orders",
    "replication_slots --critical=1GB": "OK",
    "sequence": "public.orders_id_seq=0%",
    "table_size --critical=1MB": "public.orders",
    "timesync --warning=60 --critical=60": "timediff=",
    "total_relation_size --critical=1MB": "public.orders",
    "txn_idle --critical=1h": "no idle in transaction",
    "txn_time --critical=1h": "OK",
    "txn_wraparound": "nodedb=0;",
    "version --critical=15.0": "version 15.0",
    "wal_files": "WAL files found",
}


def check(node: NodeProcess, user: str, action: str) -> subprocess.CompletedProcess[str]:
    assert CHECK is not None
    server = "--host=127.0.0.1", f"--port={node.port}", "--dbname=nodedb", f"--dbuser={user}"
    return subprocess.run(
        [CHECK, "--no-check_postgresrc", *server, *f"--action={action}".split()],
        capture_output=True,
        text=True,
        timeout=SECONDS * 2,
        check=False,
        env={"PATH": os.environ["PATH"]},
    )


@pytest.mark.skipif(CHECK is None, reason="check_postgres is not installed")
@pytest.mark.parametrize("user", ["watcher", pytest.param("nodedb", marks=pytest.mark.slow)])
def test_check_postgres(watched: NodeProcess, user: str) -> None:
    results = {action: check(watched, user, action) for action in CHECKS}
    wrong = {
        action: done.stdout + done.stderr
        for action, done in results.items()
        if done.returncode or CHECKS[action] not in done.stdout
    }
    assert wrong == {}
    assert "found: 0" not in results["wal_files"].stdout


@pytest.mark.skipif(CHECK is None, reason="check_postgres is not installed")
def test_check_postgres_reads_true_numbers(watched: NodeProcess) -> None:
    done = check(watched, "watcher", "dbstats")
    figures = dict(word.split(":") for word in done.stdout.split() if ":" in word)
    assert (figures["ins"], figures["del"], figures["idxscan"]) == ("1000", "7", "7"), done
    too_large = check(watched, "watcher", "table_size --critical=10kB")
    assert too_large.returncode == 2, too_large
    assert "public.orders" in too_large.stdout
