"""The trials of a search, as a function of its number. What is too much for one takes turns."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain, zip_longest
from pathlib import Path

from tests.isolation.postgresql import BINARIES
from tests.lib import postgis, postgres_18
from tests.lib.forced_plans import SEARCHED_FORCES
from tests.lib.repository import ROOT
from tests.search import whole_plans
from tests.search.trial import Trial
from tests.simulation.run import WORLDS

SEEDS_OF_A_SEARCH = 10_000
"""Search N has the seeds from 10,000 (N + 1) on. Lower ones are left to the tests."""
MIXED_PLANS, WORLDS_OF_A_SEARCH, PROPERTY_TURNS = 6, 6, 3
SEEDS_OF_A_WORLD = 3
ATTEMPTS_ON_BASE = 4
"""For trials whose course depends on the code, so that the same seed does something else there."""

_15, _18 = BINARIES / "postgres", postgres_18.FOLDER / "postgres"
_WIRE = r"^(?:--generator \w+|decoders), seed \d+, case \d+|\.Unhealthy: \D*"
_WHOLE = r"^(FAILED) seed \d+, logs in|^(the conductor died)$|^\S+ (has logged):$"
"""The last two may come without an exception, and any failure of the base would then match."""
_GLOBE = r"(area|azimuth|cover\w+|distance|knn|dwithin|intersects|length|project)\(geography"
_SHOWN = "--findings=/dev/stdout"


def _fuzzer(kind: str, words: str, cost: float, finding: str, *needs: Path, **more: str) -> Trial:
    return Trial(kind, ("-m", *f"tests.fuzz.{words}".split()), finding, cost, needs, **more)


_SQL = _fuzzer(
    "sql",
    f"run --generator=sql --count=800 --seconds=inf {_SHOWN}",
    *(35, r"^## .*|--from \d+ --count 1", _15, _18),
)
_PLANS = _fuzzer("plans", "plans --count=750", 25, r"^(?:WRONG|MORE|EXCEPTED) .*\n.*", _15)
_OTHER_FUZZERS = (
    _fuzzer("compiled", "compiled --count=250", 12, r"^case \d+ of seed \d+"),
    _fuzzer("predicates", "predicates --count=600", 13, r"^(?:wrong|missed): .*", _15),
    _fuzzer(
        "functions",
        f"functions --count=3000 {_SHOWN}",
        *(35, r"^(.*) \(seed \d+, case \d+\)$", _15, _18),
        tolerated=": (refused|accepted|another (SQLSTATE|message|type|value))$",
    ),
    _fuzzer("bytes", "run --generator=bytes --count=2000 --seconds=inf", 10, _WIRE),
    _fuzzer("policies", "policies --count=600", 14, r"^--seed \d+ --from \d+ --count 1\n.*", _15),
    _fuzzer("dumps", "dumps --count=100", 15, r"^(?:CREATE|ALTER|\w+: ERROR:) .*", _15),
    _fuzzer("sessions", "sessions --count=40", 25, r"^session \d+ differs from .*", _18),
    _fuzzer("joins", "joins --count=500", 14, r"^--seed \d+ --from \d+ --count 1\n.*\n.*", _15),
    # Of the calls that make shapes, about one in 3,000 differs for a cause that has no name yet.
    _fuzzer(
        "postgis",
        f"postgis --count=2000 --matching={_GLOBE}",
        *(15, r"^differs: .*", _15, postgis.CONTROL_FILE),
    ),
    _fuzzer("native", "native --seconds=0.5", 8, r"^RuntimeError: .*"),
    _fuzzer("strategies", "strategies --count=250", 12, r"^--seed \d+ --from .*\n.*\n.*", _15),
    _fuzzer("messages", "run --generator=messages --count=1000 --seconds=inf", 10, _WIRE),
)
KINDS = ("whole", "worlds", "properties", "sql", "plans", *(each.kind for each in _OTHER_FUZZERS))


def seeds_of(number: int) -> range:
    return range(SEEDS_OF_A_SEARCH * (number + 1), SEEDS_OF_A_SEARCH * (number + 2))


def trials_of(number: int) -> list[Trial]:
    """Return the trials, each family spread evenly over the list, so that any prefix is varied."""
    seeds = iter(seeds_of(number))
    families = [
        list(family(number, seeds)) for family in (_whole, _planner, _other_fuzzers, _cheap)
    ]
    placed = [(at / len(each), trial) for each in families for at, trial in enumerate(each)]
    return [trial for _, trial in sorted(placed, key=lambda pair: pair[0])]


def _turn(items: Sequence, number: int, count: int) -> list:
    """Return the items that follow those of the search before."""
    return [items[(number * count + place) % len(items)] for place in range(count)]


def _whole(number: int, seeds: Iterator[int]) -> Iterator[Trial]:
    module = "-m", "tests.simulation.whole.run"
    for plan in whole_plans.choose_plans(seeds, number, MIXED_PLANS):
        schedules = (replace(plan, schedule=each) for each in range(ATTEMPTS_ON_BASE))
        yield Trial(
            "whole",
            (*module, *plan.options()),
            _WHOLE,
            whole_plans.cost(plan),
            covers=tuple(whole_plans.features(plan)),
            on_base=tuple((*module, *each.options(spelled_out=True)) for each in schedules),
        )


def _seeded(fuzzer: Trial, seed: int, *options: str) -> Trial:
    return replace(fuzzer, arguments=(*fuzzer.arguments, f"--seed={seed}", *options))


def _planner(number: int, seeds: Iterator[int]) -> Iterator[Trial]:
    yield _seeded(_SQL, next(seeds))
    for force, groups in zip(_turn(SEARCHED_FORCES, number, 2), ((), ("--groups=3",)), strict=True):
        yield _seeded(_PLANS, next(seeds), *groups)
        forced = _seeded(_SQL, next(seeds), f"--force={force}")
        yield replace(forced, covers=(("forced plans", force),))


def _other_fuzzers(number: int, seeds: Iterator[int]) -> Iterator[Trial]:
    for fuzzer in _turn(_OTHER_FUZZERS, number, (len(_OTHER_FUZZERS) + 1) // 2):
        yield _seeded(fuzzer, next(seeds))


def _cheap(number: int, seeds: Iterator[int]) -> Iterator[Trial]:
    worlds = [_world(name, seeds) for name in _turn(list(WORLDS), number, WORLDS_OF_A_SEARCH)]
    return filter(None, chain(*zip_longest(worlds, [_properties(number, seeds)])))


def _world(name: str, seeds: Iterator[int]) -> Trial:
    firsts = [next(seeds) for _ in range(ATTEMPTS_ON_BASE * SEEDS_OF_A_WORLD)][::SEEDS_OF_A_WORLD]
    words = "-m", "tests.simulation.run", f"--world={name}", f"--runs={SEEDS_OF_A_WORLD}"
    attempts = tuple((*words, f"--from={first}") for first in firsts)
    finding = r"^seed \d+ (failed)$"
    return Trial("worlds", attempts[0], finding, 7, covers=(("worlds", name),), on_base=attempts)


def property_files() -> list[str]:
    return [
        path.relative_to(ROOT).as_posix()
        for folder in ("property", "unit")
        for path in sorted((ROOT / "tests" / folder).rglob("test_*.py"))
        if re.search(rb"^(from|import) hypothesis", path.read_bytes(), re.M)
    ]


def _properties(number: int, seeds: Iterator[int]) -> Trial:
    files = property_files()[number % PROPERTY_TURNS :: PROPERTY_TURNS]
    attempts = tuple(
        ("-m", "tests.search.properties", f"--seed={next(seeds)}", *files)
        for _ in range(ATTEMPTS_ON_BASE)
    )
    return Trial("properties", attempts[0], r"^FAILED (\S+)", 30, on_base=attempts)
