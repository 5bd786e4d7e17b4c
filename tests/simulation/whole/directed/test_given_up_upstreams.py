"""A session that gives its upstream up amid a batch tells its client what is lost, or in doubt."""

from functools import partial

import pytest

from tests.simulation.whole.directed.clients import outcome, roles, with_table
from tests.simulation.whole.directed.failing_answers import fail_next_answer
from tests.simulation.whole.sharing import simulated

READ = "SELECT v FROM t"
WRITE = "UPDATE t SET v = v + 1"
PIN = ("BEGIN", WRITE, "DECLARE held CURSOR WITH HOLD FOR SELECT 1", "COMMIT")


async def at_gateway(world):
    return (await roles(await with_table(world)))[-1]


async def failed(gateway, client, how: str, *texts: str) -> str:
    """Run statements, and return the outcome of the last one, whose answer fails."""
    for text in texts[:-1]:
        await client.execute(text)
    gateway.call(partial(fail_next_answer, how))
    return await outcome(client, texts[-1])


@pytest.mark.parametrize("writes", [1, 2])
@pytest.mark.parametrize("following", [WRITE, "COMMIT"])
@simulated(at_gateway)
async def test_a_block_does_not_go_on_without_its_upstream(gateway, writes, following):
    before = await gateway.query(READ)
    async with gateway.session() as client:
        assert await failed(gateway, client, "error", "BEGIN", *writes * [WRITE]) == "53200"
        assert await outcome(client, following) == "40001"
        await client.execute("ROLLBACK")
        assert await client.fetch(READ) == before


@pytest.mark.parametrize("how", ["lost", "terminated", "error"])
@pytest.mark.parametrize(
    ("texts", "has_committed"),
    [
        ((WRITE,), True),
        (("BEGIN", f"{WRITE}; COMMIT"), True),
        (("BEGIN", WRITE), False),
        ((f"BEGIN; {WRITE}",), False),
        (("FETCH held",), False),
    ],
)
@simulated(at_gateway)
async def test_a_pinned_session_ends_in_doubt_if_it_may_have_committed(
    gateway, how, texts, has_committed
):
    [(before,)] = await gateway.query(READ)
    async with gateway.session() as client:
        found = await failed(gateway, client, how, *PIN, *texts)
    assert await gateway.query(READ) == [(before + 1 + has_committed,)]
    assert found == ("40003" if has_committed else "57P01")
