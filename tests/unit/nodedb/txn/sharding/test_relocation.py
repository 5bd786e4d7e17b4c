"""What is moved next, where a vshard was before, and what ends a move."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from cluster.metadata.data import MovedVshard
from nodedb.server.member.groups.moving import STEP_BYTES, _first_of
from nodedb.txn.groups.routing import Routing
from nodedb.txn.sharding.relocation import Relocation, VshardMove
from sql.errors import SerializationFailure


def test_a_step_copies_a_limited_amount_and_one_vshard_at_least() -> None:
    sizes = [STEP_BYTES + 1, STEP_BYTES // 2, STEP_BYTES // 2, 1]
    steps = [_first_of([0, 1, 2, 3], sizes, behind=behind) for behind in (-1, 0, 2)]
    assert steps == [[0], [1, 2], [3]]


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


def test_a_node_that_leads_again_in_the_same_term_does_not_go_on() -> None:
    """It has lost the metadata group for a moment, and another leader may have moved vshards."""
    running, coordinator = SimpleNamespace(leader_term=5), SimpleNamespace(now=lambda: 0.0)
    relocation, step = Relocation(running, coordinator, None, None), VshardMove((3,), 1, 2)
    with relocation.taking(step):
        relocation.check_leader_term()
        relocation.abandon()
        with pytest.raises(SerializationFailure, match="leader"):
            relocation.decision(step, None)(100)
    with relocation.taking(step):
        relocation.check_leader_term()
