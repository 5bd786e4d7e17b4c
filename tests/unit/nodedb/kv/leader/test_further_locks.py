"""``take_another`` is a short way to what ``take_at_once`` does, or it does nothing."""

from types import SimpleNamespace

import pytest

from nodedb.kv.cold_rows import NEVER_COLD
from nodedb.kv.leader.holders import Holders
from nodedb.kv.leader.lock_grants import LockGrants
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.pending_table import PendingTable
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests.request_locks import Granted, TakeLocks

NAME, EPOCH, VSHARD, KEY = 7, 3, 5, b"second"
OBSTACLES = {
    "released": lambda s, _: s.holders.free(NAME),
    "another lock lease": lambda s, _: (
        s.holders.free(NAME),
        s.holders.add(NAME).vshards.add(VSHARD),
    ),
    "overtaken": lambda _, holder: setattr(holder, "number", 3),
    "in a queue": lambda _, holder: setattr(holder, "waiting", object()),
    "travelling": lambda _, holder: setattr(holder, "is_travelling", True),
    "a new vshard": lambda _, holder: holder.vshards.clear(),
    "fenced vshard": lambda s, _: s.fences.closed.add(VSHARD),
    "hand-over": lambda s, _: setattr(s, "is_handing_over", True),
    "a row has left the key": lambda s, _: s.holders.left_keys.by_key.update({KEY: []}),
    "forgotten departures": lambda s, _: s.holders.left_keys.doubt(1),
    "another term": lambda s, _: setattr(s.core, "term", 2),
    "no lease": lambda s, _: setattr(s.core, "may_serve", lambda _: False),
    "ended epoch": lambda s, _: setattr(s, "has_ended", EPOCH.__eq__),
    "committing": lambda s, _: s.pending.add(Pending(NAME, 0, [], None, 0.0)),
    "pending write": lambda s, _: s.pending.add(Pending(8, 0, [KEY], None, 0.0)),
    "long commit": lambda s, _: s.pending.add(Pending(8, 0, [], None, 0.0, ReadSet())),
    "taken": lambda s, _: s.holders.take(s.holders.add(8), KEY, ROW_UPDATE),
}


def request(key, number):
    return TakeLocks(NAME, EPOCH, 0, number, [key], [VSHARD], ROW_UPDATE, 0, 0)


def wanted_by(holder):
    return NAME, holder.lock_lease, 2, KEY, VSHARD, ROW_UPDATE, 0


def with_one_lock():
    holders = Holders(1, None, float)
    state = SimpleNamespace(
        group=SimpleNamespace(newest_version=lambda key: (1, key), cold=NEVER_COLD),
        core=SimpleNamespace(term=1, may_serve=lambda _: True),
        fences=SimpleNamespace(closed=set()),
        pending=PendingTable(),
        holders=holders,
        holder=lambda name, _: holders.get(name) or holders.add(name),
        replicator=None,
        now=lambda: 9.0,
        term=1,
        is_handing_over=False,
        has_ended=lambda _: False,
    )
    grants = LockGrants(state, SimpleNamespace(check_vshards=lambda *_: None), None)
    assert grants.take_at_once(request(b"first", 1))
    return grants, state, holders.get(NAME)


def test_it_grants_and_records_as_a_request_does():
    (short, _, one), (general, _, other) = with_one_lock(), with_one_lock()
    version = short.take_another(*wanted_by(one), if_present=False)
    assert Granted(one.lock_lease, [version], (), -1, 0, 1) == general.take_at_once(request(KEY, 2))
    assert repr(one) == repr(other)
    assert one.held == [b"first", KEY]


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_it_leaves_anything_unusual_to_a_request(obstacle):
    grants, state, holder = with_one_lock()
    OBSTACLES[obstacle](state, holder)
    before = repr(holder)
    assert grants.take_another(*wanted_by(holder), if_present=False) is None
    assert repr(holder) == before


def test_a_lock_that_is_for_a_row_leaves_a_vacant_key_free():
    grants, state, holder = with_one_lock()
    state.group.newest_version = lambda _: (1, None)
    wanted = wanted_by(holder)
    assert grants.take_another(*wanted, if_present=True) is None
    assert holder.held == [b"first"]
    assert grants.take_another(*wanted, if_present=False) == (1, None)
