"""Probes peers whose breaker is open, every interval, through a function of the node's.

The probe is a call through the breaker, such as ``transport.call(address, PING, ...)``: when its
cool-down is over, the call is its trial, and closes it or opens it again.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable

from cluster.reachability.config import ReachabilitySettings
from cluster.reachability.core import CircuitState, ReachabilityCore
from cluster.transport.reporting import reported

Health = Callable[[], Iterable[CircuitState]]
Probe = Callable[[str], Awaitable[object]]


class ReachabilityDriver:
    """One task that waits, and one per probe under way. Failed probes raise what they like."""

    def __init__(self, settings: ReachabilitySettings, health: Health, probe: Probe) -> None:
        self._settings = settings
        self._health = health
        self._probe = probe
        self._clock = time.monotonic
        self._core = ReachabilityCore(settings, self._clock())
        self._ticker: asyncio.Task[None] | None = None
        self._probes: set[asyncio.Task[None]] = set()

    def start(self) -> None:
        """Begin; the first probes come one interval from now."""
        assert self._ticker is None, "started twice"
        self._core = ReachabilityCore(self._settings, self._clock())
        self._ticker = asyncio.create_task(self._run(), name="reachability")

    async def close(self) -> None:
        """Stop, and give up probes under way. Harmless when repeated, or before ``start``."""
        tasks = [task for task in (self._ticker, *self._probes) if task is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._ticker = None

    async def _run(self) -> None:
        due_at = self._core.next_tick_at
        while True:
            await asyncio.sleep(max(0.0, due_at - self._clock()))
            due_at = self._clock() + self._settings.interval_seconds
            with reported("reachability"):
                for address in self._core.tick(self._health(), self._clock()):
                    task = asyncio.create_task(self._try(address), name=f"probe of {address}")
                    self._probes.add(task)
                    task.add_done_callback(self._probes.discard)
                due_at = self._core.next_tick_at

    async def _try(self, address: str) -> None:
        try:
            async with asyncio.timeout(self._settings.probe_timeout_seconds):
                await self._probe(address)
        except Exception:  # noqa: BLE001, S110
            # Whatever a probe fails with, its breaker has seen it, and the next tick tries again.
            pass
        finally:
            self._core.on_result(address)
