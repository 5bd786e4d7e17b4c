"""Nodes that do not start. Where a start fails at once, the test sees that it really does."""

from __future__ import annotations

import datetime
import json
import os
import shutil
import signal
import socket
import subprocess
from typing import TYPE_CHECKING

import pytest

from nodedb.cli.free_ports import free_ports
from nodedb.runtime.certificates import create_node
from tests.doctor.practice import (
    Doctor,
    causes,
    cert,
    flags_of,
    make_trust,
    restart_as_printed,
    shell,
    url,
)
from tests.lib.accounts import ACCOUNT, as_account
from tests.lib.cluster_process import query
from tests.lib.node_process import NODEDB, NodeFailed, NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ONLY_STOPPED = {"not-running"}


def member_in(base: Path, rpc: str, join: str = "", name: str = "store") -> NodeProcess:
    flags = ["--rpc-addr", rpc, "--join", join or rpc, "--replication-factor", "1"]
    flags += ["--certs-dir", str(base / "certs"), "--cluster-secret-file", str(base / "secret")]
    flags += ["--superuser-password-file", str(base / "password")]
    return NodeProcess(base / name, *flags, "--wal-segment-bytes", "1048576", insecure=False)


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, str]:
    """The files of a cluster of one that has run, and was stopped."""
    base, rpc = tmp_path_factory.mktemp("member"), f"127.0.0.1:{free_ports(1)[0]}"
    make_trust(base, "certs")
    node = member_in(base, rpc).start()
    try:
        with node.connect(password="root") as connection:
            connection.execute("CREATE TABLE t (a text)")
            for _ in range(20):
                connection.execute("INSERT INTO t VALUES ('a mark in the log')")
        assert node.stop() == 0
    finally:
        node.kill()
    return base, rpc


@pytest.fixture
def base(original: tuple[Path, str], tmp_path: Path) -> Path:
    shutil.copytree(original[0], tmp_path / "with a blank")
    return tmp_path / "with a blank"


@pytest.fixture
def node(original: tuple[Path, str], base: Path, doctor: Doctor) -> Iterator[NodeProcess]:
    """A copy of it, in which doctor finds nothing but that it does not run."""
    made = member_in(base, original[1])
    assert doctor.at(*flags_of(made)).checks() == ONLY_STOPPED
    yield made
    made.kill()


@pytest.fixture(params=[False, pytest.param(True, marks=pytest.mark.slow)], ids=["named", "tried"])
def tries(request: pytest.FixtureRequest) -> bool:
    """Whether the node is started too, before the mend and after it."""
    return request.param


def refuses(node: NodeProcess, saying: str, *, tries: bool) -> None:
    if tries:
        with pytest.raises(NodeFailed, match=saying):
            node.start()


def is_well(node: NodeProcess, doctor: Doctor, *, tries: bool) -> None:
    assert doctor.at(*flags_of(node)).checks() == ONLY_STOPPED
    if tries:
        node.start()


@causes("not-running")
def test_a_stopped_node_is_not_changed_and_starts_as_printed(
    node: NodeProcess, doctor: Doctor
) -> None:
    def contents() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in node.store.rglob("*") if path.is_file()}

    before = contents()
    finding = doctor.names("not-running")
    assert contents() == before
    restart_as_printed(node, finding)
    assert doctor.checks() == {"no-backup"}


@causes("bad-setting")
def test_settings(doctor: Doctor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "nodedb.toml"
    own = f'store = "{tmp_path}/s"\nsql_addr = "127.0.0.1:0"\nhttp_addr = "127.0.0.1:0"\n'
    file.write_text(own + "max_conections = 3\n")
    monkeypatch.setenv("NODEDB_CONFIG", str(file))
    doctor.names("bad-setting", "unknown setting 'max_conections'")
    file.write_text(own + 'set = ["work_mem=much"]\ninsecure_network = ["10.0.0.0/8"]\n')
    doctor.names("bad-setting", "--set work_mem=much")
    doctor.names("bad-setting", "--insecure-network needs --insecure")
    file.write_text(own)
    assert doctor.checks() == ONLY_STOPPED


@causes("store-too-new")
def test_a_later_format(node: NodeProcess, doctor: Doctor, tries: bool) -> None:
    manifest = node.store / "manifest.json"
    manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"format_version": 99}))
    refuses(node, "has format 99", tries=tries)
    doctor.names("store-too-new", "has format 99")


@causes("store-damaged")
@pytest.mark.parametrize("part", ["log", "engine", "manifest", "membership"])
def test_damage(node: NodeProcess, doctor: Doctor, part: str, tries: bool) -> None:
    if part == "log":
        mark = b"a mark in the log"
        (segment,) = [p for p in (node.store / "log").iterdir() if mark in p.read_bytes()]
        segment.write_bytes(segment.read_bytes().replace(mark, mark.upper(), 1))
    elif part == "engine":
        os.truncate(node.store / "data/data.mdb", 8192)
    else:
        name = "manifest.json" if part == "manifest" else "membership/topology.json"
        (node.store / name).write_text("{")
    refuses(node, "ended with 1", tries=tries)
    doctor.remedies(doctor.names("store-damaged", part))
    assert node.store.with_suffix(".old").is_dir()
    is_well(node, doctor, tries=tries)


@causes("store-exposed")
def test_a_store_that_all_may_read(node: NodeProcess, doctor: Doctor) -> None:
    subprocess.run(["chmod", "-R", "o+rX", node.store], check=True)
    doctor.remedies(doctor.names("store-exposed"))


@causes("store-permissions")
def test_files_that_root_has_left(
    node: NodeProcess, base: Path, doctor: Doctor, tries: bool
) -> None:
    node.program = [*as_account(), str(NODEDB)]
    subprocess.run(["chown", "-R", f"{ACCOUNT}:{ACCOUNT}", base], check=True)
    assert doctor.checks() == ONLY_STOPPED
    os.chown(node.store / "data/data.mdb", 0, 0)
    refuses(node, "Permission denied", tries=tries)
    doctor.remedies(doctor.names("store-permissions", "data.mdb is not of the store's owner"))
    is_well(node, doctor, tries=tries)


def test_a_store_that_its_account_cannot_make(store: Path) -> None:
    node = NodeProcess(store, program=[*as_account(), str(NODEDB)])
    refuses(node, "Permission denied", tries=True)
    command = [*node.program, "doctor", "--format", "json", *flags_of(node)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    finding = json.loads(done.stdout)["findings"][0]
    assert (done.returncode, finding["check"]) == (4, "store-permissions")
    shell(finding["command"])
    node.start().kill()


@causes("store-locked")
def test_a_frozen_node_holds_the_store(node: NodeProcess, doctor: Doctor) -> None:
    node.start().signal(signal.SIGSTOP)
    refuses(member_in(node.store.parent, node.flags[1]), "is locked", tries=True)
    doctor.remedies(doctor.names("store-locked", f"process {node.process_id} holds"))
    node.kill()
    is_well(node, doctor, tries=True)


@causes("no-room-to-start")
def test_less_space_than_the_reserve(node: NodeProcess, doctor: Doctor) -> None:
    reserve = 2 * shutil.disk_usage(node.store).total
    doctor.at(*flags_of(node), "--disk-reserve-bytes", reserve).names("no-room-to-start")


@causes("too-little-memory")
def test_memory_given_in_the_wrong_unit(node: NodeProcess, doctor: Doctor, tries: bool) -> None:
    node.flags += ["--memory-bytes", "4096000"]
    refuses(node, "no node starts in so few bytes", tries=tries)
    doctor.at(*flags_of(node)).names("too-little-memory", "3 MiB")


@causes("port-in-use")
@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM], ids=["tcp", "udp"])
def test_a_port_in_use(node: NodeProcess, doctor: Doctor, kind: int, tries: bool) -> None:
    rpc = node.flags[1]
    with socket.socket(type=kind) as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, kind == socket.SOCK_STREAM)
        other.bind(("127.0.0.1", int(rpc.partition(":")[2])))
        if kind == socket.SOCK_STREAM:
            other.listen()
        refuses(node, "(?i)address already in use|could not bind", tries=tries)
        finding = doctor.names("port-in-use", f"--rpc-addr {rpc}")
        if shutil.which("ss"):
            assert f"pid={os.getpid()}," in shell(finding["command"])
    is_well(node, doctor, tries=tries)


@causes("address-unusable")
def test_an_address_of_another_machine(node: NodeProcess, doctor: Doctor, tries: bool) -> None:
    node.flags += ["--sql-addr", "192.0.2.1:0"]  # kept for documentation: it is nobody's
    refuses(node, "(?i)cannot assign|could not", tries=tries)
    doctor.at(*flags_of(node)).names("address-unusable", "--sql-addr 192.0.2.1:0")


@causes("key-exposed")
@pytest.mark.parametrize("file", ["secret", "certs/node.key"])
def test_a_key_that_all_may_read(
    node: NodeProcess, base: Path, doctor: Doctor, file: str, tries: bool
) -> None:
    (base / file).chmod(0o644)
    refuses(node, "0600", tries=tries)
    assert doctor.checks() == {"key-exposed", *ONLY_STOPPED}
    doctor.remedies(doctor.names("key-exposed", file))
    is_well(node, doctor, tries=tries)


@causes("secret-unusable")
def test_no_secret(node: NodeProcess, base: Path, doctor: Doctor, tries: bool) -> None:
    (base / "secret").write_text("short")
    doctor.names("secret-unusable", "at least 16 bytes")
    (base / "secret").unlink()
    refuses(node, "No such file", tries=tries)
    doctor.remedies(doctor.names("secret-unusable", "No such file"))
    is_well(node, doctor, tries=tries)


@causes("certificate-unusable")
def test_a_certificate_of_another_key(
    node: NodeProcess, base: Path, doctor: Doctor, tries: bool
) -> None:
    cert("create-node", "--certs-dir", base / "other", "--ca-dir", base / "authority", "127.0.0.1")
    (base / "certs/node.crt").write_text("nonsense")
    doctor.names("certificate-unusable", "not a certificate and its key")
    shutil.copy(base / "other/node.crt", base / "certs")
    refuses(node, "is not the key of", tries=tries)
    doctor.remedies(
        doctor.names("certificate-unusable", "is not the key of"), CA_DIR=base / "authority"
    )
    is_well(node, doctor, tries=tries)


@causes("certificate-file-expires")
def test_an_expired_certificate(node: NodeProcess, base: Path, doctor: Doctor) -> None:
    then = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=10)
    for days, weight, saying in (
        (20, "warning", "expires in 10 days"),
        (5, "critical", "has expired"),
    ):
        create_node(
            base / "certs", base / "authority", ["127.0.0.1"], then, days=days, overwrite=True
        )
        finding = doctor.names("certificate-file-expires", saying)
        assert finding["weight"] == weight
        assert doctor.checks() == {"certificate-file-expires", *ONLY_STOPPED}
    doctor.remedies(finding, CA_DIR=base / "authority")
    is_well(node, doctor, tries=False)


@causes("certificate-lacks-name")
def test_a_certificate_for_another_host(node: NodeProcess, base: Path, doctor: Doctor) -> None:
    where = ["--certs-dir", base / "certs", "--ca-dir", base / "authority"]
    cert("create-node", *where, "--overwrite", "db1.example")
    doctor.remedies(doctor.names("certificate-lacks-name", "127.0.0.1"), CA_DIR=base / "authority")
    is_well(node, doctor, tries=False)
    assert "db1.example, 127.0.0.1" in shell('nodedb cert list --certs-dir "$D"', D=base / "certs")


@causes("certificate-untrusted")
def test_a_certificate_of_another_authority(node: NodeProcess, base: Path, doctor: Doctor) -> None:
    cert("create-ca", "--certs-dir", base / "foreign")
    cert("renew", "--certs-dir", base / "certs", "--ca-dir", base / "foreign")
    shutil.copy(base / "authority/ca.crt", base / "certs")
    doctor.remedies(doctor.names("certificate-untrusted", "issuer"), CA_DIR=base / "authority")
    is_well(node, doctor, tries=False)


@causes("key-not-pinned")
@pytest.mark.usefixtures("node")
def test_a_new_key_while_the_node_is_down(base: Path, doctor: Doctor) -> None:
    where = ["--certs-dir", base / "certs", "--ca-dir", base / "authority"]
    cert("create-node", *where, "--overwrite", "--new-key", "127.0.0.1")
    doctor.names("key-not-pinned")


@causes("authority-key-on-node")
@pytest.mark.usefixtures("node")
def test_the_authority_s_key_on_a_member(base: Path, doctor: Doctor) -> None:
    shutil.move(base / "authority/ca.key", base / "certs")
    doctor.remedies(doctor.names("authority-key-on-node"), CA_DIR=base / "authority")
    assert (base / "authority/ca.key").exists()


@causes("seeds-unreachable", "seed-refuses", "node-not-ready", "peer-refused")
def test_a_node_that_cannot_join(
    node: NodeProcess, base: Path, doctor: Doctor, tmp_path: Path
) -> None:
    other = tmp_path / "other"
    other.mkdir()
    make_trust(other, "certs")
    newcomer = member_in(other, f"127.0.0.1:{free_ports(1)[0]}", join=node.flags[1])
    doctor.at(*flags_of(newcomer)).names("seeds-unreachable", "refused")
    node.start()
    doctor.names("seed-refuses", "certificate")
    cert("renew", "--certs-dir", other / "certs", "--ca-dir", base / "authority")
    with subprocess.Popen(newcomer.command(), stderr=subprocess.DEVNULL) as waiting:
        try:
            doctor.names("node-not-ready", "starting")
            doctor.names("seed-refuses", "different secrets")
            doctor.at("--store", node.store).names("peer-refused", "different secrets")
        finally:
            waiting.kill()
    shutil.copy(base / "secret", other / "secret")
    assert doctor.at(*flags_of(newcomer)).checks() == ONLY_STOPPED
    with node.connect(password="root") as connection:
        members = connection.execute("SELECT count(node_id) FROM [SHOW NODES]").fetchone()
        assert members == (1,), "doctor's handshake is no join"
    newcomer.start().kill()


@causes("store-lost")
def test_a_member_that_has_lost_its_store(tmp_path: Path, doctor: Doctor) -> None:
    first, second = (f"127.0.0.1:{port}" for port in free_ports(2))
    with (
        running(tmp_path / "a", "--rpc-addr", first, "--join", first) as staying,
        running(tmp_path / "b", "--rpc-addr", second, "--join", first) as lost,
    ):
        assert lost.stop() == 0
        shutil.rmtree(lost.store)
        refuses(lost, "is a member with another store", tries=True)
        finding = doctor.at("--url", url(staying)).names("store-lost", "empty store")
        assert not {"node-down", "peer-refused"} & set(doctor.checks())
        doctor.remedies(finding)
        assert query(lost.start(), "SELECT max(node_id) FROM [SHOW NODES]") == [(3,)]


@causes("store-decommissioned")
def test_a_node_that_was_decommissioned(tmp_path: Path, doctor: Doctor) -> None:
    first, second = (f"127.0.0.1:{port}" for port in free_ports(2))
    with (
        running(tmp_path / "a", "--rpc-addr", first, "--join", first) as staying,
        running(
            tmp_path / "b", "--rpc-addr", second, "--join", first, "--role", "replica"
        ) as going,
    ):
        ((node_id,),) = query(staying, "SELECT max(node_id) FROM [SHOW NODES]")
        shell(f"nodedb node decommission {node_id} --wait --url {url(staying)}")
        assert going.wait() == 0
        refuses(going, "was decommissioned", tries=True)
        doctor.remedies(doctor.at(*flags_of(going)).names("store-decommissioned"))
