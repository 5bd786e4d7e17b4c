"""The progress of senders, receivers and slots, as the replication views show it."""

from collections.abc import Iterable

import msgspec

from cluster.metadata.command import ReplicationSlot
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


class ReplicationProgress:
    """What one process has decoded and received. It is an attachment of the node."""

    def __init__(self) -> None:
        self.decoded: dict[tuple[str, int], DecodedCounts] = {}
        """By the slot's ``name`` and ``created``, because a later slot may have the same name."""
        self.receivers: dict[int, ReceiverProgress] = {}
        """The subscriptions' workers that run here, by the subscription's OID."""

    def decoded_from(self, slot: ReplicationSlot) -> DecodedCounts:
        """Return a slot's counts, to be added to."""
        return self.decoded.setdefault((slot.name, slot.created), DecodedCounts())

    def keep_only(self, slots: Iterable[ReplicationSlot]) -> None:
        """Forget the counts of all other slots."""
        for gone in self.decoded.keys() - {(each.name, each.created) for each in slots}:
            del self.decoded[gone]

    def is_receiver(self, process_id: int) -> bool:
        """Tell whether a session is a subscription's worker."""
        return any(each.process_id == process_id for each in self.receivers.values())
