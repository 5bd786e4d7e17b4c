"""The links between simulated machines: their delays and cuts, and the trace of all packets."""

import hashlib
import marshal
from functools import partial
from random import Random

from tests.simulation.whole.system.kernel import KERNEL
from tests.simulation.whole.system.sockets import ACCEPT, CONNECT, DATA, DATAGRAM, END, RESET


class Network:
    """A link is ``(source host, target host)``. A cut one drops datagrams, and holds streams up."""

    def __init__(self, seed: int) -> None:
        self.delay_seconds = 0.0002
        self.bytes_per_second = 1e9
        self.jitter = 0.5
        """The share by which a packet's delay may differ, in either direction."""
        self.delays: dict[tuple[str, str], float] = {}
        """Of the links that do not have ``delay_seconds``."""
        self.watchers = []
        """Each is called with the time and the packet, when that is sent."""
        self.packet_count = 0
        self._chance = Random(f"{seed} network")
        self._digest = hashlib.blake2b(digest_size=8)
        self._receivers = {}
        self._cuts: list[tuple[str, str]] = []
        self._held = []
        self._last_arrivals = {}
        self._open = {}

    @property
    def trace(self) -> str:
        """A digest of the time, the addresses and the bytes of every packet so far."""
        return self._digest.hexdigest()

    def attach(self, host: str, receive) -> None:
        self._receivers[host] = receive

    def detach(self, host: str) -> None:
        """Reset the streams of a process that has ended, as its kernel would."""
        del self._receivers[host]
        for source, target in [each for each in self._open if each[0][0] == host]:
            self.send((RESET, source, target, b""))

    def cut(self, links) -> None:
        """Cuts add up: a link works again when each has been healed."""
        self._cuts += links

    def heal(self, links) -> None:
        for link in links:
            self._cuts.remove(link)
        held, self._held = self._held, []
        for packet in held:
            self._arrive(packet)

    def send(self, packet, moment: float = 0.0) -> None:
        kind, source, target, payload = packet
        moment, flow = max(moment, KERNEL.now), (source, target)
        self.packet_count += 1
        self._digest.update(marshal.dumps((moment, packet), 2))
        for watch in self.watchers:
            watch(moment, packet)
        delay = self.delays.get((source[0], target[0]), self.delay_seconds)
        arrival = moment + delay * (1 + self.jitter * (2 * self._chance.random() - 1))
        if kind != DATAGRAM:
            arrival = max(arrival, self._last_arrivals.get(flow, 0.0))
            if kind == DATA:
                arrival += len(payload) / self.bytes_per_second
            elif kind in (CONNECT, ACCEPT):
                self._open[flow] = None
            elif kind in (END, RESET):
                self._open.pop(flow, None)
            self._last_arrivals[flow] = arrival
        KERNEL.call_at(arrival, partial(self._arrive, packet))

    def refuse(self, packet) -> None:
        """Answer a packet for which there is no process."""
        kind, source, target, _ = packet
        if kind in (CONNECT, ACCEPT, DATA):
            self.send((RESET, target, source, b""))

    def _arrive(self, packet) -> None:
        kind, source, target, _ = packet
        if (source[0], target[0]) not in self._cuts:
            self._receivers.get(target[0], self.refuse)(packet)
        elif kind != DATAGRAM:
            self._held.append(packet)
