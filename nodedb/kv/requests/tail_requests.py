"""The request by which a reader follows a group that its owner stores.

Both are processes of one node. ``nodedb.txn.snapshots.owning`` answers it, and ``readers`` beside
that sends it.
"""

import msgspec

from nodedb.kv.requests.snapshot_requests import SnapshotGrant


class AskTail(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=201):
    """Ask for a tail's records from ``position`` on. With a ``floor``, ask for a grant as well."""

    group_id: int
    tail_id: int
    position: int
    floor: int


class AppliedVersions(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """The newest versions of some keys, as ``rows`` has them after a write."""

    keys: list[bytes]
    values: list[bytes | None]


class BulkWrite(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=2):
    """These indexes have had too many writes to send. The next ``CommitMark`` brings them."""

    prefixes: list[bytes]


class CommitMark(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=3):
    """An engine commit, which holds exactly the records before this one."""

    folder: str
    """Where readers take their locks, beside the data file."""
    number: int
    spaces: dict[str, tuple[str, bool]]
    """Each is a ``nodedb.storage.sharing.shared_file.StoredSpace``."""


TailRecord = AppliedVersions | BulkWrite | CommitMark


class TailPart(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=201):
    """The records from ``start`` to the tail's end, and the group's state there.

    If they do not continue what the reader has, the first one is a ``CommitMark``.
    """

    tail_id: int
    start: int
    records: list[TailRecord]
    last_timestamp: int
    unseen_timestamp: int
    watermark: int
    last_cutover: int
    grant: SnapshotGrant | None
    """None if none was asked for, or the owner has got none."""
    knows_all_writers: bool
    """The group is exactly at the grant's index."""
