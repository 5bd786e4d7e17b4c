"""A node's own entries on their way through the log."""

from typing import Any

import msgspec

from nodedb.runtime.waiter import Waiter


class Proposal(msgspec.Struct, frozen=True):
    """An entry that waits for the flush of the next replication cycle."""

    group_id: int
    payload: bytes
    value: Any
    waiter: Waiter[int]


class Proposed(msgspec.Struct, frozen=True):
    """An entry of this node's own that is in the log and not applied yet."""

    at: int
    term: int
    value: Any
    waiter: Waiter[int]
    byte_count: int
