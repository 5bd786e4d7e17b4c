"""The commands of docs/tasks/install.md for the service under systemd.

systemd runs in a container without a network, whose image is made once, as root:
``deploy/make-base-image --include systemd --tag nodedb-systemd --wheels DIR``.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from typing import TYPE_CHECKING

import pytest

from tests.deploy.commands import commands_for
from tests.deploy.conftest import ROOT
from tests.lib.cluster_process import wait_for

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.timeout(1200)
SYSTEMD_IMAGE = os.environ.get("SYSTEMD_IMAGE", "nodedb-systemd-build")
SOURCES = ("pyproject.toml", "setup.py", "README.md", "LICENSE")
FOLDERS = ("nodedb", "sql", "cluster", "tools/wheel", "deploy")


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    for name in FOLDERS:
        ignore = shutil.ignore_patterns("__pycache__")
        shutil.copytree(ROOT / name, tmp_path / "source" / name, ignore=ignore)
    for name in SOURCES:
        shutil.copy(ROOT / name, tmp_path / "source")
    return tmp_path / "source"


def succeeds(*command: object, **options: object) -> str:
    words = list(map(str, command))
    done = subprocess.run(
        words, capture_output=True, text=True, timeout=900, check=False, **options
    )
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture
def as_root(checkout: Path) -> Iterator[Callable[[str], str]]:
    """Runs a command in the checkout, on a system whose first process is systemd."""
    inspect = ["docker", "image", "inspect", SYSTEMD_IMAGE]
    if (
        not shutil.which("docker")
        or subprocess.run(inspect, capture_output=True, check=False).returncode
    ):
        pytest.skip(f"there is no image {SYSTEMD_IMAGE}")
    container = succeeds(
        *("docker", "run", "--detach", "--network", "none", "--cgroupns", "private"),
        # systemd mounts its control groups, and a file system for each service.
        *("--cap-add", "SYS_ADMIN", "--tmpfs", "/run", "--tmpfs", "/tmp", "--workdir", "/source"),
        *("--env", "container=docker", SYSTEMD_IMAGE, "sh", "-c"),
        "umount -R /sys/fs/cgroup; exec /lib/systemd/systemd --unit=basic.target",
    ).strip()

    def run(command: str) -> str:
        offline = ["--env", "PIP_NO_INDEX=1", "--env", "PIP_FIND_LINKS=/wheels"]
        return succeeds("docker", "exec", *offline, container, "sh", "-c", command)

    try:
        succeeds("docker", "cp", f"{checkout}/.", f"{container}:/source")
        wait_for(
            lambda: run("systemctl is-active basic.target || true") == "active\n", 60, "systemd"
        )
        yield run
        print(run("journalctl --no-pager --unit nodedb"))
    finally:
        succeeds("docker", "rm", "--force", container)


@pytest.mark.soak
@pytest.mark.docker
def test_the_service_under_systemd(as_root: Callable[[str], str]) -> None:
    def sql(statement: str) -> str:
        command = "/opt/nodedb/bin/nodedb sql --url postgresql://?store=/var/lib/nodedb/data"
        return as_root(f'{command} --format csv -c "{statement}"').strip().rpartition("\n")[2]

    def shown(name: str) -> str:
        return as_root(f"systemctl show --value --property {name} nodedb").strip()

    *steps, examination = commands_for("test_the_service_under_systemd")
    for command in steps:
        as_root(command)
    assert shown("StatusText").startswith("ready sql=")
    assert "1 node" in as_root(
        f"{examination} --skip node-starved --skip disk-slow --skip disk-low"
    )
    sql("CREATE TABLE t AS SELECT 7 AS a")
    assert sql("SELECT descriptors_limit > 1024 FROM nodedb_internal.node_health") == "t"
    sql("CREATE EXTENSION IF NOT EXISTS plpython3u")
    body = "import os; return os.access(p, os.W_OK)"
    sql(f"CREATE FUNCTION may_write(p text) RETURNS bool LANGUAGE plpython3u AS '{body}'")
    as_root("install -d -o nodedb /srv/own")
    assert sql("SELECT may_write('/var/backups/nodedb'), may_write('/srv/own')") == "t,f"

    as_root("""echo 'set = ["work_mem=77MB"]' >>/etc/nodedb/nodedb.toml; systemctl reload nodedb""")
    wait_for(lambda: sql("SHOW work_mem") == "77MB", 60, "reload")
    as_root(f"kill -KILL {shown('MainPID')}")
    wait_for(lambda: (shown("NRestarts"), shown("SubState")) == ("1", "running"), 120, "restart")
    as_root("echo 'processes = 2' >>/etc/nodedb/nodedb.toml; systemctl restart nodedb")
    assert sql("SELECT a, processes FROM t, nodedb_internal.node_health") == "7,2"
    as_root("systemctl stop nodedb")
    assert (shown("Result"), shown("ExecMainStatus")) == ("success", "0")
    as_root("echo 'nonsense = 1' >>/etc/nodedb/nodedb.toml; ! systemctl start nodedb")
    assert (shown("ActiveState"), shown("ExecMainStatus")) == ("failed", "2")
