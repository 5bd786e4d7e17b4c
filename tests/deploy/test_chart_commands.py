"""What the chart's pods and Jobs run, with real nodes and a mock API server."""

import subprocess
from pathlib import Path
from typing import Any

import pytest

from nodedb.cli.failure import CommandFailed
from nodedb.cli.kubernetes.__main__ import run
from nodedb.cli.kubernetes.api import KubernetesApi
from nodedb.runtime.config import load_config
from tests.deploy.api_server import serving
from tests.deploy.chart import render
from tests.deploy.test_pods import POD
from tests.lib.node_process import NODEDB, NodeProcess, running

NOTES = "/api/v1/namespaces/prod/configmaps/nodedb-identity"
SCALE = "/apis/apps/v1/namespaces/prod/statefulsets/nodedb/scale"
SHOP = {"database": "shop", "role": "The-Clerk"}


def words_of(command: list[str]) -> list[str]:
    assert command[:3] == ["python", "-m", "nodedb.cli.kubernetes"]
    return command[3:]


def password_of(node: NodeProcess) -> str:
    return (node.store / "initial-password").read_text().strip()


def url_of(node: NodeProcess) -> str:
    return f"postgresql://nodedb:{password_of(node)}@{node.host}:{node.port}/nodedb"


def set_up(api: KubernetesApi, node: NodeProcess, password: str = "", **values: Any) -> None:
    (job,) = render(existingSecret=True, **values)["Job/nodedb-setup"].spec.template.spec.containers
    words = [w.replace("/backups", str(node.store.parent)) for w in job.command + job.args]
    run(api, words_of(words), {"NODEDB_URL": url_of(node), "APPLICATION_PASSWORD": password})


def test_settings_follow_the_values(tmp_path: Path) -> None:
    changed = "SELECT name, value FROM nodedb_internal.settings WHERE value <> default_value"
    with (
        serving(tmp_path, {NOTES: {}}) as api,
        running(tmp_path / "store", insecure=False) as node,
        node.connect(password=password_of(node)) as connection,
    ):
        connection.execute("ALTER CLUSTER SET check_cpu_percent = 7")
        by_hand = dict(connection.execute(changed).fetchall())
        slow = {"election_timeout_min": "5s", "election_timeout_max": "10s"}
        backup = {"location": "/backups/nightly", "sharedClaim": "shared", "retention": "30d"}
        set_up(api, node, clusterSettings=slow | {"group_size_max": 2000000}, backup=backup)
        assert dict(connection.execute(changed).fetchall()) == by_hand | slow | {
            "group_size_max": "2000000",
            "backup_location": str(tmp_path / "nightly"),
            "backup_retention": "30d",
        }
        with pytest.raises(CommandFailed, match="node_dead_after = 'soon'"):
            set_up(api, node, clusterSettings={"node_dead_after": "soon", "check_interval": "2d"})
        set_up(api, node)
        assert dict(connection.execute(changed).fetchall()) == by_hand


def test_a_restore_happens_once_and_needs_no_old_password(tmp_path: Path) -> None:
    restore = {"location": "/backups/kept", "sharedClaim": "shared", "at": ""}
    clerk = {"user": SHOP["role"], "dbname": "shop"}
    with serving(tmp_path, {NOTES: {}}) as api:
        with running(tmp_path / "old", insecure=False) as node:
            set_up(api, node, "old", application=SHOP)
            with node.connect(**clerk, password="old") as connection:
                connection.execute("CREATE TABLE t AS SELECT 1 AS a")
            backup = [NODEDB, "backup", "--repository", tmp_path / "kept", "--url", url_of(node)]
            subprocess.run(backup, check=True)
            with pytest.raises(CommandFailed, match="the restore did not succeed"):
                set_up(api, node, restore=restore)
        with running(tmp_path / "new", insecure=False) as node:
            for count in (2, 3):
                set_up(api, node, "new", application=SHOP, restore=restore)
                with node.connect(**clerk, password="new") as connection:
                    connection.execute("INSERT INTO t VALUES (2)")
                    assert connection.execute("SELECT count(*) FROM t").fetchone() == (count,)
            with pytest.raises(CommandFailed, match="the restore did not succeed"):
                set_up(api, node, restore=restore | {"at": "latest"})


def test_a_member_without_a_pod_is_reported(tmp_path: Path) -> None:
    with (
        serving(tmp_path, {NOTES: {}}) as api,
        running(
            tmp_path / "store", "--advertise-rpc=nodedb-3.localhost:9400", insecure=False
        ) as node,
    ):
        set_up(api, node, replicas=4)
        with pytest.raises(CommandFailed, match="nodedb-3 is still a member"):
            set_up(api, node, replicas=3)


def test_the_machine_s_zone_becomes_the_locality(tmp_path: Path) -> None:
    pod = render(zones={"enabled": True})["StatefulSet/nodedb"].spec.template.spec
    command, _, label, file = words_of(pod.initContainers[1].command)
    assert [one.value for one in pod.containers[0].env if one.name == "NODEDB_CONFIG"] == [file]
    assert [one.topologyKey for one in pod.topologySpreadConstraints] == [label]
    machines = {
        "/api/v1/nodes/one": {"metadata": {"labels": {label: "eu-1a"}}},
        "/api/v1/nodes/two": {"metadata": {}},
    }
    config = str(tmp_path / "locality.toml")
    with serving(tmp_path, machines) as api:
        run(api, [command, "one", label, config], {})
        with pytest.raises(CommandFailed, match="two has no label"):
            run(api, [command, "two", label, config], {})
    assert load_config({"store": "/store"}, {}, config).locality == ("zone=eu-1a",)


def test_a_value_supplies_the_authority_that_a_pod_lacks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with serving(tmp_path, {NOTES: {"data": {}}}) as api:
        objects = render(apiServerCa=(tmp_path / "ca.crt").read_text(), existingSecret=True)
        (tmp_path / "ca.crt").write_text("")
        with pytest.raises(CommandFailed, match="apiServerCa"):
            api.get(NOTES)
        variable = POD.containers[0].env[0]
        source = variable.valueFrom.configMapKeyRef
        monkeypatch.setenv(variable.name, objects[f"ConfigMap/{source.name}"].data[source.key])
        assert api.get(NOTES) == {"data": {}}


class ChangingSize(dict):
    """The API server's objects, with the next size at each request."""

    def __init__(self, *sizes: int | None) -> None:
        self.sizes = list(sizes)

    def get(self, path: str) -> dict[str, Any] | None:
        assert path == SCALE
        size = self.sizes.pop(0) if self.sizes else None
        return None if size is None else {"spec": {"replicas": size} if size else {}}


@pytest.mark.parametrize(
    ("sizes", "file"),
    [
        pytest.param([4], "membership/topology.json", id="a restart"),
        pytest.param([0], "membership/topology.json", id="scaled to nothing"),
        pytest.param([None], "membership/topology.json", id="uninstalled"),
        pytest.param([3], "manifest.json", id="never joined"),
        pytest.param([3], "membership/topology.json decommissioned", id="already out"),
        pytest.param([3, 3, 3, 4], "membership/topology.json", id="held until it is wanted again"),
    ],
)
def test_when_a_pod_may_stop(tmp_path: Path, sizes: list[int | None], file: str) -> None:
    """No node runs on the store, so every attempt to decommission it fails."""
    (tmp_path / "membership").mkdir()
    for name in file.split():
        (tmp_path / name).touch()
    objects = ChangingSize(*sizes, 0)
    environment = {"POD_NAME": "nodedb-3", "NODEDB_STORE": str(tmp_path)}
    with serving(tmp_path, objects) as api:
        run(api, words_of(POD.containers[0].lifecycle.preStop.exec.command), environment)
    assert objects.sizes == [0]
