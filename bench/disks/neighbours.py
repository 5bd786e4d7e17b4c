"""A reader and a light writer at each node, which use a small table of their own."""

import contextlib
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial

import psycopg

from bench.bystanders import Errands, bystanders
from bench.servers import Server

PAUSE_SECONDS = 0.1
TABLE = (
    "CREATE TABLE small (id int PRIMARY KEY, n int)",
    "INSERT INTO small SELECT generate_series(0, 9), 0",
)
WORK = {
    "read": ["SELECT n FROM small WHERE id = {}"],
    "write": ["BEGIN", "UPDATE small SET n = n + 1 WHERE id = {}", "COMMIT"],
}


@dataclass
class Findings:
    """The longest read and the longest writing transaction, and every error."""

    longest_ms: dict[str, float] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)


def _set_up(servers: Sequence[Server]) -> tuple[Errands, list[Findings]]:
    def work(kind: str, key: int, connection: psycopg.Connection, found: Findings) -> None:
        began = time.monotonic()
        try:
            for text in WORK[kind]:
                connection.execute(text.format(key))
        except psycopg.Error as error:
            found.errors.append(f"{error.sqlstate}: {error}")
            with contextlib.suppress(psycopg.Error):
                connection.rollback()
        took_ms = 1000 * (time.monotonic() - began)
        found.longest_ms[kind] = max(found.longest_ms.get(kind, 0), took_ms)

    errands: Errands = []
    findings = []
    for key, server in enumerate(servers):
        for kind in WORK:
            findings.append(Findings())
            errand = partial(work, kind, key, server.connect(), findings[-1])
            errands.append((errand, PAUSE_SECONDS))
    return errands, findings


@contextlib.contextmanager
def neighbours(servers: Sequence[Server]) -> Iterator[Findings]:
    """Have each work ten times a second during a block. The findings are there after it."""
    total = Findings()
    with bystanders(partial(_set_up, servers)) as found:
        yield total
    for each in found[0]:
        total.errors += each.errors
        for kind, took_ms in each.longest_ms.items():
            total.longest_ms[kind] = max(total.longest_ms.get(kind, 0), took_ms)
    for error in sorted(set(total.errors)):
        print(f"  a neighbour has failed with {error}")
