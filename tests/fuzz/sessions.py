"""Random sessions at three nodes and on PostgreSQL 18: ``python -m tests.fuzz.sessions``.

Each session of ``session_steps`` runs at the leader of the home, at both gateways and on
PostgreSQL. All must send the same rows, tags, SQLSTATEs, notifications and transaction states. A
session that differs is reduced to the steps that it needs. The gateways' metrics count the batches
that were forwarded.

The first sessions run one after the other, so that those counts prove the forwarding of each. The
others run in several databases at once.
"""

import argparse
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from tests.fuzz.session_steps import ROLE, SCHEMA, Step, framed, session_of
from tests.lib import postgres_18
from tests.lib.cluster_process import PATIENT, ClusterProcess
from tests.lib.forwarding import AT_FOLLOWERS, FORWARDED
from tests.lib.raw_client import Answer, RawClient
from tests.lib.servers import default_cluster
from tests.lib.subscribers import running_postgresql

FLAGS = (*PATIENT, "--set", "nodedb.postgres_version=18")
"""Sessions run beside a real PostgreSQL, which has no election that could fail a block."""
DIFFERENCES_MAX = 8
ALONE_COUNT = 20
DATABASES = 4


@dataclass
class Report:
    """What a run has done and found."""

    found: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)
    forwarded: Counter[str] = field(default_factory=Counter)
    """By part of the state: the sessions with it that ran alone, and that two nodes forwarded."""


def answers_of(dsn: str, steps: list[Step]) -> list[list[Answer]]:
    """Run a session on a new connection."""
    to = conninfo_to_dict(dsn)
    answers, is_seeded = [], False
    with closing(RawClient(to["host"], int(to["port"]), to["user"], to["dbname"])) as client:
        for step in framed(steps):
            before = client.parameters.copy()
            got = client.simple(step) if isinstance(step, str) else client.batch(step)
            has_failed = any(tag == "E" for tag, _ in got)
            is_seeded |= "seed" in str(step) and not has_failed
            # The protocol leaves open whether an error follows a RowDescription, and where in an
            # answer the asynchronous messages come.
            hidden = "S" + "T" * has_failed + "D" * ("random()" in str(step) and not is_seeded)
            got = [each for each in got if each[0] not in hidden]
            got.sort(key=lambda each: "NA".find(each[0]))
            changed = sorted(client.parameters.items() - before.items())
            answers.append(got + [(name, text.replace(to["user"], "")) for name, text in changed])
    return answers


def _reduced(first: str, second: str, steps: list[Step]) -> str:
    """Describe the difference between two servers by as few steps as show it."""
    for size in (6, 1):
        for at in reversed(range(0, len(steps), size)):
            fewer = steps[:at] + steps[at + size :]
            if answers_of(first, fewer) != answers_of(second, fewer):
                steps = fewer
    return _shown(steps, answers_of(first, steps), answers_of(second, steps))


def _shown(steps: list[Step], expected: list[list[Answer]], got: list[list[Answer]]) -> str:
    lines = []
    for step, one, other in zip(framed(steps), expected, got, strict=True):
        lines.append(f"  {step}")
        if one != other:
            return "\n".join((*lines, f"    expected {one}", f"    got      {other}"))
    return ""


class Comparison:
    """One database, in the cluster and on PostgreSQL."""

    def __init__(self, cluster: ClusterProcess, postgres: str, name: str, report: Report) -> None:
        self._nodes = [node.dsn(dbname=name) for node in cluster.nodes]
        self._postgres = make_conninfo(postgres, dbname=name)
        self._report = report
        for dsn in (cluster.nodes[0].dsn(), postgres):
            _execute(dsn, f"CREATE DATABASE {name}")
        _execute(self._nodes[0], f"CREATE EXTENSION plpython3u; {SCHEMA}")
        _execute(self._postgres, SCHEMA)

    def run(self, sessions: Iterable[tuple[int, list[str], list[Step]]]) -> Counter[str]:
        """Compare some sessions, and count them."""
        counts, found = Counter(), self._report.found
        for number, parts, steps in sessions:
            if len(found) >= DIFFERENCES_MAX:
                break
            first, *others = self._nodes
            if "Python dictionaries" not in parts:  # That build of PostgreSQL lacks PL/Python.
                others.append(self._postgres)
                counts["on PostgreSQL"] += 1
            counts.update({"sessions": 1, "batches at gateways": 2 * len(framed(steps))})
            got = answers_of(first, steps)
            for other in others:
                if whole := _shown(steps, answers_of(other, steps), got):
                    name = "PostgreSQL" if other is self._postgres else "another node"
                    shown = _reduced(other, first, steps) or whole
                    found.append(f"session {number} differs from {name}:\n{shown}")
                    print(found[-1], flush=True)
                    break
        return counts


def _execute(dsn: str, text: str) -> None:
    with psycopg.connect(dsn, autocommit=True) as connection:
        connection.execute(text)


def _run_all(cluster: ClusterProcess, postgres: str, seed: int, numbers: range) -> Report:
    report, together = Report(), []
    databases = [Comparison(cluster, postgres, "sessions_0", report)]
    sent = [node.metric(FORWARDED) for node in cluster.nodes]
    for number in numbers:
        parts, steps = session_of(seed, number)
        if number >= ALONE_COUNT and "temporary slots" not in parts:  # Slots' names are global.
            together.append((number, parts, steps))
            continue
        report.counts += databases[0].run([(number, parts, steps)])
        before, sent = sent, [node.metric(FORWARDED) for node in cluster.nodes]
        if sum(now > then for now, then in zip(sent, before, strict=True)) >= 2:
            report.forwarded.update(parts)
    together.sort(key=lambda each: "temporary objects" in each[1])  # Their DDL outdates all plans.
    more = range(1, min(DATABASES, len(together)))
    databases += [Comparison(cluster, postgres, f"sessions_{at}", report) for at in more]
    with ThreadPoolExecutor(DATABASES) as pool:
        for counts in pool.map(Comparison.run, databases, [iter(together)] * DATABASES):
            report.counts += counts
    report.counts["forwarded"] = int(sum(node.metric(FORWARDED) for node in cluster.nodes))
    report.counts["at followers"] = int(sum(node.metric(AT_FOLLOWERS) for node in cluster.nodes))
    return report


def compare(directory: Path, seed: int, numbers: range) -> Report:
    """Start a cluster and PostgreSQL, and compare sessions. An odd seed has reads forwarded too."""
    reads = f"nodedb.replica_reads={'off' if seed % 2 else 'on'}"
    with (
        default_cluster(directory, *FLAGS, "--set", reads) as cluster,
        running_postgresql(postgres_18.BINARIES) as server,
    ):
        postgres = f"host=127.0.0.1 port={server.port} user={server.user} dbname={server.database}"
        _execute(postgres, f"CREATE ROLE {ROLE}; ALTER ROLE ALL SET log_min_messages = panic")
        _execute(cluster.nodes[0].dsn(), f"CREATE ROLE {ROLE}")
        report = _run_all(cluster, postgres, seed, numbers)
        if "Traceback" in cluster.logs():
            print(cluster.logs())
            report.found.append("a node has logged a traceback")
    return report


def main() -> int:
    """Run the command; returns its exit status."""
    parser = argparse.ArgumentParser(prog="tests.fuzz.sessions", description=__doc__)
    parser.add_argument("--count", type=int, default=2000, help="sessions")
    parser.add_argument("--seed", type=int, default=time.time_ns() % (1 << 32))
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first session")
    parsed = parser.parse_args()
    if not postgres_18.BINARIES:
        parser.error("PostgreSQL 18 is missing: make postgres-18")
    print(f"seed {parsed.seed}", flush=True)
    numbers = range(parsed.first, parsed.first + parsed.count)
    with tempfile.TemporaryDirectory() as folder:
        report = compare(Path(folder), parsed.seed, numbers)
    print(f"forwarded sessions by part: {dict(report.forwarded)}")
    print(f"{len(report.found)} differences: {dict(report.counts)}")
    counts = report.counts
    has_used_peers = (
        4 * (counts["forwarded"] + counts["at followers"]) > counts["batches at gateways"]
    )
    return 0 if has_used_peers and not report.found else 1


if __name__ == "__main__":
    sys.exit(main())
