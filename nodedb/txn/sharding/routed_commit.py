"""Chooses how to commit in a cluster.

If the metadata leader leads all participants, it validates, takes a timestamp and proposes in one
step, with an entry for each group that was written. This needs a single written group, or groups
that have no other voter, because then one batch of the log commits all entries or none.

Every other commit sends requests to the leaders (``nodedb.txn.atomic_commit.last_agent_commit``,
``nodedb.txn.atomic_commit.two_phase_commit``).
"""

from __future__ import annotations

from functools import partial
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, PREFIX
from nodedb.kv.log_commands import (
    RowWrites,
    Write,
    encode_log_command,
)
from nodedb.kv.vshards.vshard_fences import written_vshards
from nodedb.runtime.memory import STEP_BYTES
from nodedb.runtime.waiter import Runner, Waiter
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.buffer.large_buffer import LargeBuffer
from nodedb.txn.commit.prepared_rows import LONG_BYTES
from nodedb.txn.groups.coordinator import FRESH_SECONDS
from nodedb.txn.groups.refusals import outcome_unknown
from nodedb.txn.replicated import gates
from nodedb.txn.sharding.streamed_writes import StreamedWrites
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.requests.request import ExpectedValues
    from nodedb.txn.buffer.preconditions import Preconditions
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.participants import Participants
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction

SENT_COPIES: Final = 4
"""A commit needs this many times its size in memory, for requests, entries and the log."""
SENT_BYTES: Final = 200
"""The memory that a commit needs for each key, in addition."""
STREAMED_BYTES: Final = 32 << 20
"""What the chunks that are on their way need at most."""

_VSHARD_OF, _KEY_OF = itemgetter(0), itemgetter(1)


def ensure_memory(router: Router, transaction: Transaction) -> None:
    """Raise OutOfMemory (53200) if there is not enough memory for the requests to the groups."""
    buffer = transaction.buffer
    if buffer.byte_count > STEP_BYTES:
        needed = SENT_COPIES * buffer.byte_count + SENT_BYTES * len(buffer.writes)
        is_streamed = _is_streamed(router, transaction)
        router.running.memory.ensure(min(needed, STREAMED_BYTES) if is_streamed else needed)


def _is_streamed(router: Router, transaction: Transaction) -> bool:
    """Tell whether a transaction's writes go from its buffer straight into chunks."""
    writes, participants = (
        transaction.buffer.writes,
        router.participants_of(transaction),
    )
    return isinstance(writes, LargeBuffer) and participants.is_surely_long(
        len(writes), transaction.buffer.byte_count
    )


def commit_rows(router: Router, transaction: Transaction) -> Waiter[int]:
    """Begin to commit a short transaction that has only rows. It ends in a later iteration."""
    keys = transaction.preconditions
    begun = (
        _begin_short_commit(router, transaction)
        if keys is None
        else _begin_optimistic_commit(router, transaction, keys)
    )
    if begun is not None and not begun.done:
        return begun
    waiter: Waiter[int] = Waiter()

    async def run() -> None:
        await (begun or _commit_by_requests(router, transaction, None))

    def ended(error: BaseException | None) -> None:
        if error is None:
            waiter.set_result(0)
        else:
            waiter.set_error(error)

    router.running.timers.soon(Runner(run(), ended).step)
    return waiter


async def commit(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
) -> int:
    """Commit any transaction, as ``nodedb.txn.manager.TransactionManager.commit`` says."""
    index = 0
    if catalog_change is None and _has_only_read(transaction):
        router.running.check_epoch(transaction)
    elif catalog_change is None and (begun := _begin_short_commit(router, transaction)) is not None:
        transaction.commit_timestamp = await begun
    else:
        index = await _commit_by_requests(router, transaction, catalog_change)
    router.clear(transaction.buffer.cleared)
    return index


def _has_only_read(transaction: Transaction) -> bool:
    """Tell whether no group has anything to commit, or any lock to confirm (rule 27)."""
    participants = transaction.participants
    has_locks = participants is not None and participants.lock_leases
    return not (transaction.buffer.writes or has_locks)


def _begin_short_commit(router: Router, transaction: Transaction) -> Waiter[int] | None:
    """Begin a commit without a coroutine. Returns None, having done nothing, if it cannot."""
    running, coordinator = router.running, router.coordinator
    if (
        not 0 < len(transaction.buffer.writes) <= APPLY_SLICE_ROWS
        or transaction.buffer.byte_count > LONG_BYTES
        or transaction.buffer.moves
    ):
        return None
    participants = router.participants_of(transaction)
    if participants.is_overtaken or not participants.id:
        return None
    if router.mirrors.tables:
        if gates.written_tables(router.mirrors, transaction.buffer):
            return None
        if participants.reads:
            gates.validate_here(running, router.mirrors, transaction, participants)
    if transaction.record is not None:
        participants.timestamp_count = transaction.record.timestamp_count
    writes = _writes_by_group(router, transaction.buffer)
    if running.leader_term and (
        proposed := _commit_at_local_leaders(router, transaction, participants, writes)
    ):
        return proposed
    if (
        not participants.epoch
        or router.routing.is_moving
        or len(participants.modes) > coordinator.long_keys
        or coordinator.now() - coordinator.fresh_at > FRESH_SECONDS
    ):
        return None
    return LastAgentCommit(coordinator, participants, writes).counted_in(transaction.interrupts)


def _writes_by_group(router: Router, buffer: WriteBuffer) -> dict[int, list[Write]]:
    """Route the writes; all at once if they are in one vshard, as a home's or a tenant's are."""
    rows = [(vshard, key, payload) for key, (_, payload, vshard, _) in buffer.writes.items()]
    if len(set(map(_VSHARD_OF, rows))) == 1 and min(buffer.writes) >= FIRST_TABLE_STORAGE_ID:
        return {router.routing.group_at(rows[0][0]): rows}
    writes: dict[int, list[Write]] = {}
    for row in rows:
        writes.setdefault(router.routing.group_of(row[1], row[0]), []).append(row)
    return writes


def _begin_optimistic_commit(
    router: Router, transaction: Transaction, keys: Preconditions
) -> Waiter[int]:
    writes: dict[int, list[Write]] = {}
    preconditions: dict[int, ExpectedValues] = {}
    for key, (_, payload, vshard, _) in transaction.buffer.writes.items():
        group_id = router.routing.group_at(vshard)
        if group_id not in writes:
            writes[group_id], preconditions[group_id] = [], []
        writes[group_id].append((vshard, key, payload))
        if key in keys.payloads:
            preconditions[group_id].append((key, keys.payloads[key]))
    if transaction.record is not None:
        keys.timestamp_count = transaction.record.timestamp_count
    commit = LastAgentCommit(router.coordinator, keys, writes, preconditions, keys.modifications)
    return commit.counted_in(transaction.interrupts)


def _commit_at_local_leaders(
    router: Router,
    transaction: Transaction,
    participants: Participants,
    writes: dict[int, list[Write]],
) -> Waiter[int] | None:
    """Commit by synchronous calls. Returns None, having done nothing, if it would have to wait."""
    running, newest = router.running, router.coordinator.newest
    admitted = _admitted(router, participants, writes) if router.relocation.step is None else None
    if admitted is None or running.timestamps.is_ahead or not router.has_lease():
        return None
    if transaction.record is None:
        timestamp = running.allocate_timestamp()
    elif timestamp := running.timestamps.sample(participants.timestamp_count):
        timestamp += participants.timestamp_count - 1
    if timestamp <= newest.value:
        return None
    newest.value = timestamp
    entries = []
    for group_id, rows in writes.items():
        command = RowWrites(timestamp, participants.id, rows)
        entries.append((group_id, encode_log_command(command), command))
    waiters = running.replicator.propose_together(entries)
    transaction.interrupts.round_trips += router.coordinator.distances.to_log(entries[0][0])
    for leader, _, keys in admitted:
        # A hand-over has to wait for this commit also where it only ends locks (rule 142).
        if keys or leader.group.group_id in participants.lock_leases:
            leader.local.add_pending(participants.id, keys, timestamp)
    committed: Waiter[int] = Waiter()
    left = len(waiters)

    def applied() -> None:
        nonlocal left
        left -= 1
        if left:
            return
        errors = [waiter.error for waiter in waiters if waiter.error is not None]
        for leader, term, _ in admitted:
            leader.local.remove_pending(participants.id, term, has_failed=bool(errors))
        if errors:
            committed.set_error(errors[0] if len(errors) == len(waiters) else outcome_unknown())
        else:
            committed.set_result(timestamp)

    for waiter in waiters:
        waiter.on_done(applied)
    return committed


def _admitted(
    router: Router, participants: Participants, writes: dict[int, list[Write]]
) -> list[tuple[GroupLeader, int, list[bytes]]] | None:
    """Validate in all its groups (rule 8); returns leader, term and written keys of each."""
    found = []
    for group_id in {*writes, *participants.lock_leases, *participants.reads}:
        leader = router.local.leaders.get(group_id)
        if leader is None or not (term := leader.local.term_for(router.running.epoch)):
            return None
        keys = list(map(_KEY_OF, writes.get(group_id, ())))
        held, reads = participants.lock_leases.get(group_id, 0), participants.reads.get(group_id)
        closed = leader.fences.closed
        if (
            (keys and len(writes) > 1 and not leader.local.votes_alone)
            or (keys and closed and closed & written_vshards(writes[group_id]))
            or not leader.local.admits(participants.id, held, keys, reads, participants.snapshot)
        ):
            return None
        found.append((leader, term, keys))
    return found


async def _commit_by_requests(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
) -> int:
    """Commit, and remember meanwhile in which tables rows change their keys."""
    changes, moves = router.key_changes, transaction.buffer.moves
    tables = sorted({move.key[: PREFIX.size] for move in moves})
    if tables:
        await changes.announce(transaction.epoch)
    changes.begin(tables)
    try:
        return await _commit_in_groups(router, transaction, catalog_change)
    except StatementCompletionUnknown:
        if tables:
            participants = transaction.participants
            changes.note_unknown(participants.open_until if participants else 0)
        raise
    finally:
        changes.end(tables)


async def _commit_in_groups(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
) -> int:
    """Hand the writes to their groups and commit there. Returns the catalog change's index."""
    if router.mirrors.tables:
        for table in gates.written_tables(router.mirrors, transaction.buffer):
            await gates.take_gate(router.running, transaction, table)
    is_prepared = bool(transaction.buffer.writes) or (
        catalog_change is not None and _relies_on_groups(transaction)
    )
    if is_prepared:
        await _hand_over_writes(router, transaction)
    participants = transaction.participants
    router.running.check_epoch(transaction)
    if catalog_change is not None and catalog_change() is not None:
        prepared = participants if is_prepared else None
        index = await router.ordered_changes.commit(transaction, prepared, catalog_change)
        if prepared is None:
            router.leave(transaction)
        return index
    if participants is not None:
        check_epoch = partial(router.running.check_epoch, transaction)
        transaction.commit_timestamp = await participants.commit(check_epoch)
    return 0


def _relies_on_groups(transaction: Transaction) -> bool:
    """Tell whether any group has reads to validate or locks to confirm (rules 8, 27)."""
    participants = transaction.participants
    return participants is not None and bool(participants.concerned())


async def _hand_over_writes(router: Router, transaction: Transaction) -> None:
    """Give each write to the group that has its vshard, which stays there from now on."""
    if not router.participants_of(transaction).id:
        await router.batches.catch_up(transaction.interrupts)
    participants, writes = router.participants_of(transaction), transaction.buffer.writes
    if not participants.id:
        raise leader_has_changed()
    if transaction.record is not None:
        participants.timestamp_count = transaction.record.timestamp_count
    participants.check_cancel = transaction.check_cancel
    group_of = router.routing.group_of
    if isinstance(writes, LargeBuffer) and _is_streamed(router, transaction):
        stream, spilled = StreamedWrites(router, writes), participants.spilled
        vshards = await stream.measure(transaction.check_cancel)
        await _tell_moves(transaction, participants)
        await router.relocation.pin(participants, vshards)
        stream.route(0 if spilled is None else spilled.replaced_bytes(len(writes)))
        participants.take_long(stream, stream.needed)
        return
    await _tell_moves(transaction, participants)
    await router.relocation.pin_unlocked(transaction.buffer, participants)
    await participants.take_writes(
        (
            (group_of(key, vshard), (vshard, key, payload))
            for key, (_, payload, vshard, _) in writes.items()
        )
    )


async def _tell_moves(transaction: Transaction, participants: Participants) -> None:
    if transaction.buffer.moves:
        await participants.tell_moves(transaction.buffer.moves)
