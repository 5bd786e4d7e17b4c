"""A canary is the product with one planted mistake, and a directed scenario that has to catch it.

A scenario is a function of a scene. It tells of a broken rule by raising ``Violation``, or by
returning False. A failed ``assert`` means instead that it has not set up what it meant to.
"""

import logging
import os
from contextlib import contextmanager

import pytest

from tests.lib.raft_checks import Violation
from tests.simulation.distributed import Errors

SEED = int(os.environ.get("NODEDB_SIM_SEED", "1"))
"""It decides delays, clocks and elections. A scenario has to hold, and to catch, with any."""
PATIENCE_SECONDS = 20.0
RETURNS_FALSE = "the scenario returns False"
_passed = set()
"""The pairs of scene and scenario that have run without a mistake."""


def require(holds, what: str) -> None:
    if not holds:
        raise Violation(what)


def comes_true(scene, condition) -> bool:
    """Let virtual time pass, in steps that begin at a millisecond, until a condition holds."""
    began = scene.time.now
    while not condition():
        if (waited := scene.time.now - began) > PATIENCE_SECONDS:
            return False
        scene.pass_time(min(max(waited / 200, 0.001), 0.02))
    return True


@contextmanager
def _without_logged_errors():
    """The product logs what goes wrong in a request's handler, and carries on."""
    logger, errors = logging.getLogger("nodedb"), Errors()
    logger.addHandler(errors)
    try:
        yield
    finally:
        logger.removeHandler(errors)
    assert not errors.texts, errors.texts[0]


class Canary:
    """``sign`` is a pattern of the violation. The mistake is arguments of ``monkeypatch.setattr``."""

    def __init__(self, scenario, sign: str, *mistake: tuple, scene=None) -> None:
        assert mistake
        self.scenario, self.sign, self.mistake, self._scene = scenario, sign, mistake, scene

    def check(self, scene) -> None:
        """Run the scenario without the mistake and with it, in its own scene or else in this one."""
        scene = self._scene or scene
        print(f"NODEDB_SIM_SEED={SEED} repeats this.")
        if (scene, self.scenario) not in _passed:
            with _without_logged_errors():
                self._play(scene)
            _passed.add((scene, self.scenario))
        with pytest.MonkeyPatch.context() as patch:
            for replacement in self.mistake:
                patch.setattr(*replacement)
            with pytest.raises(Violation, match=self.sign) as caught:
                self._play(scene)
        print(caught.value)

    def _play(self, scene) -> None:
        require(self.scenario(scene(SEED)) is not False, RETURNS_FALSE)


def refuting(*rows: tuple) -> dict[str, Canary]:
    """Return a table of scenarios that return False, from rows of (scenario, owner, name, wrong)."""
    return {row[0].__name__: Canary(row[0], RETURNS_FALSE, row[1:]) for row in rows}


def each_of(table: dict[str, Canary]):
    """Give a test one case for each canary of a table."""
    return pytest.mark.parametrize("canary", table.values(), ids=list(table))


def nothing(*_, **__) -> None:
    """Leave a step out."""


async def nothing_awaited(*_, **__) -> None:
    """Leave out a step that may wait."""
