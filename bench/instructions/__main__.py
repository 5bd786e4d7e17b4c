"""How many machine instructions does each node spend on an operation?

It counts the working tree's compiled wheel with valgrind, in simulation. With ``--against`` it
counts another commit too, and the exit status is 1 if a row costs any node too much more.
docs/reference/performance.md says what the counts leave out.

Usage: ``python -m bench.instructions [--against COMMIT] [--nodes 1] [--rows pgbench COPY]``
"""

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

from bench.instructions import builds, profiles, report
from bench.instructions.rows import ROWS
from bench.instructions.variants import HASHED, SHORTCUTS


def _options(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="rows:\n  " + "\n  ".join(ROWS),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("--against", metavar="COMMIT", help="the commit to compare with")
    add("--groups", type=int, help="so many data groups on three nodes, against the default")
    add(
        "--without", choices=SHORTCUTS, help="compare with three nodes that lack this way to commit"
    )
    add("--hashed", action="store_true", help="hash the tables over the data groups")
    add("--commit", help="count this commit instead of the working tree")
    add("--percent", type=float, default=2, help="by how much a row may be above (default: 2)")
    add("--nodes", type=int, nargs="+", choices=(1, 3), default=[1, 3])
    add("--rows", nargs="+", default=[""], help="only rows whose names contain one of these")
    add("--source", action="store_true", help="compile nothing")
    add("--bytecodes", action="store_true", help="count the source's bytecodes, without valgrind")
    add("--functions", type=int, default=0, metavar="N", help="show N functions under each row")
    add("--keep", type=Path, metavar="FOLDER", help="leave logs and profiles in this new folder")
    options = parser.parse_args(arguments)
    if options.groups or options.without:
        options.nodes = [3]
    for part in options.rows:
        if not any(part in name for name in ROWS):
            parser.error(f"no row has {part!r} in its name")
    options.rows = [name for name in ROWS if any(part in name for part in options.rows)]
    if not options.bytecodes and not shutil.which("valgrind"):
        parser.error("counting instructions needs valgrind; --bytecodes does not")
    return options


def main(arguments: list[str] | None = None) -> int:
    options = _options(arguments)
    commits = {"this": options.commit} | ({"other": options.against} if options.against else {})
    is_compiled = not (options.source or options.bytecodes)
    built = {side: builds.build(each, is_compiled=is_compiled) for side, each in commits.items()}
    flags = {"this": ["--num-groups", str(options.groups)] if options.groups else [], "other": []}
    if options.groups or options.without:
        built.setdefault("other", built["this"])
    variants = {side: [HASHED] if options.hashed else [] for side in flags}
    variants["other"] += [options.without] if options.without else []
    failed = []
    with tempfile.TemporaryDirectory(prefix="instructions-") as temporary:
        for size in options.nodes:
            found = {}
            for side, packages in built.items():
                folder = Path(options.keep or temporary, f"{side}-{size}")
                found[side] = profiles.count(
                    packages,
                    size,
                    options.rows,
                    folder,
                    flags[side],
                    variants[side],
                    bytecodes=options.bytecodes,
                )
            lines = report.table(found["this"], found.get("other"), options.functions)
            print(*lines, "", sep="\n", flush=True)
            if "other" in found:
                failed += report.above(found["this"], found["other"], options.percent)
    for name in failed:
        print(f"more than {options.percent:g} % above {options.against or 'the other'}: {name}")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
