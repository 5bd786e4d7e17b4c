"""The progress of a replication connection and of a slot, as the replication views show it."""

import msgspec


class SenderProgress(msgspec.Struct, array_like=True):
    """How far a replication connection is; 0 and None stand for what is not known."""

    state: str = "startup"
    sent_lsn: int = 0
    reached: tuple[int, ...] = (0, 0, 0)
    """What the subscriber has written, flushed and applied."""
    lags: tuple[int | None, ...] = (None, None, None)
    """The microseconds from a commit until each of these."""
    replied_at: int = 0


class DecodedCounts(msgspec.Struct, array_like=True):
    """What a node has read of a slot, and the bytes that the plugin has made of it."""

    transactions: int = 0
    byte_count: int = 0
    reset_at: int = 0
