"""The request by which a replica gets its leader's local snapshot.

``nodedb.txn.snapshots.granting`` answers it, and ``granted`` beside that reads by the answer.
"""

import msgspec

from nodedb.kv.recent_writes import Range


class AskSnapshot(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=200):
    """Ask for a snapshot at or above ``floor``, a timestamp that the oracle has issued."""

    group_id: int
    floor: int


class DoubtfulWrites(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The writes of a transaction that may have committed above the snapshot already."""

    spans: list[Range]
    vshards: list[int]
    """Empty if they may be in any."""


class SnapshotGrant(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=200):
    """A replica that has applied ``index`` shows the group at ``timestamp``.

    The exceptions are ``keys`` and ``spans``, which have pending writes.
    """

    timestamp: int
    term: int
    index: int
    last_cutover: int
    """The last one at which vshards left the group."""
    keys: list[bytes]
    spans: list[Range]
    doubtful: list[DoubtfulWrites]
    """The snapshot is not recent for the tables that these write."""
