"""The most round trips that a statement of a sharded Rails application takes, from any node."""

from bench.tpcc import rails, round_trips
from bench.tpcc.terminals import Run
from tests.simulation.whole.sharing import simulated


async def counted(world):
    return await round_trips.of_rails(world, Run())


@simulated(counted)
async def test_statements_cost_no_more_than_their_way_to_the_tenant(counts):
    most = {style: {k: max(each) for k, each in kinds.items()} for style, kinds in counts.items()}
    with_tenant = dict.fromkeys(rails.STATEMENTS, 1) | {"update": 3, "insert": 7}
    assert most == {
        "named": with_tenant,
        "policy": with_tenant,
        "id": {"read by id": 2, "update": 4},
    }
