"""What the groups of a node hand to their driver after a flush."""

import msgspec

from cluster.raft.message import Message


class CycleOutput(msgspec.Struct, frozen=True):
    """What follows from one replication cycle; everything it promises is durable."""

    outbox: dict[int, list[Message]]
    """Messages by node."""
    committed: list[tuple[int, int]]
    """(group, commit index) of groups in which something may be applied."""
    read_states: list[tuple[int, int, int]]
    """(group, context, index): a read may be served once the index is applied; -1 refuses it."""
    snapshots: list[tuple[int, int]]
    """(group, node) that needs a snapshot."""
