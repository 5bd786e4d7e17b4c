"""What the directed scenes share: two hashed keys, a bounded wait, and an append to a row."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.simulation.workloads import LISTS

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.simulation.keyed_transactions import KeyedTransaction
    from tests.simulation.world import World

X, Y = (LISTS + number.to_bytes(4, "big") for number in (1, 2))


def wait_for(world: World, condition: Callable[[], bool]) -> None:
    deadline = world.time.now + 30
    while not condition():
        assert world.time.now < deadline
        world.time.run_until(world.time.now + 0.01, world._check)


async def append(transaction: KeyedTransaction, key: bytes, letter: bytes) -> None:
    ((_, payload),) = await transaction.lock([(0, key)])
    transaction.put((0, key), (payload or b"") + letter, 0)
