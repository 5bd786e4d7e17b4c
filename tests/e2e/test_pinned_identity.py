"""A node with a pinned identity never creates a second cluster."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from nodedb.runtime.config import ConfigFaults, load_config
from tests.lib.cluster_process import http, query, running_cluster
from tests.lib.machine_process import eventually
from tests.lib.node_process import NodeFailed, NodeProcess, running

OTHER = "0123456789abcdef"


def refusal(node: NodeProcess) -> str:
    try:
        with pytest.raises(NodeFailed) as failure:
            node.start()
    finally:
        node.kill()
    assert "Traceback" not in str(failure.value)
    return str(failure.value)


@pytest.mark.parametrize("processes", ["1", pytest.param("2", marks=pytest.mark.slow)])
def test_a_single_node_does_not_start_without_its_volume(tmp_path: Path, processes: str) -> None:
    pin = tmp_path / "cluster-id"
    flags = ["--cluster-id-file", str(pin), "--processes", processes]
    with running(tmp_path / "store", *flags[2:]) as node:
        query(node, "CREATE TABLE t AS SELECT 7 AS n")
        own = http(node, "/health")[1]["cluster_id"]
    wrong = refusal(NodeProcess(node.store, "--cluster-id", OTHER))
    assert f"belongs to cluster {own}, but --cluster-id pins this node to cluster {OTHER}" in wrong
    with running(node.store, *flags) as node:
        assert pin.read_text() == f"{own}\n"
        assert eventually(node, "TABLE t") == [(7,)]
    assert f"is empty, but {pin} pins" in refusal(NodeProcess(tmp_path / "empty", *flags))
    pin.unlink()
    with running(tmp_path / "empty", *flags) as node:
        assert pin.read_text().strip() == http(node, "/health")[1]["cluster_id"] != own


def test_two_lost_volumes_start_no_second_cluster(tmp_path: Path) -> None:
    pin = tmp_path / "cluster-id"
    with running_cluster(tmp_path, 3, "--cluster-id-file", str(pin)) as cluster:
        query(cluster.nodes[0], "CREATE TABLE t AS SELECT 7 AS n")
        own, emptied = pin.read_text().strip(), cluster.nodes[:2]
        for node in cluster.nodes:
            node.kill()
        for node in emptied:
            node.store.rename(node.store.with_suffix(".away"))
            node.flags += ["--join-budget-seconds", "2"]
        with ThreadPoolExecutor() as pool:
            for said in pool.map(refusal, emptied):
                assert f"pinned to cluster {own}, and no member of it has answered" in said
        for node in emptied:
            shutil.rmtree(node.store)
            node.store.with_suffix(".away").rename(node.store)
        cluster.start()
        assert [eventually(node, "TABLE t") for node in cluster.nodes] == [[(7,)]] * 3


@pytest.mark.parametrize(
    ("flags", "content", "fault"),
    [
        ({"cluster_id": "prod"}, "", "expected 16 hexadecimal digits"),
        ({}, "\xff", "expected 16 hexadecimal digits"),
        ({"cluster_id": "f" * 16}, OTHER, "name different clusters"),
        ({"store": "."}, "", "would be lost with the store"),
        ({"cluster_id_file": "unmounted/id"}, "", "its directory does not exist"),
        ({"cluster_id_file": "."}, "", "Is a directory"),
    ],
)
def test_a_bad_pin_is_never_taken_for_none(tmp_path, monkeypatch, flags, content, fault) -> None:
    monkeypatch.chdir(tmp_path)
    Path("id").write_text(content)
    with pytest.raises(ConfigFaults, match=fault):
        load_config({"store": "store", "cluster_id_file": "id"} | flags, {}, None)
