"""The steps of docs/tasks/encryption.md that need neither a spare disk nor the device mapper."""

import os
import re
import subprocess
import uuid
from pathlib import Path

import pytest

from tests.lib.cluster_process import query
from tests.lib.node_process import running

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/tasks/encryption.md").read_text(encoding="utf-8")
GENERATORS = Path("/lib/systemd/system-generators")


def test_systemd_unlocks_and_mounts_what_the_service_requires(tmp_path: Path) -> None:
    disk = str(uuid.uuid4())
    for table, name in (("crypttab", "cryptsetup"), ("fstab", "fstab")):
        generator = GENERATORS / f"systemd-{name}-generator"
        if not generator.exists():
            pytest.skip(f"{generator.name} is not installed")
        (line,) = re.findall(rf"# /etc/{table}\n(.*\n)", PAGE)
        (tmp_path / table).write_text(line.replace("...", disk))
        chosen = {f"SYSTEMD_{table.upper()}": str(tmp_path / table), "SYSTEMD_PROC_CMDLINE": ""}
        subprocess.run([generator, *[tmp_path] * 3], env=os.environ | chosen, check=True)
    unlocking = tmp_path / "dev-mapper-nodedb.device.requires/systemd-cryptsetup@nodedb.service"
    assert f"/dev/disk/by-uuid/{disk}" in unlocking.read_text()
    mount = tmp_path / "var-lib-nodedb.mount"
    if not mount.exists():
        pytest.skip("systemd passes over devices in a container")
    assert "What=/dev/mapper/nodedb\n" in mount.read_text()
    service = (ROOT / "deploy/systemd/nodedb.service").read_text()
    assert "RequiresMountsFor=/var/lib/nodedb\n" in service


def test_a_store_is_copied_to_another_volume(tmp_path: Path) -> None:
    place, volume = tmp_path / "nodedb", tmp_path / "mnt"
    place.mkdir()
    (volume / "lost+found").mkdir(parents=True)
    (command,) = re.findall(r"`(cp -a .*?)`", PAGE)
    with running(place / "data") as node:
        query(node, "CREATE TABLE t AS SELECT 'kept'")
        assert node.stop() == 0
        words = [word.removeprefix("/var/lib").lstrip("/") for word in command.split()]
        subprocess.run(words, cwd=tmp_path, check=True)
        place.rename(tmp_path / "old")
        volume.rename(place)
        assert query(node.start(), "TABLE t") == [("kept",)]
