"""Reads, verifies and digests a *stretch* of a replica: a few thousand neighbours in one space.

A stretch is read from the live spaces within one event-loop iteration, so no read transaction is
held. The engine verifies the checksums. Each key that the scan finds is also looked up, because a
wrong key in a branch page hides rows from look-ups while a scan passes them all.

The digest has a *part* for each table or index, and for each descriptor, so that the comparison can
name a difference and pass over dropped tables. It covers what
``nodedb.kv.verification.replica_digest`` defines, except for what is verified but may differ among
healthy replicas of a real cluster:

* the counts per vshard, which include dropped storage until it is cleared;
* the Raft configuration, and what depends on the release that applied an entry: when transaction
  records were first used, the audit log, the times of catalog changes and the past changes;
* the contents of a descriptor that another release has stored, which may have dropped fields.
"""

from __future__ import annotations

from contextlib import suppress
from hashlib import blake2b
from itertools import groupby
from operator import lt
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.changes.journal import JOURNAL_PREFIX, index_of_entry
from nodedb.kv.group import STATE_KEY, DataGroup
from nodedb.kv.keys import PREFIX
from nodedb.kv.metadata.state import CLUSTER_KEY, DESCRIPTORS_SPACE
from nodedb.kv.replication.replica import CONFIGURATION_KEY
from nodedb.kv.transactions.outcomes import USED_KEY
from nodedb.kv.verification.replica_digest import common_history, common_rows
from nodedb.kv.versions.emptied import EMPTIED_PREFIX
from nodedb.runtime.errors import DamagedValue, StorageError, StoreCorrupted
from nodedb.storage.cold.pages import END_OF_KEYS
from sql.catalog.descriptor import AnyDescriptor

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.replication.replica import StateMachine
    from nodedb.storage.engine import KeyValue, Space

FIRST_KEY: Final = b"\0"
STRETCH_KEYS: Final = 1024
STRETCH_BYTES: Final = 1 << 20
STRETCH_DESCRIPTORS: Final = 64
"""Descriptors are decoded, which takes much longer than hashing them."""
SURPLUS_FACTOR: Final = 2
"""A replica reads at most so many times the usual stretch, if it has more keys than the leader."""
_LAST_KEY: Final = b"\xff" * 32
_DIGEST_BYTES: Final = 16
_encode: Final = msgspec.msgpack.Encoder(order="deterministic").encode
_decode_descriptor: Final = msgspec.msgpack.Decoder(AnyDescriptor).decode


class StretchDigest(msgspec.Struct, frozen=True):
    """What one replica has in a stretch."""

    parts: dict[bytes, tuple[int, bytes]] = {}
    """The number of keys and their hash, by an index's prefix, a descriptor's key, or b""."""
    foreign: list[bytes] = []
    """The parts that another release has encoded. Only their numbers can be compared."""
    key_count: int = 0
    """All keys that were read, garbage included."""
    reached: bytes = b""
    """If the stretch is too long here, where it would have to end. Nothing else is set then."""
    damage: str = ""
    damaged_key: bytes = b""


class _Misplaced(Exception):
    """The engine's pages contradict each other at a key."""

    def __init__(self, words: str, key: bytes) -> None:
        super().__init__(words)
        self.key = key


async def await_stretch(machine: StateMachine, space: Space, start: bytes) -> None:
    """Wait for the pages of a stretch, and for the newest versions that its history is held to."""
    if not space.pages.may_miss:
        return
    position: bytes | None = start
    keys_left, bytes_left = SURPLUS_FACTOR * STRETCH_KEYS, SURPLUS_FACTOR * STRETCH_BYTES
    with suppress(StorageError):  # The digest reports it.
        while position is not None and keys_left > 0 and bytes_left > 0:
            count = await space.pages.await_rows(position, END_OF_KEYS, keys_left)
            if count == keys_left:
                break
            values, position = space.scan_values(position, None, count, bytes_left)
            keys_left, bytes_left = keys_left - count, bytes_left - sum(map(len, values))
        if isinstance(machine, DataGroup) and space is machine.history:
            count = len(space.scan_values(start, None, STRETCH_KEYS, STRETCH_BYTES)[0])
            stored_keys = space.scan_keys(start, _LAST_KEY, count)
            await machine.rows.pages.await_keys([key[:-8] for key in stored_keys])


def end_of_stretch(space: Space, start: bytes) -> bytes | None:
    """Return where a stretch of the usual length ends; None at the space's end, or on damage."""
    try:
        end = space.scan_values(start, None, _keys_max(space), STRETCH_BYTES)[1]
    except (DamagedValue, StoreCorrupted):
        return None
    return end if end is not None and end > start else None


def digest_stretch(
    machine: StateMachine, space: Space, start: bytes, end: bytes | None
) -> StretchDigest:
    """Read [start, end) of a replica's space. The digest is comparable between two entries."""
    try:
        if not (isinstance(machine, DataGroup) and space in (machine.rows, machine.history)):
            machine.save()
        pairs, reached = _verified_pairs(space, start, end)
        if reached is not None and (end is None or reached < end):
            return StretchDigest(reached=reached)
        if start == FIRST_KEY and end is None and len(pairs) != space.count():
            raise _Misplaced(f"a scan finds {len(pairs)} of {space.count()} keys", b"")
        if isinstance(machine, DataGroup):
            return StretchDigest(_data_parts(machine, space, pairs), key_count=len(pairs))
        if space.name == DESCRIPTORS_SPACE:
            foreign = [key for key, value in pairs if _is_foreign(key, value)]
            return StretchDigest(_parts(pairs, lambda key: key), foreign, len(pairs))
        state = [pair for pair in pairs if pair[0] == CLUSTER_KEY]
        return StretchDigest(_parts(state, lambda _: b""), key_count=len(pairs))
    except DamagedValue as error:
        return StretchDigest(damage="a checksum is wrong", damaged_key=error.key)
    except _Misplaced as error:
        return StretchDigest(damage=str(error), damaged_key=error.key)
    except StoreCorrupted:
        return StretchDigest(damage="a page of the data file is damaged")


def _keys_max(space: Space) -> int:
    return STRETCH_DESCRIPTORS if space.name == DESCRIPTORS_SPACE else STRETCH_KEYS


def _verified_pairs(
    space: Space, start: bytes, end: bytes | None
) -> tuple[list[KeyValue], bytes | None]:
    """Return the first pairs of a range, and where the scan has stopped short, if it has."""
    limit, bytes_max = SURPLUS_FACTOR * _keys_max(space), SURPLUS_FACTOR * STRETCH_BYTES
    values, reached = space.scan_values(start, end, limit, bytes_max)
    if not values:
        return [], None
    keys = space.scan_keys(start, end or _LAST_KEY, len(values))
    if len(keys) != len(values) or keys[0] < start or not all(map(lt, keys, keys[1:])):
        raise _Misplaced("keys are out of order", max([start, *keys[:1]]))
    found = space.get_many(keys)
    if found != values:
        missed = [key for key, one, other in zip(keys, values, found, strict=True) if one != other]
        raise _Misplaced("a look-up misses keys that a scan finds", missed[-1])
    return list(zip(keys, values, strict=True)), reached


def _data_parts(
    group: DataGroup, space: Space, pairs: list[KeyValue]
) -> dict[bytes, tuple[int, bytes]]:
    if space is group.rows:
        return _parts(common_rows(group, pairs), _index_of)
    if space is group.history:
        return _parts(common_history(group, pairs), _index_of)
    state = _encode((group.last_timestamp, group.watermark))
    records = [
        (key, state if key == STATE_KEY else value)
        for key, value in pairs
        if key not in (CONFIGURATION_KEY, USED_KEY)
        and not key.startswith((JOURNAL_PREFIX, EMPTIED_PREFIX))
    ]
    entries = [pair for pair in pairs if group.journal.is_alike(pair[0])]
    entries.sort(key=lambda pair: index_of_entry(pair[0]))
    return _parts(records, lambda _: b"") | _parts(entries, index_of_entry)


def _index_of(key: bytes) -> bytes:
    return key[: PREFIX.size]


def _parts(
    pairs: list[KeyValue], part_of: Callable[[bytes], bytes]
) -> dict[bytes, tuple[int, bytes]]:
    """Hash pairs that are sorted by their parts."""
    if pairs and (part := part_of(pairs[0][0])) == part_of(pairs[-1][0]):
        return {part: _hashed(pairs)}
    return {part: _hashed(list(run)) for part, run in groupby(pairs, lambda pair: part_of(pair[0]))}


def _hashed(pairs: list[KeyValue]) -> tuple[int, bytes]:
    return len(pairs), blake2b(_encode(pairs), digest_size=_DIGEST_BYTES).digest()


def _is_foreign(key: bytes, value: bytes) -> bool:
    try:
        return _encode(_decode_descriptor(value)) != value
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise _Misplaced("a descriptor cannot be decoded", key) from error
