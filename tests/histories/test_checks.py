"""Every workload's check sees what it is there for, in a history that was spoilt by hand."""

from __future__ import annotations

import pytest

from tests.histories.bank import ACCOUNTS, BALANCE, Audit, Transfer, wrong_money
from tests.histories.foreign_key_race import Event, wrong_families
from tests.histories.lock_election import Reign, two_holders
from tests.histories.nemesis import KINDS, strikes
from tests.histories.stalls import stalls
from tests.histories.tickets import Purchase, wrong_tickets
from tests.histories.unique_race import Claim, wrong_owners

BALANCES = dict.fromkeys(range(ACCOUNTS), BALANCE)
MOVED = BALANCES | {1: BALANCE - 5, 2: BALANCE + 5}
ROW = (7, 1, 2, 5)


def transfer(outcome: str) -> Transfer:
    return Transfer(*ROW, outcome)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("events", "recorded", "balances", "found"),
    [
        ([transfer("ok"), Audit("x", ACCOUNTS * BALANCE)], [ROW], MOVED, []),
        ([transfer("unknown")], [ROW], MOVED, []),
        ([transfer("unknown")], [], BALANCES, []),
        ([Audit("x", 17)], [], BALANCES, ["audit, x: 17"]),
        ([transfer("ok")], [], BALANCES, ["lost"]),
        ([transfer("aborted")], [ROW], MOVED, ["is there"]),
        ([], [ROW], MOVED, ["nobody made transfer 7"]),
        # Half of it.
        ([transfer("ok")], [ROW], MOVED | {2: BALANCE}, ["account 2"]),
        # Done twice.
        ([transfer("ok")], [ROW], BALANCES | {1: 990, 2: 1010}, ["account 1", "account 2"]),
    ],
)
def test_bank(
    events: list[Transfer | Audit],
    recorded: list[tuple[int, int, int, int]],
    balances: dict[int, int],
    found: list[str],
) -> None:
    told = wrong_money(events, recorded, balances)
    assert len(told) == len(found), told
    assert all(line.startswith(start) for line, start in zip(told, found, strict=True)), told


def claim(owner: int, outcome: str, state: str = "", tables: tuple[int, ...] = (0,)) -> Claim:
    return Claim(owner, 5, tables, outcome, state)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("claims", "rows", "found"),
    [
        ([claim(1, "ok"), claim(2, "aborted", "23505")], [(0, 5, 1)], []),
        ([claim(1, "unknown", "40003", (0, 1))], [(0, 5, 1), (1, 5, 1)], []),
        ([claim(1, "ok"), claim(2, "ok")], [(0, 5, 1), (0, 5, 2)], ["has the owners"]),
        ([claim(1, "ok"), claim(2, "ok")], [(0, 5, 2)], ["success in vain"]),
        ([claim(1, "ok")], [], ["success in vain"]),
        ([claim(1, "aborted", "23505")], [], ["for nobody's sake"]),
        # Its own first run was committed, and the second refused.
        ([claim(1, "aborted", "23505")], [(0, 5, 1)], ["told failure, but owns it"]),
        ([claim(1, "unknown", "lost", (0, 1))], [(1, 5, 1)], ["torn"]),
    ],
)
def test_unique_race(
    claims: list[Claim], rows: list[tuple[int, int, int]], found: list[str]
) -> None:
    told = wrong_owners(claims, rows)
    assert len(told) == len(found), told
    assert all(part in line for line, part in zip(told, found, strict=True)), told


def event(kind: str, outcome: str, state: str = "", began: float = 5, child: int = 0) -> Event:
    return Event(kind, 3, child, outcome, state, began, began + 1)  # type: ignore[arg-type]


MADE = event("make", "ok", began=0)


@pytest.mark.parametrize(
    ("events", "parents", "children", "found"),
    [
        ([MADE, event("adopt", "ok", child=9)], {3}, {9: 3}, []),
        ([MADE, event("delete", "ok"), event("adopt", "aborted", "23503", 7, 9)], set(), {}, []),
        ([MADE, event("adopt", "ok", child=9)], set(), {9: 3}, ["is an orphan", "lost: make"]),
        ([MADE, event("adopt", "ok", child=9)], {3}, {}, ["lost: adopt"]),
        ([MADE, event("delete", "ok")], {3}, {}, ["still there"]),
        ([MADE, event("delete", "ok"), event("delete", "ok")], set(), {}, ["deleted twice"]),
        ([MADE, event("delete", "aborted", "23503")], {3}, {}, ["there is no child"]),
        ([MADE, event("delete", "aborted", "gone")], {3}, {}, ["not found, but there"]),
        ([MADE, event("adopt", "aborted", "23503", 5, 9)], {3}, {}, ["the parent is there"]),
        # It was made meanwhile.
        ([MADE, event("adopt", "aborted", "23503", 0.5, 9)], {3}, {}, []),
        ([MADE, event("adopt", "aborted", "40001", 5, 9)], {3}, {9: 3}, ["but it is there"]),
    ],
)
def test_foreign_key_race(
    events: list[Event], parents: set[int], children: dict[int, int], found: list[str]
) -> None:
    told = wrong_families(events, parents, children)
    assert len(told) == len(found), told
    assert all(part in line for line, part in zip(told, found, strict=True)), told


def purchase(buyer: int, number: int, outcome: str = "ok", began: float = 0, table="a") -> Purchase:
    return Purchase(table, number, buyer, outcome, began, began + 1)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("purchases", "rows", "found"),
    [
        ([purchase(1, 6), purchase(2, 5, began=0.5)], [("a", 6, 1), ("a", 5, 2)], []),
        ([purchase(1, 0, "unknown"), purchase(2, 0, "unknown")], [("a", 6, 1)], []),
        ([purchase(1, 6)], [], ["lost"]),
        ([purchase(1, 6)], [("a", 7, 1)], ["lost"]),
        ([purchase(1, 7)], [("a", 6, 1), ("a", 7, 1)], ["done twice"]),
        ([purchase(1, 0, "aborted")], [("a", 6, 1)], ["told failure"]),
        ([purchase(1, 6, "aborted"), purchase(2, 6)], [("a", 6, 2)], ["6 of a was given twice"]),
        ([purchase(1, 6, "unknown"), purchase(1, 6, "unknown", 0, "b")], [("a", 6, 1)], ["torn"]),
        ([], [("a", 6, 1)], ["nobody bought"]),
        ([purchase(1, 6), purchase(2, 5, began=2)], [("a", 6, 1), ("a", 5, 2)], ["goes back"]),
    ],
)
def test_tickets(
    purchases: list[Purchase], rows: list[tuple[str, int, int]], found: list[str]
) -> None:
    told = wrong_tickets(purchases, rows)
    assert len(told) == len(found), told
    assert all(line.startswith(start) for line, start in zip(told, found, strict=True)), told


@pytest.mark.parametrize(
    ("spans", "count"),
    [
        ([(0, 1, 2), (0, 3, 4)], 0),
        ([(0, 1, 5), (1, 2, 3)], 0),
        ([(0, 1, 5), (0, 2, 3)], 1),
        ([(0, 1, 9), (0, 2, 3), (0, 4, 5)], 2),
        # A holder without a ping had the lock at some time between its request and the answer.
        ([(0, 1, 5), (0, 3, 2)], 1),
        ([(0, 1, 5), (0, 6, 2)], 0),
        ([(0, 4, 5), (0, 6, 2)], 0),
        ([(0, 2, 5), (0, 3, 1)], 0),
    ],
)
def test_two_holders_of_a_lock(spans: list[tuple[int, float, float]], count: int) -> None:
    reigns = [Reign(key, n, "session", *times) for n, (key, *times) in enumerate(spans)]
    assert len(two_holders(reigns)) == count


def test_stalls_count_only_while_there_was_a_majority() -> None:
    acknowledged = [0.0, 1.0, 2.0, 6.0, 6.5, 12.0, 12.25]
    struck = [(3.0, "kill"), (7.0, "kill all")]
    found = stalls(acknowledged, struck, [(7.5, 11.0)])
    assert found == [("kill", 3.0), ("kill all", 1.5)]


def test_a_seed_draws_the_same_faults() -> None:
    first, second = (strikes(KINDS, 7, 3, 3) for _ in range(2))
    drawn = [next(first) for _ in range(200)]
    assert drawn == [next(second) for _ in range(200)]
    assert {strike.kind for strike in drawn[: len(KINDS)]} == set(KINDS)
    assert {strike.group for strike in drawn} == {0, 1, 2, 3}
