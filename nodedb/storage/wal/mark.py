"""A place in the log's pending batch to go back to."""

import msgspec

from nodedb.storage.wal.segments import WalBatch


class WalMark(msgspec.Struct, frozen=True):
    """How far a pending batch was filled; see ``Wal.mark``."""

    batch: WalBatch
    part_count: int
    byte_count: int
    record_count: int
    is_urgent: bool
