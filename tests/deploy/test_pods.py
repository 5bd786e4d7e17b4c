"""The manifest's pods as real nodes: its recipe, its init container, and a secret that is renewed.

What the kubelet does with a secret's volume is done here: the files lie in a hidden directory,
belong to root and the pod's group, and are replaced by swapping one link.
"""

from __future__ import annotations

import itertools
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from cluster.transport.config import TlsFiles
from cluster.transport.credentials.driver import load_credentials, refusal_by_peers
from tests.deploy import kubernetes_model as k8s
from tests.deploy.commands import commands_for
from tests.deploy.conftest import ROOT, make_secrets
from tests.e2e.test_certificates import cert
from tests.lib.accounts import ACCOUNT, as_account
from tests.lib.cluster_process import (
    ClusterProcess,
    http,
    query,
    running_cluster,
    wait_for,
    wait_until_closed,
)
from tests.lib.node_process import NODEDB, NodeProcess
from tests.lib.tls_clients import Logins, strict

if TYPE_CHECKING:
    from pathlib import Path

MANIFEST = (ROOT / "deploy/kubernetes/nodedb.yaml").read_text(encoding="utf-8")
OBJECTS = k8s.load(MANIFEST)
(POD,) = [one.spec.template.spec for one in OBJECTS if isinstance(one, k8s.StatefulSet)]
HOSTS = subprocess.check_output([ROOT / "deploy/kubernetes/host-names", "prod"], text=True)
_TLS_REQUEST = struct.pack("!ii", 8, 80877103)
_versions = itertools.count()


class Pods:
    """The operator's directories, the mounted secret, and each pod's ``/certs``."""

    def __init__(self, base: Path, count: int) -> None:
        self.authority, self.mount = base / "authority", base / "secrets"
        self.sources = [base / "nodes" / f"nodedb-{number}" for number in range(count)]
        self.certs = [base / f"certs{number}" for number in range(count)]
        self._base = base
        self.mount.mkdir()
        make_secrets(self.authority, *self.sources, HOSTS=HOSTS)
        (self.authority / "superuser-password").write_text("root")
        self.renew()
        (init,) = POD.initContainers
        for source, certs in zip(self.sources, self.certs, strict=True):
            certs.mkdir()
            script = (
                init.command[-1].replace("/certs", str(certs)).replace("/secrets", str(self.mount))
            )
            environment = os.environ | {"HOSTNAME": source.name}
            subprocess.run([*init.command[:-1], script], env=environment, check=True)

    def renew(self) -> None:
        make_secrets(self.authority, *self.sources, HOSTS=HOSTS, RENEW="yes")
        self.publish()

    def publish(self) -> None:
        """Do as ``create-secrets``, and then as the kubelet."""
        arguments = subprocess.run(
            [ROOT / "deploy/kubernetes/create-secrets", self._base / "nodes"],
            env=os.environ | {"KUBECTL": "echo"},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        files = dict(re.findall(r"--from-file=([^=]+)=(\S+)", arguments))
        (mode,) = [volume.secret.defaultMode for volume in POD.volumes if volume.secret]
        data, fresh = self.mount / "..data", self.mount / f"..{next(_versions)}"
        fresh.mkdir()
        for name, source in files.items():
            shutil.copyfile(source, fresh / name)
            os.chown(fresh / name, 0, POD.securityContext.fsGroup)
            (fresh / name).chmod(mode)
            if not (self.mount / name).is_symlink():
                (self.mount / name).symlink_to(f"..data/{name}")
        old = data.resolve() if data.exists() else None
        (self.mount / "..data_tmp").symlink_to(fresh.name)
        (self.mount / "..data_tmp").replace(data)
        if old is not None:
            shutil.rmtree(old)

    def prepare(self, node: NodeProcess, number: int) -> None:
        """Give a node the container's account and its flags about files."""
        node.program = [*as_account(), str(NODEDB)]
        node.store.mkdir()
        os.chown(node.store, ACCOUNT, ACCOUNT)
        node.flags.remove("--insecure")
        node.flags += [
            argument.replace("=/certs", f"={self.certs[number]}")
            for argument in POD.containers[0].args
            if "=/certs" in argument
        ]

    def is_shown_by(self, node: NodeProcess, number: int) -> bool:
        """Tell whether each process of a node shows clients the certificate of the secret."""
        wanted = ssl.PEM_cert_to_DER_cert((self.certs[number] / "node.crt").read_text())
        return shown_certificates(node) == {wanted}


def shown_certificates(node: NodeProcess) -> set[bytes | None]:
    """Hold several connections at once: each goes to the process that has the fewest."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    channels = []
    for _ in range(6):
        plain = socket.create_connection((node.host, node.port), 20)
        plain.sendall(_TLS_REQUEST)
        assert plain.recv(1) == b"S"
        channels.append(context.wrap_socket(plain))
    found = {channel.getpeercert(binary_form=True) for channel in channels}
    for channel in channels:
        channel.close()
    return found


def test_the_recipe_gives_certificates_that_peers_and_clients_accept(tmp_path: Path) -> None:
    directory = tmp_path / "tls"
    make_secrets(tmp_path / "authority", directory, HOSTS=HOSTS)
    files = {"certificate": "node.crt", "key": "node.key", "authority": "ca.crt"}
    credentials = load_credentials(TlsFiles(**{k: str(directory / v) for k, v in files.items()}))
    for host in ("nodedb-1.nodedb", "nodedb-client", "nodedb-client.prod.svc", "nodedb-eventual"):
        assert refusal_by_peers(credentials, f"{host}:9400") == ""
    assert "Hostname mismatch" in refusal_by_peers(credentials, "nodedb-64.nodedb:9400")


def test_the_manual_s_commands_make_and_renew_the_secret(tmp_path: Path) -> None:
    """With a kubectl that only notes what it is given: no cluster is asked."""
    (tmp_path / "deploy").symlink_to(ROOT / "deploy")
    kubectl = tmp_path / "kubectl"
    kubectl.write_text(
        "#!/bin/sh\ncase $1 in create) cksum nodes/tls/node.* ;; replace | apply) cat ;; esac\n"
    )
    kubectl.chmod(0o755)
    steps = ("test_manifest", "test_upgrade_the_manifest", "test_replace_the_secret")
    commands = [line for step in steps for line in commands_for(step, "docs/tasks/kubernetes.md")]
    commands.insert(0, "NAMESPACE=prod IMAGE=localhost/nodedb:1")
    done = subprocess.run(
        ["bash", "-ec", "\n".join(commands)],
        cwd=tmp_path,
        env=os.environ | {"PATH": f"{tmp_path}:{NODEDB.parent}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        check=True,
    )
    sums = re.findall(r"^(\d+) \d+ ", done.stdout, re.M)
    made, upgraded, renewed = sums[:2], sums[2:4], sums[4:]
    assert made == upgraded
    assert len({*made, *renewed}) == 4


@pytest.mark.parametrize("processes", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_a_pod_takes_over_a_renewed_secret(tmp_path: Path, processes: int) -> None:
    as_account()
    pods = Pods(tmp_path, 1)
    node = NodeProcess(tmp_path / "store", "--processes", str(processes))
    pods.prepare(node, 0)
    try:
        node.start()
        before = shown_certificates(node)
        with Logins([node], pods.authority / "ca.crt") as logins:
            pods.renew()
            wait_for(lambda: pods.is_shown_by(node, 0), 60, "new certificate")
            logins.go_on()
        assert logins.failures == []
        assert shown_certificates(node) != before
        assert "must be 0600" not in node.log()
    except BaseException:
        print(node.log())
        raise
    finally:
        node.kill()


@pytest.mark.timeout(600)
def test_a_cluster_under_load_follows_its_secret(tmp_path: Path) -> None:
    """Renewed, with new keys, and with a certificate that peers would refuse."""
    as_account()
    pods = Pods(tmp_path, 3)
    root = pods.authority / "ca.crt"
    cluster = ClusterProcess(tmp_path)
    for number, node in enumerate(cluster.nodes):
        pods.prepare(node, number)
    acknowledged, failures, is_over = [], [], threading.Event()

    def write(node: NodeProcess) -> None:
        with psycopg.connect(node.dsn(**strict(root)), autocommit=True) as connection:
            while not is_over.wait(0.05):
                try:
                    connection.execute("INSERT INTO t DEFAULT VALUES")
                except psycopg.Error as error:
                    failures.append(error)
                    return
                acknowledged.append(node)

    def all_show_theirs() -> bool:
        return all(pods.is_shown_by(node, number) for number, node in enumerate(cluster.nodes))

    def issue(number: int, *words: str) -> None:
        where = ["--certs-dir", pods.sources[number], "--ca-dir", pods.authority]
        cert("create-node", "--overwrite", *where, *words)

    writers = [threading.Thread(target=write, args=(node,)) for node in cluster.nodes]
    try:
        cluster.start()
        first = cluster.nodes[0]
        # After an election the server repeats an INSERT, unless it has drawn from a sequence.
        table = "CREATE TABLE t (id uuid PRIMARY KEY DEFAULT gen_random_uuid())"
        first.connect(**strict(root)).execute(table)
        for writer in writers:
            writer.start()
        with Logins(cluster.nodes, root) as logins:
            pods.renew()
            wait_for(all_show_theirs, 60, "renewed certificates")
            for number in range(3):
                issue(number, "--new-key", "127.0.0.1")
            pods.publish()
            for node in cluster.nodes:
                wait_for(lambda node=node: "the cluster knows it" in node.log(), 90, "new key")
            in_force = shown_certificates(first)
            issue(0, "elsewhere")
            pods.publish()
            wait_for(lambda: "IP address mismatch" in first.log(), 60, "refusal")
            assert shown_certificates(first) == in_force
            pods.renew()
            wait_for(all_show_theirs, 60, "mended certificates")
            logins.go_on()
        is_over.set()
        for writer in writers:
            writer.join()
        assert (logins.failures, failures) == ([], [])
        assert set(acknowledged) == set(cluster.nodes)
        # A node that restarts has only new connections: they prove the new keys both ways.
        last = cluster.nodes[2]
        assert last.stop() == 0
        last.start()
        counted = last.connect(**strict(root)).execute("SELECT count(*) FROM t").fetchone()
        assert counted == (len(acknowledged),)
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        is_over.set()
        cluster.close()


def test_a_service_keeps_a_node_that_answers_eventual_reads_without_a_quorum(
    tmp_path: Path,
) -> None:
    services = {one.metadata.name: one.spec for one in OBJECTS if isinstance(one, k8s.Service)}
    probe = POD.containers[0].readinessProbe
    assert probe is not None
    assert probe.httpGet is not None
    path = probe.httpGet.path
    with running_cluster(tmp_path) as cluster:
        left = cluster.nodes[0]
        query(left, "CREATE TABLE t AS SELECT 7 AS a")
        reader = left.connect(options="-c nodedb.read_consistency=eventual")
        wait_for(cluster.leads_everywhere, 60, "data group on each node")
        wait_for(lambda: not query(left, "SHOW MIGRATIONS"), 60, "end of the first moves")
        wait_until_closed(cluster, left)
        assert _rows(reader) == [(7,)]
        for node in cluster.nodes[1:]:
            node.kill()
        wait_for(lambda: http(left, path)[0] == 503, 30, "loss of the quorum")
        assert not services["nodedb-client"].publishNotReadyAddresses
        assert services["nodedb-eventual"].publishNotReadyAddresses
        # The service's name stands for all pods, the dead ones first here.
        eventual = "-c nodedb.read_consistency=eventual"
        with psycopg.connect(cluster.dsn(cluster.nodes[::-1]), options=eventual) as connection:
            connection.autocommit = True
            assert _rows(connection) == [(7,)]


def _rows(connection: psycopg.Connection) -> list[tuple[int]]:
    try:
        return connection.execute("SELECT a FROM t").fetchall()
    except psycopg.errors.UndefinedTable:
        return []
