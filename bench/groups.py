"""What several data groups cost where one process leads them all: ``python -m bench.groups``.

A cluster of one node with three groups runs pgbench in turn with one that has a single group, and
with a standalone node. Printed are its rate as a share of theirs: the median, and the middle half
of the rounds.
"""

import argparse
import contextlib
import sys
import tempfile
from pathlib import Path

from bench.between_commits import Figures, measure_in_turn, quartiles
from bench.servers import nodedb
from bench.side_by_side import ROOT, benchmarks, initialise

NODES = {"three groups": 3, "one group": 1, "by itself": 0}


def main() -> int:
    """Start the nodes, fill and measure them."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--name", default="", help="only benchmarks whose name contains this")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=arguments.folder)))
        servers = [
            stack.enter_context(nodedb(folder / str(count), name=name, groups=count))
            for name, count in NODES.items()
        ]
        for server in servers:
            print(f"{server.name}: pgbench -i in {initialise(server):.1f} s", flush=True)
        several, *others = NODES
        print(f"{several + ' against':<22}", *(f"{name:<20}" for name in others))
        for name, (unit, measure) in benchmarks(full=False).items():
            if unit == "tps" and arguments.name in name:
                found = Figures()
                measure_in_turn(
                    found, measure, servers, rounds=arguments.rounds, seconds=arguments.seconds
                )
                shares = (quartiles(found.rates[several], found.rates[other]) for other in others)
                print(f"{name:<22}", *shares, flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
