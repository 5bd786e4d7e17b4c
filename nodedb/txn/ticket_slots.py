"""The records that tell whether a transaction with notifications has committed (PROTOCOL rule 86).

The transaction writes its ticket's number into a *slot*, a key in a vshard that it writes anyway.
So the record commits with the rows, and moves with them. The slots are those of
``nodedb.txn.home_requests``, under the sender's epoch, and are swept with them.

Only one ticket has a slot at a time, so it takes no lock. The slot is lent again when the log has
closed the ticket with the sender's own word, and never if the ticket was in doubt.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import count
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, VSHARD_COUNT
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.kv.reads.row_xmins import version_in
from nodedb.kv.requests import request as r
from nodedb.txn.buffer.large_buffer import VSHARD
from nodedb.txn.groups.refusals import refusal_error
from nodedb.txn.home_requests import HomeRequest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.sharding.router import Router

_FIRST_SLOT: Final = 1 << 31
"""The lower numbers are those of the process's forwarded requests."""
_NUMBER_BYTES: Final = 8


class TicketSlots:
    """Lends the slots of one epoch."""

    def __init__(self, epoch: int) -> None:
        self._epoch = epoch
        self._lent: dict[int, HomeRequest] = {}
        """By ticket."""
        self._unused: defaultdict[int, Iterator[int]] = defaultdict(lambda: count(_FIRST_SLOT))
        self._free: defaultdict[int, list[int]] = defaultdict(list)
        """Both by vshard."""

    def write(self, ticket: int, buffer: WriteBuffer, routing: Routing) -> HomeRequest | None:
        """Buffer a ticket's record, and return its name. None if that would add a participant."""
        vshard = _vshard_beside(buffer, routing)
        if vshard is None:
            return None
        free = self._free[vshard]
        slot = free.pop() if free else next(self._unused[vshard])
        record = self._lent[ticket] = HomeRequest(vshard, self._epoch, slot, ticket)
        buffer.bytes_max += len(record.key) + _NUMBER_BYTES  # It does not count for the limit.
        buffer.put(record.key, _payload(record), vshard)
        return record

    def free(self, ticket: int) -> None:
        """Let another ticket have the slot of one whose outcome nobody will ask for."""
        if (record := self._lent.pop(ticket, None)) is not None:
            self._free[record.vshard].append(record.slot)

    def retire(self, ticket: int) -> None:
        """Never lend the slot of a ticket that is in doubt again."""
        del self._lent[ticket]


async def commit_timestamp(
    router: Router, record: HomeRequest, timestamp: int, seconds: float
) -> int:
    """Return when a record was committed, or 0 if it was not up to a timestamp.

    Raises 57P03 if a group has no leader for ``seconds``, and 72000 if the versions are gone.
    """
    routing = router.routing
    while True:
        version, group_id = routing.version, routing.group_at(record.vshard, timestamp)
        payload = await _read(router, group_id, r.Read((record.key,), timestamp), seconds)
        request = r.ReadXmins((record.key,), timestamp, with_timestamps=True)
        found = await _read(router, group_id, request, seconds) if payload else None
        if version != routing.version:
            continue
        if payload != _payload(record):
            return 0
        assert found is not None
        _, _, committed = version_in(found)
        arrived = routing.arrival_of(record.vshard, timestamp)
        if committed > arrived:
            return committed
        timestamp = arrived - 1  # A move has copied the record. The former group has its timestamp.


async def _read(router: Router, group_id: int, request: r.Read, seconds: float) -> bytes | None:
    answer, _ = await router.coordinator.until_served(group_id, request, seconds)
    if isinstance(answer, r.Refused):
        raise refusal_error(answer)
    assert isinstance(answer, r.Payloads)
    return answer.payloads[0]


def _payload(record: HomeRequest) -> bytes:
    return record.number.to_bytes(_NUMBER_BYTES, "big")


def _vshard_beside(buffer: WriteBuffer, routing: Routing) -> int | None:
    """Return a vshard of a group that is written. The system's keys are all in the first group."""
    if not buffer.writes:
        return None
    for key in buffer.writes:
        if key >= FIRST_TABLE_STORAGE_ID:
            return buffer.writes[key][VSHARD]
    return next((v for v in range(VSHARD_COUNT) if routing.group_at(v) == FIRST_DATA_GROUP), None)
