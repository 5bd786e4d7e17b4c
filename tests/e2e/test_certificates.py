"""Certificates are renewed under clients who bind their passwords to what they are shown."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import psycopg
import pytest
from cryptography.hazmat.primitives import hashes

from tests.lib.authority import Authority
from tests.lib.cluster_process import ClusterProcess, wait_for
from tests.lib.node_process import run_to_end, running
from tests.lib.tls_clients import Logins, reload, strict

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess


@pytest.fixture
def password_flags(tmp_path: Path) -> tuple[str, ...]:
    (tmp_path / "password").write_text("root")
    return ("--superuser-password-file", str(tmp_path / "password"))


def test_renewal_under_running_clients(
    store: Path, tmp_path: Path, password_flags: tuple[str, ...]
) -> None:
    """Chains, of several hashes; and a file that cannot be used, which changes nothing."""
    authority, certs, root = Authority("green"), tmp_path / "certs", tmp_path / "root.crt"
    authority.issue(certs)
    hand_out(certs / "ca.crt", root)
    flags = (*password_flags, "--certs-dir", str(certs))
    with running(store, *flags, insecure=False) as node:
        with Logins([node, node], root) as logins:
            for digest in (hashes.SHA384(), hashes.SHA512(), hashes.SHA256()):
                logins.go_on()
                authority.issue(certs, digest=digest)
                assert "reloaded certificates: certificate for clients, valid until" in reload(node)
            logins.go_on()
            good = (certs / "node.crt").read_bytes(), (certs / "node.key").read_bytes()
            for spoil, sentence in (
                (lambda: (certs / "node.crt").write_text("nonsense"), "not a certificate"),
                (lambda: authority.issue(certs, days=-1), "the certificate expired on"),
                (lambda: (certs / "node.key").write_bytes(good[1]), "is not the key of the first"),
                ((certs / "node.key").unlink, "No such file"),
            ):
                spoil()
                line = reload(node)
                assert "what it had stays in force" in line
                assert sentence in line
                logins.go_on()
            (certs / "node.crt").write_bytes(good[0])
            (certs / "node.key").write_bytes(good[1])
            assert "reloaded" in reload(node)
            logins.go_on()
        assert logins.failures == []
        with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
            node.connect(**strict(root, password="wrong"))


def cert(*words: object) -> str:
    """Run ``nodedb cert``; returns what it says."""
    done = run_to_end(["cert", *map(str, words)])
    assert done.returncode == 0, done.stderr
    return done.stdout


def hand_out(authorities: Path, root: Path) -> None:
    """Give clients a new ``ca.crt``, whole."""
    copy = root.with_suffix(".new")
    shutil.copy(authorities, copy)
    copy.replace(root)


def test_an_authority_is_replaced_under_running_clients(
    store: Path, tmp_path: Path, password_flags: tuple[str, ...]
) -> None:
    certs, root = tmp_path / "certs", tmp_path / "root.crt"
    cert("create-ca", "--certs-dir", certs)
    cert("create-node", "--certs-dir", certs, "127.0.0.1")
    first = (certs / "ca.crt").read_bytes()
    hand_out(certs / "ca.crt", root)
    with running(store, *password_flags, "--certs-dir", str(certs), insecure=False) as node:
        with Logins([node], root, pgbench=True) as logins:
            for step in (1, 2, 3):
                assert f"step {step} of 3 is done" in cert("rotate", "--certs-dir", certs, "--next")
                assert "reloaded certificates" in reload(node)
                logins.go_on(4)
                hand_out(certs / "ca.crt", root)
                logins.go_on(4)
        assert logins.failures == []
        root.write_bytes(first)
        with pytest.raises(psycopg.OperationalError, match="certificate verify failed"):
            node.connect(**strict(root))


def test_the_authority_of_a_cluster_is_replaced(
    tmp_path: Path, password_flags: tuple[str, ...]
) -> None:
    """After each step a node restarts, so that it and the others have to trust each other anew."""
    authority, root, secret = tmp_path / "ca", tmp_path / "root.crt", tmp_path / "secret"
    cert("create-ca", "--certs-dir", authority)
    cert("create-secret", secret)
    hand_out(authority / "ca.crt", root)
    cluster = ClusterProcess(tmp_path, 3, *password_flags, "--cluster-secret-file", str(secret))
    directories = [tmp_path / f"certs{place}" for place in range(3)]
    for node, directory in zip(cluster.nodes, directories, strict=True):
        cert("create-node", "--certs-dir", directory, "--ca-dir", authority, "127.0.0.1")
        node.flags.remove("--insecure")
        node.flags += ["--certs-dir", str(directory)]
    try:
        cluster.start()
        for place, step in enumerate((1, 2, 3)):
            with Logins(cluster.nodes, root, pgbench=True) as logins:
                said = cert("rotate", "--certs-dir", authority, *directories, "--next")
                assert f"step {step} of 3 is done" in said
                for node in cluster.nodes:
                    assert "3 certificates between nodes" in reload(node) or step == 3
                    logins.go_on()
                hand_out(authority / "ca.crt", root)
                logins.go_on()
            assert logins.failures == []
            restarted = cluster.nodes[place]
            assert restarted.stop() == 0
            restarted.start()
            with restarted.connect(**strict(root)) as connection:
                connection.execute(f"CREATE TABLE t{step} (a int)")
        other = cluster.nodes[0]
        words = ["--certs-dir", directories[0], "--ca-dir", authority, "127.0.0.1"]
        cert("create-node", "--overwrite", "--new-key", *words)
        assert "the cluster is told of this node's new key" in reload(other)
        wait_for(lambda: "the cluster knows it" in other.log(), 20, "new key")
        for node in cluster.nodes[1:]:
            assert node.stop() == 0
            node.start()  # and has to find the other one trustworthy
        # Two of three are a quorum: the one with the new key is needed for every write now.
        assert cluster.nodes[1].stop() == 0
        wait_for(lambda: can_write(cluster.nodes[2], root), 60, "write")
        # This one gets its new key while it is down, and is then needed in its turn.
        cert("create-node", "--overwrite", "--new-key", "--certs-dir", directories[1], *words[2:])
        cluster.nodes[1].start()
        assert cluster.nodes[2].stop() == 0
        wait_for(lambda: can_write(cluster.nodes[1], root), 60, "write with two new keys")
        cluster.nodes[2].start()
        done = run_to_end(["reset-password", "--store", str(other.store)])
        assert done.returncode == 0, done.stderr
        password = done.stdout.strip()
        for node in cluster.nodes:
            wait_for(lambda node=node: can_log_in(node, root, password), 20, "login everywhere")
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()


def can_log_in(node: NodeProcess, root: Path, password: str) -> bool:
    try:
        node.connect(**strict(root, password)).close()
    except psycopg.OperationalError:
        return False
    return True


def can_write(node: NodeProcess, root: Path) -> bool:
    try:
        with psycopg.connect(node.dsn(**strict(root))) as connection:
            connection.execute("INSERT INTO t1 VALUES (1)")
    except psycopg.Error:
        return False
    return True
