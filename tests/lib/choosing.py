"""The order of the tests in a run that has no time for all: what a change concerns comes first."""

import itertools
import random
import re
import subprocess
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

import pytest

from tests.lib import areas, tiers
from tests.lib.repository import ROOT, text_of

_DOTTED_NAME = re.compile(r"\b(?:nodedb|sql|cluster|tests|bench)(?:\.\w+)+")
_TOUCHED_PER_OTHER = 2
"""So many files that concern the change run for each file that does not."""


def changed_since(commit: str, root: Path = ROOT) -> list[str]:
    """Return the files that differ from a commit, also those that are not committed."""
    commands = (["diff", "--name-only", commit, "--"], ["ls-files", "-o", "--exclude-standard"])
    outputs = [subprocess.check_output(["git", *each], cwd=root, text=True) for each in commands]
    return sorted("".join(outputs).splitlines())


def files_of_run(chosen_tiers: Collection[str], since: str | None, seed: str) -> list[str]:
    """Return the test files of some tiers that a run takes, in its order."""
    files = [file for file in all_test_files() if tiers.may_have(chosen_tiers, ROOT / file)]
    touched, others = in_order(files, changed_since(since) if since else (), seed)
    return interleaved(touched, others)


def all_test_files() -> list[str]:
    """Do not ask git, since the tests of a compiled wheel run in a copy."""
    return sorted(path.relative_to(ROOT).as_posix() for path in tiers.TESTS.rglob("test_*.py"))


def in_order(
    files: Sequence[str], changed: Iterable[str], seed: str
) -> tuple[list[str], list[str]]:
    """Return the test files that concern a change, and the others, each in an order by the seed.

    The changed areas take turns, so that a large one cannot use up the time of a small one, and
    so do an area's words. The test files that have changed, or that name a changed module, count
    as one more area.
    """
    shuffled = random.Random(seed).sample(sorted(files), len(files))
    changed = set(changed)
    modules = {file[:-3].replace("/", ".") for file in changed if file.endswith(".py")}
    touched_areas = sorted({area for file in changed if (area := areas.area_of(file))})
    random.Random(seed).shuffle(touched_areas)
    queues = [[file for file in shuffled if file in changed or _names_any(file, modules)]]
    for area in touched_areas:
        words = f"tests/unit/{area}/", *areas.WORDS[area]
        queues.append(_in_turns([file for file in shuffled if word in file] for word in words))
    touched = _in_turns(queues)
    return touched, [file for file in shuffled if file not in touched]


def _names_any(file: str, modules: set[str]) -> bool:
    return bool(modules) and not modules.isdisjoint(_DOTTED_NAME.findall(text_of(file)))


def _in_turns(queues: Iterable[Sequence[str]]) -> list[str]:
    turns = itertools.chain.from_iterable(itertools.zip_longest(*queues))
    return list(dict.fromkeys(file for file in turns if file))


def interleaved(touched: Sequence[str], others: Sequence[str]) -> list[str]:
    """Mix other files in, since a change can break what its folder does not suggest."""
    places = {file: place for place, file in enumerate(touched)}
    places |= {file: (place + 1) * _TOUCHED_PER_OTHER - 0.5 for place, file in enumerate(others)}
    return sorted(places, key=places.get)


def sorted_items(
    items: Sequence[pytest.Item], files: Sequence[str], seed: str
) -> list[pytest.Item]:
    """Put tests into the order of their files, behind the files that are marked ``every_run``.

    Those that stand alone begin at a place that the seed chooses, as only some may get time.
    """
    by_file: dict[str, list[pytest.Item]] = {file: [] for file in files}
    for item in items:
        by_file.setdefault(item.nodeid.partition("::")[0], []).append(item)
    groups = []
    for file, group in by_file.items():
        loose = [item for item in group if stands_alone(item)]
        start = random.Random(f"{seed} {file}").randrange(len(loose) or 1)
        fixed = [item for item in group if not stands_alone(item)]
        groups.append([*fixed, *loose[start:], *loose[:start]])
    groups.sort(key=lambda group: not any(map(is_required, group)))
    return list(itertools.chain.from_iterable(groups))


def stands_alone(item: pytest.Item) -> bool:
    """Tell whether a test needs none of those before it in its file."""
    return any(marker.name in ("slow", "quick_sample") for marker in item.iter_markers())


def is_required(item: pytest.Item) -> bool:
    """Tell whether a test runs whatever the budget, which its slow cases do not."""
    markers = {marker.name for marker in item.iter_markers()}
    return not markers.isdisjoint({"every_run", "canary"}) and "slow" not in markers
