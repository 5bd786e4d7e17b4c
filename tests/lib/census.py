"""Compares the test functions that exist with those that a run of CI has executed.

    python -m tests.lib.census COLLECTED RECORDS

COLLECTED is the output of ``pytest --collect-only``, and RECORDS the file of ``--record-costs``.
"""

import collections
import json
import sys
from pathlib import Path

from tests.lib.tiers import function_of


def main(collected_path: str, records_path: str) -> int:
    """Name each function that has not run, and end with the counts."""
    lines = Path(collected_path).read_text().splitlines()
    collected = {function_of(line) for line in lines if line.startswith("tests/") and "::" in line}
    by_outcome = collections.defaultdict(set)
    for name, outcome, *_ in map(json.loads, Path(records_path).read_text().splitlines()):
        by_outcome[outcome].add(function_of(name))
    executed = by_outcome["passed"] | by_outcome["failed"]
    excused = collected & by_outcome["excused"] - executed
    unreached = collected & by_outcome["unreached"] - executed - excused
    missing = collected - executed - excused - unreached
    for name in sorted(excused | missing):
        print(f"{'excused' if name in excused else 'FAILED, as no stage runs it'}: {name}")
    print(
        f"{len(collected)} test functions collected, {len(collected & executed)} executed"
        + (f", {len(excused)} not possible on this machine" if excused else "")
        + (f", {len(unreached)} unreached" if unreached else "")
    )
    return int(bool(missing) or not collected)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
