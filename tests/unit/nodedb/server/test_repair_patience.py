"""What a replica makes of its damaged values when the snapshot that it asked for does not begin."""

import asyncio
from collections import Counter
from unittest.mock import AsyncMock, MagicMock

import msgspec
import pytest

from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.server.member.repair.repairs import MENDED_KEYS_MAX, PATIENCE_SECONDS, Repairs
from nodedb.server.member.repair.value_calls import ValueCopies


@pytest.mark.parametrize("count", [1, MENDED_KEYS_MAX + 1])
@pytest.mark.parametrize("is_sound", [True, False])
def test_a_value_is_lost_only_if_the_peers_say_so(count: int, is_sound: bool) -> None:
    replicas = {group_id: MagicMock(group_id=group_id, withdrawal=None) for group_id in (0, 1)}
    replica, started = replicas[1], []
    replica.core.configuration.voters, replica.core.is_withdrawn = (1, 2, 3), False

    def withdraw(_group_id, withdrawal=None) -> None:
        replica.core.is_withdrawn, replica.withdrawal = True, withdrawal

    def resume(_group_id) -> None:
        replica.core.is_withdrawn, replica.withdrawal = False, None

    def answer(*, is_sound: bool) -> None:
        transport.call = AsyncMock(return_value=msgspec.msgpack.encode(ValueCopies([], is_sound)))
        while started:
            asyncio.run(started.pop())

    replicator = MagicMock(node_id=1, replicas=replicas, withdraw=withdraw, resume=resume)
    engine, transport, snapshots = MagicMock(), MagicMock(), MagicMock(receiving=Counter())
    replicator.now.return_value, engine.space().mend.return_value = 0.0, False
    repairs = Repairs(
        replicator=replicator,
        metadata=MagicMock(),
        engine=engine,
        snapshots=snapshots,
        liveness=MagicMock(),
        transport=transport,
        tasks=MagicMock(start=lambda _name, work: started.append(work)),
        address_of=str,
    )
    repairs.reports.show_in(MagicMock(), MagicMock())
    damages = [DamagedValue("group1.rows", bytes([number])) for number in range(count)]
    for damage in damages:
        engine.damage.judge(damage)
    answer(is_sound=True)
    assert replica.withdrawal is not None

    replicator.now.return_value = PATIENCE_SECONDS + 1
    repairs.step()
    answer(is_sound=is_sound)
    assert not replica.core.is_withdrawn
    for damage in damages:
        assert snapshots.is_lost(damage) != is_sound
        assert isinstance(engine.damage.judge(damage), ReplicaWithdrawn) == is_sound
    answer(is_sound=is_sound)
