"""The compose file: what it says, and its commands on this machine."""

import json
import os
import re
import subprocess
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest
import yaml
from cryptography import x509

from nodedb.cli.free_ports import free_ports
from nodedb.runtime.config import load_config
from nodedb.server.node.departure import record_departure
from tests.deploy.conftest import make_secrets
from tests.deploy.test_docker import compose_command
from tests.deploy.test_kubernetes import environment_of
from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NODEDB, NodeFailed, run_to_end, running

ROOT = Path(__file__).parents[2]
NODES = ("node1", "node2", "node3", "node4", "node5")


@pytest.fixture(scope="module")
def compose() -> dict[str, Any]:
    loaded = yaml.safe_load((ROOT / "docker-compose.yml").read_text(encoding="utf-8"))
    assert isinstance(loaded, dict)
    return loaded


def dockerfile_environment() -> dict[str, str]:
    text = (ROOT / "deploy/Dockerfile").read_text(encoding="utf-8")
    return dict(re.findall(r"(NODEDB_\w+)=(\S+)", text))


def test_nodes_wait_for_the_certificates_and_nobody_else_does(compose: dict[str, Any]) -> None:
    services = compose["services"]
    assert set(services) == {"certs", *NODES}
    for name in NODES:
        service = services[name]
        assert service["depends_on"] == {"certs": {"condition": "service_completed_successfully"}}
        assert service["image"] == services["certs"]["image"]
        assert service["restart"] == "unless-stopped"
        assert "identity:/identity" in service["volumes"]
        # A node sees its own files only, and cannot change them.
        assert f"certs{name[-1]}:/certs:ro" in service["volumes"]
        assert all(f"certs{n}:" not in str(service["volumes"]) for n in "12345" if n != name[-1])
    assert "depends_on" not in services["certs"]
    assert "restart" not in services["certs"]
    assert services["certs"]["network_mode"] == "none"
    named = {volume.split(":")[0] for service in services.values() for volume in service["volumes"]}
    assert named == set(compose["volumes"])


def test_ports_are_open_to_this_machine_only(compose: dict[str, Any]) -> None:
    published = [port for name in NODES for port in compose["services"][name]["ports"]]
    assert len(published) == len(set(published)) == 10
    assert all(port.startswith("127.0.0.1:") for port in published)


def test_ports_are_chosen_by_the_environment() -> None:
    command = compose_command()
    if not command:
        pytest.skip("neither docker compose nor docker-compose is installed")
    done = subprocess.run(
        [*command, "-f", ROOT / "docker-compose.yml", "--profile", "five", "config"],
        env=os.environ | {"SQL_PORT_2": "17001", "HTTP_PORT_3": "17002"},
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    services = yaml.safe_load(done.stdout)["services"]
    published = [
        int(port["published"] if isinstance(port, dict) else port.split(":")[1])
        for name in NODES
        for port in services[name]["ports"]
    ]
    assert published == [6432, 6480, 17001, 6481, 6434, 17002, 6435, 6483, 6436, 6484]


@pytest.mark.parametrize("name", NODES)
def test_the_settings_are_accepted_by_our_own_parser(
    compose: dict[str, Any], name: str, trusted: Path
) -> None:
    service = compose["services"][name]
    environment = dockerfile_environment() | service["environment"]
    defaults = {key: re.sub(r"\$\{\w+:-(.*)}", r"\1", text) for key, text in environment.items()}
    here = {key: text.replace("/certs", str(trusted)) for key, text in defaults.items()}
    here = {key: text.replace("/identity", str(trusted)) for key, text in here.items()}
    config = load_config({}, here, None)
    assert config.cluster_id_file == trusted / "cluster-id"
    assert config.idle_when_decommissioned
    assert (f"node{config.node_id}", config.container) == (name, "compose")
    assert config.join == tuple(f"{node}:9400" for node in NODES[:3])
    assert str(config.advertise_rpc) == f"{name}:9400"
    assert str(config.rpc_addr) == "0.0.0.0:9400"
    assert not config.insecure
    assert config.replication_factor == 3
    waits = config.drain_seconds + config.drain_leases_seconds + config.drain_unready_seconds
    assert int(service["stop_grace_period"].removesuffix("s")) > waits


def test_the_health_check_on_a_local_node(compose: dict[str, Any], store: Path) -> None:
    dockerfile = (ROOT / "deploy/Dockerfile").read_text(encoding="utf-8")
    in_image = re.search(r"HEALTHCHECK .* CMD (\[.*\])", dockerfile)
    assert in_image is not None
    checks = {tuple(compose["services"][name]["healthcheck"]["test"]) for name in NODES}
    checks.add(("CMD", *yaml.safe_load(in_image[1])))
    assert checks == {("CMD", "nodedb-health-check")}
    assert "COPY deploy/health-check /opt/nodedb/bin/nodedb-health-check" in dockerfile
    with running(store) as node:
        # With such a PATH the check can start neither Python nor any other program.
        environment = environment_of(node) | {"PATH": str(store / "nothing")}

        def check() -> tuple[int, str]:
            command = ROOT / "deploy/health-check"
            done = subprocess.run(
                command, env=environment, capture_output=True, text=True, timeout=30, check=False
            )
            return done.returncode, done.stderr

        assert check() == (0, "")
        with closing(node.connect(autocommit=False)) as busy:
            busy.execute("SELECT 1")
            run_to_end(["node", "drain", "--url", node.http_url, "--timeout", "0"])
            status, reason = check()
            assert (status, "the node is draining" in reason) == (1, True)
            node.kill()
        status, reason = check()
        assert (status, "Connection refused" in reason) == (1, True)


def test_only_a_decommissioned_node_exits_with_0(store: Path) -> None:
    with running(store, "--container", "compose") as node:
        run_to_end(["node", "drain", "--url", node.http_url])
        assert node.wait() == 143
    record_departure(store)
    ports = [f"--{name}-addr=127.0.0.1:0" for name in ("sql", "http")]
    done = run_to_end(["start", "--store", str(store), "--container", "compose", *ports])
    assert (done.returncode, done.stdout) == (0, "")
    assert "was decommissioned and stays down" in done.stderr


def test_a_decommissioned_node_can_idle_until_it_is_stopped(tmp_path: Path) -> None:
    record_departure(tmp_path)
    command = [NODEDB, "start", "--store", tmp_path, "--idle-when-decommissioned"]
    (port,) = free_ports(1)
    command += ["--sql-addr=127.0.0.1:0", f"--http-addr=127.0.0.1:{port}"]

    def probe(path: str) -> tuple[int, str] | None:
        with suppress(OSError), closing(HTTPConnection("127.0.0.1", port, timeout=20)) as client:
            client.request("GET", path)
            answer = client.getresponse()
            return answer.status, json.load(answer)["status"]
        return None

    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as node:
        try:
            assert "was decommissioned and stays down" in node.stderr.readline()
            with pytest.raises(subprocess.TimeoutExpired):
                node.wait(0.5)
            assert wait_for(lambda: probe("/health/ready"), 20, "answer") == (503, "decommissioned")
            assert probe("/health/live")[0] == 200
            assert probe("/health/drain") == (200, "drained")
        finally:
            node.terminate()
    assert node.returncode == 0


@pytest.mark.parametrize("processes", ["1", pytest.param("2", marks=pytest.mark.slow)])
def test_a_node_that_was_decommissioned_while_down_stays_down(
    tmp_path: Path, processes: str
) -> None:
    first, second = (f"127.0.0.1:{port}" for port in free_ports(2))
    flags = ["--rpc-addr", second, "--join", first, "--role", "replica", "--container", "compose"]
    with (
        running(tmp_path / "a", "--rpc-addr", first, "--join", first) as staying,
        running(tmp_path / "b", *flags, "--node-id", "20", "--processes", processes) as going,
    ):
        assert going.stop() == 143
        query(staying, "ALTER CLUSTER DECOMMISSION NODE 20")
        state = "SELECT state FROM [SHOW NODES] WHERE node_id = 20"
        wait_for(lambda: query(staying, state) == [("decommissioned",)], 90, "decommission")
        with suppress(NodeFailed):
            going.start()
        wait_for(lambda: "decommissioned and stays down" in going.log(), 60, "last words")


def test_the_one_shot_service_makes_what_the_nodes_need_and_keeps_it(
    compose: dict[str, Any], tmp_path: Path
) -> None:
    service = compose["services"]["certs"]
    assert service["entrypoint"] == ["nodedb-make-secrets"]
    assert "COPY deploy/make-secrets /opt/nodedb/bin/nodedb-make-secrets" in (
        ROOT / "deploy/Dockerfile"
    ).read_text(encoding="utf-8")
    authority, *directories = [tmp_path / path.lstrip("/") for path in service["command"]]
    assert [directory.name for directory in directories] == list(NODES)
    make_secrets(authority, *directories)
    before = contents(tmp_path)
    for directory in directories:
        assert {path.name for path in directory.iterdir()} == {
            "ca.crt",
            "node.crt",
            "node.key",
            "cluster-secret",
            "superuser-password",
        }
        names = names_of(directory / "node.crt")
        assert {directory.name, "localhost", "127.0.0.1"} <= names
        listed = subprocess.run(
            [NODEDB, "cert", "list", "--certs-dir", directory], capture_output=True, check=False
        )
        assert listed.returncode == 0, listed.stdout
    keys = [(directory / "node.key").read_bytes() for directory in directories]
    assert len(set(keys)) == 5
    secrets = {(directory / "cluster-secret").read_bytes() for directory in directories}
    passwords = {(directory / "superuser-password").read_text() for directory in directories}
    assert len(secrets) == len(passwords) == 1
    assert re.fullmatch(r"[0-9a-f]{36}", passwords.pop())
    assert all(
        path.stat().st_mode & 0o077 == 0
        for path in tmp_path.rglob("*")
        if path.is_file() and path.suffix != ".crt"
    )
    make_secrets(authority, *directories)
    assert contents(tmp_path) == before


def contents(directory: Path) -> dict[str, bytes]:
    return {str(path): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def names_of(certificate: Path) -> set[str]:
    loaded = x509.load_pem_x509_certificate(certificate.read_bytes())
    names = loaded.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    addresses = {str(address) for address in names.get_values_for_type(x509.IPAddress)}
    return addresses | set(names.get_values_for_type(x509.DNSName))


def test_names_for_all_nodes_may_be_added(tmp_path: Path) -> None:
    make_secrets(tmp_path / "authority", tmp_path / "nodedb-0", HOSTS="nodedb-0.nodedb nodedb")
    names = names_of(tmp_path / "nodedb-0" / "node.crt")
    assert {"nodedb-0", "nodedb-0.nodedb", "nodedb"} <= names
