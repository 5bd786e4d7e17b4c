"""What processes and the metadata leader say to each other of lives. Form: tagged MessagePack."""

from __future__ import annotations

from typing import Final, Union

import msgspec


class _LifeMessage(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """An array that begins with its tag."""


class RenewLease(_LifeMessage, frozen=True, tag=1):
    """To the leader: a lease for this run of the sender, and a life if it has none."""

    incarnation: int


class Resign(_LifeMessage, frozen=True, tag=2):
    """To the leader: the sender has ended its life, and uses its lease no more."""

    life: int


class SuspectLife(_LifeMessage, frozen=True, tag=3):
    """To the leader: somebody waits for this life."""

    life: int


class AwaitApplied(_LifeMessage, frozen=True, tag=4):
    """To the leader: answer when all who live have applied this entry of the metadata group."""

    index: int


class AskHorizon(_LifeMessage, frozen=True, tag=5):
    """To the leader: the oldest timestamp that any living process reads at."""


class ProbeLife(_LifeMessage, frozen=True, tag=6):
    """From the leader: answer when this entry is applied, if this is your life."""

    life: int
    index: int


class LifeReply(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The answer to each of them, with what it has asked for."""

    life: int = 0
    index: int = 0
    """The lease counts once this entry is applied."""
    oldest_snapshot: int = 0


LifeRequest = Union[RenewLease, Resign, SuspectLife, AwaitApplied, AskHorizon, ProbeLife]
encode: Final = msgspec.msgpack.Encoder().encode
requests: Final[msgspec.msgpack.Decoder[LifeRequest]] = msgspec.msgpack.Decoder(LifeRequest)
replies: Final = msgspec.msgpack.Decoder(LifeReply)
