"""The metadata leader's side of lives: it begins them, grants leases, probes, and ends them."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import BeginLife, EndLife
from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import LIFE
from nodedb.txn.liveness import message as m
from nodedb.txn.liveness.calls import LOOK_SECONDS, in_background, started
from nodedb.txn.liveness.leases import LifeLeases, Silence

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.liveness.calls import LifeCalls
    from nodedb.txn.liveness.host import MetadataAccess

_LOGGER: Final = logging.getLogger("nodedb.lives")
ELECTION_SECONDS: Final = 1.0
"""Who does not answer a new leader is taken to have been silent during the election too."""


class LifeKeeper:
    """Of one term of the leader. What it can no longer answer raises RemoteError."""

    def __init__(self, host: MetadataAccess, calls: LifeCalls, now: Callable[[], float]) -> None:
        self._host = host
        self._calls = calls
        self._now = now
        self.leases = LifeLeases(host.vacant_since)
        self._is_over = False
        self._is_ending = False

    def begin(self) -> None:
        """Find out who is there."""
        taking_over = min(self._now() - self._host.vacant_since, ELECTION_SECONDS / 2)
        seconds = ELECTION_SECONDS + taking_over
        for life in sorted(self._host.cluster.living):
            in_background(self._probe(Silence(life, is_awaited=False, seconds=seconds)))

    def stop(self) -> None:
        """End with the term."""
        self._is_over = True

    async def renew(self, node_id: int, incarnation: int) -> m.LifeReply:
        """Grant a lease, in a step in which no other leader can have begun."""
        host = self._host
        record = host.cluster.lives.get(node_id)
        if record is None or record.incarnation < incarnation:
            await host.propose(BeginLife(node_id, incarnation))
            record = host.cluster.lives.get(node_id)
        if (
            record is None
            or record.incarnation != incarnation
            or self._is_over
            or not host.may_serve
            or not self.leases.grant(record.life, self._now())
        ):
            raise RemoteError("", "it grants no lease")
        return m.LifeReply(record.life, self._needed_index)

    @property
    def _needed_index(self) -> int:
        """The last entry that statements rely on: a replica that lags behind others may serve."""
        cluster = self._host.cluster
        return max(cluster.lives_version, cluster.catalog_order.index)

    def suspect(self, life: int, *, is_awaited: bool) -> None:
        """See to it that a life ends if its process is silent."""
        if not self.leases.is_probed(life):
            in_background(self._probe(Silence(life, is_awaited)))
        elif is_awaited:
            self.leases.note_awaited(life)

    async def all_applied(self, index: int) -> None:
        """Return when each life has applied an entry or ended; later ones begin behind it."""
        await self._probe_all(index, is_awaited=True)

    async def oldest_snapshot(self) -> int:
        """Return the oldest timestamp that is read at in any life (PROTOCOL rule 80)."""
        replies = await self._probe_all(0, is_awaited=False)
        return min((reply.oldest_snapshot for reply in replies), default=0)

    async def _probe_all(self, index: int, *, is_awaited: bool) -> list[m.LifeReply]:
        lives = sorted(self._host.cluster.living)
        probes = [started(self._probe(Silence(life, is_awaited), index)) for life in lives]
        return [reply for probe in probes if (reply := await probe) is not None]

    async def _probe(self, silence: Silence, index: int = 0) -> m.LifeReply | None:
        """Return a process's answer, None once its life has ended."""
        host, life = self._host, silence.life
        # One that cannot follow the metadata group holds others up as a silent one does.
        payload = m.encode(m.ProbeLife(life, max(index, self._needed_index)))

        def is_wanted() -> bool:
            return not self._is_over and life in host.cluster.living

        self.leases.probed(silence, self._now())
        try:
            while is_wanted():
                node_id = host.cluster.living[life].node_id
                try:
                    answer = await self._calls.call(node_id, 0, LIFE, payload, is_wanted)
                    return m.replies.decode(answer)
                except TransportError:
                    if is_wanted():
                        await self._calls.pause(LOOK_SECONDS)
        finally:
            self.leases.answered(silence)
        if self._is_over:
            raise RemoteError("", "it leads no longer")
        return None

    def tick(self) -> None:
        """End the lives that are overdue."""
        overdue = self.leases.overdue(self._now())
        if overdue and not self._is_ending and self._host.may_serve:
            in_background(self._end(overdue))

    async def _end(self, lives: list[int]) -> None:
        self._is_ending = True
        try:
            # All in this step: in a later term they may have leases again.
            for life, entry in [(life, self._host.propose(EndLife(life))) for life in lives]:
                await entry
                self.leases.forget(life)
                _LOGGER.warning("life %d was ended: its process does not answer", life)
        finally:
            self._is_ending = False
