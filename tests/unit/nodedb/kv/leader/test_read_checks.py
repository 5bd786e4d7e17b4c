"""A read set that is checked in steps misses no write that comes meanwhile (PROTOCOL rule 191)."""

import gc
import weakref
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from nodedb.kv import log_commands as e
from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.kv.keys import index_prefix, prefix_range
from nodedb.kv.leader.read_checks import HELD_SECONDS, KEPT_SECONDS
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Waiter
from tests.unit.nodedb.kv.leader.leader import Leader, reason

READ, UNREAD = index_prefix(101, 1), index_prefix(102, 1)
KEYS = tuple(READ + (2 * n).to_bytes(2, "big") for n in range(2000))
PHANTOM = READ + (1).to_bytes(2, "big")
READ_SETS = {"range": {"ranges": (prefix_range(READ),)}, "keys": {"reads": (PHANTOM, *KEYS)}}


class Held(Leader):
    """A commit whose check has read a part of its set, and waits for ``disk``."""

    def __init__(self, monkeypatch, read_set) -> None:
        super().__init__()
        self.group, self.checks = self.node.group, self.leaseholder.read_checks
        self.write(*KEYS)
        name = self.begin()
        self.request = replace(self.commit(name, self.lock(name).lock_lease), **read_set)
        self.disk = Waiter()
        fetches = iter([None, SimpleNamespace(wait=lambda: self.disk)])
        for method in "fetch_keys", "fetch_ranges":
            monkeypatch.setattr(type(self.group.cold.rows), method, lambda *_: next(fetches, None))
        self.answers = []
        self.hold()
        assert not self.answers

    def write(self, *keys: bytes) -> None:
        self.group.apply(e.RowWrites(self.begin(), 0, [(7, key, b"x") for key in keys]), 0)

    def hold(self) -> None:
        assert self.checks.hold(self.request, self.resume, self.answers.append)
        self.node.timers.advance(0.01)

    def resume(self, reply) -> None:
        self.resumed = reply

    def outcome(self):
        """Let the check end, and validate without the rows."""
        self.disk.set_result(None)
        self.node.timers.advance(0.01)
        self.group.has_newer = self.group.newest_version = None
        self.group.newest_or_lost = lambda _key: (0, None)
        answer = self.ask(self.request)
        self.resumed(answer)
        assert not self.checks.by_transaction
        assert not self.group.changes.is_wanted
        return answer.reason if isinstance(answer, r.Refused) else answer.outcome > 0


@pytest.fixture(params=READ_SETS)
def held(request, monkeypatch):
    return Held(monkeypatch, READ_SETS[request.param])


def test_a_write_elsewhere_is_no_conflict(held):
    held.write(UNREAD + b"k")
    assert held.outcome() is True


@pytest.mark.parametrize("key", [KEYS[0], PHANTOM, KEYS[-1]])
def test_a_write_during_the_check_is_a_conflict(held, key):
    held.write(key)
    assert held.outcome() == r.CONFLICT


def test_a_write_between_the_check_and_validation_is_a_conflict(held):
    held.disk.set_result(None)
    held.node.timers.advance(0.01)
    assert held.checks.verdict(held.request) is False
    held.write(KEYS[0])
    assert held.outcome() == r.CONFLICT


def test_rows_that_are_copied_in_for_a_move_are_no_conflict(held):
    copy_id = held.begin()
    held.group.apply(e.CopyBegun(copy_id, (9,)), 0)
    held.group.apply(e.CopiedRows(copy_id, held.begin() + 2, [(9, KEYS[0] + b"+", b"x")]), 0)
    assert held.group.rows.get(KEYS[0] + b"+")
    assert held.outcome() is True


def test_replaced_rows_are_a_conflict(held):
    held.group.save()
    held.group.reload()
    assert held.outcome() == r.CONFLICT


def test_a_request_that_comes_again_joins_its_check(held):
    (check,) = held.checks.by_transaction.values()
    held.node.timers.advance(HELD_SECONDS)
    assert reason(held.answers[0]) == r.NOT_SERVED
    assert held.answers[0].blockers
    held.hold()
    assert list(held.checks.by_transaction.values()) == [check]
    assert held.outcome() is True


def test_a_check_ends_if_nobody_asks_again(held):
    held.node.timers.advance(KEPT_SECONDS + 1)
    assert not held.checks.by_transaction
    assert not held.group.changes.is_wanted


class HeldAmidSlices(Held):
    """Its check begins when a long entry has written a key of the set, but does not show it yet."""

    def hold(self) -> None:
        others = [UNREAD + n.to_bytes(2, "big") for n in range(APPLY_SLICE_ROWS)]
        writes = [(7, key, b"y") for key in (KEYS[-1], *others)]
        self.slices = self.group.apply(e.RowWrites(self.begin(), 0, writes), 0)
        next(self.slices)
        assert self.group.rows.get(KEYS[-1]).endswith(b"y")
        assert self.group.newest(KEYS[-1]) == b"x"
        super().hold()


@pytest.mark.parametrize("read_set", READ_SETS)
def test_a_slice_from_before_the_check_is_a_conflict(monkeypatch, read_set):
    held = HeldAmidSlices(monkeypatch, READ_SETS[read_set])
    held.disk.set_result(None)
    held.node.timers.advance(0.01)
    list(held.slices)
    assert held.outcome() == r.CONFLICT


def test_no_timer_keeps_the_read_set_of_an_answered_request(held):
    (check,) = map(weakref.ref, held.checks.by_transaction.values())
    assert held.outcome() is True
    del held.resumed
    gc.collect()
    assert check() is None
