"""Commits where rows are in several data groups.

Where the metadata leader leads all groups of a transaction, that is validated, numbered and
proposed in one step: an entry for each group that it writes. That must be one group, or groups that
have no other voter: then one batch of the log commits all entries or none.

Every other commit goes by requests to the leaders (``nodedb.txn.last_agent_commit``,
``nodedb.txn.distributed``).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv.group import APPLY_SLICE_ROWS
from nodedb.kv.keys import PREFIX
from nodedb.kv.log_commands import (
    RowWrites,
    Write,
    encode_effects,
)
from nodedb.kv.vshard_fences import written_vshards
from nodedb.runtime.memory import STEP_BYTES
from nodedb.runtime.waiter import Runner, Waiter
from nodedb.txn.before_v9 import requests
from nodedb.txn.change_commit import commit_change
from nodedb.txn.large_buffer import LargeBuffer
from nodedb.txn.last_agent_commit import ShortCommit
from nodedb.txn.leader_requests import FRESH_SECONDS
from nodedb.txn.prepared_rows import LONG_BYTES
from nodedb.txn.refusals import outcome_unknown
from nodedb.txn.timestamps import leader_has_changed
from sql.errors import StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.local_leader import LocalLeader
    from nodedb.kv.request import Presumed
    from nodedb.txn.participants import Part
    from nodedb.txn.preconditions import PresumedKeys
    from nodedb.txn.router import Router
    from nodedb.txn.transaction import Transaction

SENT_COPIES: Final = 4
"""A commit takes so many times its bytes: requests, entries of several groups, the log."""
SENT_BYTES: Final = 200
"""What it takes for each key besides."""


def ensure_memory(router: Router, transaction: Transaction) -> None:
    """Raise OutOfMemory (53200) where there is no room for what is sent to the groups."""
    if transaction.byte_count > STEP_BYTES:
        router.running.memory.ensure(
            SENT_COPIES * transaction.byte_count + SENT_BYTES * len(transaction.writes)
        )


def commit_rows(router: Router, transaction: Transaction) -> Waiter[int]:
    """Begin to commit a short transaction of nothing but rows; it is done in a later turn."""
    if transaction.completion is not None and transaction.writes:
        requests.record(transaction, transaction.completion)
    keys = transaction.presumed
    begun = (
        _begin(router, transaction) if keys is None else _begin_presuming(router, transaction, keys)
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

    router.running.schedule.soon(Runner(run(), ended).step)
    return waiter


async def commit(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
) -> int:
    """Commit any transaction, as ``nodedb.txn.manager.TransactionManager.commit`` says."""
    if transaction.completion is not None and (transaction.has_rows or catalog_change is not None):
        requests.record(transaction, transaction.completion)
    index = 0
    if catalog_change is None and (begun := _begin(router, transaction)) is not None:
        await begun
    else:
        index = await _commit_by_requests(router, transaction, catalog_change)
    router.clear(transaction.cleared)
    return index


def _begin(router: Router, transaction: Transaction) -> Waiter[int] | None:
    """Begin a commit without a coroutine; None, and nothing is done, if it has to await more."""
    running, coordinator = router.running, router.coordinator
    if (
        not 0 < len(transaction.writes) <= APPLY_SLICE_ROWS
        or transaction.byte_count > LONG_BYTES
        or (transaction.moves and running.has_lives)
    ):
        return None
    part, group_of = router.part_of(transaction), router.routing.group_of
    if part.is_overtaken or not part.id:
        return None
    writes: dict[int, list[Write]] = {}
    for key, (_, payload, vshard, _) in transaction.writes.items():
        writes.setdefault(group_of(key, vshard), []).append((vshard, key, payload))
    if running.leader_term and (proposed := _propose(router, transaction, part, writes)):
        return proposed
    if (
        not part.life
        or router.routing.is_moving
        or len(part.modes) > coordinator.long_keys
        or coordinator.now() - coordinator.fresh_at > FRESH_SECONDS
    ):
        return None
    return ShortCommit(coordinator, part, writes)


def _begin_presuming(router: Router, transaction: Transaction, keys: PresumedKeys) -> Waiter[int]:
    writes: dict[int, list[Write]] = {}
    presumed: dict[int, Presumed] = {}
    for key, (_, payload, vshard, _) in transaction.writes.items():
        group_id = router.routing.group_at(vshard)
        if group_id not in writes:
            writes[group_id], presumed[group_id] = [], []
        writes[group_id].append((vshard, key, payload))
        if key in keys.payloads:
            presumed[group_id].append((key, keys.payloads[key]))
    return ShortCommit(router.coordinator, keys, writes, presumed, keys.edits)


def _propose(
    router: Router, transaction: Transaction, part: Part, writes: dict[int, list[Write]]
) -> Waiter[int] | None:
    """Commit by plain calls; None, and nothing is done, if anybody has to be asked or awaited."""
    running, newest = router.running, router.coordinator.newest
    admitted = _admitted(router, part, writes) if router.relocation.step is None else None
    if admitted is None or running.timestamps.is_ahead or not router.has_lease():
        return None
    if (timestamp := running.allocate_timestamp()) <= newest.value:
        return None
    router.newest_commit = newest.value = timestamp
    entries = []
    for group_id, rows in writes.items():
        effects = RowWrites(timestamp, part.id, rows)
        entries.append((group_id, encode_effects(effects), effects))
    waiters = running.replicator.propose_together(entries)
    for leader, _, keys in admitted:
        if keys:
            leader.mark(part.id, keys, timestamp)
    committed: Waiter[int] = Waiter()
    left = len(waiters)

    def applied() -> None:
        nonlocal left
        left -= 1
        if left:
            return
        for leader, term, _ in admitted:
            leader.unmark(part.id, term)
        errors = [waiter.error for waiter in waiters if waiter.error is not None]
        if errors:
            committed.set_error(errors[0] if len(errors) == len(waiters) else outcome_unknown())
        else:
            running.note_moves(transaction, timestamp)
            committed.set_result(0)

    for waiter in waiters:
        waiter.on_done(applied)
    return committed


def _admitted(
    router: Router, part: Part, writes: dict[int, list[Write]]
) -> list[tuple[LocalLeader, int, list[bytes]]] | None:
    """Validate in all its groups (rule 8); returns leader, term and written keys of each."""
    found = []
    for group_id in {*writes, *part.terms, *part.lock_leases, *part.reads}:
        leader = router.local.leaders.get(group_id)
        if leader is None or not (term := leader.term_for(router.running.life)):
            return None
        keys = [key for _, key, _ in writes.get(group_id, ())]
        held, reads = part.lock_leases.get(group_id, 0), part.reads.get(group_id)
        closed = leader.fences.closed
        if (
            part.terms.get(group_id, term) != term
            or (keys and len(writes) > 1 and not leader.votes_alone)
            or (keys and closed and closed & written_vshards(writes[group_id]))
            or not leader.admits(part.id, held, keys, reads, part.snapshot)
        ):
            return None
        found.append((leader, term, keys))
    return found


async def _commit_by_requests(
    router: Router, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
) -> int:
    tables = _with_changed_keys(transaction) if router.running.has_lives else ()
    router.key_changes.begin(tables)
    try:
        if transaction.writes:
            await _hand_over_writes(router, transaction)
        part = transaction.part
        router.running.check_life(transaction)
        if part is not None:
            part.declare_locks(transaction.life)
            part.check_cancel = transaction.check_cancel
        if catalog_change is not None and catalog_change() is not None:
            return await commit_change(router, transaction, catalog_change)
        if part is not None:
            check_life = partial(router.running.check_life, transaction) if part.life else None
            router.running.note_moves(transaction, await part.commit(check_life))
        return 0
    except StatementCompletionUnknown:
        if tables:
            router.key_changes.note_unknown(transaction.part.open_until if transaction.part else 0)
        raise
    finally:
        router.key_changes.end(tables)
        router.relocation.end_commit(transaction)


def _with_changed_keys(transaction: Transaction) -> list[bytes]:
    return sorted({move.key[: PREFIX.size] for move in transaction.moves})


async def _hand_over_writes(router: Router, transaction: Transaction) -> None:
    """Give each write to the group that has its vshard, which stays there from now on."""
    if not router.part_of(transaction).id:
        await router.catch_up(transaction.interrupts)
    router.check_name(transaction)
    part, relocation, writes = router.part_of(transaction), router.relocation, transaction.writes
    if transaction.is_gateway and transaction.moves:
        raise leader_has_changed()  # Who waits for the rows at the coordinator asks it.
    if transaction.moves and router.running.has_lives:
        await part.tell_moves(transaction.moves)
    await relocation.hold_writes(transaction, part)
    routing, group_of = router.routing, router.routing.group_of
    if isinstance(writes, LargeBuffer) and part.is_surely_long(
        len(writes), routing.cluster_version
    ):
        await part.take_long(
            zip(
                routing.group_of_each(keys, vshards),
                zip(vshards, keys, payloads, strict=True),
                strict=True,
            )
            for keys, payloads, vshards in writes.in_order(takes_out=False)
        )
        return
    await part.take_writes(
        (
            (group_of(key, vshard), (vshard, key, payload))
            for key, (_, payload, vshard, _) in writes.items()
        ),
        router.routing.cluster_version,
    )
