"""The liveness messages between processes and the metadata leader, as tagged MessagePack."""

from __future__ import annotations

from typing import Final, Union

import msgspec


class _LivenessMessage(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A message that is encoded as an array, with its tag first."""


class RenewLease(_LivenessMessage, frozen=True, tag=1):
    """To the leader: grant this incarnation of the sender a lease, and an epoch if it has none."""

    incarnation: int


class Resign(_LivenessMessage, frozen=True, tag=2):
    """To the leader: end this epoch. The sender has stopped using it and its lease."""

    epoch: int


class SuspectEpoch(_LivenessMessage, frozen=True, tag=3):
    """To the leader: a process waits for this epoch, so probe it."""

    epoch: int


class AwaitApplied(_LivenessMessage, frozen=True, tag=4):
    """To the leader: answer when all live processes have applied this metadata entry."""

    index: int


class AskHorizon(_LivenessMessage, frozen=True, tag=5):
    """To the leader: report the oldest timestamp at which any live process reads."""


class ProbeEpoch(_LivenessMessage, frozen=True, tag=6):
    """From the leader: if this is your epoch, answer once you have applied this entry."""

    epoch: int
    index: int


class AnnounceKeyChanges(_LivenessMessage, frozen=True, tag=7):
    """To the leader: log that this epoch is about to update a primary key."""

    epoch: int


class LivenessReply(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The reply to every request above. Only the fields that the request asks for are set."""

    epoch: int = 0
    index: int = 0
    """The process may use the lease once it has applied this metadata entry."""
    oldest_snapshot: int = 0


LivenessRequest = Union[
    RenewLease, Resign, SuspectEpoch, AwaitApplied, AskHorizon, ProbeEpoch, AnnounceKeyChanges
]
encode: Final = msgspec.msgpack.Encoder().encode
requests: Final[msgspec.msgpack.Decoder[LivenessRequest]] = msgspec.msgpack.Decoder(LivenessRequest)
replies: Final = msgspec.msgpack.Decoder(LivenessReply)
