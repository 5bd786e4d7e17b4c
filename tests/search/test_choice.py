"""What searches cover, judged from their lists of trials alone."""

import itertools
import re

import pytest

from tests.lib.forced_plans import SEARCHED_FORCES
from tests.lib.repository import ROOT
from tests.search.choice import KINDS, property_files, sample_of, seeds_of, trials_of
from tests.search.trial import Outcome
from tests.simulation.run import WORLDS
from tests.simulation.whole.faults import FAULTS
from tests.simulation.whole.miniatures import MINIATURES
from tests.simulation.whole.operations import OPERATIONS
from tests.simulation.whole.origins import ORIGINS
from tests.simulation.whole.plan import THEMES
from tests.simulation.whole.workloads.registry import WORKLOADS

NUMBERS = range(2500, 2504)


@pytest.fixture(scope="module")
def searches():
    return [trials_of(number) for number in NUMBERS]


def covered(trials, topic):
    return {name for trial in trials for each, name in trial.covers if each == topic}


def test_a_number_gives_the_same_trials_again(searches):
    assert trials_of(NUMBERS[0]) == searches[0]


def test_no_seed_is_used_twice(searches):
    assert seeds_of(NUMBERS[0]).stop <= seeds_of(NUMBERS[1]).start
    for number, trials in zip(NUMBERS, searches, strict=True):
        seeds = [int(re.search(r"--(?:seed|from).(\d+)", each.command)[1]) for each in trials]
        assert len(set(seeds)) == len(seeds)
        assert all(seed in seeds_of(number) for seed in seeds)


@pytest.mark.parametrize(
    ("topic", "names", "share_of_one"),
    [
        ("themes", THEMES, 1),
        ("operations", OPERATIONS, 1),
        ("miniatures", MINIATURES, 1),
        ("workloads", WORKLOADS, 0.8),
        ("faults", FAULTS, 0.8),
        ("origins", ORIGINS, 0.75),
        ("worlds", WORLDS, 0.25),
        ("forced plans", SEARCHED_FORCES, 0.25),
    ],
)
def test_one_search_covers_much_and_four_cover_all(searches, topic, names, share_of_one):
    assert covered(itertools.chain(*searches), topic) == set(names)
    assert all(len(covered(trials, topic)) >= share_of_one * len(names) for trials in searches)


def test_every_fuzzer_and_property_test_has_its_turn(searches):
    words = {word for trials in searches for trial in trials for word in trial.arguments}
    runners = [
        path for path in (ROOT / "tests/fuzz").glob("*.py") if "__main__" in path.read_text()
    ]
    assert len(runners) > 5
    assert {f"tests.fuzz.{path.stem}" for path in runners} <= words
    assert len(property_files()) > 20
    assert set(property_files()) <= words
    assert {trial.kind for trials in searches[:2] for trial in trials} == set(KINDS)


def test_a_search_takes_about_eight_minutes(searches):
    for trials in searches:
        assert 7 * 60 < sum(trial.cost for trial in trials) < 10 * 60


@pytest.mark.thorough
def test_the_samples_of_ten_runs_have_every_kind():
    samples = [sample_of(number) for number in range(2500, 2510)]
    assert {trial.kind for trials in samples for trial in trials} == set(KINDS)
    assert all(sum(trial.cost for trial in trials) < 4 * 60 for trials in samples)


@pytest.mark.parametrize("text", ["the conductor died", "n1 has logged:\nbackground task failed"])
def test_a_failure_of_whole_nodes_without_an_exception_has_a_finding_of_its_own(text):
    plain, named = (
        Outcome(1, f"FAILED seed 1, logs in here\n{each}\n").findings(KINDS["whole"].finding)
        for each in ("", text)
    )
    assert plain < named


@pytest.mark.parametrize(
    ("kind", "output", "options"),
    [
        ("worlds", "seed 8 failed", "--from=8 --runs=1"),
        ("sql", "(python -m tests.fuzz.run --seed 5 --from 8 --count 1)", "--from=8 --count=1"),
        ("compiled", "case 8 of seed 5", "--from=8 --count=1"),
        ("functions", "abs(int4): refused (seed 5, case 8)", "--from=8 --count=1"),
        ("sessions", "session 8 differs from PostgreSQL:", "--from=8 --count=1"),
        ("strategies", "--seed 5 --from 8 --count 1 --only 3", "--from=8 --count=1 --only=3"),
    ],
)
def test_a_failing_case_can_run_alone(kind, output, options):
    (case,) = KINDS[kind].cases_in(f"seed 5\n{output}\n{output}\n")
    assert case.command.endswith(f" {options}")
    assert case.command.count("--count=") <= 1
