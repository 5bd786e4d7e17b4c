"""A leader applies a read-modify-write to the current row exactly once, or refuses it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from msgspec.msgpack import Ext
from msgspec.structs import replace

from nodedb.kv.leader.read_modify_write import EDITED_BYTES_MAX, NEVER_HELD
from nodedb.kv.requests import request as r
from nodedb.storage.codecs.long_values import MARK
from nodedb.storage.codecs.stamps import stamped
from nodedb.storage.row_codec import encode_stored
from tests.unit.nodedb.kv.leader.leader import KEY, Leader, reason

if TYPE_CHECKING:
    from sql.types.base import Row

SET_AND_ADD = (1, 0), (2, 16)


def holding(payload: bytes) -> Leader:
    leader = Leader()
    name = leader.begin()
    leader.ask(leader.commit(name, leader.lock(name).lock_lease, payload))
    return leader


def modification(leader: Leader, operands: Row) -> r.Commit:
    commit = leader.commit(leader.begin(), 0, encode_stored(operands))
    return replace(commit, preconditions=[(KEY, NEVER_HELD)], modifications=SET_AND_ADD)


@pytest.mark.parametrize(
    ("before", "amount", "after"),
    [(5, 2, 7), (None, 2, None), (32766, 1, 32767), (-32767, -1, -32768)],
)
def test_repeated_request_modifies_the_row_once(before: int, amount: int, after: int) -> None:
    leader = holding(stamped(encode_stored((1, "old", before, [1.5, "x"])), 77))
    request = modification(leader, (None, "new", amount, None))
    ended = leader.ask(request)
    assert ended.outcome > 0
    assert leader.ask(request) == ended
    leader.change_term()
    assert leader.ask(request) == ended
    assert leader.node.group.newest(KEY) == encode_stored((1, "new", after, [1.5, "x"]))


@pytest.mark.parametrize(
    ("row", "amount"),
    [
        (None, 1),
        ((1, "old", 32767), 1),
        ((1, "old", -32768), -1),
        ((1, "old"), 1),
        ((1, Ext(1, MARK), 0), 1),
        ((1, "x" * EDITED_BYTES_MAX, 0), 1),
    ],
    ids=["absent", "above", "below", "older than its column", "reference", "long"],
)
def test_unusual_modification_is_refused_and_changes_nothing(row: Row | None, amount: int) -> None:
    payload = None if row is None else encode_stored(row)
    leader = holding(payload or b"")
    assert reason(leader.ask(modification(leader, (None, "new", amount)))) == r.CONFLICT
    assert leader.node.group.newest(KEY) == payload


def test_locked_row_is_not_modified() -> None:
    leader = holding(encode_stored((1, "old", 0)))
    leader.lock(leader.begin())
    assert reason(leader.ask(modification(leader, (None, "new", 1)))) == r.LOCK_LEASE_OVER


def test_leader_that_ignores_modifications_refuses_the_request() -> None:
    leader = holding(encode_stored((1, "old", 0)))
    assert (
        reason(leader.ask(replace(modification(leader, (None, "new", 1)), modifications=())))
        == r.CONFLICT
    )
