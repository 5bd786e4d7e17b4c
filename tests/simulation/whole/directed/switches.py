"""Canaries that a directed test switches on in all nodes, for the length of a block."""

import contextlib

from tests.simulation.whole.world import ROOT


def make_switchable(name: str, owner, attribute: str, wrong) -> None:
    """Have ``wrong`` replace a function while the canary is planted. Call it before nodes start."""
    right = getattr(owner, attribute)

    def either(*arguments, **named):
        return (wrong if (ROOT / name).exists() else right)(*arguments, **named)

    setattr(owner, attribute, either)


@contextlib.contextmanager
def planted(name: str):
    (ROOT / name).touch()
    try:
        yield
    finally:
        (ROOT / name).unlink()
