"""Runs the conductor, and reads the profiles that its nodes leave."""

import json
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.instructions.builds import ROOT
from bench.instructions.counters import bind_requests
from bench.instructions.rows import ROWS

VALGRIND = (
    *("valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", "--collect-atstart=no"),
    *("--compress-strings=no", "--separate-recs=1", "--vgdb=no"),
)
_ENVIRONMENT = {
    "PYTHONPATH": str(ROOT),
    "PYTHONHASHSEED": "0",
    "TZ": "UTC",
    "LANG": "C.UTF-8",
    # Valgrind counts a repeated string instruction once for each byte, so glibc has to use vectors.
    "GLIBC_TUNABLES": ":".join(
        f"glibc.cpu.x86_rep_{each}_threshold={1 << 30}" for each in ("stosb", "movsb")
    ),
}
_ENGINE = "LmdbSpace___"
"""What mypyc has in the names of the methods that read and write the engine's spaces."""


class Cost(NamedTuple):
    """What one operation costs one node."""

    total: float
    engine: float
    """The part in the engine's spaces, checksums included. Only a compiled wheel shows it."""
    functions: Counter[str]
    """The part of each function, without what it calls."""


Costs = dict[str, list[Cost]]
"""By row, the cost of each node."""


def parse(lines: Iterable[str], operation_count: int) -> Cost:
    """Read callgrind's format, in which the cost after ``calls=`` is that of the whole call."""
    own: Counter[str] = Counter()
    function = called = last = ""
    engine = total = 0
    for line in lines:
        if line.startswith("fn="):
            function = line[3:]
        elif line.startswith("cfn="):
            called = line[4:]
        elif line.startswith("totals:"):
            total = int(line.split()[1])
        elif line.strip() and line[0] in " 0123456789+-*":
            cost = int(line.split()[-1])
            if not last.startswith("calls="):
                own[function] += cost
            elif _ENGINE in called and _ENGINE not in function:
                engine += cost
        last = line
    if not total or total != own.total():
        raise ValueError(f"the profile's total is {total}, and its functions have {own.total()}")
    shares = Counter({name: cost / operation_count for name, cost in own.items()})
    return Cost(total / operation_count, engine / operation_count, shares)


def read(folder: Path, counts: Mapping[str, int]) -> Costs:
    return {
        row: [parse((folder / name).read_text().splitlines(), counts[row]) for name in names]
        for row, names in json.loads((folder / "profiles.json").read_text()).items()
    }


def count(
    packages: Path,
    size: int,
    rows: Sequence[str],
    folder: Path,
    flags: Sequence[str] = (),
    variants: Sequence[str] = (),
    *,
    bytecodes: bool,
) -> Costs:
    """Measure the packages in a cluster of that size. ``folder`` must be new."""
    scenario = ["bench.instructions.scenario", size, flags, variants, rows]
    counts = {row: ROWS[row].count for row in rows}
    return count_scenario(packages, scenario, counts, folder, bytecodes=bytecodes)


def count_scenario(
    packages: Path,
    scenario: Sequence[object],
    counts: Mapping[str, int],
    folder: Path,
    *,
    bytecodes: bool,
) -> Costs:
    """Run a scenario, as the conductor takes it. ``counts`` has the operations of each row."""
    folder.mkdir(parents=True)
    if not bytecodes:
        bind_requests(folder)
    command = [
        *(() if bytecodes else VALGRIND),
        sys.executable,
        "-m",
        "bench.instructions.conductor",
    ]
    command += [str(packages), "Bytecodes" if bytecodes else "Instructions", json.dumps(scenario)]
    command[0] = shutil.which(command[0])
    log = folder / "world.log"
    with log.open("w") as file:
        if subprocess.call(command, cwd=folder, env=_ENVIRONMENT, stdout=file, stderr=file):
            raise RuntimeError(f"the run of {packages} has failed:\n{log.read_text()[-4000:]}")
    return read(folder, counts)
