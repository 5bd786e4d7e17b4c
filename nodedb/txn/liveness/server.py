"""The metadata leader's side of liveness: it begins epochs, grants leases, probes and fences."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import BeginEpoch, EndEpoch
from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import LIVENESS
from nodedb.txn.liveness import message as m
from nodedb.txn.liveness.calls import LOOK_SECONDS, in_background, started
from nodedb.txn.liveness.leases import EpochLeases, Silence

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.liveness.calls import EpochCalls
    from nodedb.txn.liveness.host import MetadataAccess

_LOGGER: Final = logging.getLogger("nodedb.lives")
ELECTION_SECONDS: Final = 1.0
"""A process that does not answer a new leader counts as silent during the election as well."""


class LivenessServer:
    """Serves for one term of the leader. After that term its methods raise RemoteError."""

    def __init__(self, host: MetadataAccess, calls: EpochCalls, now: Callable[[], float]) -> None:
        self._host = host
        self._calls = calls
        self._now = now
        self.leases = EpochLeases(host.vacant_since)
        self._is_over = False
        self._is_ending = False

    def begin(self) -> None:
        """Probe every live epoch, to find out which processes still answer."""
        taking_over = min(self._now() - self._host.vacant_since, ELECTION_SECONDS / 2)
        seconds = ELECTION_SECONDS + taking_over
        for epoch in sorted(self._host.cluster.live_epochs):
            in_background(
                self._calls.timers,
                "liveness",
                self._probe(Silence(epoch, is_awaited=False, seconds=seconds)),
            )

    def stop(self) -> None:
        """Stop serving, because the term has ended."""
        self._is_over = True

    async def renew(self, node_id: int, incarnation: int) -> m.LivenessReply:
        """Grant a lease, after beginning an epoch if this incarnation has none.

        The leader lease is checked without an await before the grant, so that no other leader can
        have taken over in between.
        """
        host = self._host
        record = host.cluster.epochs.get(node_id)
        if record is None or record.incarnation < incarnation:
            await host.propose(BeginEpoch(node_id, incarnation))
            record = host.cluster.epochs.get(node_id)
        if (
            record is None
            or record.incarnation != incarnation
            or self._is_over
            or not host.may_serve
            or not self.leases.grant(record.epoch, self._now())
        ):
            raise RemoteError("", "it cannot grant an epoch lease now")
        return m.LivenessReply(record.epoch, self._needed_index)

    @property
    def _needed_index(self) -> int:
        """The last metadata entry that statements rely on.

        A replica that has applied it may serve, even if it lags behind in other entries.
        """
        cluster = self._host.cluster
        return max(cluster.epochs_version, cluster.catalog_order.index)

    def suspect(self, epoch: int, *, is_awaited: bool) -> None:
        """Probe an epoch unless a probe is open already. If its process stays silent, it ends."""
        if not self.leases.is_probed(epoch):
            in_background(self._calls.timers, "liveness", self._probe(Silence(epoch, is_awaited)))
        elif is_awaited:
            self.leases.note_awaited(epoch)

    async def all_applied(self, index: int) -> None:
        """Wait until each live epoch has applied an entry or has ended.

        Epochs that begin later need no check, because they begin after that entry in the log.
        """
        await self._probe_all(index, is_awaited=True)

    async def oldest_snapshot(self) -> int:
        """Return the oldest timestamp at which any live epoch reads (PROTOCOL rule 80)."""
        replies = await self._probe_all(0, is_awaited=False)
        return min((reply.oldest_snapshot for reply in replies), default=0)

    async def _probe_all(self, index: int, *, is_awaited: bool) -> list[m.LivenessReply]:
        epochs = sorted(self._host.cluster.live_epochs)
        probes = [started(self._probe(Silence(epoch, is_awaited), index)) for epoch in epochs]
        return [reply for probe in probes if (reply := await probe) is not None]

    async def _probe(self, silence: Silence, index: int = 0) -> m.LivenessReply | None:
        """Probe until the process answers, and return its reply; None if its epoch ends first."""
        host, epoch = self._host, silence.epoch
        # The process answers only once it has applied this index. One that cannot follow the
        # metadata log blocks the others just as a silent one does, and is treated the same.
        payload = m.encode(m.ProbeEpoch(epoch, max(index, self._needed_index)))

        def is_wanted() -> bool:
            return not self._is_over and epoch in host.cluster.live_epochs

        self.leases.probed(silence, self._now())
        try:
            while is_wanted():
                node_id = host.cluster.live_epochs[epoch].node_id
                try:
                    answer = await self._calls.call(node_id, 0, LIVENESS, payload, is_wanted)
                    return m.replies.decode(answer)
                except TransportError:
                    if is_wanted():
                        await self._calls.pause(LOOK_SECONDS)
        finally:
            self.leases.answered(silence)
        if self._is_over:
            raise RemoteError("", "it is no longer the metadata leader")
        return None

    def tick(self) -> None:
        """End the epochs that are overdue."""
        overdue = self.leases.overdue(self._now())
        if overdue and not self._is_ending and self._host.may_serve:
            in_background(self._calls.timers, "liveness", self._end(overdue))

    async def _end(self, epochs: list[int]) -> None:
        self._is_ending = True
        try:
            # Propose all before the first await: in a later term they may have leases again.
            for epoch, entry in [(epoch, self._host.propose(EndEpoch(epoch))) for epoch in epochs]:
                await entry
                self.leases.forget(epoch)
                _LOGGER.warning("ended epoch %d because its process does not answer", epoch)
        finally:
            self._is_ending = False
