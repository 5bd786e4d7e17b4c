"""The manifest's Job that pins the cluster's identity, with a real node and a mock API server."""

import http.server
import json
import ssl
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from tests.deploy import kubernetes_model as k8s
from tests.deploy.conftest import ROOT
from tests.deploy.test_pods import OBJECTS, POD
from tests.lib.authority import Authority
from tests.lib.node_process import running

(PIN,) = [one.valueFrom.configMapKeyRef for one in POD.containers[0].env if "_ID" in one.name]


def only(kind):
    (found,) = [one for one in OBJECTS if isinstance(one, kind)]
    return found


def test_the_job_may_write_what_the_pods_read_and_nothing_else() -> None:
    template, role, binding = only(k8s.Job).spec.template, only(k8s.Role), only(k8s.RoleBinding)
    assert (PIN.name, PIN.optional) == (only(k8s.ConfigMap).metadata.name, True)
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

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200 if self.headers["Authorization"] == "Bearer word" else 401)
            self.end_headers()
            self.wfile.write(json.dumps(config_map).encode())

        def do_PATCH(self) -> None:
            config_map.update(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.do_GET()

    Authority("green").issue(tmp_path)
    (tmp_path / "token").write_text("word")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "node.crt", tmp_path / "node.key")
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        yield f"https://localhost:{server.server_port}/", config_map
        server.shutdown()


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
