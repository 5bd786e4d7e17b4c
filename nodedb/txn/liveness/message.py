"""What processes and the metadata leader say to each other of lives. Form: tagged MessagePack."""

from __future__ import annotations

from typing import Final, Union

import msgspec


class _LivenessMessage(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """An array that begins with its tag."""


class RenewLease(_LivenessMessage, frozen=True, tag=1):
    """To the leader: a lease for this run of the sender, and a life if it has none."""

    incarnation: int


class Resign(_LivenessMessage, frozen=True, tag=2):
    """To the leader: the sender has ended its life, and uses its lease no more."""

    epoch: int


class SuspectEpoch(_LivenessMessage, frozen=True, tag=3):
    """To the leader: somebody waits for this life."""

    epoch: int


class AwaitApplied(_LivenessMessage, frozen=True, tag=4):
    """To the leader: answer when all who live have applied this entry of the metadata group."""

    index: int


class AskHorizon(_LivenessMessage, frozen=True, tag=5):
    """To the leader: the oldest timestamp that any living process reads at."""


class ProbeEpoch(_LivenessMessage, frozen=True, tag=6):
    """From the leader: answer when this entry is applied, if this is your life."""

    epoch: int
    index: int


class LivenessReply(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The answer to each of them, with what it has asked for."""

    epoch: int = 0
    index: int = 0
    """The lease counts once this entry is applied."""
    oldest_snapshot: int = 0


LivenessRequest = Union[RenewLease, Resign, SuspectEpoch, AwaitApplied, AskHorizon, ProbeEpoch]
encode: Final = msgspec.msgpack.Encoder().encode
requests: Final[msgspec.msgpack.Decoder[LivenessRequest]] = msgspec.msgpack.Decoder(LivenessRequest)
replies: Final = msgspec.msgpack.Decoder(LivenessReply)
