"""What a scan must show, and what the mixes are made of."""

import asyncio
from collections import Counter
from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.cli.workload.client import Client
from nodedb.cli.workload.failure import Failed, FailureKind
from nodedb.cli.workload.hosts import Host, Hosts
from nodedb.cli.workload.workload import Options
from nodedb.cli.workload.ycsb import MIXES, Ycsb

FIRST_OF_RUN = 1_000_000_000


async def answer(*_: object) -> int:
    return 1


def a_run(mix: str = "e", records: int = 5) -> tuple[Ycsb, list[str]]:
    """Return the first run over a table, and what it will complain of."""
    violations: list[str] = []
    scale = {"records": records, "field-bytes": 12}
    ycsb = Ycsb(scale, Options(mix=mix), violations.append)
    asyncio.run(ycsb.begin(SimpleNamespace(fetchval=answer)))
    return ycsb, violations


def a_client() -> Client:
    return Client(0, Hosts([Host("a", {})]), seed=1, setup=(), timeout_seconds=1)


@pytest.mark.parametrize("mix", sorted(MIXES))
def test_mixes(mix: str) -> None:
    ycsb, _ = a_run(mix)
    client = a_client()
    kinds = Counter(ycsb.draw(client).name for _ in range(4000))
    assert {kind: pytest.approx(times / 40, abs=3) for kind, times in kinds.items()} == MIXES[mix]


def scan(found: list[int], first: int = 3, count: int = 4) -> list[str]:
    """Scan a table of five records and three inserts, of which the second failed."""
    ycsb, violations = a_run()
    for number in (1, 2, 3):
        assert ycsb._inserts.next() == number
    ycsb._inserts.fail(2, Failed(FailureKind.LOST, "08006", "broken", may_be_done=True))

    async def fetch(*_: object) -> list[tuple[Any, ...]]:
        return [(id_, *(f"{id_}.{column}:" for column in range(10))) for id_ in found]

    asyncio.run(ycsb._scan(SimpleNamespace(fetch=fetch, host=None), first, count))
    return violations


INSERTED = [FIRST_OF_RUN + number for number in range(4)]


@pytest.mark.parametrize(
    "found", [[3, 4, INSERTED[1], INSERTED[3]], [3, 4, INSERTED[1], INSERTED[2]]]
)
def test_a_scan_may_show_what_nobody_knows_of(found: list[int]) -> None:
    assert scan(found) == []


@pytest.mark.parametrize(
    ("found", "missing"),
    [
        ([3, INSERTED[1], INSERTED[3]], 4),
        ([3, 4, INSERTED[3]], INSERTED[1]),
        ([3, 4, INSERTED[1]], INSERTED[3]),
    ],
)
def test_a_scan_shows_what_was_acknowledged(found: list[int], missing: int) -> None:
    assert scan(found) == [f"a scan from 3 to {FIRST_OF_RUN + 4} lacks [{missing}]"]


def test_a_scan_is_in_order() -> None:
    assert scan([4, 3]) == ["a scan of 4 records from 3 gave [4, 3]"]


def test_an_insert_under_way_need_not_be_seen() -> None:
    ycsb, _ = a_run()
    number = ycsb._inserts.next()
    ycsb._under_way.add(number)
    seen = ycsb._seen()
    ycsb._under_way.remove(number)
    assert not seen.has(number)
    assert ycsb._seen().has(number)
