"""Fixtures of the tests that run earlier releases."""

import random
import shutil

import pytest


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
