"""The program that valgrind runs. It leaves logs, profiles and their list in its directory.

Arguments: the folder of the packages, the counter's class, and a list in JSON. That has the module
of a scenario, and then the arguments for its ``measure``.
"""

import gc
import importlib
import json
import os
import resource
import sys
from pathlib import Path

import lmdb

from bench.instructions import boundary, counters
from bench.instructions.builds import PACKAGES
from tests.lib import wheel_alias
from tests.simulation.whole.launcher import FAILURES_IN_LOGS, IMPORTED_ONCE
from tests.simulation.whole.system import library, page_cache
from tests.simulation.whole.world import World

STACK_BYTES = 128 << 20
MAP_BYTES = 1 << 30
"""Valgrind has too little address space for the map that a node asks of LMDB."""


def _import_product(packages: Path) -> None:
    """Import once for all nodes. An older commit has other modules, which its nodes import."""
    sys.path.insert(0, str(packages))
    for name in IMPORTED_ONCE:
        if name.startswith("nodedb.") and (packages / f"{name.replace('.', '/')}.py").exists():
            importlib.import_module("nodedb.runtime.stack").import_in_one_block(name)
    for name in PACKAGES:
        if (packages / "nodedb" / f"_{name}").exists():  # Or the simulation takes the checkout's.
            wheel_alias.take(name)
        assert Path(importlib.import_module(name).__path__[0]).is_relative_to(packages)
    # If the real kernel reported one missing page, a node would look for more before each read.
    if (packages / "nodedb/runtime/system/page_cache.py").exists():
        page_cache.install(importlib.import_module("nodedb.runtime.system.page_cache"))


def main(packages: str, counter_name: str, scenario: str) -> None:
    counter = getattr(counters, counter_name)()
    library.install()
    boundary.install(counter.toggle)
    lmdb.open = lambda path, **named: lmdb.Environment(path, **named | {"map_size": MAP_BYTES})
    _import_product(Path(packages))
    # A node that has to raise this limit tells Python 3.14 where "[stack]" is, which is valgrind's.
    _, most = resource.getrlimit(resource.RLIMIT_STACK)
    resource.setrlimit(resource.RLIMIT_STACK, (min(STACK_BYTES, most % 2**64), most))
    module, *arguments = json.loads(scenario)
    measure = importlib.import_module(module).measure
    gc.freeze()
    world = World(seed=1)
    try:
        found = library.new_event_loop().run_until_complete(measure(world, counter, *arguments))
    finally:
        world.close()
    for machine in world.machines:
        assert not any(words in machine.log() for words in FAILURES_IN_LOGS), machine.log()
    Path("profiles.json").write_text(json.dumps(found))
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
