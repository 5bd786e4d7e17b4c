"""How does nodedb do on slow disks and with data larger than memory, and how much space does it use?

| part | measures |
| --- | --- |
| cold | three nodes with reads of 1 ms: whether work on cold rows disturbs leaders and sessions |
| reads | the bytes that cold point reads and a scan fetch, and the reads in flight |
| memory | the shop in a container whose memory is a fifth of its data; needs Docker |
| flushes | flushes of 3 ms: the loop's time in them, writers' rates, and flushes in a row |
| writes | three nodes that may write 500 times a second: who waits beside random updates |
| space | the size of documents and indexed rows, and the count after many deletes |
| documents | the CPU of reading and updating documents of four sizes; it has no targets |

The nodes' fault injection slows their disks. With ``--no-injection`` the disk has to be slow by
itself, and then PostgreSQL's times are measured too. The servers inherit the environment, except in
containers. The exit status is 1 if a target is missed.

Usage: ``make bench-disks``, or ``python -m bench.disks [PART ...]``
"""

import argparse
import sys
import tempfile
import time
from pathlib import Path

from bench.disks import cold, documents, flushes, memory, reads, space, writes
from bench.disks.figures import heading
from bench.disks.setup import Installation, Setup
from bench.servers import Unavailable
from bench.side_by_side import ROOT, machine, write_report

PARTS = {
    "cold": cold.run,
    "reads": reads.run,
    "memory": memory.run,
    "flushes": flushes.run,
    "writes": writes.run,
    "space": space.run,
    "documents": documents.run,
}
ONLY_BY_NAME = ("memory", "documents")


def parse_arguments(arguments: list[str] | None) -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("parts", nargs="*", metavar="PART", help="without any, all but memory and documents")
    add("--nodedb", metavar="OTHER", help="measure this nodedb command, or this commit")
    add("--before", metavar="OTHER", help="flushes: the command or commit to compare rates with")
    add("--no-injection", action="store_true", help="the disk is slow by itself")
    add("--scale", type=float, default=1, help="of rows and durations; the targets are for 1")
    add("--memory-mib", type=int, default=512, help="memory: the containers' limit")
    add("--seconds", type=float, default=600, help="memory: how long each server is under load")
    add("--stores", type=Path, help="memory: keep the loaded stores here, and use them again")
    add("--nodes", type=int, choices=(1, 3), default=1, help="documents: how many")
    add("--sizes", type=int, nargs="+", default=[3, 12, 50, 200], help="documents: in kB")
    add("--folder", type=Path, default=ROOT / "build", help="where all other data lies")
    add("--report", action="store_true", help="write JSON into bench/results")
    options = parser.parse_args(arguments)
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no part is called {min(unknown)}")
    if min(options.scale, options.memory_mib, options.seconds) <= 0:
        parser.error("--scale, --memory-mib and --seconds must be above 0")
    return options


def setup_of(options: argparse.Namespace, folder: Path) -> Setup:
    """Unpack the commits that were named."""
    nodedb, before = options.nodedb, options.before
    return Setup(
        folder,
        Installation.named(nodedb, folder / "measured") if nodedb else Installation(),
        Installation.named(before, folder / "before") if before else None,
        injects=not options.no_injection,
        scale=options.scale,
        stores=(options.stores or folder).resolve(),
        memory_bytes=options.memory_mib << 20,
        shop_seconds=options.seconds,
        document_nodes=options.nodes,
        document_kilobytes=options.sizes,
    )


def main(arguments: list[str] | None = None) -> int:
    """Run what was asked for."""
    options = parse_arguments(arguments)
    options.folder.mkdir(parents=True, exist_ok=True)
    before, results = machine(), []
    with tempfile.TemporaryDirectory(prefix="disks-", dir=options.folder.resolve()) as folder:
        Path(folder).chmod(0o755)  # PostgreSQL runs as another user.
        setup = setup_of(options, Path(folder))
        for part in options.parts or [each for each in PARTS if each not in ONLY_BY_NAME]:
            print(heading(part), flush=True)
            began = time.monotonic()
            try:
                for figure in PARTS[part](setup):
                    print(figure, flush=True)
                    results.append({"part": part, **figure._asdict(), "missed": figure.is_missed})
            except Unavailable as error:
                print(f"bench: {error}", file=sys.stderr)
                return 1
            print(f"  ({time.monotonic() - began:.0f} s)", flush=True)
    if options.report:
        settings = {
            key: value for key, value in vars(options).items() if not isinstance(value, Path)
        }
        write_report({"machine": before, **settings, "results": results}, "-disks")
    return int(any(result["missed"] for result in results))


if __name__ == "__main__":
    sys.exit(main())
