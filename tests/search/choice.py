"""The trials of a search, as a function of its number. What is too much for one takes turns."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain, islice, zip_longest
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
SAMPLE_STRIDE = 5
"""It divides none of the periods in which fuzzers, worlds and files take turns."""

_15, _18 = BINARIES / "postgres", postgres_18.FOLDER / "postgres"
_WIRE = r"^(?:--generator \w+|decoders), seed \d+, case \d+|\.Unhealthy: \D*"
_WHOLE = r"^(FAILED) seed \d+, logs in|^(the conductor died)$|^\S+ (has logged):$"
"""The last two may come without an exception."""
_GLOBE = r"(area|azimuth|cover\w+|distance|knn|dwithin|intersects|length|project)\(geography"
_SHOWN = "--findings=/dev/stdout"
_ALONE = r"--from=\1 --count=1"
_NAMED_BY_OPTIONS = r"--from (\d+) --count 1\b", _ALONE
_NAMED_BY_NUMBER = r"seed \d+, case (\d+)", _ALONE


def _fuzzer(
    kind: str,
    words: str,
    cost: float,
    finding: str,
    *needs: Path,
    case: tuple[str, str] | None = None,
) -> Trial:
    return Trial(kind, ("-m", *f"tests.fuzz.{words}".split()), finding, cost, needs, case=case)


_WHOLE_NODES = Trial("whole", ("-m", "tests.simulation.whole.run"), _WHOLE, 40)
_WORLDS = Trial(
    "worlds",
    ("-m", "tests.simulation.run"),
    *(r"^seed \d+ failed$", 7),
    case=(r"^seed (\d+) failed$", r"--from=\1 --runs=1"),
)
_PROPERTIES = Trial("properties", ("-m", "tests.search.properties"), r"^FAILED (\S+)", 30)
_SQL = _fuzzer(
    "sql",
    f"run --generator=sql --count=800 --seconds=inf {_SHOWN}",
    *(35, r"^## .*|--from \d+ --count 1", _15, _18),
    case=_NAMED_BY_OPTIONS,
)
_PLANS = _fuzzer("plans", "plans --count=750", 25, r"^(?:WRONG|MORE|EXCEPTED) .*\n.*", _15)
_OTHER_FUZZERS = (
    _fuzzer(
        "compiled",
        "compiled --count=250",
        *(12, r"^case \d+ of seed \d+"),
        case=(r"^case (\d+) of seed", _ALONE),
    ),
    _fuzzer("predicates", "predicates --count=600", 13, r"^(?:wrong|missed): .*", _15),
    _fuzzer(
        "functions",
        f"functions --count=3000 {_SHOWN}",
        *(35, r"^(.*) \(seed \d+, case \d+\)$", _15, _18),
        case=_NAMED_BY_NUMBER,
    ),
    _fuzzer(
        "bytes",
        "run --generator=bytes --count=2000 --seconds=inf",
        *(10, _WIRE),
        case=_NAMED_BY_NUMBER,
    ),
    _fuzzer(
        "policies",
        "policies --count=600",
        *(14, r"^--seed \d+ --from \d+ --count 1\n.*", _15),
        case=_NAMED_BY_OPTIONS,
    ),
    _fuzzer("dumps", "dumps --count=100", 15, r"^(?:CREATE|ALTER|\w+: ERROR:) .*", _15),
    _fuzzer(
        "sessions",
        "sessions --count=40",
        *(25, r"^session \d+ differs from .*|(?<=^    )(?:expected|got) .*", _18),
        case=(r"^session (\d+) differs from", _ALONE),
    ),
    _fuzzer(
        "joins",
        "joins --count=500",
        *(14, r"^--seed \d+ --from \d+ --count 1\n.*\n.*", _15),
        case=_NAMED_BY_OPTIONS,
    ),
    # Of the calls that make shapes, about one in 3,000 differs for a cause that has no name yet.
    _fuzzer(
        "postgis",
        f"postgis --count=2000 --matching={_GLOBE}",
        *(15, r"^differs: .*", _15, postgis.CONTROL_FILE),
    ),
    _fuzzer("native", "native --seconds=0.5", 8, r"^RuntimeError: .*"),
    _fuzzer(
        "strategies",
        "strategies --count=250",
        *(12, r"^--seed \d+ --from .*\n.*\n.*", _15),
        case=(r"--from (\d+) --count 1 --only (\d+)", rf"{_ALONE} --only=\2"),
    ),
    _fuzzer(
        "messages",
        "run --generator=messages --count=1000 --seconds=inf",
        *(10, _WIRE),
        case=_NAMED_BY_NUMBER,
    ),
)
KINDS = {
    each.kind: each for each in (_WHOLE_NODES, _WORLDS, _PROPERTIES, _SQL, _PLANS, *_OTHER_FUZZERS)
}
"""Of each kind, a trial that still lacks its seed."""


def seeds_of(number: int) -> range:
    return range(SEEDS_OF_A_SEARCH * (number + 1), SEEDS_OF_A_SEARCH * (number + 2))


def trials_of(number: int) -> list[Trial]:
    """Return the trials, each family spread evenly over the list, so that a sample is varied."""
    seeds = iter(seeds_of(number))
    families = [
        list(family(number, seeds)) for family in (_whole, _planner, _other_fuzzers, _cheap)
    ]
    placed = [(at / len(each), trial) for each in families for at, trial in enumerate(each)]
    return [trial for _, trial in sorted(placed, key=lambda pair: pair[0])]


def sample_of(number: int) -> list[Trial]:
    """Return the few trials that a run of the gate takes, the dearest first."""
    trials = trials_of(number)[number % SAMPLE_STRIDE :: SAMPLE_STRIDE]
    return sorted(trials, key=lambda trial: -trial.cost)


def _turn(items: Sequence, number: int, count: int) -> list:
    """Return the items that follow those of the search before."""
    return [items[(number * count + place) % len(items)] for place in range(count)]


def _with(trial: Trial, *words: str, **changes: object) -> Trial:
    return replace(trial, arguments=(*trial.arguments, *words), **changes)


def _whole(number: int, seeds: Iterator[int]) -> Iterator[Trial]:
    for plan in whole_plans.choose_plans(seeds, number, MIXED_PLANS):
        covers = tuple(whole_plans.features(plan))
        yield _with(_WHOLE_NODES, *plan.options(), cost=whole_plans.cost(plan), covers=covers)


def _seeded(trial: Trial, seed: int, *options: str) -> Trial:
    return _with(trial, f"--seed={seed}", *options)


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
    first, *_ = islice(seeds, SEEDS_OF_A_WORLD)
    options = f"--world={name}", f"--runs={SEEDS_OF_A_WORLD}", f"--from={first}"
    return _with(_WORLDS, *options, covers=(("worlds", name),))


def property_files() -> list[str]:
    return [
        path.relative_to(ROOT).as_posix()
        for folder in ("property", "unit")
        for path in sorted((ROOT / "tests" / folder).rglob("test_*.py"))
        if re.search(rb"^(from|import) hypothesis", path.read_bytes(), re.M)
    ]


def _properties(number: int, seeds: Iterator[int]) -> Trial:
    files = property_files()[number % PROPERTY_TURNS :: PROPERTY_TURNS]
    return _seeded(_PROPERTIES, next(seeds), *files)
