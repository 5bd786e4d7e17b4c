"""Imports into other kinds of node than a standalone one, and as a role with limits."""

import json
import os
import pty
import subprocess
import termios

import pytest

from bench import importing as sales
from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import NODEDB, running
from tests.moving import facts
from tests.moving.importing import Importer
from tests.moving.test_mysql import RECORDED_DUMP, RECORDED_FACTS


@pytest.mark.timeout(600)
@pytest.mark.sample(1)
@pytest.mark.parametrize(("groups", "flags"), [("3", ()), ("", ("--processes", "2"))])
def test_several_groups_and_processes(importer: Importer, groups: str, flags: tuple) -> None:
    *contents, others = map(json.loads, RECORDED_FACTS.read_text().splitlines())
    with running(importer.folder / "store", *flags, groups=groups) as importer.node:
        assert "refused" in importer.fails(importer.file(RECORDED_DUMP.read_text() + "FROBNICATE;"))
        importer.run(RECORDED_DUMP, "--strict")
        facts.assert_alike(
            facts.of_nodedb(importer.connect()), {"contents": dict(contents), **others}
        )


@pytest.mark.timeout(600)
@pytest.mark.parametrize("row_count", [10_000, pytest.param(30_000, marks=pytest.mark.slow)])
def test_through_all_nodes_of_a_cluster(importer: Importer, row_count: int) -> None:
    with running_cluster(importer.folder) as cluster:
        importer.node = cluster.running()[-1]
        hosts = ",".join(f"{node.host}:{node.port}" for node in cluster.running())
        importer.text(
            "".join(sales.mysql(row_count)), "--url", f"postgresql://nodedb@{hosts}/nodedb"
        )
        for node in cluster.running():
            importer.node = node
            assert importer.rows("SELECT count(*), max(id) FROM sale") == [(row_count, row_count)]


@pytest.mark.sample(1)
@pytest.mark.parametrize("write", [sales.mysql, sales.postgresql])
def test_no_table_has_to_fit_into_a_transaction(importer: Importer, write) -> None:
    role = f"{importer.database}_mover"
    with importer.node.connect() as connection:
        connection.execute(f"CREATE ROLE {role} LOGIN CREATEDB")
        connection.execute(f"ALTER ROLE {role} SET max_transaction_bytes = '1MB'")
    dump = "".join(write(60_000)).replace("KEY (customer)", "UNIQUE KEY (mail) COMMENT 'One each'")
    importer.text(
        dump, "--url", f"postgresql://{role}@{importer.node.host}:{importer.node.port}/nodedb"
    )
    assert importer.rows("SELECT count(*) FROM sale") == [(60_000,)]
    assert importer.rows("SELECT count(*) FROM pg_indexes WHERE tablename = 'sale'") == [(2,)]


def test_a_terminal_has_a_bar(importer: Importer) -> None:
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (24, 100))
    command = [NODEDB, *importer.arguments(importer.file("".join(sales.mysql(20_000))))]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=theirs) as process:
        os.close(theirs)
        shown = b""
        with pytest.raises(OSError, match="Input/output"):  # which is how a terminal ends
            while True:
                shown += os.read(ours, 4096)
        os.close(ours)
        assert b"1 table, 20,000 rows" in process.stdout.read()
    assert b"reading: " in shown
    assert b"indexes: " in shown
    assert b"%|" in shown
