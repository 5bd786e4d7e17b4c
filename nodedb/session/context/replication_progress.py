"""The progress of senders, receivers and slots, as the replication views show it."""

import msgspec

from nodedb.session.context.attachments import Attachment


class SenderProgress(msgspec.Struct, array_like=True):
    """How far a replication connection is; 0 and None stand for what is not known."""

    state: str = "startup"
    sent_lsn: int = 0
    reached: tuple[int, ...] = (0, 0, 0)
    """What the subscriber has written, flushed and applied."""
    lags: tuple[int | None, ...] = (None, None, None)
    """The microseconds from a commit until each of these."""
    replied_at: int = 0


class WalSender(Attachment):
    """Marks the session of a replication connection."""

    def __init__(self) -> None:
        self.progress = SenderProgress()


class ReceiverFailure(msgspec.Struct, array_like=True):
    """An error that a subscription's worker could not store."""

    failed_at: int
    sqlstate: str
    message: str


class ReceiverProgress(msgspec.Struct, array_like=True):
    """How far a subscription's worker has come since it connected; 0 where it is not known."""

    process_id: int
    copied_table_id: int = 0
    received_lsn: int = 0
    sent_at: int = 0
    received_at: int = 0
    confirmed_lsn: int = 0
    confirmed_at: int = 0
    lag_us: int = 0
    transaction_count: int = 0
    failure: ReceiverFailure | None = None


class DecodedCounts(msgspec.Struct, array_like=True):
    """What a node has read of a slot, and the bytes that the plugin has made of it."""

    transactions: int = 0
    byte_count: int = 0
    reset_at: int = 0
