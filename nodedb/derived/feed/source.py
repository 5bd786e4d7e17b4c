"""The journals of all data groups, as this process reaches them.

A member of a cluster asks the groups' leaders. A standalone node reads its own group.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from nodedb.kv.requests import request as r
from nodedb.kv.requests.journal_requests import JournalPage, ReadChunks, ReadJournal
from nodedb.txn.groups.concurrent import gather, interruptible
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.groups.refusals import unreachable

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.requests.journal_requests import JournalRequest, PageRequest
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.manager import TransactionManager

POLL_SECONDS: Final = 0.005


class JournalSource:
    """One process's. Whatever waits raises 57P03 when a leader is missing for long."""

    def __init__(self, transactions: TransactionManager, metadata: MetadataState) -> None:
        self.transactions = transactions
        self.metadata = metadata

    @property
    def groups(self) -> list[int]:
        """All that may ever have had rows."""
        return sorted({FIRST_DATA_GROUP, *self.metadata.cluster.groups} - {METADATA_GROUP})

    async def pause(self, interrupts: Interrupts, seconds: float = 0.0) -> None:
        """Let others run. Raises what ends the statement."""
        await (self.transactions.pause(seconds) if seconds else self.transactions.give_way())
        interrupts.check()

    async def horizon(self, interrupts: Interrupts) -> int:
        """Return a timestamp that ``read`` may be given, above all commits before this call."""
        manager = self.transactions
        began = manager.replicator.now()
        while not (
            timestamp := await manager.coordination.journals.feed_horizon(began, interrupts)
        ):
            if manager.replicator.now() > began + REQUEST_SECONDS:
                raise unreachable(FIRST_DATA_GROUP, "it has no leader")
            await self.pause(interrupts, POLL_SECONDS)
        return timestamp

    async def await_definitions(self, interrupts: Interrupts) -> None:
        """Wait until the catalog changes are applied here whose rows were read so far."""
        await self.transactions.coordination.journals.await_definitions(interrupts)

    async def read(
        self, requests: Mapping[int, PageRequest], interrupts: Interrupts
    ) -> dict[int, JournalPage]:
        """Return a page of each of some groups."""
        asked = gather([self._page(*each) for each in requests.items()])
        return dict(zip(requests, await interruptible(asked, interrupts), strict=True))

    async def states(self, interrupts: Interrupts) -> list[JournalPage]:
        """Return an empty page of each group."""
        pages = await self.read(dict.fromkeys(self.groups, ReadJournal()), interrupts)
        return list(pages.values())

    async def chunks(self, keys: list[bytes], vshard: int, interrupts: Interrupts) -> list[bytes]:
        """Return chunks of a long value, or fewer if some are nowhere.

        They are where their vshard is, or was when they were deleted. It may move while the
        groups are asked, so each is asked twice.
        """
        found: dict[bytes, bytes] = {}
        for group_id in (self.metadata.cluster.group_of_vshard(vshard), *self.groups * 2):
            if missing := [key for key in keys if key not in found]:
                answer = await interruptible(self._ask(group_id, ReadChunks(missing)), interrupts)
                assert isinstance(answer, r.Payloads), answer
                found |= {k: v for k, v in zip(missing, answer.payloads, strict=True) if v}
        return [found[key] for key in keys if key in found]

    async def _page(self, group_id: int, request: PageRequest) -> JournalPage:
        answer = await self._ask(group_id, request)
        assert isinstance(answer, JournalPage), answer
        return answer

    async def _ask(self, group_id: int, request: JournalRequest) -> r.Answer:
        manager = self.transactions
        deadline = manager.replicator.now() + REQUEST_SECONDS
        while (
            answer := await manager.coordination.journals.read_journal(group_id, request)
        ) is None:
            if manager.replicator.now() > deadline:
                raise unreachable(group_id, "this node's replica is behind")
            await manager.pause(POLL_SECONDS)
        return answer
