"""The tiers of the tests.

A test's folder gives its tier, except that a test marked ``slow`` is in the tier ``long``, and that
the markers ``thorough`` and ``quick`` move a test between those two tiers.
``docs/design/testing.md`` says which ``make`` target runs which tier.
"""

import functools
import re
from collections.abc import Collection, Sequence
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
FOLDERS = {
    "quick": (
        *("unit", "golden", "property", "tidy"),
        *("oracle", "isolation", "serializability", "search", "smoke"),
    ),
    "thorough": ("simulation",),
    "e2e": ("e2e", "clients", "manual", "doctor", "moving", "deploy", "fuzz", "browser"),
    "cluster": ("cluster", "damage", "fault", "histories"),
    "installed": ("installed",),
    "upgrade": ("upgrade",),
    "long": (),
}
_TIER_OF_FOLDER = {folder: tier for tier, folders in FOLDERS.items() for folder in folders}
_MOVABLE = ("quick", "thorough")
_MARKERS = {"quick": "quick", "thorough": "thorough|quick_sample", "long": "slow|soak|sample"}
"""What can move a test into a tier."""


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
    markers = {marker.name for marker in item.iter_markers()}
    if "slow" in markers:
        return "long"
    if tier not in _MOVABLE:
        return tier
    return "thorough" if "thorough" in markers else "quick" if "quick" in markers else tier


def may_have(chosen: Collection[str], path: Path) -> bool:
    """Tell whether a file or folder may have tests of some tiers, without the cost of importing it."""
    tier = tier_of_path(path)
    if tier is None or tier in chosen:
        return True  # Without a tier, ``tier_of`` complains.
    reachable = {"long", *(_MOVABLE if tier in _MOVABLE else ())}.intersection(chosen)
    if not reachable or path.is_dir():
        return bool(reachable)
    markers = "|".join(_MARKERS[each] for each in reachable)
    return re.search(rf"mark\.({markers})\b", path.read_text(encoding="utf-8")) is not None


def mark_all_but_a_sample(cases: Sequence[pytest.Item]) -> None:
    """Apply the markers ``soak``, ``sample(n)`` and ``quick_sample(n)`` to the cases of one test.

    A soak is slow. The others keep n cases, evenly spaced: ``sample`` makes the rest slow, and
    ``quick_sample`` makes what is left thorough. That suits a sweep over seeds, types or encodings.
    """
    for case in cases:
        if case.get_closest_marker("soak"):
            case.add_marker(pytest.mark.slow)
    for name, mark in (("sample", pytest.mark.slow), ("quick_sample", pytest.mark.thorough)):
        marker = cases[0].get_closest_marker(name) if cases else None
        if marker is not None:
            fast = [case for case in cases if not case.get_closest_marker("slow")]
            (count,) = marker.args
            sample = {fast[len(fast) * number // count] for number in range(count) if fast}
            for case in set(fast) - sample:
                case.add_marker(mark)


def of_each_function(items: Sequence[pytest.Item]) -> list[pytest.Item]:
    """Return the cases that are not slow, and the first of each other test that is no soak."""
    fast = [item for item in items if not item.get_closest_marker("slow")]
    covered, kept = {function_of(item.nodeid) for item in fast}, set(fast)
    for item in items:
        if function_of(item.nodeid) not in covered and not item.get_closest_marker("soak"):
            covered.add(function_of(item.nodeid))
            kept.add(item)
    return [item for item in items if item in kept]


def function_of(name: str) -> str:
    """Return the name of a case without its parameters."""
    return name.partition("[")[0]
