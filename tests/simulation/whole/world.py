"""The conductor: it owns the clock and the network, and lets one real process run at a time.

A scenario and its clients run in the conductor's own process, on a machine without faults.
"""

import asyncio
import dataclasses
import math
import os
import pickle
import select
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from greenlet import greenlet

from tests.simulation.whole.network import Network
from tests.simulation.whole.system.guest import CALL, HARDWARE, POWER_LOSS, SIGNAL, Channel, Guest
from tests.simulation.whole.system.kernel import KERNEL, Hardware
from tests.simulation.whole.system.sockets import INTERFACE

CLIENT_HOST = "127.0.0.1"
ROOT = Path("/proc/self/cwd")
"""The world's directory, by a name that is the same in every run: nodes tell each other paths."""
TURN_REAL_SECONDS_MAX = 300
"""A process that takes longer for one turn is in an endless loop."""


class World:
    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.network = Network(seed)
        self.machines: list[Machine] = []
        self.process_count = 0
        self.slack_seconds = 0.001
        """A process may run so far ahead of the others, which saves turns.

        Packets for it wait meanwhile, so a test that measures delays needs less than the network's.
        """
        self.on_start: list[Callable[[], None]] = []
        """Each is called in every new process, before its program."""
        KERNEL.boot(f"{seed} clients", 0.0, Hardware(step_seconds=1e-8, booted_at=0.0))
        INTERFACE.boot(CLIENT_HOST, 0, self.network.send)
        self.network.attach(CLIENT_HOST, INTERFACE.receive)

    @property
    def now(self) -> float:
        return KERNEL.now

    def note(self, text: str) -> None:
        """Add a line to ``world.log``."""
        print(f"{self.now:10.4f} {text}", flush=True)

    def close(self) -> None:
        for machine in self.machines:
            machine.kill()


class Machine:
    """An address, a clock and a disk, with at most one process."""

    def __init__(self, world: World, name: str) -> None:
        world.machines.append(self)
        self.world = world
        self.name = name
        self.host = "127.1.{}.{}".format(*divmod(len(world.machines), 256))
        self.log_path = ROOT / f"{name}.log"
        self.hardware = Hardware(booted_at=-1000.0 * len(world.machines))
        self.status: int | None = None
        """The exit status of the last process, if that has ended by itself."""
        self.is_paused = False
        self._pid = 0
        self._dark_links = []

    @property
    def is_running(self) -> bool:
        return self._pid != 0

    def log(self) -> str:
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def links(self, others) -> list[tuple[str, str]]:
        """Return the links to and from some hosts."""
        hosts = [host for host in others if host != self.host]
        return [(self.host, host) for host in hosts] + [(host, self.host) for host in hosts]

    def execute(self, program: Callable[[], int]) -> None:
        """Start a process."""
        assert not self.is_running, f"{self.name} runs already"
        world = self.world
        world.process_count += 1
        (from_guest, to_conductor), (from_conductor, to_guest) = os.pipe(), os.pipe()
        self._channel, theirs = Channel(from_guest, to_guest), Channel(from_conductor, to_conductor)
        sys.stdout.flush()
        if not (pid := os.fork()):
            greenlet(self._become_guest).switch(theirs, program)
        theirs.close()
        self._pid, self.status, self.is_paused = pid, None, False
        self._packets, self._orders = [], []
        self._busy_until, self._turn_at, self._turn = 0.0, math.inf, None
        world.network.heal(self._dark_links)
        self._dark_links = []
        world.network.attach(self.host, self._receive)
        self._schedule(KERNEL.now)

    def _become_guest(self, channel: Channel, program: Callable[[], int]) -> None:
        world = self.world
        for machine in world.machines:
            if machine.is_running or machine is self:
                machine._channel.close()
        redirect_output(self.log_path)

        def run() -> int:
            for prepare in world.on_start:
                prepare()
            return program()

        number = world.process_count
        Guest(channel).run(run, f"{world.seed} {number}", self.host, number, self.hardware)

    async def ended(self, seconds: float = 120.0) -> int | None:
        """Wait for the end of the process, and return ``status``."""
        await until(lambda: not self.is_running, seconds, f"end of {self.name}")
        return self.status

    # Faults

    def change(self, **hardware) -> None:
        """Change fields of ``Hardware``, for this process and later ones."""
        self.hardware = dataclasses.replace(self.hardware, **hardware)
        self._order(HARDWARE, vars(self.hardware))

    def send_signal(self, number: int) -> None:
        self._order(SIGNAL, int(number))

    def call(self, function: Callable[[], None]) -> None:
        """Have the process call a function, which is pickled, at the start of its next turn."""
        self._order(CALL, pickle.dumps(function))

    def pause(self) -> None:
        self.is_paused = True

    def resume(self) -> None:
        self.is_paused = False
        if self.is_running:
            self._schedule(KERNEL.now)

    def kill(self) -> None:
        if self.is_running:
            os.kill(self._pid, signal.SIGKILL)
            self._reap()

    def lose_power(self) -> None:
        """Lose writes that were not synced. Peers hear nothing until the next process starts."""
        if self.is_running:
            self._channel.send((KERNEL.now, KERNEL.now, 0.0, [], [(POWER_LOSS, None)]))
            self._dark_links = self.links([CLIENT_HOST, *(m.host for m in self.world.machines)])
            self.world.network.cut(self._dark_links)
            self._reap()
            self.change(booted_at=KERNEL.now - 10)

    # Turns

    def _order(self, kind: str, argument) -> None:
        if self.is_running:
            self._orders.append((kind, argument))
            self._schedule(KERNEL.now)

    def _receive(self, packet) -> None:
        self._packets.append(packet)
        self._schedule(KERNEL.now)

    def _schedule(self, moment: float) -> None:
        moment = max(moment, self._busy_until)
        if moment < self._turn_at:
            if self._turn is not None:
                self._turn.cancel()
            self._turn_at, self._turn = moment, KERNEL.call_at(moment, self._give_turn)

    def _give_turn(self) -> None:
        self._turn_at = math.inf
        if self.is_paused:
            return
        horizon = min(KERNEL.next_moment(), KERNEL.now + 1)
        self._channel.send(
            (KERNEL.now, horizon, self.world.slack_seconds, self._packets, self._orders)
        )
        self._packets, self._orders = [], []
        if not select.select([self._channel.reading], [], [], TURN_REAL_SECONDS_MAX)[0]:
            os.kill(self._pid, signal.SIGQUIT)
            select.select([], [], [], 1)
            raise AssertionError(f"{self.name} never waits; its log ends with its stack")
        if (answer := self._channel.receive()) is None:
            self.status = self._reap()
            self.world.note(f"{self.name} has ended with status {self.status}")
            return
        self._busy_until, next_moment, sent = answer
        for moment, packet in sent:
            self.world.network.send(packet, moment)
        self._schedule(next_moment)

    def _reap(self) -> int:
        _, status = os.waitpid(self._pid, 0)
        self._pid = 0
        self._channel.close()
        self._turn.cancel()
        self.world.network.detach(self.host)
        for packet in self._packets:
            self.world.network.refuse(packet)
        return os.waitstatus_to_exitcode(status)


def redirect_output(path: Path) -> None:
    with path.open("ab") as log:
        os.dup2(log.fileno(), 1)
        os.dup2(log.fileno(), 2)


async def until(condition, seconds: float, what: str):
    """Poll a function or a coroutine function in virtual time, and return its first true result."""
    began = KERNEL.now
    while True:
        found = condition()
        if found := await found if asyncio.iscoroutine(found) else found:
            return found
        waited = KERNEL.now - began
        if waited > seconds:
            raise AssertionError(f"no {what} within {seconds:.0f} s")
        await asyncio.sleep(min(0.05 + waited / 10, 1.0))
