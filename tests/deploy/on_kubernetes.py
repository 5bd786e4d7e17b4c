"""Follows docs/tasks/kubernetes.md on a real Kubernetes, under writers: ``make test-kubernetes``.

This file's name keeps it out of every tier. Each test runs the steps that it builds on, so ``-k``
may choose any of them.
"""

import base64
import re
import shlex
import subprocess
import urllib.request
from collections.abc import Iterator

import pytest

from cluster.transport.config import WIRE_VERSION
from tests.deploy.commands import commands_for
from tests.deploy.conftest import ROOT
from tests.deploy.kubernetes_site import (
    PAGE,
    KubernetesSite,
    eventually,
    given,
    new_site,
    request_less,
)

pytestmark = pytest.mark.timeout(3600)
EARLIER_RELEASE = "267f1499"
_SHOW_CERTIFICATE = """
import socket, ssl, struct
plain = socket.create_connection(("localhost", 6432))
plain.sendall(struct.pack("!ii", 8, 80877103))
plain.recv(1)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.load_verify_locations("/certs/ca.crt")
print(ssl.DER_cert_to_PEM_cert(context.wrap_socket(plain, server_hostname="localhost").getpeercert(True)))
"""
_MAKE_BUCKET = """
import boto3
boto3.client("s3", "us-east-1", endpoint_url="http://s3:5000", aws_access_key_id="test",
             aws_secret_access_key="test").create_bucket(Bucket="backups")
print("made")
"""
# No volume has this storage class, so no pod starts.
_UNFIT_OBJECTS = """
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: private}
  spec: &claim
    storageClassName: absent
    accessModes: [ReadWriteOnce]
    resources: {requests: {storage: 20Gi}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: nodedb}
  spec:
    replicas: 4
    selector: {matchLabels: {app: nodedb}}
    template:
      metadata: {labels: {app: nodedb}}
      spec: {containers: [{name: nodedb, image: localhost/absent, imagePullPolicy: Never}]}
    volumeClaimTemplates: [{metadata: {name: store}, spec: *claim}]
"""


def renew(site: KubernetesSite, step: str) -> None:
    """Renew the keys: one pod restarts with its new key, and two take theirs while they run."""
    before = site.get("secret nodedb-secrets")["data"]
    site.follow(step)
    site.shell("kubectl delete pod nodedb-2")
    after = site.get("secret nodedb-secrets")["data"]
    kept = {name for name in before if before[name] == after[name]}
    assert kept == {"ca.crt", "cluster-secret", "superuser-password"}

    def shows_the_new_one(pod: str) -> bool:
        wanted = base64.b64decode(after.get(f"{pod}.crt", after["tls.crt"])).decode()
        return site.inside(pod, "python", "-c", _SHOW_CERTIFICATE).split() == wanted.split()

    eventually(lambda: all(shows_the_new_one(f"nodedb-{n}") for n in range(3)), "new certificates")
    site.check()


def back_up(site: KubernetesSite) -> set[str]:
    """Have the cluster back itself up to an S3 server; returns rows that are archived."""
    if "back_up" not in site.done:
        site.shell(f"kubectl run s3 --image={shlex.quote(given('S3_IMAGE'))} --port=5000 --expose")
        eventually(lambda: site.inside("nodedb-0", "python", "-c", _MAKE_BUCKET), "a bucket")
        site.environment |= {"S3": "http://s3:5000", "KEY_ID": "test", "KEY": "test"}
        site.environment["PASSPHRASE"] = "several words"
        site.follow("back_up")
    eventually(lambda: site.sql("SHOW BACKUPS"), "a backup")
    rows, (now,) = site.acknowledged(), site.sql("SELECT now()")
    archived = f"SELECT name FROM [SHOW BACKUPS] WHERE encrypted AND restorable_until > '{now}'"
    eventually(lambda: site.sql(archived), "an archived log")
    return rows


def await_replicas_on_five(site: KubernetesSite) -> None:
    site.await_nodes(5)
    # Every node has the groups 0 and 1.
    holders = "SELECT node_id FROM [SHOW NODES] WHERE state = 'active' AND raft_groups LIKE '%,%,%'"
    eventually(lambda: len(site.sql(holders)) == 5, "replicas on the new nodes")


class TestChart:
    @pytest.fixture(scope="class")
    @staticmethod
    def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KubernetesSite]:
        with new_site(tmp_path_factory.mktemp("chart"), uses_helm=True) as site:
            site.follow("install")
            site.start_writers()
            yield site

    def test_install(self, site: KubernetesSite) -> None:
        site.check()
        pinned = site.get("configmap nodedb-identity")["data"]["cluster-id"]
        assert pinned in site.sql("SELECT value FROM [SHOW CLUSTER]")
        change = "! helm upgrade nodedb deploy/chart --reuse-values --set storage.size=30Gi 2>&1"
        assert "storage.size must stay 20Gi" in site.shell(change)

    def test_connect(self, site: KubernetesSite) -> None:
        assert {"shop", "nodedb-2.nodedb:9400"} <= set(site.follow("connect").split())

    def test_console(self, site: KubernetesSite) -> None:
        _, forward = commands_for("test_console", PAGE)  # The writers log in with the first.
        with subprocess.Popen(
            forward.split(), env=site.environment, stdout=subprocess.PIPE, text=True
        ) as tunnel:
            try:
                (address,) = re.findall(r"127\.0\.0\.1:\d+", tunnel.stdout.readline())
                opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                with opener.open(f"http://{address}/", timeout=60) as page:
                    assert b"<html" in page.read()
            finally:
                tunnel.kill()

    def test_restart(self, site: KubernetesSite) -> None:
        before = site.pod_ids()
        site.follow("restart")
        assert not before & site.pod_ids()
        site.check()

    def test_evict(self, site: KubernetesSite) -> None:
        before = site.pod_ids()
        site.follow("evict")
        eventually(lambda: site.pod_ids() - before, "a new pod")
        site.check()

    def test_grow(self, site: KubernetesSite) -> None:
        before = site.pod_ids()
        site.follow("grow")
        await_replicas_on_five(site)
        assert before < site.pod_ids()
        site.check(5)

    def test_shrink(self, site: KubernetesSite) -> None:
        site.follow("grow")
        site.follow("shrink")
        site.check()

    def test_scale(self, site: KubernetesSite) -> None:
        commands = commands_for("test_scale", PAGE)
        site.shell("\n".join(commands[:2]))
        await_replicas_on_five(site)
        site.shell("\n".join(commands[2:]))
        site.check()

    def test_too_small_a_size_is_taken_back(self, site: KubernetesSite) -> None:
        before, count = site.pod_ids(), len(site.acknowledged())
        site.shell("kubectl scale statefulset/nodedb --replicas=1")
        eventually(lambda: len(site.acknowledged()) > count + 100, "writes with one pod wanted")
        assert site.pod_ids() == before
        site.shell("kubectl scale statefulset/nodedb --replicas=3")
        eventually(lambda: len(site.pod_ids() - before) == 2, "two new pods")
        site.check()

    def test_lose_a_volume(self, site: KubernetesSite) -> None:
        own_id = "SELECT value FROM [SHOW CLUSTER] WHERE property = 'node_id'"
        before = site.sql(own_id)
        site.follow("lose_a_volume")
        site.check()
        assert site.sql(own_id) != before

    def test_zones(self, site: KubernetesSite) -> None:
        label = "topology.kubernetes.io/zone"
        zones = {one["metadata"]["labels"].get(label) for one in site.get("nodes")["items"]}
        if zones == {None}:
            pytest.skip(f"no machine has the label {label}")
        site.follow("zones")
        found = site.sql("SELECT locality FROM [SHOW NODES] WHERE state = 'active'")
        assert [one.removeprefix("zone=") in zones for one in found] == [True] * 3
        site.check()

    def test_renew_keys(self, site: KubernetesSite) -> None:
        renew(site, "renew_keys")

    def test_back_up(self, site: KubernetesSite) -> None:
        assert back_up(site)
        slip = "! helm upgrade nodedb deploy/chart --values values.yaml 2>&1"
        assert "would end this cluster's backups" in site.shell(slip)
        site.check()

    def test_restore(self, site: KubernetesSite) -> None:
        archived = back_up(site)
        site.follow("restore")
        assert not archived - site.stored("restored-0")
        uri = base64.b64decode(site.get("secret restored-app")["data"]["uri"]).decode()
        assert "shop" in site.inside("restored-0", "nodedb", "sql", uri, "-c", "SELECT user")
        site.shell("helm uninstall restored --cascade foreground --wait")

    def test_upgrade_the_chart(self, site: KubernetesSite) -> None:
        """The image is the same one, so nothing may change."""

        def state() -> list[object]:
            secrets = site.get("secrets nodedb-secrets nodedb-authority nodedb-app")["items"]
            return [site.pod_ids(), *(one["data"] for one in secrets)]

        before = state()
        site.follow("upgrade_the_chart")
        assert state() == before
        site.check()

    def test_uninstall(self, site: KubernetesSite) -> None:
        before = site.pod_ids()
        site.follow("uninstall")
        assert not before & site.pod_ids()
        site.check(may_fail=True)


def test_manifest(tmp_path_factory: pytest.TempPathFactory) -> None:
    with new_site(tmp_path_factory.mktemp("manifest")) as site:
        site.follow("manifest")
        site.start_writers()
        site.check()


def test_values_that_existing_objects_rule_out(tmp_path_factory: pytest.TempPathFactory) -> None:
    with new_site(tmp_path_factory.mktemp("refusals"), uses_helm=True) as site:
        site.shell(f"kubectl apply -f - <<< {shlex.quote(_UNFIT_OBJECTS)}")
        site.shell("kubectl create secret generic other-secrets --from-literal=cluster-secret=word")
        install = '! helm install {} deploy/chart --dry-run=server --set image="$IMAGE" 2>&1'
        folder = "--set backup.location=/backups/shop,backup.sharedClaim=private"
        refusal = site.shell(install.format(f"nodedb {folder}"))
        assert "backup.sharedClaim is not ReadWriteMany" in refusal
        assert "the secret nodedb-secrets is gone" in refusal
        assert "has 4 replicas: take it over with as many" in refusal
        assert "storage.className cannot change" in refusal
        assert "exists without other-authority" in site.shell(install.format("other"))


class TestEarlierManifest:
    @pytest.fixture(scope="class")
    @staticmethod
    def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KubernetesSite]:
        """A deployment as the earlier release's manual made it, upgraded under writers."""
        image = given("EARLIER_IMAGE")
        with new_site(tmp_path_factory.mktemp("earlier")) as site:
            checkout = shlex.quote(str(ROOT))
            site.shell(f"git -C {checkout} archive --prefix=old/ {EARLIER_RELEASE} deploy | tar x")
            request_less(site.directory / "old")
            site.shell(f"""
                export HOSTS='*.nodedb nodedb-client nodedb-eventual'
                old/deploy/make-secrets authority nodes/nodedb-0 nodes/nodedb-1 nodes/nodedb-2
                old/deploy/kubernetes/create-secrets nodes
                sed 's|nodedb:0.1.0|{image}|' old/deploy/kubernetes/nodedb.yaml | kubectl apply -f -
            """)
            site.await_nodes(3)
            site.start_writers()
            site.follow("upgrade_the_manifest")
            site.check(may_fail=True)  # All pods were stopped under the writers.
            yield site

    def test_upgrade_the_manifest(self, site: KubernetesSite) -> None:
        pods = site.get("pods -l app=nodedb")["items"]
        assert {pod["spec"]["containers"][0]["image"] for pod in pods} == {given("IMAGE")}
        assert site.get("configmap nodedb-identity")["data"]["cluster-id"]
        version = "SELECT value FROM [SHOW CLUSTER] WHERE property = 'cluster_version'"
        assert site.sql(version) == [str(WIRE_VERSION)]

    def test_replace_the_secret(self, site: KubernetesSite) -> None:
        renew(site, "replace_the_secret")

    def test_take_over(self, site: KubernetesSite) -> None:
        before = site.pod_ids()
        site.follow("take_over")
        site.follow("grow")
        site.check(5)
        site.shell("kubectl scale statefulset/nodedb --replicas=4")
        site.check(4)
        site.follow("shrink")
        site.check()
        assert site.pod_ids() == before
