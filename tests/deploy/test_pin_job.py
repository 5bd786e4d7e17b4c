"""The manifest's Job that pins the cluster's identity, with a real node and a mock API server."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.deploy import kubernetes_model as k8s
from tests.deploy.api_server import serving
from tests.deploy.conftest import ROOT
from tests.deploy.test_pods import OBJECTS, POD
from tests.lib.node_process import running

(PIN,) = [one.valueFrom.configMapKeyRef for one in POD.containers[0].env if "_ID" in one.name]


def only(kind):
    """Return the Job's object of that kind."""
    (found,) = [
        one for one in OBJECTS if isinstance(one, kind) and one.metadata.name == "nodedb-identity"
    ]
    return found


def test_the_job_may_write_what_the_pods_read_and_nothing_else() -> None:
    template, role, binding = only(k8s.Job).spec.template, only(k8s.Role), only(k8s.RoleBinding)
    assert (PIN.name, PIN.optional) == (only(k8s.ConfigMap).metadata.name, True)
    assert not only(k8s.ConfigMap).data, "applying the manifest would overwrite the pin"
    assert role.rules == [k8s.Rule([""], ["configmaps"], [PIN.name], ["get", "patch"])]
    assert binding.roleRef.name == role.metadata.name
    account = only(k8s.ServiceAccount).metadata.name
    assert [one.name for one in binding.subjects] == [template.spec.serviceAccountName] == [account]
    assert template.metadata.labels["app"] != "nodedb", "services would lead to its pod"
    program, _, config_map, _ = template.spec.containers[0].command
    assert config_map.endswith(f"/configmaps/{PIN.name}")
    assert f"pin-identity /opt/nodedb/bin/{program}\n" in (ROOT / "deploy/Dockerfile").read_text()
    assert "!deploy/kubernetes/pin-identity\n" in (ROOT / ".dockerignore").read_text()


@pytest.fixture
def api_server(tmp_path: Path):
    """Yield the address of a ConfigMap, and the ConfigMap."""
    config_map = {"metadata": {"resourceVersion": "1"}}

    with serving(tmp_path, {"/": config_map}) as api:
        yield f"{api.url}/", config_map


def test_the_first_id_is_pinned_and_never_replaced(api_server, tmp_path: Path) -> None:
    url, config_map = api_server

    def pin(store: str, *flags: str) -> int:
        with running(tmp_path / store, *flags) as node:
            script = ROOT / "deploy/kubernetes/pin-identity"
            command = [sys.executable, script, node.http_url, url, tmp_path]
            return subprocess.run(command, timeout=60, check=False).returncode

    assert pin("first") == 0
    pinned = config_map["data"][PIN.key]
    assert pin("first", "--cluster-id", pinned) == 0
    assert pin("second") == 1
    assert config_map["data"] == {PIN.key: pinned}
