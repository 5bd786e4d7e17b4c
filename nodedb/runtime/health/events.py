"""The event log of one process, and the merging of all logs into the cluster's list.

Every process records what it sees of the cluster, so the list outlives any node and needs no
quorum. ``merge_events`` makes one event of their accounts.
"""

from __future__ import annotations

import contextlib
from operator import attrgetter
from typing import TYPE_CHECKING, Final, Literal

import msgspec

from nodedb.runtime.health.ring import RecordRing

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.runtime.clock import Clock

EVENTS_MAX: Final = 1000
SAME_EVENT_US: Final = 30_000_000
"""Two processes that say the same within this time have seen the same."""
EventSeverity = Literal["info", "warning", "error"]
_KIND_BYTES: Final = 48
_SUBJECT_BYTES: Final = 128
_MESSAGE_BYTES: Final = 512
_RECORD_BYTES: Final = _KIND_BYTES + _SUBJECT_BYTES + _MESSAGE_BYTES + 64


class NodeEvent(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """``mark`` is a term or a log index that tells it from others of the same words; 0: none."""

    at_us: int
    node_id: int
    severity: str
    kind: str
    subject: str
    message: str
    mark: int = 0


_decoder: Final = msgspec.msgpack.Decoder(NodeEvent)


class EventLog:
    """The newest ``EVENTS_MAX`` of one process."""

    def __init__(self, clock: Clock, node_id: int) -> None:
        self.ring = RecordRing(EVENTS_MAX, _RECORD_BYTES)
        self._clock = clock
        self._node_id = node_id

    def record(
        self,
        kind: str,
        message: str,
        *,
        subject: str = "",
        severity: EventSeverity = "info",
        mark: int = 0,
    ) -> None:
        """Note that something has happened just now. Long texts are cut; pg_monitor reads them."""
        texts = _cut(kind, _KIND_BYTES), _cut(subject, _SUBJECT_BYTES), _cut(message)
        event = NodeEvent(self._clock.wall_us(), self._node_id, severity, *texts, mark)
        self.ring.append(msgspec.msgpack.encode(event))

    def all(self) -> list[NodeEvent]:
        """Return them, oldest first."""
        found = []
        for record in self.ring.records():
            with contextlib.suppress(msgspec.DecodeError):
                found.append(_decoder.decode(record))
        return found


def _cut(text: str, byte_count: int = _MESSAGE_BYTES) -> str:
    return text.replace("\0", "").encode(errors="replace")[:byte_count].decode(errors="ignore")


def merge_events(events: Iterable[NodeEvent]) -> list[NodeEvent]:
    """Return the events of all processes, newest first, each as it was first recorded."""
    merged = []
    latest: dict[tuple[str, str, str, int], tuple[int, set[int]]] = {}
    for event in sorted(events, key=attrgetter("at_us")):
        key = event.kind, event.subject, event.message, event.mark
        if key in latest:
            at_us, witnesses = latest[key]
            is_near = event.at_us - at_us < SAME_EVENT_US and event.node_id not in witnesses
            if event.mark or is_near:
                witnesses.add(event.node_id)
                continue
        latest[key] = event.at_us, {event.node_id}
        merged.append(event)
    return merged[::-1]
