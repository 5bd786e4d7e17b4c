"""Errors of the node itself: disk, log and engine faults. An operator acts, not the client.

And one that is the retry loop's: ``LeaderChanged``.

They never leave ``state_machine.apply`` as an answer: the code that meets one stops the replica
(or, for ``StorageFull`` and ``MapFull`` met before anything was proposed, refuses the statement).
Which SQLSTATE a client sees (58030, XX001, 53100) is decided where errors are turned into messages.
"""

from sql.errors import DataCorrupted, SerializationFailure


class SurelyNotCommitted(SerializationFailure):
    """40001 of a transaction of which surely nothing was committed, or will be.

    Outside a transaction block no client need see it: the statement runs again.
    """


class LeaderChanged(SurelyNotCommitted):
    """40001: this node lost the rows' group before the transaction's commit; nothing was applied.

    Outside a transaction block no client need see it: the statement can run at the new leader.
    """

    def __init__(self) -> None:
        super().__init__(
            "could not serialize access: the leader of the group has changed",
            detail="Nothing of the transaction was applied.",
            hint="The transaction might succeed if retried.",
        )


class StorageError(Exception):
    """A file operation or the engine failed; the object that raised it stays unusable.

    After a failed write or fsync nothing is tried again: the kernel may have dropped the dirty
    pages and would report the next fsync as a success.
    """


class LogCorrupted(StorageError):
    """A bad record stands before the log's tail; names the file and the byte offset."""

    def __init__(self, file_name: str, offset: int, reason: str) -> None:
        super().__init__(
            f'write-ahead log is corrupt: file "{file_name}", offset {offset}: {reason}'
        )
        self.file_name = file_name
        self.offset = offset
        self.reason = reason


class StoreLocked(StorageError):
    """Another process has the store open; names the lock file's path."""


class StoreTooNew(StorageError):
    """The store was written by a newer version, in a format that this one does not know."""


class StoreMismatch(StorageError):
    """The store belongs to another cluster, or its manifest cannot be read."""


class StorageFull(StorageError):
    """No space on the disk for what must be written; nothing of it was acknowledged.

    Raised by the log before anything was written: the same flush may be tried again.
    """


class MapFull(StorageError):
    """The engine's map has reached its configured size."""


class StoreCorrupted(StorageError):
    """A page of the engine is not what was written."""


class DamagedValue(StorageError):
    """A stored key or value does not match its checksum. The engine stays usable.

    ``key`` is as it was found, so it may be the damaged part.
    """

    is_in_key = False
    """Whether a snapshot has found that the key is the damaged part."""

    def __init__(self, space: str, key: bytes) -> None:
        super().__init__(f'wrong checksum in space "{space}" at key {key[:64].hex()}')
        self.space = space
        self.key = key


class ReplicaWithdrawn(DamagedValue, LeaderChanged):
    """40001: a read has met damage, and its replica has withdrawn. Another replica can answer."""

    def __init__(self, damage: DamagedValue) -> None:
        LeaderChanged.__init__(self)
        self.args, self.space, self.key = damage.args, damage.space, damage.key


class LostValue(DamagedValue, DataCorrupted):
    """XX001: a group's leader has met a damaged value of which no replica has a copy."""

    def __init__(self, space: str, key: bytes) -> None:
        DataCorrupted.__init__(self, "stored data is damaged")
        self.space, self.key = space, key


class TooManySnapshots(StorageError):
    """No further snapshot can be opened before others are closed; nothing else is wrong."""


class StartAgain(Exception):
    """A node has stopped in order to repair its store, and has to be started at once."""

    EXIT_STATUS = 75
    """With this a process asks its supervisor for that."""


class ProcessEnded(Exception):
    """A child process is gone, and will not answer."""


class MessageTooLong(Exception):
    """A child process has announced more bytes than it may send."""


class CertificateError(Exception):
    """A file cannot be made or used; an operator acts. The message says which and why."""
