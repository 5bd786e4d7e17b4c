"""The fault hook: what ``POST /debug/fault`` plants in a running node, for tests.

::

    {"cut":   [{"peer": "127.0.0.1:9402", "direction": "in"}],
     "delay": [{"peer": "*", "direction": "out", "seconds": 0.2}],
     "drop":  [{"peer": "127.0.0.1:9403", "probability": 0.1}],
     "clock_offset_ms": 3600000, "disk_full": true, "fsync_delay_ms": 200, "disk_stall_ms": 9000,
     "writes_per_second": 500, "read_delay_ms": 1, "fetch_delay_ms": 500, "evict_pages": true,
     "kill_at": {"step": "relocation/fenced", "passing": 1},
     "transfer": [{"group": 1, "target": 3}]}

A post replaces everything planted before: ``{}`` heals. ``peer`` is an advertised rpc address or
``*``; ``direction`` is seen from this node and is ``both`` unless given. ``transfer`` is done once:
this node hands the lead of a group to another one, if it has it and the other one is in reach.
Each fsync takes ``fsync_delay_ms`` longer. None returns in the next ``disk_stall_ms``, which cannot
be healed, since the node stands still.
With ``writes_per_second``, a sync of the data file ends no sooner than its commit's writes would at
that rate. A write is a run of neighbouring pages, of up to 256 kB. The log never waits for them.
Each read of the data file from disk takes ``read_delay_ms`` longer. Fetched pages pay that in their
threads, many at once; for each major fault the event loop stands still, right after the iteration.
``fetch_delay_ms`` is added to the reads of those threads alone, and never stops the loop.
``evict_pages`` is done once: the data file leaves the page cache, and the node is not told.
With ``kill_at`` the node dies as by kill -9 when it passes a step of an operation for so many times
since (``nodedb.kv.fault_points.OperationStep``).
"""

from __future__ import annotations

from typing import Annotated, Literal, Protocol

import msgspec

from nodedb.kv.fault_points import OperationStep

Direction = Literal["in", "out", "both"]
_Peer = Annotated[str, msgspec.Meta(min_length=1)]
_Milliseconds = Annotated[int, msgspec.Meta(ge=0, le=600_000)]


class LinkFault(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The traffic with a peer in one direction or both."""

    peer: _Peer
    direction: Direction = "both"


class DelayedLink(LinkFault, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """What it carries arrives ``seconds`` later."""

    seconds: Annotated[float, msgspec.Meta(ge=0, le=600)]


class LossyLink(LinkFault, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A message is lost with this ``probability``."""

    probability: Annotated[float, msgspec.Meta(ge=0, le=1)]


class Transfer(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Hand the lead of ``group`` to the node with the id ``target``."""

    group: Annotated[int, msgspec.Meta(ge=0)]
    target: Annotated[int, msgspec.Meta(ge=1)]


class Death(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """End the process at the how-manieth passing of a step."""

    step: OperationStep
    passing: Annotated[int, msgspec.Meta(ge=1)] = 1


class Faults(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """All faults of a node; the default is none."""

    cut: tuple[LinkFault, ...] = ()
    delay: tuple[DelayedLink, ...] = ()
    drop: tuple[LossyLink, ...] = ()
    clock_offset_ms: int = 0
    disk_full: bool = False
    fsync_delay_ms: _Milliseconds = 0
    disk_stall_ms: _Milliseconds = 0
    writes_per_second: Annotated[int, msgspec.Meta(ge=0)] = 0
    read_delay_ms: Annotated[float, msgspec.Meta(ge=0, le=600_000)] = 0
    evict_pages: bool = False
    kill_at: Death | None = None
    transfer: tuple[Transfer, ...] = ()
    fetch_delay_ms: Annotated[float, msgspec.Meta(ge=0, le=600_000)] = 0


class FaultController(Protocol):
    """The parts that carry faults out: transport, SWIM, clock and disk."""

    def set_faults(self, faults: Faults) -> None:
        """Replace what was planted. Raises ValueError for what this node cannot do."""

    def faults(self) -> Faults:
        """Return what is planted; transfers are not, they are over."""


def decode_faults(body: bytes) -> Faults:
    """Read a request's body. Raises ValueError saying what is wrong with it."""
    try:
        return msgspec.json.decode(body or b"{}", type=Faults)
    except msgspec.MsgspecError as error:
        raise ValueError(str(error)) from error
