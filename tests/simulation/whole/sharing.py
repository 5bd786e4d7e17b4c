"""Tests that run inside a simulated world, and share it as other tests share a fixture.

``@simulated(start)`` turns a coroutine function into a test. Its first argument is the result of
``await start(world)``, and the others are pytest's parameters. The selected tests of a file that
name the same ``start`` run one after the other in one world, when pytest comes to the first.
"""

import ast
import asyncio
import inspect
import os
import traceback
from pathlib import Path

import pytest
from _pytest.assertion.rewrite import rewrite_asserts

from tests.simulation.whole.launcher import SimulationFailed, simulate

SEED = int(os.environ.get("NODEDB_SIM_SEED", "1"))
CASE_SECONDS_MAX = 120.0
"""In virtual time."""
WORLD_REAL_SECONDS_MAX = 900
_FAILURE = pytest.StashKey[str]()


def simulated(start):
    def decorate(case):
        def test(request, **_parameters):
            if _FAILURE not in request.node.stash:
                _run_world(request.node, start)
            if failure := request.node.stash[_FAILURE]:
                pytest.fail(failure, pytrace=False)

        first, *others = inspect.signature(case).parameters.values()
        test.__signature__ = inspect.Signature([first.replace(name="request"), *others])
        test.start, test.case = start, case
        return pytest.mark.timeout(WORLD_REAL_SECONDS_MAX)(test)

    return decorate


def _run_world(first: pytest.Function, start) -> None:
    """Note each test's outcome. A failure outside the tests, as in a node's log, fails them all."""
    items = [
        item
        for item in first.session.items
        if item.path == first.path and getattr(item.function, "start", None) is start
    ]
    cases = [
        (item.originalname, item.callspec.params if hasattr(item, "callspec") else {})
        for item in items
    ]
    try:
        failures = simulate(_run_cases, first.path, cases, seed=SEED)
    except SimulationFailed as error:
        failures = [str(error)] * len(items)
    for item, failure in zip(items, failures, strict=True):
        item.stash[_FAILURE] = failure and f"{failure}\nNODEDB_SIM_SEED={SEED} repeats this."


def _load(path: Path) -> dict:
    """Return the names of a test file, whose assertions show their values as they do in pytest."""
    source, names = path.read_bytes(), {"__name__": path.stem}
    tree = ast.parse(source)
    rewrite_asserts(tree, source)
    exec(compile(tree, path, "exec"), names)
    return names


async def _run_cases(world, path: Path, cases: list[tuple[str, dict]]) -> list[str]:
    tests, failures = _load(path), []
    shared = await tests[cases[0][0]].start(world)
    for name, parameters in cases:
        world.note(f"{name} {parameters}")
        logged = {machine.name: len(machine.log()) for machine in world.machines}
        try:
            async with asyncio.timeout(CASE_SECONDS_MAX):
                await tests[name].case(shared, **parameters)
        except (Exception, pytest.fail.Exception):  # noqa: BLE001  its test fails with it
            logs = [
                f"{machine.name} has logged meanwhile:\n{text}"
                for machine in world.machines
                if (text := machine.log()[logged.get(machine.name, 0) :][-3000:])
            ]
            failures.append("".join([*logs, f"at {world.now:.3f} s: {traceback.format_exc()}"]))
        else:
            failures.append("")
    return failures
