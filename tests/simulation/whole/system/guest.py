"""The side of a simulated process that takes turns with the conductor.

The conductor sends the time, the horizon up to which no other process has work, and what has
arrived. The process runs up to that horizon, and answers with its time, the moment of its next work
and the packets that it has sent.
"""

import asyncio
import faulthandler
import gc
import marshal
import os
import pickle
import random
import signal
import sys
import traceback
from collections.abc import Callable
from typing import NoReturn

from tests.simulation.whole.system import disk
from tests.simulation.whole.system.kernel import KERNEL, Hardware
from tests.simulation.whole.system.sockets import INTERFACE

TURNS_PER_COLLECTION = 2000
HARDWARE, SIGNAL, POWER_LOSS, CALL = "hardware", "signal", "power loss", "call"


class Channel:
    """Two real pipes. Only one side speaks at a time."""

    def __init__(self, reading: int, writing: int) -> None:
        self.reading, self.writing = reading, writing

    def send(self, message) -> None:
        data = marshal.dumps(message)
        os.write(self.writing, len(data).to_bytes(4, "big") + data)

    def receive(self):
        """Return None if the other side has ended."""
        data = bytearray()
        while len(data) < 4 + int.from_bytes(data[:4], "big"):
            if not (part := os.read(self.reading, 1 << 16)):
                return None
            data += part
        return marshal.loads(data[4:])

    def close(self) -> None:
        os.close(self.reading)
        os.close(self.writing)


class Guest:
    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._sent = []
        self._turn_count = 0
        self._slack = 0.0

    def run(
        self, program: Callable[[], int], seed: str, host: str, number: int, hardware: Hardware
    ) -> NoReturn:
        """Turn a fork of the conductor into a new process."""
        status = 1
        try:
            gc.freeze()  # The conductor's garbage must not be finalized here.
            asyncio._set_running_loop(None)
            faulthandler.register(signal.SIGQUIT)
            KERNEL.boot(seed, KERNEL.now, hardware)
            KERNEL.idle = self._idle
            INTERFACE.boot(host, number, self._transmit)
            random.seed(seed)
            self._await_turn()
            status = program()
            self._idle(KERNEL.now)
        except SystemExit as ended:
            status = ended.code if isinstance(ended.code, int) else 1
        except BaseException:  # noqa: BLE001  a traceback in a log fails the run
            traceback.print_exc()
        finally:
            sys.stdout.flush()
            os._exit(status)

    def _transmit(self, packet) -> None:
        self._sent.append((KERNEL.now, packet))
        KERNEL.horizon = min(KERNEL.horizon, KERNEL.now + self._slack)

    def _idle(self, moment: float) -> None:
        self._channel.send((KERNEL.now, moment, self._sent))
        self._sent = []
        self._await_turn()

    def _await_turn(self) -> None:
        if (turn := self._channel.receive()) is None:
            os._exit(1)
        now, horizon, self._slack, packets, orders = turn
        KERNEL.now = max(KERNEL.now, now)
        KERNEL.horizon = max(horizon, KERNEL.now) + self._slack
        for kind, argument in orders:
            _obey(kind, argument)
        for packet in packets:
            INTERFACE.receive(packet)
        self._turn_count += 1
        if not self._turn_count % TURNS_PER_COLLECTION:
            gc.collect(1)


def _obey(kind: str, argument) -> None:
    if kind == HARDWARE:
        KERNEL.hardware = Hardware(**argument)
    elif kind == CALL:
        pickle.loads(argument)()
    elif kind == POWER_LOSS:
        disk.lose_power()
        os._exit(1)
    elif KERNEL.on_signal is not None and callable(KERNEL.handlers.get(argument)):
        KERNEL.on_signal(argument)
    else:
        os._exit(128 + argument)
