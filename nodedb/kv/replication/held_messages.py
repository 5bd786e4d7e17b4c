"""Raft messages that wait while the log is being written in a background job.

A change of the log would make the event loop wait for that job. To Raft, holding a message back is
no different from a slow network. The groups in question get no ticks meanwhile, so that a follower
does not blame its leader for a silence of its own making.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.raft.message import AppendResponse, Heartbeat, HeartbeatResponse

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cluster.raft.core import RaftCore
    from cluster.raft.message import Message

_READ_ONLY: Final = (AppendResponse, Heartbeat, HeartbeatResponse)
"""These change no log, unless they bring a new term."""


class HeldMessages:
    """The held messages of one process. Those of a group keep their order.

    The leaders' windows bound how much is held, and ``Applier.watch_jobs`` for how long.
    """

    def __init__(self, cores: Mapping[int, RaftCore]) -> None:
        self.by_group: dict[int, list[Message]] = {}
        self._cores = cores

    def sift(self, messages: list[Message]) -> list[Message]:
        """Hold the messages that may change the log, and return the others."""
        passed = []
        for message in messages:
            core = self._cores.get(message.group_id)
            if message.group_id not in self.by_group and (
                core is None or (isinstance(message, _READ_ONLY) and message.term <= core.term)
            ):
                passed.append(message)
            else:
                self.by_group.setdefault(message.group_id, []).append(message)
        return passed

    def release(self) -> list[Message]:
        """Return all held messages, and hold them no longer."""
        held, self.by_group = self.by_group, {}
        return [message for messages in held.values() for message in messages]
