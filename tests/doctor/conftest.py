"""A doctor for each test, who has to have named what the test says it causes."""

import os
import ssl
from collections.abc import Iterator

import pytest

from tests.doctor.practice import Doctor


@pytest.fixture(autouse=True)
def _no_settings_around(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith(("NODEDB_", "PG"))]:
        monkeypatch.delenv(name)


@pytest.fixture(autouse=True)
def _no_public_authorities(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each connection would load the system's certificates, which is half of a report's CPU."""
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", lambda *_: None)


@pytest.fixture
def doctor() -> Doctor:
    return Doctor()


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Iterator[None]:
    result = yield
    for mark in pyfuncitem.iter_markers("causes"):
        assert set(mark.args) <= pyfuncitem.funcargs["doctor"].named
    return result
