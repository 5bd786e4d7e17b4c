"""What is moved next, in which parts, where a vshard was before, and what ends a move."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from cluster.metadata.data import MovedVshard
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Runner
from nodedb.server.older_clusters.central.relocation import (
    COPY_BYTES,
    CUTOVER_BYTES,
    CUTOVER_VSHARDS_MAX,
    VSHARD_BYTES_MAX,
    CentralRelocation,
    _in_cutovers,
    next_step,
)
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.groups.routing import Routing
from nodedb.txn.sharding.relocation import VshardMove
from sql.errors import SerializationFailure

MIB = 1 << 20


def test_a_step_has_one_source_and_one_target() -> None:
    places = {5: 1, 6: 2, 7: 1, 9: 1}
    wanted = {5: 2, 6: 1, 7: 2, 9: 3, 11: 1}
    assert next_step(wanted, lambda v: places.get(v, 1), lambda *_: 100) == (
        VshardMove((5, 7), 1, 2),
        {5: 100, 7: 100},
    )
    assert next_step({11: 1}, lambda _: 1, lambda *_: 0) is None, "it is there"


def test_a_pass_copies_a_limited_amount_and_leaves_what_is_too_large() -> None:
    sizes = {1: VSHARD_BYTES_MAX + 1, 2: COPY_BYTES - MIB, 3: 2 * MIB, 4: MIB}
    found = next_step(dict.fromkeys(sizes, 2), lambda _: 1, lambda _, v: sizes[v])
    assert found is not None
    assert found[0].vshards == (2, 4)
    assert next_step({1: 2}, lambda _: 1, lambda *_: VSHARD_BYTES_MAX + 1) is None


def test_cutovers_are_bounded_and_cover_all_vshards() -> None:
    sizes = dict.fromkeys(range(200), 0)
    cuts = _in_cutovers(range(200), sizes)
    assert sorted(v for cut in cuts for v in cut) == list(range(200))
    assert max(map(len, cuts)) == CUTOVER_VSHARDS_MAX
    sizes = {1: CUTOVER_BYTES * 3, 2: CUTOVER_BYTES // 2, 3: CUTOVER_BYTES // 2, 4: 1}
    assert _in_cutovers(sizes, sizes) == [{1}, {2, 3}, {4}]


def test_a_timestamp_is_read_where_the_rows_were() -> None:
    cluster = SimpleNamespace(
        routing_version=1,
        vshard_groups=lambda: [3] * 1024,
        moved=(MovedVshard(7, 1, 100), MovedVshard(7, 2, 200)),
        wanted={},
    )
    routing = Routing(SimpleNamespace(cluster=cluster))  # type: ignore[arg-type]
    found = [routing.group_at(7, timestamp) for timestamp in (1, 99, 100, 199, 200, 1 << 60)]
    assert found == [1, 1, 2, 2, 3, 3]
    assert routing.group_at(8, 1) == routing.group_at(7) == 3
    cluster.moved, cluster.routing_version = (), 2
    assert routing.group_at(7, 1) == 3


def test_routing_keeps_every_group_that_may_have_rows() -> None:
    """Also when nothing is wanted there any more: the cutover may be on its way."""
    cluster = SimpleNamespace(
        routing_version=1, vshard_groups=lambda: [3] * 1024, moved=(), wanted={}
    )
    routing = Routing(SimpleNamespace(cluster=cluster))  # type: ignore[arg-type]
    assert routing.groups == (1, 3)
    cluster.wanted, cluster.routing_version = {7: 5}, 2
    assert routing.groups == (1, 3, 5)
    cluster.wanted, cluster.routing_version = {}, 3
    assert routing.groups == (1, 3, 5)
    cluster.moved, cluster.routing_version = (MovedVshard(7, 2, 100),), 4
    assert routing.groups == (1, 2, 3, 5)


def test_a_node_that_coordinates_again_in_the_same_term_does_not_go_on() -> None:
    """It has lost the metadata group for a moment: writers were let through the fence meanwhile."""

    async def until_served(group_id: int, request: r.Request, seconds: float) -> Any:
        del group_id, request, seconds
        relocation.abandon()
        return r.Extracted([], None), False

    async def block(reason: Any) -> None:
        blocked.append(reason)

    blocked: list[Any] = []
    router = SimpleNamespace(
        running=SimpleNamespace(leader_term=5, running=list),
        coordinator=SimpleNamespace(now=lambda: 0.0, until_served=until_served),
        routing=SimpleNamespace(cluster_version=1),
        local=LocalGroups(NewestTimestamp(), closed=lambda _: 0),
        decisions=SimpleNamespace(fresh_timestamp=lambda: 100),
    )
    gateway_transactions = SimpleNamespace(block=block, readmit=blocked.remove)
    relocation = CentralRelocation(router, gateway_transactions, None)
    errors: list[BaseException | None] = []
    Runner(relocation.move(VshardMove((3,), 1, 2), {3: 0}), errors.append).step()
    with pytest.raises(SerializationFailure, match="leader"):
        raise errors[0] or AssertionError("it has moved")
    assert relocation.moved_count == 0
    assert not blocked
