"""Fixtures of the tests that run earlier releases.

Compiling and importing a release takes longer than most tests, so a run compiles each only once,
and a worker imports it only once.
"""

import fcntl
import functools
import random
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lib.forking import NodeParents
from tests.lib.node_process import NodeProcess, _environment
from tests.lib.releases import unpack


@pytest.fixture(scope="session")
def releases_folder(pytestconfig, tmp_path_factory):
    """All workers of a run share it."""
    base = tmp_path_factory.getbasetemp()
    folder = (base.parent if hasattr(pytestconfig, "workerinput") else base) / "releases"
    folder.mkdir(exist_ok=True)
    return folder


@pytest.fixture(scope="session")
def release(releases_folder):
    """``release(commit)`` is the environment that runs a commit. No test may change its files."""

    @functools.cache
    def environment_of(commit):
        folder = releases_folder / commit
        with folder.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (done := folder.with_suffix(".done")).exists():
                unpack(commit, folder)
                done.touch()
        return {"PYTHONPATH": str(folder)}

    return environment_of


@pytest.fixture
def altered_release(release, tmp_path):
    """Return the environment of a copy of a commit, in one of whose files a text is replaced."""

    def alter(commit, path, old, new):
        copy = shutil.copytree(release(commit)["PYTHONPATH"], tmp_path / "altered")
        text = (copy / path).read_text()
        assert old in text
        (copy / path).write_text(text.replace(old, new, 1))
        return {"PYTHONPATH": str(copy)}

    return alter


@pytest.fixture
def chance():
    seed = random.randrange(1 << 32)
    print("seed", seed)
    return random.Random(seed)


class ReleaseParent(NodeParents):
    """One process from which all nodes with some environment are forked."""

    def _channel(self, _number):
        if not self._parents:
            ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
            with theirs:
                command = [sys.executable, "-P", Path(__file__).with_name("release_parent.py")]
                parent = subprocess.Popen(command, stdin=theirs, env=self._environment)
            self._parents[0] = ours, parent
        return self._parents[0][0]

    def close(self):
        for _, parent in self._parents.values():
            parent.kill()
            parent.wait()


@pytest.fixture(scope="session")
def release_parents():
    """Each parent, by the PYTHONPATH of its nodes."""
    parents = {}
    yield parents
    for parent in parents.values():
        parent.close()


@pytest.fixture(autouse=True)
def _forked_releases(monkeypatch, release_parents, releases_folder):
    """Fork the nodes that have a PYTHONPATH too. Only the parents of releases outlast a test."""
    usual = NodeProcess.parents

    def parents_of(node):
        if usual is None or (path := node.environment.get("PYTHONPATH")) is None:
            return usual
        return release_parents.setdefault(path, ReleaseParent(_environment() | node.environment))

    monkeypatch.setattr(NodeProcess, "parents", property(parents_of))
    yield
    for path in [each for each in release_parents if Path(each).parent != releases_folder]:
        release_parents.pop(path).close()
