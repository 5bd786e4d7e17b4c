"""Leaving service in order: the phases as a pure automaton, and the driver that carries them out.

::

    serving -> unready -> connections -> transactions -> leases -> drained

* ``unready``: health says 503 so that load balancers notice, and clients are still served. From now
  on the node offers its leads to others, in a way that costs no transaction its locks.
* ``connections``: no new connections or forwarded transactions; clients may leave by themselves.
* ``transactions``: sessions end with 57P01 once their transaction has ended. The phase also waits
  for forwarded sessions, and for lock holders in the groups that are still led here.
* ``leases``: the remaining sessions are ended amid their statements, and the remaining leads move
  whoever has locks there.
* ``drained``: nothing is left to do but to stop.

Each phase ends as soon as nothing is left for it, and at the latest after its wait
(``DrainSettings``). SIGTERM, ``POST /health/drain`` and ``nodedb node drain`` begin the same drain;
beginning it again is harmless.
"""

from __future__ import annotations

import asyncio
import dataclasses
import enum
import logging
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, assert_never

from cluster.metadata.settings import value_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.data import ClusterData
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig

_LOGGER: Final = logging.getLogger("nodedb.drain")
POLL_SECONDS: Final = 0.02
"""How often a draining node looks whether a phase is over."""
_CLUSTER_SETTINGS: Final = {
    "unready_seconds": "drain_unready_wait",
    "connections_seconds": "drain_connection_wait",
    "transactions_seconds": "drain_transaction_wait",
    "leases_seconds": "drain_lease_wait",
}


class DrainPhase(enum.Enum):
    """Where a drain stands; the value is the word shown to operators."""

    SERVING = "serving"
    UNREADY = "unready"
    CONNECTIONS = "connections"
    TRANSACTIONS = "transactions"
    LEASES = "leases"
    DRAINED = "drained"


_ORDER: Final = tuple(DrainPhase)


class Effect(enum.Enum):
    """What the driver has to do at once, in the order given."""

    BECOME_UNREADY = "become unready"
    STOP_LISTENING = "stop listening"
    END_SESSIONS_WHEN_IDLE = "end sessions when idle"
    END_SESSIONS_NOW = "end sessions now"
    HAND_OVER_LEASES = "hand over leases"


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class DrainSettings:
    """The longest each phase may take, in seconds; 0 passes it as soon as it is entered.

    ``transactions_seconds`` of 0 ends sessions amid their statements. The waits of ``unready`` and
    ``connections`` are for others (load balancers, pools), so they default to nothing: an idle
    node stops at once. Behind a load balancer set ``unready_seconds`` above its probe's period.
    """

    unready_seconds: float = 0.0
    connections_seconds: float = 0.0
    transactions_seconds: float = 30.0
    leases_seconds: float = 5.0


class DrainObstacles(NamedTuple):
    """What still stands in the way: client connections, and groups led here that others may lead.

    A group without another voter is not counted: there is nobody to hand it to.
    ``has_lock_holders``: a transaction has locks in one of those groups.
    """

    connection_count: int
    lease_count: int
    has_lock_holders: bool = False


class DrainProgress(NamedTuple):
    """A drain for operators; shown by ``GET /health/drain``.

    ``elapsed_seconds`` is since its begin, ``phase_seconds_left`` until the phase ends at the
    latest; both 0 while serving. ``reason`` says who asked, "" while serving.
    """

    phase: DrainPhase
    reason: str
    elapsed_seconds: float
    phase_seconds_left: float
    connection_count: int
    lease_count: int

    @property
    def is_draining(self) -> bool:
        """True from the begin on, to the end."""
        return self.phase is not DrainPhase.SERVING


class DrainCore:
    """The automaton. Invariant: the phase only advances, in the order of ``DrainPhase``."""

    def __init__(self, settings: DrainSettings) -> None:
        self._settings = settings
        self.phase = DrainPhase.SERVING
        self.reason = ""
        self._started = 0.0
        self._deadline = 0.0
        self._observed = DrainObstacles(0, 0)

    def configure(self, settings: DrainSettings) -> None:
        """Take other waits for the phases to come."""
        self._settings = settings

    def start(self, reason: str, now: float) -> list[Effect]:
        """Begin; the second time it does nothing."""
        if self.phase is not DrainPhase.SERVING:
            return []
        self.reason = reason
        self._started = now
        return self._enter(DrainPhase.UNREADY, now)

    def step(self, observed: DrainObstacles, now: float) -> list[Effect]:
        """Look again; returns what to do now."""
        self._observed = observed
        effects: list[Effect] = []
        while self._is_over(observed, now):
            effects += self._leave(observed)
            effects += self._enter(_ORDER[_ORDER.index(self.phase) + 1], now)
        if self.phase is DrainPhase.LEASES and not effects:
            # A transfer that was refused or lost is asked for again.
            effects.append(Effect.HAND_OVER_LEASES)
        return effects

    def hurry(self, now: float) -> None:
        """Wait for no client any more, in this phase or a later one."""
        self._settings = DrainSettings(transactions_seconds=0.0)
        if self.phase is not DrainPhase.LEASES:
            self._deadline = now

    def stop_now(self) -> None:
        """Skip everything: the node may not acknowledge anything more."""
        self.phase = DrainPhase.DRAINED

    def progress(self, now: float) -> DrainProgress:
        """Return where it stands."""
        counts = self._observed.connection_count, self._observed.lease_count
        if self.phase is DrainPhase.SERVING:
            return DrainProgress(self.phase, "", 0.0, 0.0, *counts)
        left = 0.0 if self.phase is DrainPhase.DRAINED else max(self._deadline - now, 0.0)
        return DrainProgress(self.phase, self.reason, now - self._started, left, *counts)

    def _is_over(self, observed: DrainObstacles, now: float) -> bool:
        is_late = now >= self._deadline
        match self.phase:
            case DrainPhase.SERVING | DrainPhase.DRAINED:
                return False
            case DrainPhase.UNREADY:
                return is_late
            case DrainPhase.CONNECTIONS:
                return is_late or not observed.connection_count
            case DrainPhase.TRANSACTIONS:
                return is_late or not (observed.connection_count or observed.has_lock_holders)
            case DrainPhase.LEASES:
                # A session that was ended amid its statement still has to send its 57P01.
                return is_late or not (observed.lease_count or observed.connection_count)
            case _ as unreachable:
                assert_never(unreachable)

    def _leave(self, observed: DrainObstacles) -> list[Effect]:
        is_cut = self.phase is DrainPhase.TRANSACTIONS and observed.connection_count > 0
        return [Effect.END_SESSIONS_NOW] if is_cut else []

    def _enter(self, phase: DrainPhase, now: float) -> list[Effect]:
        assert _ORDER.index(phase) == _ORDER.index(self.phase) + 1, (self.phase, phase)
        self.phase = phase
        settings = self._settings
        match phase:
            case DrainPhase.UNREADY:
                self._deadline = now + settings.unready_seconds
                return [Effect.BECOME_UNREADY]
            case DrainPhase.CONNECTIONS:
                self._deadline = now + settings.connections_seconds
                return [Effect.STOP_LISTENING]
            case DrainPhase.TRANSACTIONS:
                self._deadline = now + settings.transactions_seconds
                return [Effect.END_SESSIONS_WHEN_IDLE]
            case DrainPhase.LEASES:
                self._deadline = now + settings.leases_seconds
                return [Effect.HAND_OVER_LEASES]
            case DrainPhase.DRAINED | DrainPhase.SERVING:
                return []
            case _ as unreachable:
                assert_never(unreachable)


class DrainTarget(Protocol):
    """The parts of a node that a drain acts on. Every call returns at once."""

    def become_unready(self) -> None:
        """Say 503 from now on, and tell the cluster."""

    def stop_listening(self) -> None:
        """Take no new client connections."""

    def end_sessions_when_idle(self) -> None:
        """End idle sessions with 57P01, the others at the end of their transaction."""

    def end_sessions_now(self) -> None:
        """End every session with 57P01, amid its statement if need be."""

    def shed_work(self) -> None:
        """Give away the leads and sessions that can go without a loss; called at every look."""

    def hand_over_leases(self) -> None:
        """Ask for the transfer of each group led here; called again while one is left."""

    def obstacles(self) -> DrainObstacles:
        """Return what still stands in the way."""


class Drain:
    """Carries the automaton out on the event loop.

    ``start`` may be called before ``run``, from signal handlers and by HTTP handlers.
    """

    def __init__(
        self, settings: Callable[[], DrainSettings], target: DrainTarget, clock: Clock
    ) -> None:
        self._settings = settings
        self._core = DrainCore(DrainSettings())
        self._target = target
        self._clock = clock
        self._started = asyncio.Event()
        self.is_stop_wanted = False
        """False while only a decommission has asked, whose end the drained node awaits."""

    @property
    def is_draining(self) -> bool:
        """True from the begin on."""
        return self._core.phase is not DrainPhase.SERVING

    @property
    def is_drained(self) -> bool:
        """True at the end: nothing is left but to stop."""
        return self._core.phase is DrainPhase.DRAINED

    def read_settings(self) -> None:
        """Take the present waits for the phases to come."""
        self._core.configure(self._settings())

    def start(self, reason: str, *, stops: bool = True) -> None:
        """Begin to drain; harmless when repeated."""
        self.is_stop_wanted |= stops
        if not self.is_draining:
            _LOGGER.info("draining: %s", reason)
            self.read_settings()
        self._carry_out(self._core.start(reason, self._clock.monotonic()))
        self._started.set()

    def hurry(self) -> None:
        """Wait for no client any more."""
        self._core.hurry(self._clock.monotonic())

    def stop_now(self) -> None:
        """Skip what is left: after a fatal error nothing more may be acknowledged."""
        self.is_stop_wanted = True
        self._core.stop_now()
        self._started.set()

    async def started(self) -> None:
        """Wait until a drain was begun; lets a start that is still waiting give up."""
        await self._started.wait()

    async def run(self) -> None:
        """Wait for the begin, then return when the node is drained."""
        await self._started.wait()
        while not self.is_drained:
            before = self._core.phase
            self._look()
            if self._core.phase is not before:
                _LOGGER.info("drain: %s", self._core.phase.value)
            if not self.is_drained:
                await asyncio.sleep(POLL_SECONDS)

    def progress(self) -> DrainProgress:
        """Return where it stands."""
        return self._core.progress(self._clock.monotonic())

    def _look(self) -> None:
        self._target.shed_work()
        self._carry_out(self._core.step(self._target.obstacles(), self._clock.monotonic()))

    def _carry_out(self, effects: list[Effect]) -> None:
        actions = {
            Effect.BECOME_UNREADY: self._target.become_unready,
            Effect.STOP_LISTENING: self._target.stop_listening,
            Effect.END_SESSIONS_WHEN_IDLE: self._target.end_sessions_when_idle,
            Effect.END_SESSIONS_NOW: self._target.end_sessions_now,
            Effect.HAND_OVER_LEASES: self._target.hand_over_leases,
        }
        for effect in effects:
            actions[effect]()


def drain_settings(config: NodeConfig) -> DrainSettings:
    """Return the limits that a node's settings give."""
    return DrainSettings(
        unready_seconds=config.drain_unready_seconds,
        connections_seconds=config.drain_connections_seconds,
        transactions_seconds=config.drain_seconds,
        leases_seconds=config.drain_leases_seconds,
    )


def with_cluster_waits(own: DrainSettings, cluster: ClusterData, node_id: int) -> DrainSettings:
    """Replace a node's own limits by those that the cluster has set for it, or for all nodes."""
    waits = {
        field: float(value_of(name, text))
        for field, name in _CLUSTER_SETTINGS.items()
        if (text := cluster.setting(name, cluster.machine_of(node_id))) is not None
    }
    return dataclasses.replace(own, **waits)
