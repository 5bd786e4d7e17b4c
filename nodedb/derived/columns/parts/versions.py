"""Some groups' rows of a table, as a statement of any process sees them."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from nodedb.kv.requests import request as r
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.groups.refusals import refusal_error

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.derived.columns.copies import Checkpoint
    from nodedb.derived.columns.parts.message import PartTable
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.sharding.router import Router

_Answer = TypeVar("_Answer")


class PartVersions:
    """Implements ``nodedb.derived.columns.copies.CopiedVersions``.

    It asks the groups' leaders as any reader does, so it is right wherever they are by now.
    """

    def __init__(
        self, router: Router, table: PartTable, timestamp: int, interrupts: Interrupts
    ) -> None:
        self._router = router
        self._table = table
        self._interrupts = interrupts
        self.start = table.start
        self.timestamp = timestamp

    @property
    def last_cutover(self) -> int:
        """The timestamp at which vshards last moved."""
        return self._router.routing.last_cutover

    def scanned_groups(self) -> Sequence[int]:
        """Return the groups whose rows the copy has."""
        return self._table.groups

    async def changes(self, group_id: int, place: r.ChangesPlace | None) -> r.ChangedKeys:
        """Return the next changed keys."""
        request = r.ReadChanges(self.start, self._table.end, self.timestamp, place)
        return await self._ask(group_id, request, r.ChangedKeys)

    async def newest(self, group_id: int, start: bytes, limit: int) -> r.Items:
        """Return the newest versions from a key on."""
        request = r.ReadVersions(start, self._table.end, self.timestamp, limit)
        return await self._ask(group_id, request, r.Items)

    async def rows_of(self, places: Sequence[tuple[bytes, int]]) -> list[bytes | None]:
        """Return the rows of some keys, and None for those that other processes count."""
        own, routing = self._table.own, self._router.routing
        found: dict[bytes, bytes | None] = {}
        wanted: dict[int, list[bytes]] = {}
        for key, vshard in places:
            if key in own:
                found[key] = own[key][1]
            elif self._counts(group_id := routing.group_at(vshard, self.timestamp)):
                wanted.setdefault(group_id, []).append(key)
        for group_id, keys in wanted.items():
            answer = await self._ask(group_id, r.Read(tuple(keys), self.timestamp), r.Payloads)
            found.update(zip(keys, answer.payloads, strict=True))
        return [found.get(key) for key, _ in places]

    def _counts(self, group_id: int) -> bool:
        """Tell whether a key's owner is ours: groups also log vshards that move in or have left."""
        return group_id in self._table.groups

    async def own_keys(self, count_max: int, checkpoint: Checkpoint) -> dict[bytes, int]:
        """Return the keys that the statement's transaction has written, with their vshards."""
        del count_max, checkpoint
        return {key: vshard for key, (vshard, _) in self._table.own.items()}

    async def _ask(self, group_id: int, request: r.Request, kind: type[_Answer]) -> _Answer:
        asking = self._router.coordinator.until_served(group_id, request, REQUEST_SECONDS)
        answer, _ = await interruptible(asking, self._interrupts)
        if isinstance(answer, r.Refused):
            raise refusal_error(answer)
        assert isinstance(answer, kind), answer
        return answer
