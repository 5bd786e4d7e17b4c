"""A sample of ``python -m tests.fault.collection``."""

import random

import pytest

from tests.fault.collection import run


@pytest.mark.timeout(600)
@pytest.mark.parametrize("is_cluster", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_the_space_comes_back_after_each_kill(tmp_path, is_cluster):
    assert run(tmp_path, 3, random.randrange(1 << 32), is_cluster=is_cluster)["kills"] == 3
