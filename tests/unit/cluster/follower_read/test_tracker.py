"""What a leader may close (PROTOCOL rules 44, 45), each rule with its scenario."""

from __future__ import annotations

import pytest

from cluster.follower_read import Ask, BadFollowerReadMessage, Closed, ClosedTimestampTracker, Pair
from cluster.follower_read.message import decode_message, encode_message


def close(
    closer: ClosedTimestampTracker,
    oracle: int,
    index: int,
    *bounds: int,
    term: int = 3,
    has_lease: bool = True,
) -> Pair | None:
    return closer.close(
        term=term, has_lease=has_lease, oracle_timestamp=oracle, bounds=bounds, last_index=index
    )


def test_an_idle_group_is_closed_up_to_what_the_oracle_has_given() -> None:
    closer = ClosedTimestampTracker(1)
    assert close(closer, 100, 7) == Pair(1, 3, 100, 7)
    assert close(closer, 120, 7) == Pair(1, 3, 120, 7)
    assert closer.closed == 120


def test_rule_44_nothing_at_or_above_a_commit_on_its_way() -> None:
    """T1 has timestamp 90 and is not in the log when 100 is given: a reader at 90 would miss it."""
    closer = ClosedTimestampTracker(1)
    assert close(closer, 100, 7, 90 - 1, 95 - 1) == Pair(1, 3, 89, 7)


def test_rule_44_at_most_the_bound_of_what_is_prepared() -> None:
    """T1 was prepared when 80 was the newest timestamp: it commits at 81 or above."""
    closer = ClosedTimestampTracker(1)
    assert close(closer, 100, 7, 80) == Pair(1, 3, 80, 7)
    # It stays there until the outcome is applied; what was closed is repeated, reached sooner.
    assert close(closer, 200, 9, 80) == Pair(1, 3, 80, 7)
    assert close(closer, 210, 10) == Pair(1, 3, 210, 10)


def test_rule_45_without_a_lease_nothing() -> None:
    """Deposed without knowing it: the new leader may be committing at this moment."""
    closer = ClosedTimestampTracker(1)
    assert close(closer, 100, 7, has_lease=False) is None
    assert closer.closed == 0


def test_nothing_is_closed_before_the_oracle_was_heard_or_amid_a_decision() -> None:
    closer = ClosedTimestampTracker(1)
    assert close(closer, 0, 7) is None
    assert close(closer, 100, 7, 0) is None


def test_another_term_begins_with_its_own_pair() -> None:
    closer = ClosedTimestampTracker(1)
    close(closer, 200, 50)
    assert close(closer, 150, 20, term=4) == Pair(1, 4, 150, 20)


@pytest.mark.parametrize(
    "message", [Ask(2, 9), Closed(1, 9, 1 << 60, (Pair(0, 3, 5, 6), Pair(1, 3, 1 << 60, 7)))]
)
def test_messages_there_and_back(message: Ask | Closed) -> None:
    assert decode_message(encode_message(message)) == message


@pytest.mark.parametrize("data", [b"", b"\1", b"\2\1\x92\1\2", b"\1\1\x91\1", b"\1\2nonsense"])
def test_bad_messages(data: bytes) -> None:
    with pytest.raises(BadFollowerReadMessage):
        decode_message(data)
