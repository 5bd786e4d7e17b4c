"""The ``nodedb`` command with a repository, of real nodes, in an S3 server that runs here."""

from __future__ import annotations

import io
import json
import os
import subprocess
import threading
from contextlib import redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.backup.keys import make_key_file
from nodedb.backup.lease import reading
from nodedb.backup.repository import Repository
from nodedb.backup.taking import cluster_of, take_backup
from nodedb.cli.backup.command import connect
from nodedb.cli.main import main
from tests.e2e.test_backup import url_of
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, running
from tests.lib.object_store import ENVIRONMENT, FaultyProxy, S3Server, running_s3

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SHOP = """
CREATE TABLE customer (id serial PRIMARY KEY, name text UNIQUE, since date);
CREATE TABLE letter (customer int REFERENCES customer, body text);
CREATE TABLE dropped (id int);
INSERT INTO customer (name, since)
    SELECT 'Customer ' || md5(g::text), date '2030-01-01' + g FROM generate_series(1, 3000) g;
INSERT INTO letter SELECT g, repeat(md5(g::text), 40) FROM generate_series(1, 1500) g;
INSERT INTO dropped VALUES (1)
"""
A_DAY = """
UPDATE customer SET since = NULL WHERE id % 100 = 7;
DELETE FROM letter WHERE customer % 100 = 3;
INSERT INTO customer (name) VALUES ('the newest');
DROP TABLE dropped;
CREATE TABLE added AS SELECT 'later' AS word
"""


@pytest.fixture(scope="module")
def s3() -> Iterator[S3Server]:
    with pytest.MonkeyPatch.context() as patch:
        for name, value in ENVIRONMENT.items():
            patch.setenv(name, value)
        with running_s3() as server:
            yield server


def command(*arguments: str, status: int = 0) -> str:
    """Run it in this process, which has imported S3's client already; returns what it says."""
    with redirect_stdout(io.StringIO()) as output, redirect_stderr(output):
        returned = main(arguments)
    said = output.getvalue()
    assert returned == status, said
    assert "Traceback" not in said
    assert ENVIRONMENT["AWS_SECRET_ACCESS_KEY"] not in said
    return said


def contents(node: NodeProcess, database: str = "nodedb") -> dict[str, list[Any]]:
    with node.connect(dbname=database) as connection:
        names = connection.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
        return {
            name: sorted(connection.execute(f"SELECT * FROM {name}").fetchall(), key=repr)
            for (name,) in names.fetchall()
        }


def test_an_encrypted_incremental_backup_in_an_object_store_is_restored(
    s3: S3Server, node: NodeProcess, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bucket, key = s3.new_bucket(), str(tmp_path / "backup.key")
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{s3.port}")
    where = ("--repository", f"s3://{bucket}/shop", "--key-file", key)
    with running(tmp_path / "source") as source:
        command("backup", "keygen", key)
        source.connect().execute(SHOP)
        assert "full backup" in command("backup", "--url", url_of(source), *where)
        first = s3.objects(bucket)
        source.connect().execute(A_DAY)
        source.connect().execute("ALTER SYSTEM SET work_mem = '9MB'")
        source.connect().execute("ALTER CLUSTER SET group_size_max = 512")
        expected = contents(source)
        assert "incremental backup" in command("backup", "--url", url_of(source), *where)
    objects = s3.objects(bucket)
    added = sum(len(objects[name]) for name in objects.keys() - first.keys())
    assert added < sum(map(len, first.values())) / 10
    stored = b"".join(name.encode() + data for name, data in objects.items())
    for word in (b"Customer", b"customer", b"letter", b"the newest", b"later"):
        assert word not in stored

    assert "another cluster" in command("backup", "--url", url_of(node), *where, status=1)
    assert json.loads(command("backup", "plan", "--json", *where))["settings"] == [
        "ALTER CLUSTER: group_size_max = 512",
        "ALTER SYSTEM: work_mem = 9216",
    ]
    assert "removed 1 backups" in command("backup", "prune", "--keep-last", "1", *where)
    with running(tmp_path / "target") as target:
        said = command("restore", "--url", url_of(target), *where[:2], status=1)
        assert "give it with --key-file" in said
        assert "restore: " in command(
            "restore", "--url", url_of(target), "--progress=lines", *where
        )
        assert contents(target) == expected
        assert len(expected["customer"]) == 3001
        assert query(target, "SELECT nextval('customer_id_seq')")[0][0] > 3001


def test_a_store_that_fails_amid_backup_and_restore(s3: S3Server, tmp_path: Path) -> None:
    bucket = s3.new_bucket()
    with FaultyProxy(s3.port) as proxy, running(tmp_path / "store") as node:
        location = f"s3://{bucket}?endpoint=http://127.0.0.1:{proxy.port}&attempts=2"
        where = ("--url", url_of(node), "--repository", location)
        node.connect().execute(SHOP)
        proxy.rule = lambda method, path: "drop" * (method == "PUT" and "/pieces/" in path)
        assert f"cannot write s3://{bucket}/pieces/" in command("backup", *where, status=1)
        assert json.loads(command("backup", "list", "--json", *where))["backups"] == []
        node.connect().execute("SET lock_timeout = '30s'; LOCK customer, letter")

        # Killed while its chunks are under way.
        is_writing = threading.Event()
        proxy.rule = lambda method, path: (
            (is_writing.set() or "hang") if method == "PUT" and "/pieces/" in path else ""
        )
        with subprocess.Popen([NODEDB, "backup", *where]) as killed:
            assert is_writing.wait(100)
            killed.kill()
        proxy.rule = lambda method, path: ""
        assert "full backup" in command("backup", *where)

        pieces = {k: v for k, v in s3.objects(bucket).items() if k.startswith("pieces/")}
        repository = Repository.open(location, None)
        name = next(name for name in pieces if b"Customer " in repository.get(name))
        restore = ("restore", *where, "--database", "nodedb=again")
        proxy.rule = lambda method, path: "cut" * (name in path)
        said = command(*restore, status=1)
        assert f"cannot read s3://{bucket}/{name} in 2 attempts" in said
        assert "nothing of it can be seen yet" in said

        proxy.rule = lambda method, path: ""
        s3.client.put_object(Bucket=bucket, Key=name, Body=pieces[name][::-1])
        assert f"{name} is damaged" in command(*restore, status=1)
        assert '"public"."customer"' in command("backup", "verify", *where, status=1)
        assert query(node, "SELECT 1 FROM pg_database WHERE datname = 'again'") == []

        s3.client.put_object(Bucket=bucket, Key=name, Body=pieces[name])
        command(*restore)
        assert contents(node, "again") == contents(node)


def test_any_node_of_a_cluster_goes_on_with_the_series(tmp_path: Path) -> None:
    secret = make_key_file(tmp_path / "key")
    with running_cluster(tmp_path, 3, "--num-groups", "3") as cluster:
        cluster.nodes[0].connect().execute(SHOP)
        taken = []
        for node, change in zip(cluster.nodes, ("SELECT 1", "SELECT 1", A_DAY), strict=True):
            node.connect().execute(change)
            client = connect(url_of(node))
            repository = Repository.open_or_create(str(tmp_path / "r"), secret, cluster_of(client))
            taken.append(take_backup(repository, client))
            client.close()
        expected = contents(cluster.nodes[0])
    assert all(each.uploaded_bytes < taken[0].uploaded_bytes / 10 for each in taken[1:])
    with running(tmp_path / "target", "--processes", "2") as target:
        where = ("--url", url_of(target), "--key-file", str(tmp_path / "key"))
        command("restore", str(tmp_path / "r"), *where)
        assert contents(target) == expected
        for kind in ("full", "incremental"):
            assert kind in command("backup", "--repository", str(tmp_path / "new"), *where)


def test_a_node_that_bootstraps_a_cluster_keeps_its_repository(tmp_path: Path) -> None:
    cluster = ClusterProcess(tmp_path, 1)
    (member,) = cluster.nodes
    where = ("--repository", str(tmp_path / "r"))
    with running(member.store, "--rpc-addr", cluster.rpc[0]) as alone:
        assert "full" in command("backup", "--url", url_of(alone), *where)
        alone.stop()
    try:
        cluster.start()
        wait_for(cluster.is_whole, 60, "cluster")
        assert "incremental" in command("backup", "--url", url_of(member), *where)
    finally:
        cluster.close()


def test_list_plan_verify_and_prune_know_the_log(tmp_path: Path) -> None:
    folder = tmp_path / "r"
    with running(tmp_path / "store") as node:
        where = ("--url", url_of(node), "--repository", str(folder))

        def write(value: int) -> str:
            """Returns an archived moment just after it."""
            node.connect().execute(
                f"CREATE TABLE IF NOT EXISTS t (n int); INSERT INTO t VALUES ({value})"
            )
            command("backup", "archive", "--once", *where)
            (span,) = json.loads(command("backup", "list", "--json", *where))["restorable"]
            return span["to"]

        write(0)
        early = write(1)
        command("backup", *where)
        late = write(2)
        write(3)
        plan = json.loads(command("backup", "plan", "--at", late, "--json", *where))
        assert (plan["as_of"], plan["backup"]["kind"]) == (late, "incremental")
        assert (plan["row_count"], plan["log_segment_count"] > 0) == (2, True)

        before = set(folder.glob("log/segments/*/*"))
        with reading(
            Repository.open(str(folder), None), min(os.listdir(folder / "backups")), "restore"
        ):
            command("backup", "prune", "--keep-last", "1", *where)
            command("restore", *where, "--at", early, "--database", "nodedb=early")
        assert contents(node, "early") == {"t": [(0,), (1,)]}
        command("backup", "prune", "--keep-last", "1", *where)
        after = set(folder.glob("log/segments/*/*"))
        assert after < before
        assert "before its oldest backup" in command(
            "backup", "plan", "--at", early, *where, status=1
        )
        assert f"any moment from {plan['backup']['taken_at']} to" in command(
            "backup", "list", *where
        )
        assert "the log: whole" in command("backup", "verify", *where)
        command("restore", *where, "--at", late, "--database", "nodedb=late")
        assert contents(node, "late") == {"t": [(0,), (1,), (2,)]}
        max(after).write_bytes(b"cut")
        assert f"the log: damaged\n  {max(after)}" in command("backup", "verify", *where, status=1)


def test_a_script_may_name_its_directory_as_an_action_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with running(tmp_path / "store") as node:
        said = command("backup", "--url", url_of(node), "archive")
        assert "archive is a directory" in said
        command("backup", "--url", url_of(node), "prune", "--keep", "1d", status=1)
    command("backup", "verify", "archive")
    assert not (tmp_path / "prune").exists()
