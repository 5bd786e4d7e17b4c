"""Fixtures of the tests that run earlier releases."""

import functools

import pytest

from tests.lib.releases import unpack


@pytest.fixture(scope="session")
def release(tmp_path_factory):
    """``release(commit)`` is the environment that runs a commit, which is unpacked only once."""
    return functools.cache(lambda commit: unpack(commit, tmp_path_factory.mktemp(commit)))
