"""What a client is told, and the log says, while another node keeps a request waiting."""

import asyncio

from nodedb.txn.commit.ordered_changes import OrderedChanges
from tests.simulation.whole.directed.clients import blocked, cut_off, outcome, roles, with_table
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

SECONDS = 20
STAYING = {"nodedb.forwarding": "off"}
IS_CHECKED, MAY_PROPOSE = ROOT / "is_checked", ROOT / "may_propose"


@simulated(with_table)
async def test_a_long_wait_for_a_table_lock_is_logged(cluster):
    first, _, last = await roles(cluster)
    logging = {**STAYING, "log_lock_waits": "on", "deadlock_timeout": "10"}
    async with first.session() as holder, last.session(server_settings=logging) as waiter:
        await holder.execute("BEGIN; LOCK t")
        await waiter.execute("BEGIN")
        waiting = await blocked(last, waiter, "LOCK t")
        event = f"process {waiter.get_server_pid()} {{}} AccessExclusiveLock on relation"
        await until(lambda: event.format("still waiting for") in last.log(), SECONDS, "event")
        assert event.format("acquired") not in last.log()
        await holder.execute("COMMIT")
        assert await waiting == "LOCK TABLE"
        assert event.format("acquired") in last.log()


@simulated(with_table)
async def test_a_setval_whose_answer_is_lost_has_an_unknown_outcome(cluster):
    await cluster.nodes[0].query("CREATE SEQUENCE s OWNED BY t.v")  # So it has the table's home.
    home, _, last = await roles(cluster)
    async with last.session(server_settings=STAYING) as client:
        # With a snapshot, the statement need not first wait for an oracle that is cut off too.
        await client.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert await client.fetchval("SELECT setval('s', 10)") == 10
        with cut_off(cluster, home):
            assert await outcome(client, "SELECT setval('s', 20)") == "40003"
    await cluster.ready()
    assert await last.query("SELECT nextval('s')") in ([(11,)], [(21,)])


def propose_when_told() -> None:
    """Hold up this process's catalog changes between their last check and the log."""
    propose = OrderedChanges._propose

    async def held_up(changes, command):
        IS_CHECKED.touch()
        while not MAY_PROPOSE.exists():
            await changes._coordinator.pause(0.01)
        return await propose(changes, command)

    OrderedChanges._propose = held_up


async def cut_off_amid_a_change(world) -> None:
    cluster = await with_table(world)
    first, _, last = await roles(cluster)
    last.call(propose_when_told)
    async with last.session(server_settings=STAYING) as client:
        change = asyncio.create_task(outcome(client, "CREATE TABLE late AS SELECT 1 AS n"))
        await until(IS_CHECKED.exists, SECONDS, "checked change")
        with cut_off(cluster, last):
            MAY_PROPOSE.touch()
            assert await change == "40003"
    await cluster.ready()
    for node in (first, last):  # The others have ended its epoch meanwhile.
        assert await node.query("SELECT to_regclass('late')") == [(None,)]


def test_a_change_that_is_never_answered_has_an_unknown_outcome():
    simulate(cut_off_amid_a_change)
