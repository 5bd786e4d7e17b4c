"""Containers with a limit on memory, which run this machine's own programs.

The image holds only the links of the root directory, and the directories are mounted read-only, so
no registry is asked. The pages of programs and libraries are usually cached already, and then do
not count against the limit.
"""

import contextlib
import io
import os
import shutil
import subprocess
import tarfile
import uuid
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from bench.servers import Unavailable

_ITS_OWN = {"dev", "etc", "lost+found", "proc", "run", "sys", "var"}
_OF_ETC = ("ld.so.cache", "passwd", "group")


class Memory(NamedTuple):
    """The bytes that a container is charged for now."""

    private: int
    cached: int


class Container(NamedTuple):
    """``launcher`` is put before a command to run it there."""

    name: str
    launcher: list[str]

    def process_id(self) -> int:
        """Return the command's process, as this machine numbers it."""
        return int(_docker("inspect", "--format", "{{.State.Pid}}", self.name))

    def memory_file(self) -> Path:
        """Return the statistics of its control group, of version 1 or 2."""
        lines = Path(f"/proc/{self.process_id()}/cgroup").read_text().splitlines()
        groups = dict(line.split(":", 2)[1:] for line in lines)
        path = f"memory{groups['memory']}" if "memory" in groups else groups[""].lstrip("/")
        return Path("/sys/fs/cgroup", path, "memory.stat")


def memory_of(file: Path) -> Memory:
    """Read a ``Container.memory_file``. Shared memory is no cache, though Linux counts it so."""
    found = {name: int(value) for name, value in map(str.split, file.read_text().splitlines())}
    private, cached = ("rss", "cache") if "rss" in found else ("anon", "file")
    return Memory(found[private] + found["shmem"], found[cached] - found["shmem"])


@contextlib.contextmanager
def container(folder: Path, limit: int, environment: Mapping[str, str]) -> Iterator[Container]:
    """Prepare a container without swap, which may write in a folder and runs as its owner."""
    name, owner = f"nodedb-bench-{uuid.uuid4().hex[:12]}", folder.stat()
    entries = [each for each in Path("/").iterdir() if each.name not in _ITS_OWN]
    mounted = [each for each in entries if each.is_dir() and not each.is_symlink()]
    mounted += [path for each in _OF_ETC if (path := Path("/etc", each)).exists()]
    links = io.BytesIO()
    with tarfile.open(fileobj=links, mode="w") as archive:
        for link in filter(os.path.islink, entries):
            archive.add(link, link.name)
    _docker("import", "-", name, given=links.getvalue())
    launcher = ["docker", "run", "--name", name, "--network", "host", "--workdir", str(folder)]
    launcher += [f"--memory={limit}", f"--memory-swap={limit}"]
    launcher += [f"--user={owner.st_uid}:{owner.st_gid}", f"--volume={folder}:{folder}"]
    launcher += [f"--volume={each}:{each}:ro" for each in mounted]
    launcher += [f"--env={variable}={value}" for variable, value in environment.items()]
    try:
        yield Container(name, [*launcher, name])
    finally:
        _docker("rm", "--force", name)
        _docker("rmi", name)


def _docker(*arguments: str, given: bytes = b"") -> str:
    if shutil.which("docker") is None:
        raise Unavailable("docker is not installed")
    done = subprocess.run(["docker", *arguments], input=given, capture_output=True, check=False)
    if done.returncode:
        raise Unavailable(f"docker {arguments[0]} has failed: {done.stderr.decode().strip()}")
    return done.stdout.decode()
