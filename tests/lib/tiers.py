"""The tiers of the tests, and the share of them that one commit runs.

A test's folder gives its tier, except that a test marked ``slow`` is in the tier ``long``.
``docs/design/testing.md`` says which ``make`` target runs which tier.
"""

import functools
from collections.abc import Sequence
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
FOLDERS = {
    "quick": (
        *("unit", "golden", "property", "tidy"),
        *("oracle", "isolation", "serializability", "simulation", "search", "smoke"),
    ),
    "e2e": ("e2e", "clients", "manual", "doctor", "moving", "deploy"),
    "cluster": ("cluster", "damage", "fault", "histories"),
    "installed": ("installed",),
    "upgrade": ("upgrade",),
    "long": ("fuzz", "browser"),
}
_TIER_OF_FOLDER = {folder: tier for tier, folders in FOLDERS.items() for folder in folders}


@functools.cache
def folder_of(path: Path) -> str:
    """Return the folder of ``tests`` that a path is in; "" if there is none."""
    parts = path.relative_to(TESTS).parts if path.is_relative_to(TESTS) else ()
    return parts[0] if parts else ""


def tier_of_path(path: Path) -> str | None:
    """Return the tier of a file or folder; None for one outside the tiers' folders."""
    return _TIER_OF_FOLDER.get(folder_of(path))


def tier_of(item: pytest.Item) -> str:
    """Return a test's tier. A folder without one is an error, because no target would run it."""
    tier = tier_of_path(item.path)
    if tier is None:
        raise pytest.UsageError(f"{item.path} is in no tier: add its folder to {__file__}")
    return "long" if item.get_closest_marker("slow") else tier


def mark_all_but_a_sample(cases: Sequence[pytest.Item]) -> None:
    """Apply ``@pytest.mark.sample(n)``: n cases of a test, evenly spaced, stay in its folder's tier.

    The others become slow tests. That suits a sweep over seeds, types or encodings.
    """
    marker = cases[0].get_closest_marker("sample") if cases else None
    if marker is not None:
        fast = [case for case in cases if not case.get_closest_marker("slow")]
        (count,) = marker.args
        sample = {fast[len(fast) * number // count] for number in range(count) if fast}
        for case in set(fast) - sample:
            case.add_marker(pytest.mark.slow)


def share_of(items: Sequence[pytest.Item], number: int, count: int) -> list[pytest.Item]:
    """Return one of ``count`` shares; any ``count`` consecutive numbers cover every test once.

    The tests of a file stay together, because they share their nodes. Each slow test is dealt out
    by itself, because one file of them can take longer than a whole share should.
    """

    def unit_of(item: pytest.Item) -> str:
        return item.nodeid if item.get_closest_marker("slow") else item.nodeid.partition("::")[0]

    units = sorted({unit_of(item) for item in items})
    chosen = set(units[number % count :: count])
    return [item for item in items if unit_of(item) in chosen]
