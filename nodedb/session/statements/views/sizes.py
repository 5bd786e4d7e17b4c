"""The sizes of relations: the bytes of their committed keys and values in one replica.

Each data group is measured here if it has a vote here, else by its leader.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

from nodedb.kv.estimates.range_size import RangeSize, first_key_bytes, range_size
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix
from nodedb.session.statements.admin.node_reports import Pacer, peer_reports, reports
from nodedb.storage.codecs.long_values import chunks_prefix
from nodedb.txn.liveness.calls import started
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Index, Sequence, Table
from sql.catalog.footprint import definitions_in, footprint
from sql.errors import CannotConnectNow

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator

    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.limits.size_accounts import SizeAccount
    from sql.catalog.snapshot import CatalogSnapshot

BLOCK_BYTES: Final = 8192
"""Sizes are whole blocks, which tools take for granted."""
PREFIXES_MAX: Final = 8
"""Of one question to the other processes, which have a second to answer."""
_PREFIX_BYTES: Final = 6
_SILENT_GROUP: Final = "could not measure the relation: a data group does not answer"
_Subject = Literal["sizes", "old versions"]


async def stored_bytes(
    session: SessionContext, relation_ids: Iterable[int], *, with_long_values: bool
) -> int:
    """Return the bytes of some tables, indexes and sequences together."""
    await _catch_up(session)
    return sum(await bytes_of_each(session, relation_ids, with_long_values=with_long_values))


async def _catch_up(session: SessionContext) -> None:
    """Wait until the replicas here have what was committed before the statement began.

    A follower applies a commit after its client was answered. A statement waits once, however many
    relations it measures.
    """
    if not session.is_stale_read:
        # The wall clock may have been set back since the start.
        seconds_ago = max(session.now() - session.query_start, 0) / 1e6
        await session.node.transactions.coordination.snapshots.catch_up_replicas(seconds_ago)


async def bytes_of_each(
    session: SessionContext, relation_ids: Iterable[int], *, with_long_values: bool
) -> list[int]:
    """Return the bytes of each of some tables, indexes and sequences.

    Tools skip a table whose ``pg_relation_size`` is 0, which is the one size without long values.
    So that is not 0 for a table that has rows only in this transaction, and it fails with 57P03
    where it would be 0 for want of a group's answer.
    """
    catalog = session.catalog().all_databases
    sizes: list[int] = []
    places: list[int] = []
    prefixes: list[int] = []
    for place, oid in enumerate(relation_ids):
        sizes.append(BLOCK_BYTES * isinstance(catalog.get(oid), Sequence))
        for prefix in _prefixes(catalog, oid, with_long_values=with_long_values):
            places.append(place)
            prefixes.append(int.from_bytes(prefix, "big"))
    for at in range(0, len(prefixes), PREFIXES_MAX):
        some = tuple(prefixes[at : at + PREFIXES_MAX])
        found, is_whole = await _sums(session, "sizes", some)
        for place, start, size in zip(places[at : at + PREFIXES_MAX], some, found, strict=True):
            if not (size or is_whole or with_long_values):
                raise CannotConnectNow(_SILENT_GROUP)
            sizes[place] += _whole_blocks(size or _has_own_keys(session, start))
        await session.checkpoint()
    return sizes


def _has_own_keys(session: SessionContext, prefix: int) -> bool:
    transaction = session.block.transaction
    start = prefix.to_bytes(_PREFIX_BYTES, "big")
    return transaction is not None and transaction.buffer.keys_between(start) is not None


async def guessed_bytes(groups: Iterable[DataGroup], prefix: bytes, row_count: int) -> int | None:
    """Guess the bytes of a table or an index from its first keys, in a few microseconds.

    None if it has rows, but none in these groups.
    """
    for group in groups:
        if each := await first_key_bytes(group.rows, prefix):
            return _whole_blocks(round(each * max(row_count, 1)))
    return None if row_count else 0


def _whole_blocks(byte_count: int) -> int:
    return -(-byte_count // BLOCK_BYTES) * BLOCK_BYTES


def _prefixes(catalog: CatalogSnapshot, oid: int, *, with_long_values: bool) -> Iterator[bytes]:
    """Yield where a relation's keys are. A primary key has none: it is the table."""
    table = catalog.get(oid)
    if isinstance(table, Table):
        yield index_prefix(table.storage_id, PRIMARY_INDEX_ID)
        if with_long_values:
            yield chunks_prefix(table.storage_id)
    elif (place := catalog.index_by_id(oid)) is not None and place.definition is not None:
        yield index_prefix(place.table.storage_id, place.definition.index_id)


async def old_versions(session: SessionContext, table: Table, index: Index | None) -> RangeSize:
    """Return the replaced and deleted versions that are still kept of a table or of its index."""
    await _catch_up(session)
    prefix = index_prefix(table.storage_id, PRIMARY_INDEX_ID if index is None else index.index_id)
    sums, is_whole = await _sums(session, "old versions", (int.from_bytes(prefix, "big"),))
    if not is_whole:
        raise CannotConnectNow(_SILENT_GROUP)
    return RangeSize(sums[0], sums[1])


async def _sums(
    session: SessionContext, subject: _Subject, prefixes: tuple[int, ...]
) -> tuple[list[int], bool]:
    """Add up the groups' figures about some prefixes, and tell whether all have answered."""
    node, measure = session.node, _MEASURES[subject]
    here = groups_here(node)

    async def measure_here(_node: NodeContext) -> dict[int, list[int]]:
        pace, interrupts = session.checkpoint, session.interrupts
        return {g.group_id: await measure(g, prefixes, pace, interrupts) for g in here}

    owners = set(node.metadata.cluster.vshard_groups())
    lacking = owners - {group.group_id for group in here}
    if lacking:
        found = await reports(session, subject, measure_here, (len(lacking), *lacking, *prefixes))
    else:
        found = [await measure_here(node)]
    by_group = {group_id: sizes for report in found for group_id, sizes in report.items()}
    sums = [sum(each) for each in zip(*by_group.values(), strict=True)] or [0] * len(prefixes)
    return sums, owners <= by_group.keys()


async def measure_database(
    node: NodeContext,
    account: SizeAccount,
    interrupts: Interrupts,
    pace: Callable[[], Awaitable[None]],
) -> None:
    """Give an account its database's committed size. It cannot shrink while a group is silent."""
    began_at, committed_before = node.clock.monotonic(), account.committed_bytes
    await interrupts.wait(started(node.transactions.coordination.snapshots.catch_up_replicas()))
    prefixes = _database_prefixes(node.metadata.catalog, account.database_id)
    total = floor = 0
    for at in range(0, len(prefixes), PREFIXES_MAX):
        some = prefixes[at : at + PREFIXES_MAX]
        found = {group.group_id: await _measure(group, some, pace) for group in groups_here(node)}
        if lacking := set(node.metadata.cluster.vshard_groups()) - found.keys():
            arguments = (len(lacking), *lacking, *some)
            for report in await peer_reports(node, "sizes", interrupts, arguments):
                found |= report
            if lacking - found.keys():
                floor = account.used_bytes - account.buffered_bytes
        total += sum(map(sum, found.values()))
        await pace()
    defined = 0
    for descriptor in definitions_in(node.metadata.catalog, account.database_id):
        defined += footprint(descriptor)
        await pace()
    account.definition_bytes = defined
    account.note_size(max(total + defined, floor), began_at, committed_before)


def _database_prefixes(catalog: CatalogSnapshot, database_id: int) -> tuple[int, ...]:
    return tuple(
        int.from_bytes(prefix, "big")
        for table in catalog.all(Table)
        if catalog.database_of(table) == database_id
        for oid in (table.id, *(index.id for index in table.indexes))
        for prefix in _prefixes(catalog, oid, with_long_values=True)
    )


async def report_sizes(
    node: NodeContext, arguments: tuple[int, ...], subject: _Subject = "sizes"
) -> dict[int, list[int]]:
    """Measure the groups led here. Arguments: how many groups are wanted, they, the prefixes."""
    end = 1 + arguments[0]
    pace = Pacer(node).checkpoint
    return {
        group.group_id: await _MEASURES[subject](group, arguments[end:], pace)
        for group in groups_led(node)
        if group.group_id in arguments[1:end]
    }


async def _measure(
    group: DataGroup,
    prefixes: tuple[int, ...],
    pace: Callable[[], Awaitable[None]],
    interrupts: Interrupts | None = None,
) -> list[int]:
    starts = [prefix.to_bytes(_PREFIX_BYTES, "big") for prefix in prefixes]
    return [(await range_size(group.rows, start, pace, interrupts)).byte_count for start in starts]


async def _measure_old(
    group: DataGroup,
    prefixes: tuple[int, ...],
    pace: Callable[[], Awaitable[None]],
    interrupts: Interrupts | None = None,
) -> list[int]:
    """Return the count and the bytes of the old versions under the only prefix."""
    (prefix,) = prefixes
    return list(
        await range_size(group.history, prefix.to_bytes(_PREFIX_BYTES, "big"), pace, interrupts)
    )


_MEASURES: Final = {"sizes": _measure, "old versions": _measure_old}


def groups_here(node: NodeContext) -> list[DataGroup]:
    """Return the data groups of which this process has a complete replica."""
    return [
        replica.machine
        for replica in node.transactions.replicator.replicas.values()
        if isinstance(replica.machine, DataGroup)
        and node.node_id in replica.core.configuration.voters
    ]


def groups_led(node: NodeContext) -> list[DataGroup]:
    """Return those of them that it leads."""
    leader_of = node.cluster.leader_of_group
    return [group for group in groups_here(node) if leader_of(group.group_id) == node.node_id]
