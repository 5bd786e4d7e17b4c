"""Random sessions at three nodes and on PostgreSQL 18: ``python -m tests.fuzz.sessions``.

Each session of ``session_steps`` runs at the leader of the home, at both gateways and on
PostgreSQL. All must send the same rows, tags, SQLSTATEs, notifications and transaction states. A
session that differs is reduced to the steps that it needs. The gateways' metrics count the batches
that were forwarded.
"""

import argparse
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

import psycopg
from psycopg.conninfo import conninfo_to_dict

from tests.fuzz.session_steps import AFTER, BEFORE, ORIGIN, ROLE, SCHEMA, Step, session_of
from tests.lib import postgres_18
from tests.lib.cluster_process import PATIENT, ClusterProcess
from tests.lib.forwarding import FORWARDED, roles
from tests.lib.raw_client import Answer, RawClient
from tests.lib.servers import default_cluster
from tests.lib.subscribers import running_postgresql

FLAGS = (*PATIENT, "--set", "nodedb.postgres_version=18")
DIFFERENCES_MAX = 8


@dataclass
class Report:
    """What a run has done and found."""

    found: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)
    forwarded: Counter[str] = field(default_factory=Counter)
    """By part of the state: the sessions with it of which two nodes have forwarded batches."""


def set_up(dsn: str) -> None:
    """Make the objects that sessions use."""
    with psycopg.connect(dsn, autocommit=True) as connection:
        connection.execute(f"CREATE ROLE {ROLE}; {SCHEMA}")
        connection.execute(f"SELECT pg_replication_origin_create('{ORIGIN}')")


def answers_of(dsn: str, steps: list[Step]) -> list[list[Answer]]:
    """Run a session on a new connection."""
    to = conninfo_to_dict(dsn)
    answers, is_seeded = [], False
    with closing(RawClient(to["host"], int(to["port"]), to["user"], to["dbname"])) as client:
        for step in (*BEFORE, *steps, *AFTER):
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
    for step, one, other in zip((*BEFORE, *steps, *AFTER), expected, got, strict=True):
        lines.append(f"  {step}")
        if one != other:
            return "\n".join((*lines[1:], f"    expected {one}", f"    got      {other}"))
    return ""


def run_sessions(
    cluster: ClusterProcess, postgres: str, seed: int, numbers: Iterable[int]
) -> Report:
    """Compare sessions on servers that are set up."""
    report, nodes = Report(), roles(cluster, "anchor")
    leader, *gateways = (node.dsn() for node in nodes)
    sent = [node.metric(FORWARDED) for node in nodes[1:]]
    for number in numbers:
        parts, steps = session_of(seed, number)
        pairs = [("a gateway", leader, each) for each in gateways]
        if "Python dictionaries" not in parts:  # Its build lacks PL/Python.
            pairs.append(("PostgreSQL", postgres, leader))
            report.counts["on PostgreSQL"] += 1
        servers = dict.fromkeys(dsn for pair in pairs for dsn in pair[1:])
        answers = {dsn: answers_of(dsn, steps) for dsn in servers}
        before, sent = sent, [node.metric(FORWARDED) for node in nodes[1:]]
        report.counts.update(sessions=1, batches=len(steps))
        report.counts["forwarded batches"] += int(sum(sent) - sum(before))
        if all(now > then for now, then in zip(sent, before, strict=True)):
            report.counts["forwarded sessions"] += 1
            report.forwarded.update(parts)
        for name, first, second in pairs:
            if whole := _shown(steps, answers[first], answers[second]):
                shown = _reduced(first, second, steps) or whole
                report.found.append(f"session {number}: the leader and {name} differ\n{shown}")
                break
        if len(report.found) >= DIFFERENCES_MAX:
            break
    return report


def compare(directory: Path, seed: int, numbers: Iterable[int]) -> Report:
    """Start a default cluster and PostgreSQL, set them up, and compare sessions."""
    with (
        default_cluster(directory, *FLAGS) as cluster,
        running_postgresql(postgres_18.BINARIES) as server,
    ):
        postgres = f"host=127.0.0.1 port={server.port} user={server.user} dbname={server.database}"
        with server.connect() as connection:
            connection.execute("ALTER ROLE ALL SET log_min_messages = panic")
        for dsn in (cluster.nodes[0].dsn(), postgres):
            set_up(dsn)
        cluster.nodes[0].connect().execute("CREATE EXTENSION plpython3u")
        report = run_sessions(cluster, postgres, seed, numbers)
        if "Traceback" in cluster.logs():
            report.found.append(cluster.logs())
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
    print(*report.found, sep="\n\n")
    print(f"forwarded sessions by part: {dict(report.forwarded)}")
    print(f"{len(report.found)} differences: {dict(report.counts)}")
    return 1 if report.found or not report.forwarded else 0


if __name__ == "__main__":
    sys.exit(main())
