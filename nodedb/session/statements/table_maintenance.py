"""Work on stored rows that is done where they are: samples for statistics, and VACUUM."""

from __future__ import annotations

import random
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from cluster.ids import VSHARD_COUNT
from cluster.transport.methods import MAINTENANCE
from nodedb.kv.estimates.sampling import Reservoir, run_sampling, sample_range
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import HEADER, index_prefix, prefix_range
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.session.context.reports import type_of
from sql.catalog.descriptor import PRIMARY_INDEX_ID

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.session.context.context import NodeContext
    from sql.catalog.descriptor import Table

SAMPLE_BYTES_MAX: Final = 32 << 20
STEP_SECONDS: Final = 0.002
"""Sampling works for so long before others have their turn..."""
REST_SECONDS: Final = 0.006
"""...and for so long they have it to themselves."""


class RowSample(NamedTuple):
    """Stored values that stand for ``estimate`` rows in so many of the hashed vshards."""

    estimate: float
    vshard_count: int
    values: list[bytes]

    @property
    def row_count(self) -> int:
        """How many rows there are in all vshards, about."""
        return round(self.estimate * VSHARD_COUNT / max(self.vshard_count, 1))


class SampleOrder(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """Sample the keys of [start, end) in these groups."""

    groups: tuple[int, ...]
    start: bytes
    end: bytes
    rows_max: int
    bytes_max: int = SAMPLE_BYTES_MAX


class _VacuumOrder(msgspec.Struct, frozen=True, array_like=True, tag=2):
    is_full: bool


_orders: Final[msgspec.msgpack.Decoder[SampleOrder | _VacuumOrder]] = msgspec.msgpack.Decoder(
    SampleOrder | _VacuumOrder
)


async def sample_table(
    node: NodeContext,
    table: Table,
    rows_max: int,
    let_others_run: Callable[[], Awaitable[None]],
    interrupts: Interrupts | None = None,
) -> RowSample:
    """Sample each group here if it has a reliable replica here, else at its leader."""
    cluster, view = node.metadata.cluster, node.cluster
    places: dict[int, list[int]] = {}
    # Not by its codec: that is compiled, and there may be thousands of empty tables.
    start, end = prefix_range(index_prefix(table.storage_id, PRIMARY_INDEX_ID))
    group_ids = [cluster.group_of_vshard(table.home)] if table.home else cluster.hashed_groups()
    for group_id in sorted(set(group_ids)):
        place = view.reader_of_group(group_id)
        places.setdefault(place, []).append(group_id)
    samples = []
    for place, groups in places.items():
        order = SampleOrder(tuple(groups), start, end, rows_max, SAMPLE_BYTES_MAX // len(places))
        if place == node.node_id:
            samples.append(await _sample_here(node, order, let_others_run, interrupts))
        elif node.liveness is not None:
            answer = await node.liveness.ask(place, MAINTENANCE, msgspec.msgpack.encode(order))
            if answer is not None:
                samples.append(msgspec.msgpack.decode(answer, type=RowSample))
    sample = samples[0] if len(samples) == 1 else merged(samples, rows_max, random.Random())
    return sample._replace(vshard_count=VSHARD_COUNT) if table.home else sample


def merged(samples: Sequence[RowSample], rows_max: int, chance: random.Random) -> RowSample:
    """Make one sample of several, each of which has a share as large as its share of the rows."""
    estimate = sum(sample.estimate for sample in samples)
    rates = (len(sample.values) / sample.estimate for sample in samples if sample.values)
    rate = min([rows_max / max(estimate, 1), *rates])
    values = []
    for sample in samples:
        values += chance.sample(
            sample.values, min(round(sample.estimate * rate), len(sample.values))
        )
    return RowSample(estimate, sum(sample.vshard_count for sample in samples), values)


async def _sample_here(
    node: NodeContext,
    order: SampleOrder,
    let_others_run: Callable[[], Awaitable[None]],
    interrupts: Interrupts | None = None,
) -> RowSample:
    chance = random.Random()
    reservoir = Reservoir(order.rows_max, order.bytes_max, chance)
    owners = node.metadata.cluster.vshard_groups()
    estimate, seen = 0.0, 0
    for group_id in order.groups:
        replica = node.transactions.replicator.replicas.get(group_id)
        if replica is None or node.node_id not in replica.core.configuration.voters:
            continue
        assert isinstance(replica.machine, DataGroup)
        # Rows of vshards that come or go may lie there too.
        is_row = _in_group(owners, group_id)
        rows = replica.machine.rows
        steps = sample_range(
            rows, order.start, order.end, reservoir, chance, is_row, interrupts=interrupts
        )
        estimate += await run_sampling(steps, let_others_run)
        seen += owners[:VSHARD_COUNT].count(group_id)
    return RowSample(estimate, seen, reservoir.values())


def _in_group(owners: Sequence[int], group_id: int) -> Callable[[bytes], bool]:
    wanted = frozenset(vshard for vshard, owner in enumerate(owners) if owner == group_id)
    if len(wanted) == len(owners):
        return bool
    return lambda value: HEADER.unpack_from(value)[1] in wanted


async def hear_of_writes(node: NodeContext, interrupts: Interrupts) -> None:
    """Learn how many rows other processes have written, for this one's forwarded sessions too."""
    if node.colleagues is None:
        return
    for answer in await node.colleagues.ask_quickly("written", interrupts):
        if answer.payload is not None:
            with suppress(msgspec.MsgspecError):
                written = msgspec.msgpack.decode(answer.payload, type=type_of("written"))
                node.transactions.written.note_others(answer.node_id, written)


async def vacuum_everywhere(
    node: NodeContext, interrupts: Interrupts, *, is_full: bool
) -> list[str]:
    """Collect garbage in all coordinators, and return warnings; ``is_full``: shrink the files."""
    payload = msgspec.msgpack.encode(_VacuumOrder(is_full))
    here = partial(_vacuum_here, node, interrupts, is_full=is_full)
    coordination = node.transactions.coordination
    answers = await coordination.coordinators.order_coordinators(
        MAINTENANCE, payload, interrupts, here
    )
    return sorted(each.decode() for each in answers if each)


async def _vacuum_here(node: NodeContext, interrupts: Interrupts, *, is_full: bool) -> bytes:
    await node.collect_garbage()
    if not is_full or node.disk_space is None:
        return b""
    await interrupts.wait(node.disk_space.pack_leaves())
    reason = await interrupts.wait(node.disk_space.begin_rewrite())
    warning = f"could not shrink the data file of node {node.node_id}: {reason}"
    return warning.encode() if reason else b""


class MaintenanceServer:
    """Carries out other processes' orders. One that is repeated joins the work under way."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._waiting: dict[bytes, list[Waiter[bytes]]] = {}
        self._step_ends = 0.0

    async def answer(self, node_id: int, epoch: int, payload: bytes) -> bytes:
        """Answer an ``MAINTENANCE`` call."""
        del node_id, epoch
        answer: Waiter[bytes] = Waiter()
        waiting = self._waiting.setdefault(payload, [])
        waiting.append(answer)
        if len(waiting) == 1:
            try:
                result = await self._carry_out(_orders.decode(payload))
            except Exception as error:  # noqa: BLE001  each of the askers gets it
                for waiter in self._waiting.pop(payload):
                    waiter.set_error(error)
            else:
                for waiter in self._waiting.pop(payload):
                    waiter.set_result(result)
        return await answer

    async def _carry_out(self, order: SampleOrder | _VacuumOrder) -> bytes:
        if isinstance(order, SampleOrder):
            return msgspec.msgpack.encode(await _sample_here(self._node, order, self._rest))
        return await _vacuum_here(self._node, Interrupts(), is_full=order.is_full)

    async def _rest(self) -> None:
        clock = self._node.clock
        if clock.monotonic() >= self._step_ends:
            await self._node.transactions.pause(REST_SECONDS)
            self._step_ends = clock.monotonic() + STEP_SECONDS
