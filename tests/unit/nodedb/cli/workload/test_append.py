"""What one reader of lists may see, given what others have seen and were told."""

import asyncio
from types import SimpleNamespace

import pytest

from nodedb.cli.workload.append import Append, ListAppend, ListState, closed, elements_of, halves
from nodedb.cli.workload.workload import Options


def a_list(longest: str = "1,2,3,") -> ListState:
    """Return a list that was seen once."""
    state = ListState(7)
    state.longest = longest
    return state


@pytest.mark.parametrize("items", ["", "1,", "1,2,3,", "1,2,3,4,"])
def test_reads_that_agree(items: str) -> None:
    state = a_list()
    assert state.contradictions(items, 0) == []
    assert state.longest == max(items, "1,2,3,", key=len)


def test_another_order_is_found() -> None:
    assert a_list().contradictions("1,3,", 0) == ["list 7 was '1,2,3,' and then '1,3,'"]
    # 1 and 12 begin alike, but are not the same element.
    assert a_list("1,").contradictions("12,", 0) != []


def test_an_acknowledged_append_is_there_for_whoever_begins_later() -> None:
    state = a_list("")
    state.acknowledged = [1, 2]
    assert state.contradictions("1,", acknowledged_count=1) == []
    assert state.contradictions("1,", acknowledged_count=2) == [
        "list 7 lacks [2], which had been acknowledged: '1,'"
    ]


def test_refused_and_repeated_appends_are_found() -> None:
    state = a_list("")
    state.refused = {2}
    assert state.contradictions("1,2,", 0) == ["list 7 has [2], which had been refused"]
    assert a_list("").contradictions("1,1,", 0) == ["list 7 has an element twice: '1,1,'"]


def test_a_transaction_is_seen_as_a_whole() -> None:
    state = a_list()
    state.together = {3: (Append(7, 3), Append(8, 4))}
    assert halves(state, {1, 3}, {8: {4}}) == []
    assert halves(state, {1}, {8: set()}) == []
    # Nothing is known of a list that was not read.
    assert halves(state, {1, 3}, {9: set()}) == []
    assert halves(state, {1, 3}, {8: {5}}) == [
        "element 3 of list 7 was seen, and not 4 of list 8, appended by the same transaction"
    ]


def test_a_closed_list_is_known_by_its_length_and_checksum() -> None:
    kept = closed("1,2,")
    assert closed("1,2,3,"[: kept.length]) == kept
    assert closed("2,1,3,"[: kept.length]) != kept
    assert elements_of("") == []


def test_half_a_transaction_is_found_at_the_end() -> None:
    """Its answer was lost, so each half alone may be there or not."""
    rows: list[tuple[int, str]] = []

    async def one(*_: object) -> int:
        return 1

    async def lists(*_: object) -> list[tuple[int, str]]:
        return rows

    connection = SimpleNamespace(fetchval=one, fetch=lists)
    run = ListAppend({"keys": 2}, Options(), pytest.fail)
    asyncio.run(run.begin(connection))
    appends = (Append(0, 1), Append(1, 2))
    run._lists[0].together = {1: appends}
    run._lists[1].together = {2: appends}
    for rows, is_whole in (([], True), ([(0, "1,"), (1, "2,")], True), ([(0, "1,")], False)):
        found = asyncio.run(run.check_told(connection))
        assert (found == []) == is_whole, rows
