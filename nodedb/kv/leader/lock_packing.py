"""Turns a term's lock holders into the items of parcels, and those into the next term's holders."""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from nodedb.kv.lock_parcels import HandedHolder, HandedLeftKeys, HandedRows, LockSeal
from nodedb.kv.locks.handed import LeaseRows
from nodedb.kv.locks.modes import ROW_MODES, strongest

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.kv.leader.holders import Holder, Holders
    from nodedb.kv.lock_parcels import ParcelItem
    from nodedb.kv.locks.handed import HandedLocks

PARCEL_KEYS: Final = 2048
PARCEL_BYTES: Final = 1 << 15
"""A parcel is closed at this size. One item may have up to ``ITEM_BYTES_MAX``."""
ITEM_BYTES_MAX: Final = 1 << 20


def packed_rows(holders: Holders, holder: Holder) -> Iterator[HandedRows]:
    """Yield all rows of a holder. Between two items it may only be freed or end its wait."""
    spilled = holders.locks.spilled.get(holder)
    modes = dict.fromkeys([key for key, _ in holder.numbers], 0)
    if spilled is None:
        modes |= holders.locks.rows_of(holder)
    keys = list(modes)
    for at in range(0, len(keys), PARCEL_KEYS):
        yield _unspilled(holder, {key: modes[key] for key in keys[at : at + PARCEL_KEYS]})
    if spilled is not None:
        for keys, states in spilled.states():
            yield HandedRows(holder.lock_lease, is_spilled=True, keys=keys, states=states)


def packed_row(holders: Holders, holder: Holder, key: bytes) -> HandedRows:
    """Return one row of a holder."""
    if (spilled := holders.locks.spilled.get(holder)) is None:
        return _unspilled(holder, {key: strongest(holders.locks.modes_of(holder, key))})
    states = [spilled.state_of(key)]
    return HandedRows(holder.lock_lease, is_spilled=True, keys=[key], states=states)


def _unspilled(holder: Holder, modes: dict[bytes, int]) -> HandedRows:
    numbers = [[holder.numbers.get((key, mode), 0) for key in modes] for mode in ROW_MODES]
    states = list(zip(modes.values(), *numbers, strict=True))
    return HandedRows(holder.lock_lease, is_spilled=False, keys=list(modes), states=states)


def packed_rest(holders: Holders) -> Iterator[ParcelItem]:
    """Yield all that is not a locked row, and last the seal."""
    for holder in holders:
        yield HandedHolder(
            transaction_id=holder.started,
            lock_lease=holder.lock_lease,
            epoch=holder.epoch,
            number=holder.number,
            wait_number=holder.wait_number,
            wait_version=holder.wait_version,
            is_wanted=holder.is_wanted,
            vshards=sorted(holder.vshards),
            staged_vshards=sorted(holder.staged_vshards),
            chunk_count=holder.chunk_count,
            departures=holder.departures,
            former_lease=holder.former_lease,
        )
    left = holders.left_keys.in_order()
    for at in range(0, len(left), PARCEL_KEYS):
        yield HandedLeftKeys(left[at : at + PARCEL_KEYS])
    waits = []
    for request in holders.locks.waiting():
        assert isinstance(request.lock.resource, bytes)
        waits.append((request.owner.started, request.lock.resource, request.mode))
    yield LockSeal(waits, holders.left_keys.known_since)


def in_parcels(items: Iterable[ParcelItem]) -> Iterator[list[ParcelItem]]:
    """Gather items until they are enough for a log entry."""
    parcel: list[ParcelItem] = []
    byte_count = 0
    for whole in items:
        for item, size in _pieces(whole):
            parcel.append(item)
            byte_count += size
            if byte_count >= PARCEL_BYTES:
                yield parcel
                parcel, byte_count = [], 0
    if parcel:
        yield parcel


def _pieces(item: ParcelItem) -> Iterator[tuple[ParcelItem, int]]:
    """Yield an item with its size, or its parts if its keys are very long."""
    size = len(msgspec.msgpack.encode(item))
    if size <= ITEM_BYTES_MAX or isinstance(item, HandedHolder | LockSeal) or len(item.keys) == 1:
        yield item, size
        return
    middle = len(item.keys) // 2
    for half in (slice(middle), slice(middle, None)):
        if isinstance(item, HandedRows):
            yield from _pieces(replace(item, keys=item.keys[half], states=item.states[half]))
        else:
            yield from _pieces(HandedLeftKeys(item.keys[half]))


def unpack(handed: HandedLocks, holders: Holders) -> None:
    """Fill a new term's empty holders from a sealed hand-over (PROTOCOL rule 146)."""
    assert handed.seal is not None
    holders.left_keys = handed.left_keys
    spilled = []
    for each in handed.holders:
        holder = holders.add(each.transaction_id)
        holder.lock_lease, holder.epoch, holder.number = each.lock_lease, each.epoch, each.number
        holder.wait_number, holder.wait_version = each.wait_number, each.wait_version
        holder.is_wanted, holder.departures = each.is_wanted, each.departures
        holder.vshards, holder.staged_vshards = set(each.vshards), frozenset(each.staged_vshards)
        holder.chunk_count, holder.former_lease = each.chunk_count, each.former_lease
        rows = handed.rows.pop(each.lock_lease, LeaseRows())
        holder.numbers = rows.numbers
        if rows.spilled is not None:
            spilled.append((holder, rows.spilled))
        for mode, stretch in groupby(rows.modes, rows.modes.__getitem__):
            keys = list(stretch)
            is_taken = holders.locks.claim_all(holder, keys, mode) or all(
                holders.take(holder, key, mode) for key in keys
            )
            assert is_taken, "the last leader has granted conflicting locks"
    for holder, locks in spilled:  # Last, or each of the other rows would be sought among them.
        holders.locks.spilled[holder], holder.held = locks, locks.held
    for transaction_id, key, mode in handed.seal.waits:
        waiter = holders.get(transaction_id)
        assert waiter is not None
        holders.join_line(waiter, key, mode)
