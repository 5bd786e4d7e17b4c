"""Random calls of every function of PostGIS beside Debian's: the same values and SQLSTATEs."""

import argparse
import json
import random
import re
import sys
import tempfile
import time
from collections import Counter
from functools import partial
from pathlib import Path

import psycopg

from tests.fuzz.postgis_calls import LEFT_OUT, SIGNATURES, CallMaker, Signature
from tests.fuzz.postgis_compare import DIFFERENT, SAME, Answer, verdict_of
from tests.fuzz.postgis_known import known_cause
from tests.isolation.postgresql import running_postgresql
from tests.lib.node_process import running
from tests.lib.postgis import CONTROL_FILE, SAMPLE

GLOBE_WEIGHT = 6
"""So many times as often as others are the functions called that measure on the globe."""
_MEASURES = re.compile(
    r"st_(area|azim|buf|centr|cover|dist|dwi|inters|leng|perim|proj|segm)|_knn|_overlaps"
)


def ask(connection: psycopg.Connection, query: str) -> Answer:
    try:
        return Answer([text for (text,) in connection.execute(query, prepare=False)])
    except psycopg.Error as error:
        if error.sqlstate is None:
            raise RuntimeError(f"the connection has ended in {query}") from error
        return Answer([], error.sqlstate)


def called_signatures(ours: psycopg.Connection, theirs: psycopg.Connection) -> list[Signature]:
    """Return the functions to call in one round, and print which are left out."""
    own, others = ({Signature(*row) for row in each.execute(SIGNATURES)} for each in (ours, theirs))
    reasons = {
        each: next((why for why, found in LEFT_OUT.items() if re.search(found, str(each))), "")
        if each in others
        else "PostGIS 3.3 lacks them"
        for each in own
    }
    for reason, count in sorted(Counter(reasons.values()).items()):
        print(f"{count:6} functions are " + (f"left out: {reason}" if reason else "called"))
    return [
        each
        for each in sorted(own)
        if not reasons[each]
        for _ in range(GLOBE_WEIGHT if each.is_on_globe and _MEASURES.search(each.name) else 1)
    ]


def compare(
    ours: psycopg.Connection, theirs: psycopg.Connection, seed: int, count: int, pattern: str
) -> tuple[Counter[str], list[str]]:
    """Return how often each verdict came, and the agreed calls of the first round as JSON."""
    signatures = [each for each in called_signatures(ours, theirs) if re.search(pattern, str(each))]
    verdicts, agreed = Counter(), []
    for number in range(count):
        signature = signatures[number % len(signatures)]
        query = CallMaker(random.Random(f"{seed}/{number}"), signature).query()
        answers = ask(ours, query), ask(theirs, query)
        verdict = verdict_of(query, signature.result, *answers)
        if verdict == DIFFERENT:
            verdict = known_cause(query, *answers, partial(ask, theirs)) or verdict
        if verdict == DIFFERENT:
            print(f"differs: {signature}\n{query};\n nodedb: {answers[0]}\n PostGIS: {answers[1]}")
        verdicts[f"{SAME} in an error" if verdict == SAME and answers[1].sqlstate else verdict] += 1
        if verdict == SAME and number < len(signatures):
            agreed.append(json.dumps([query, signature.result, *answers[1]]) + "\n")
    return verdicts, agreed


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests.fuzz.postgis", description=__doc__)
    parser.add_argument("--count", type=int, default=5000, help="calls")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--matching", default="", help="a pattern for the signatures to call")
    parser.add_argument("--record", action="store_true", help=f"write {SAMPLE.name} again")
    parsed = parser.parse_args()
    if not CONTROL_FILE.exists():
        sys.exit(f"PostGIS is not installed: there is no {CONTROL_FILE}")
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"-- seed {seed}", flush=True)
    with (
        tempfile.TemporaryDirectory() as folder,
        running_postgresql() as postgres,
        running(Path(folder) / "store") as node,
        psycopg.connect(node.dsn(), autocommit=True) as ours,
        psycopg.connect(postgres, autocommit=True) as theirs,
    ):
        for each in (ours, theirs):
            each.execute("CREATE EXTENSION postgis; SET statement_timeout = '30s'")
        verdicts, agreed = compare(ours, theirs, seed, parsed.count, parsed.matching)
    for verdict, count in verdicts.most_common():
        print(f"{count:6} calls: {verdict}")
    if parsed.record:
        SAMPLE.write_text("".join(agreed))
    return int(DIFFERENT in verdicts)


if __name__ == "__main__":
    sys.exit(main())
