"""Variables whose value is a right, between nodes and where nobody asked who may."""

import pytest

from nodedb.session.variables.settings import Settings


def make(**defaults: str) -> Settings:
    return Settings(defaults, is_superuser=lambda: False)


def test_an_upstream_follows_the_role_that_a_session_started_with() -> None:
    gateway = make()
    gateway.set_default("role", "restricted")
    state = gateway.export()
    upstream = Settings(state.defaults, is_superuser=lambda: False)
    followed = []
    upstream.on_role_change = lambda: followed.append(upstream.get("role"))
    upstream.restore(state)
    assert followed == ["restricted"]


@pytest.mark.parametrize("name", ["role", "ROLE", "session_authorization"])
def test_nobody_becomes_another_by_setting_a_variable(name: str) -> None:
    settings = make()
    with pytest.raises(AssertionError):
        settings.set(name, "boss", local=False)
    assert settings.get("role") == "none"
