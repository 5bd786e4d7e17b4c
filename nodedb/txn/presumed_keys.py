"""The keys of a statement that locks nothing, and commits only if they are as it has presumed.

It stands in for the lock table and the versions of a ``nodedb.txn.store.StatementStore``: every key
is to be had, and absent unless it was read. The leaders check that when they validate (PROTOCOL
rule 84).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.kv.request import Edits
    from nodedb.tracing import TraceSpan


class PresumedKeys:
    """One transaction's. Implements ``nodedb.txn.short_commit.CommittingPart``."""

    __slots__ = (
        "edits",
        "id",
        "life",
        "lock_leases",
        "open_until",
        "payloads",
        "reads",
        "snapshot",
        "trace",
    )

    def __init__(self, name: int, life: int) -> None:
        self.id = self.snapshot = name
        self.life = life
        self.open_until = 0
        self.payloads: dict[bytes, bytes | None] = {}
        """Of keys that it writes."""
        self.edits: Edits = ()
        """Its one write is no row, but the operands of these."""
        self.lock_leases: dict[int, int] = {}
        self.reads: dict[int, ReadSet] = {}
        self.trace: TraceSpan | None = None

    def claim(self, _owner: object, _key: bytes) -> bool:
        """Take a key for free."""
        return True

    def newest(self, key: bytes) -> bytes | None:
        """Return what a key is presumed to hold."""
        return self.payloads.setdefault(key, None)
