"""Has the leaders of a statement's rows compute a part: all of them, or it counts for nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.transport.api import PeerUnavailable, StreamBroken, TransportError
from cluster.transport.methods import QUERY_PART
from nodedb.derived.columns.copies import CHANGED_KEYS_MIN
from nodedb.derived.columns.message import encode
from nodedb.derived.columns.parts import message as p
from nodedb.derived.columns.parts.serving import cancel
from nodedb.derived.columns.shapes import shape_of
from nodedb.derived.columns.worker_state import MOVED
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.groups.concurrent import gather, interruptible
from sql.executor.columnar import NotByColumns, NotInParts, SentRows

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cluster.transport.api import Stream, Transport
    from nodedb.derived.columns.parts.gathered import GatheredRows
    from nodedb.derived.columns.parts.serving import PartServer
    from nodedb.runtime.timers import Timers
    from nodedb.txn.rows.cursors.table_versions import RoutedVersions
    from nodedb.txn.sharding.router import Router
    from sql.executor.columnar import QueryPart
    from sql.functions.context import ExecutionContext

OWN_BYTES_MAX: Final = 4 << 20
"""Of the rows that the transaction has written in all tables of a part: they are one message."""
_OWN_ROWS_AT_ONCE: Final = 64


class PartTerms(NamedTuple):
    """Who pays for a part, and what it may take; ``cost`` is that of the query by rows."""

    database_id: int
    cost: float
    file_bytes_max: int


class PartCall:
    """One process's work on one part."""

    def __init__(self, node_id: int, request: p.ComputePart, rows: GatheredRows) -> None:
        self.node_id = node_id
        self.request = request
        self._rows = rows
        self.row_count = self.byte_count = 0
        self.interrupts = Interrupts()
        self.stream: Stream | None = None

    async def take(self, batch: bytes) -> None:
        """Keep some of its rows. Raises NotInParts."""
        self.byte_count += len(batch)
        self._rows.add(batch)

    def cancel(self) -> None:
        """Stop it, if it is still at work."""
        cancel(self.interrupts)
        if self.stream is not None:
            self.stream.abort("the statement has ended")


class PartCalls:
    """That of one process."""

    def __init__(
        self,
        node_id: int,
        server: PartServer,
        router: Router,
        *,
        timers: Timers,
        transport: Transport,
        address_of: Callable[[int], str | None],
        leader_of: Callable[[int], int],
    ) -> None:
        self._node_id = node_id
        self._server = server
        self._routing = router.routing
        self._pause = router.coordinator.pause
        self._timers = timers
        self._transport = transport
        self._address_of = address_of
        self._leader_of = leader_of
        transport.on_stream(QUERY_PART, server.on_stream)

    def leaders(self) -> dict[int, list[int]]:
        """Return the groups of hashed rows by their leaders, or none if all stays in this process.

        A group whose leader is not known is read from here.
        """
        found: dict[int, list[int]] = {}
        for group_id in self._routing.hashed_owners:
            found.setdefault(self._leader_of(group_id) or self._node_id, []).append(group_id)
        return {} if found.keys() == {self._node_id} else dict(sorted(found.items()))

    async def compute(
        self,
        part: QueryPart,
        context: ExecutionContext,
        terms: PartTerms,
        interrupts: Interrupts,
        rows: GatheredRows,
    ) -> list[SentRows]:
        """Gather a part's rows. Raises NotByColumns.

        After a refusal the other processes still finish, so that they keep their copies.
        """
        last_cutover, leaders = self._routing.last_cutover, self.leaders()
        if not leaders:
            raise NotInParts("this node leads all groups")
        for table, _ in part.tables:
            if table.home and self._routing.has_locality(self._routing.group_at(table.home)):
                raise NotInParts(f'"{table.name}" has to stay in its locality')
        whole = await _request(part, context, terms, last_cutover)
        calls = [
            PartCall(node_id, self._narrowed(whole, part, groups), rows)
            for node_id, groups in leaders.items()
        ]
        try:
            ends = await interruptible(gather(map(self._call, calls)), interrupts)
        except BaseException:
            for call in calls:
                self._timers.soon(call.cancel)
            raise
        interrupts.round_trips += 1
        if self._routing.last_cutover != last_cutover:
            raise NotByColumns(MOVED)
        _check_ends(calls, ends)
        return [SentRows(c.node_id, leaders[c.node_id], c.row_count, c.byte_count) for c in calls]

    def _narrowed(self, whole: p.ComputePart, part: QueryPart, groups: list[int]) -> p.ComputePart:
        """Return the request to a process that reads only some groups of the spread tables."""
        group_at, tables = self._routing.group_at, whole.tables.copy()
        share = len(groups) / len(self._routing.hashed_owners)
        for at, each in enumerate(whole.tables):
            if part.tables[at][0].storage_id in part.spread:
                own = {key: row for key, row in each.own.items() if group_at(row[0]) in groups}
                shape = replace(each.shape, rows=each.shape.rows * share)
                tables[at] = replace(each, shape=shape, groups=groups, own=own)
        return replace(whole, tables=tables)

    async def _call(self, call: PartCall) -> p.PartDone | p.PartRefused:
        await self._pause(0.0)  # It leaves the statement's fiber and its job.
        if call.node_id == self._node_id:
            return await self._server.compute(call.request, call.interrupts, call.take)
        try:
            return await self._call_peer(call)
        except (TransportError, msgspec.MsgspecError):
            call.cancel()
            return p.PartRefused("it does not answer", is_final=False)
        except NotInParts as refusal:
            call.cancel()
            return p.PartRefused(str(refusal), is_final=False)

    async def _call_peer(self, call: PartCall) -> p.PartDone | p.PartRefused:
        if (address := self._address_of(call.node_id)) is None:
            raise PeerUnavailable("it is no member")
        stream = await self._transport.open_stream(address, QUERY_PART, encode(call.request))
        call.stream = stream
        while call.interrupts.pending is None and (chunk := await stream.receive()) is not None:
            reply: p.PartReply = p.decode_reply(chunk)
            if not isinstance(reply, p.PartRows):
                stream.finish()
                return reply
            await call.take(reply.batch)
        raise StreamBroken("it has ended amid the rows")


def _check_ends(calls: list[PartCall], ends: Sequence[p.PartDone | p.PartRefused]) -> None:
    for call, end in zip(calls, ends, strict=True):
        if isinstance(end, p.PartRefused):
            kind = NotByColumns if end.is_final else NotInParts
            raise kind(f"node {call.node_id}: {end.reason}")
        call.row_count = end.row_count


async def _request(
    part: QueryPart, context: ExecutionContext, terms: PartTerms, last_cutover: int
) -> p.ComputePart:
    """Return the request for all groups, and have its tables count as read."""
    tables, timestamp, bytes_left = [], 0, OWN_BYTES_MAX
    for table, positions in part.tables:
        versions: RoutedVersions = context.store.versions(table)
        if (timestamp := versions.timestamp) < last_cutover:
            raise NotByColumns(MOVED)
        own = await _own_rows(versions, context, bytes_left)
        if own is None:
            raise NotInParts(f'the transaction has written many rows of "{table.name}"')
        bytes_left -= sum(len(key) + len(row or b"") for key, (_, row) in own.items())
        shape = shape_of(table, is_share=table.storage_id in part.spread)
        groups = list(versions.scanned_groups())
        versions.count_as_read(groups)
        tables.append(p.PartTable(shape, positions, versions.start, versions.end, groups, own))
    return p.ComputePart(
        dialect=p.DIALECT,
        database_id=terms.database_id,
        timestamp=timestamp,
        last_cutover=last_cutover,
        cost=terms.cost,
        file_bytes_max=terms.file_bytes_max,
        tables=tables,
        checks=part.checks,
        text=part.text,
        parameters=part.parameters,
    )


async def _own_rows(
    versions: RoutedVersions, context: ExecutionContext, bytes_max: int
) -> dict[bytes, tuple[int, bytes | None]] | None:
    """Return ``PartTable.own``, or None if it is too much to send."""
    keys = await versions.own_keys(CHANGED_KEYS_MIN, context.checkpoint)
    if keys is None:
        return None
    places, own, size = list(keys.items()), {}, 0
    for start in range(0, len(places), _OWN_ROWS_AT_ONCE):
        some = places[start : start + _OWN_ROWS_AT_ONCE]
        for (key, vshard), row in zip(some, await versions.rows_of(some), strict=True):
            own[key] = vshard, row
            size += len(key) + len(row or b"")
        if size > bytes_max:
            return None
        await context.checkpoint()
    return own
