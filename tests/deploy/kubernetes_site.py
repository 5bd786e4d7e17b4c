"""A namespace of its own on a real Kubernetes, in which a test follows docs/tasks/kubernetes.md."""

import base64
import contextlib
import csv
import json
import os
import re
import secrets
import shlex
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.deploy.chart import helm
from tests.deploy.commands import commands_for
from tests.deploy.conftest import ROOT
from tests.lib.node_process import NODEDB

PAGE = "docs/tasks/kubernetes.md"
WAIT_SECONDS = 600


def given(name: str) -> str:
    """Return a variable of ``make test-kubernetes``. None of them has a default."""
    return os.environ.get(name) or pytest.fail(
        f"give {name}; see docs/design/testing.md", pytrace=False
    )


def eventually(condition: Callable[[], Any], what: str) -> None:
    """Poll at a pace that suits kubectl. A pod that restarts makes commands fail meanwhile."""
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        with contextlib.suppress(subprocess.CalledProcessError):
            if condition():
                return
        assert time.monotonic() < deadline, f"not within {WAIT_SECONDS} s: {what}"
        time.sleep(3)


def request_less(deploy: Path) -> None:
    """Make a copy of ``deploy`` ask for so little CPU that six nodes fit on two cores."""
    for path in deploy.rglob("*.yaml"):
        path.write_text(path.read_text().replace('cpu: "1"', "cpu: 250m"))


class KubernetesSite:
    """The reader's directory and shell variables, and the checks on the cluster."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.done: set[str] = set()
        self._failures_seen = 0
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("HELM_")} | {
            "PATH": f"{NODEDB.parent}:{Path(helm()).parent}:{os.environ['PATH']}",
            "KUBECONFIG": str(directory / "kubeconfig"),
            "NAMESPACE": f"nodedb-test-{secrets.token_hex(4)}",
            "IMAGE": given("IMAGE"),
        }

    def shell(self, script: str) -> str:
        command = ["bash", "-euo", "pipefail", "-c", script]
        return subprocess.check_output(
            command, cwd=self.directory, env=self.environment, text=True, timeout=2 * WAIT_SECONDS
        )

    def follow(self, step: str) -> str:
        """Run the page's commands for a step, unless an earlier test has."""
        if step in self.done:
            return ""
        self.done.add(step)
        return self.shell("\n".join(commands_for(f"test_{step}", PAGE)))

    def get(self, what: str) -> Any:
        return json.loads(self.shell(f"kubectl get {what} -o json"))

    def inside(self, pod: str, *command: str) -> str:
        return self.shell(f"kubectl exec {pod} -c nodedb -- {shlex.join(command)}")

    def sql(self, statement: str, pod: str = "nodedb-0") -> list[str]:
        """Return the first column."""
        url = "postgresql:///?store=/var/lib/nodedb/data"
        text = self.inside(pod, "nodedb", "sql", url, "--format=csv", "-c", statement)
        return [row[0] for row in csv.reader(text.splitlines()[1:]) if row]

    def pod_ids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.get("pods -l app=nodedb")["items"]}

    def supply_api_authority(self, *, uses_helm: bool) -> None:
        """Pass the kubeconfig's authority on, if this Kubernetes gives its pods none."""
        self.shell("kubectl wait --for=create configmap/kube-root-ca.crt")
        if self.get("configmap kube-root-ca.crt")["data"]["ca.crt"]:
            return
        (entry,) = json.loads(self.shell("kubectl config view --raw -o json"))["clusters"]
        pem = base64.b64decode(entry["cluster"]["certificate-authority-data"]).decode()
        if uses_helm:
            values = self.directory / "deploy/chart/values.yaml"
            line = f"apiServerCa: {json.dumps(pem)}"
            values.write_text(values.read_text().replace('apiServerCa: ""', line))
        else:
            self.shell(f"kubectl create configmap nodedb-api-server --from-literal=ca.crt='{pem}'")

    def start_writers(self) -> None:
        self.sql("CREATE TABLE at_home (id int PRIMARY KEY)")
        self.sql("SET nodedb.distribution = hash; CREATE TABLE hashed (id int PRIMARY KEY)")
        program = shlex.quote(Path(__file__).with_name("pod_writer.py").read_text())
        self.shell(f"""
            password=$({commands_for("test_console", PAGE)[0]})
            kubectl run writers --image="$IMAGE" --restart=Never --env=PGPASSWORD="$password" \
                --overrides='{{"spec": {{"terminationGracePeriodSeconds": 1}}}}' \
                --command -- python -c {program} postgresql://nodedb-client
            kubectl wait --for=condition=Ready pod/writers --timeout=5m
        """)
        eventually(self.acknowledged, "the first write")

    def acknowledged(self) -> set[str]:
        return set(re.findall(r"^acknowledged (\d+)\n", self.shell("kubectl logs writers"), re.M))

    def stored(self, pod: str = "nodedb-0") -> set[str]:
        return set(self.sql("TABLE at_home UNION ALL TABLE hashed", pod))

    def await_nodes(self, count: int) -> None:
        """Wait until just so many pods are ready, and they are the cluster's only members."""

        def is_settled() -> bool:
            status = self.get("statefulset nodedb")["status"]
            if (status["replicas"], status.get("readyReplicas")) != (count, count):
                return False
            members = self.sql("""
                SELECT concat_ws(' ', address, state, liveness) FROM [SHOW NODES]
                WHERE node_id > 0 AND state <> 'decommissioned'
                UNION ALL SELECT 'incomplete' FROM [SHOW RAFT GROUPS] WHERE members < 3
            """)
            return sorted(members) == [f"nodedb-{n}.nodedb:9400 active alive" for n in range(count)]

        eventually(is_settled, f"{count} nodes")

    def check(self, count: int = 3, *, may_fail: bool = False) -> None:
        """Assert that writes go on, none is lost, and no transaction or container has failed."""
        self.await_nodes(count)
        before = len(self.acknowledged())
        eventually(lambda: len(self.acknowledged()) > before + 10, "further writes")
        acknowledged = self.acknowledged()
        assert not acknowledged - self.stored()
        failures = re.findall(r"^failed .*", self.shell("kubectl logs writers"), re.M)
        fresh, self._failures_seen = failures[self._failures_seen :], len(failures)
        print(f"all {len(acknowledged)} acknowledged rows are there", *fresh, sep="\n")
        assert may_fail or not fresh
        for pod in self.get("pods -l app=nodedb")["items"]:
            assert pod["status"]["containerStatuses"][0]["restartCount"] == 0


@contextlib.contextmanager
def new_site(directory: Path, *, uses_helm: bool = False) -> Iterator[KubernetesSite]:
    """Create a namespace, and remove it afterwards. The given kubeconfig is only read."""
    site = KubernetesSite(directory)
    source = shlex.quote(str(Path(given("TEST_KUBECONFIG")).resolve(strict=True)))
    request_less(shutil.copytree(ROOT / "deploy", directory / "deploy"))
    site.shell(f"""
        umask 077
        kubectl --kubeconfig {source} config view --minify --flatten >kubeconfig
        kubectl config set-context --current --namespace "$NAMESPACE"
        kubectl create namespace "$NAMESPACE"
    """)
    try:
        site.supply_api_authority(uses_helm=uses_helm)
        yield site
    finally:
        site.shell("""
            kubectl get pods,events >objects.log || true
            kubectl logs -l app --prefix --tail=-1 --all-containers >pods.log || true
            helm uninstall nodedb --ignore-not-found || true
            kubectl delete statefulsets,jobs --all --cascade=foreground
            kubectl delete namespace "$NAMESPACE"
            rm kubeconfig
        """)
