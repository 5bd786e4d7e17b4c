"""The compose cluster in containers, where a Docker engine answers. No registry is asked.

The base images are made once by ``deploy/make-base-image``; BASE_IMAGE and BUILD_IMAGE name others.
"""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path

import pytest
import yaml
from testcontainers.compose import DockerCompose

from nodedb.cli.free_ports import free_port
from tests.deploy.commands import commands_for
from tests.manual.page import blocks_of

ROOT = Path(__file__).parents[2]
NODES = ("node1", "node2", "node3")
READY_SECONDS = 120.0
BASE_IMAGE = os.environ.get("BASE_IMAGE", "nodedb-base")
BUILD_IMAGE = os.environ.get("BUILD_IMAGE", "nodedb-base-build")
pytestmark = [pytest.mark.docker, pytest.mark.every_run, pytest.mark.timeout(1800)]


def why_not() -> str:
    """Return why the test cannot run here, "" if it can."""
    if shutil.which("docker") is None:
        return "there is no docker command"
    engine = subprocess.run(["docker", "info"], capture_output=True, check=False, timeout=30)
    if engine.returncode:
        return "no Docker engine answers"
    for image in (BASE_IMAGE, BUILD_IMAGE):
        found = subprocess.run(
            ["docker", "image", "inspect", image], capture_output=True, check=False, timeout=30
        )
        if found.returncode:
            return f"there is no image {image}: make it by deploy/make-base-image"
    return "" if compose_command() else "neither docker compose nor docker-compose is installed"


def compose_command() -> list[str]:
    """Return whichever of the two compose commands works here."""
    for command in (["docker", "compose"], ["docker-compose"]):
        if shutil.which(command[0]) is None:
            continue
        done = subprocess.run([*command, "version"], capture_output=True, check=False, timeout=30)
        if done.returncode == 0:
            return command
    return []


class Compose(DockerCompose):
    """testcontainers' compose with the command that is there, in a project of its own."""

    project = ""

    @cached_property
    def compose_command_property(self) -> list[str]:
        names = self.compose_file_name or []
        files = [part for name in names for part in ("-f", str(name))]
        return [*compose_command(), *files, "-p", self.project]


def inside(project: str, node: str, *command: str, seconds: float = 60.0, statuses=(0,)) -> str:
    """Run a command in a node's container; returns its output."""
    done = subprocess.run(
        ["docker", "exec", container_of(project, node), *command],
        capture_output=True,
        text=True,
        check=False,
        timeout=seconds,
    )
    assert done.returncode in statuses, f"{node}: {command}: {done.stdout}{done.stderr}"
    return done.stdout


def container_of(project: str, service: str) -> str:
    labels = {
        "com.docker.compose.project": project,
        "com.docker.compose.service": service,
    }
    filters = [part for name, value in labels.items() for part in ("-f", f"label={name}={value}")]
    listed = subprocess.run(
        ["docker", "ps", "-aq", *filters], capture_output=True, text=True, check=True
    )
    (found,) = listed.stdout.split()
    return found


def health_of(project: str, node: str) -> str:
    inspected = subprocess.run(
        ["docker", "inspect", "-f", "{{.State.Health.Status}}", container_of(project, node)],
        capture_output=True,
        text=True,
        check=True,
    )
    return inspected.stdout.strip()


def sql(project: str, node: str, statement: str) -> str:
    """Run a statement through a node; values without a heading."""
    script = 'PGPASSWORD=$(cat /certs/superuser-password) exec nodedb sql --format csv -c "$1"'
    output = inside(project, node, "sh", "-c", script, "sh", statement)
    return ",".join(output.splitlines()[1:])


def wait_until(condition, what: str, seconds: float = READY_SECONDS) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"not within {seconds:.0f} s: {what}"
        time.sleep(0.5)


@contextmanager
def running_project(directory: Path, name: str) -> Iterator[str]:
    """Run the compose cluster with published ports that are free here, all nodes healthy."""
    reason = why_not()
    if reason:
        pytest.skip(reason)
    os.environ.update(
        BASE_IMAGE=BASE_IMAGE, BUILD_IMAGE=BUILD_IMAGE, TESTCONTAINERS_RYUK_DISABLED="true"
    )
    os.environ.update(
        {f"{kind}_PORT_{n}": str(free_port()) for kind in ("SQL", "HTTP") for n in range(1, 6)}
    )
    text = yaml.safe_load((ROOT / "docker-compose.yml").read_text(encoding="utf-8"))
    text["services"]["certs"]["build"]["context"] = str(ROOT)
    file = directory / "docker-compose.yml"
    file.write_text(yaml.safe_dump(text))
    compose = Compose(file.parent, compose_file_name=str(file), build=True, wait=False)
    compose.project = f"nodedb{name}{os.getpid()}"
    try:
        compose.start()
        wait_until(
            lambda: all(health_of(compose.project, node) == "healthy" for node in NODES),
            "three healthy nodes without a manual step",
        )
        yield compose.project
    except BaseException:
        print(*compose.get_logs(), sep="\n")
        raise
    finally:
        down = ["--profile", "five", "down", "--volumes", "--timeout", "1"]
        subprocess.run([*compose.compose_command_property, *down], check=True, timeout=180)


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with running_project(tmp_path_factory.mktemp("compose"), "test") as name:
        yield name


class Terminal:
    """Runs commands as the manual has them, beside a project's compose file."""

    def __init__(self, directory: Path, project: str) -> None:
        self.directory = directory
        # Version 1 of Compose is a program of its own, and must be told that there is no terminal.
        self.prelude = f"""docker() {{
            case $2 in exec | run) set -- "$1" "$2" -T "${{@:3}}" ;; esac
            command {" ".join(compose_command())} -p {project} "${{@:2}}"
        }}\n"""

    def run(self, script: str) -> str:
        done = subprocess.run(
            ["bash", "-ec", self.prelude + script],
            cwd=self.directory,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            text=True,
            check=True,
            timeout=400,
        )
        lines = script.splitlines(keepends=True)
        self.prelude += "".join(line for line in lines if line.startswith("export "))
        return done.stdout


def wait_down_for_good(project: str, node: str) -> None:
    """Docker restarts the container once, and it then idles."""
    shown = "{{.State.Status}} {{.RestartCount}}"
    inspect = ["docker", "inspect", "-f", shown, container_of(project, node)]
    wait_until(lambda: subprocess.check_output(inspect) == b"running 1\n", f"{node} stays down")


def wait_members(project: str, *node_ids: int) -> None:
    """Wait until these nodes are active, each in the service of its last digit, with all rows."""
    active = "SELECT node_id, address FROM [SHOW NODES] WHERE state = 'active' ORDER BY 1"
    expected = ",".join(f"{each},node{each % 10}:9400" for each in node_ids)
    wait_until(lambda: sql(project, "node1", active) == expected, expected)
    assert sql(project, f"node{node_ids[-1] % 10}", "SELECT sum(id) FROM t") == "500500"


@pytest.mark.soak
def test_the_manual_grows_shrinks_and_replaces(tmp_path: Path, request) -> None:
    """It waits for minutes. ``tests/cluster/test_decommission.py`` needs no containers."""
    grow, shrink, clean_up, replace = (
        block.text
        for block in blocks_of("docs/tasks/install.md")
        if block.marks.get("test", "").endswith(request.node.name)
    )
    with running_project(tmp_path, "manual") as project:
        terminal = Terminal(tmp_path, project)
        sql(project, "node1", "CREATE TABLE t AS SELECT generate_series(1, 1000) AS id")
        terminal.run(grow)
        wait_members(project, 1, 2, 3, 4, 5)
        hosting = "SELECT count(*) FROM [SHOW NODES] WHERE raft_groups ~ '[1-9]'"
        wait_until(lambda: sql(project, "node1", hosting) == "5", "data groups on all five")

        terminal.run(shrink)
        wait_down_for_good(project, "node4")
        wait_down_for_good(project, "node5")
        terminal.run("docker compose up --detach --no-deps node5")
        wait_down_for_good(project, "node5")
        terminal.run(clean_up)
        wait_members(project, 1, 2, 3)

        def advice() -> list[str]:
            report = terminal.run("docker compose exec node1 nodedb doctor --format json || true")
            return [finding["command"] for finding in json.loads(report)["findings"]]

        terminal.run("docker compose stop node3")
        wait_until(lambda: "docker compose up --detach node3" in advice(), "doctor's advice")
        terminal.run(replace)
        wait_members(project, 1, 2, 13)


def test_every_node_serves_the_same_rows(project: str) -> None:
    sql(project, "node1", "CREATE TABLE t (id int PRIMARY KEY)")
    for number, node in enumerate(NODES):
        sql(project, node, f"INSERT INTO t VALUES ({number})")
    for node in NODES:
        assert sql(project, node, "SELECT count(*) FROM t") == "3"


def test_nothing_in_it_is_trusted_without_a_password(project: str) -> None:
    done = subprocess.run(
        ["docker", "exec", container_of(project, "node1"), "nodedb", "sql", "-c", "SELECT 1"],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 2
    assert "asks for the password" in done.stderr
    assert inside(project, "node1", "id", "-u").strip() == "10001"


def test_certificates_are_renewed_in_running_containers(project: str) -> None:
    command = [*compose_command(), "-f", ROOT / "docker-compose.yml", "-p", project]
    # The first one, which brings them up, is the fixture's.
    for line in commands_for("test_certificates_are_renewed_in_running_containers")[1:]:
        action, *words = line.removeprefix("docker compose ").split()
        subprocess.run([*command, action, "-T", *words], check=True, timeout=120)
    for node in NODES:

        def has_taken_over(node: str = node) -> bool:
            logs = ["docker", "logs", container_of(project, node)]
            said = subprocess.run(logs, capture_output=True, text=True, check=True).stderr
            return "took over changed certificates" in said

        wait_until(has_taken_over, f"{node} takes its new certificate")


def test_pre_stop_drains_one_and_killing_another_leaves_two_serving(project: str) -> None:
    # Docker kills the command (137) if the drained node, and so the container, ends before it.
    command = "nodedb", "node", "drain", "--local"
    drained = inside(project, "node2", *command, seconds=90, statuses=(0, 137))
    assert drained.splitlines()[-1].endswith(": drained")
    wait_until(lambda: health_of(project, "node2") == "healthy", "the drained node back")
    wait_until(lambda: all(health_of(project, node) == "healthy" for node in NODES), "all healthy")
    sql(project, "node1", "CREATE TABLE IF NOT EXISTS kept (id int PRIMARY KEY)")
    sql(project, "node1", "INSERT INTO kept VALUES (1)")
    subprocess.run(
        ["docker", "kill", container_of(project, "node1")], capture_output=True, check=True
    )
    for node in ("node2", "node3"):

        def answers(node: str = node) -> bool:
            try:
                return sql(project, node, "SELECT count(*) FROM kept") == "1"
            except AssertionError:
                return False

        wait_until(answers, f"{node} serves without node1", 30)
    sql(project, "node3", "INSERT INTO kept VALUES (2)")
    assert sql(project, "node2", "SELECT count(*) FROM kept") == "2"
