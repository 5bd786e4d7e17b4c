"""The IP addresses from which peers have called, for use while DNS still has their old ones.

A caller's address is only a guess at where it listens, since a NAT or a proxy may lie in between.
So a guess is dropped at its first failure, and one that has never worked is not made again.
"""

from __future__ import annotations

from cluster.transport.address import is_ip, split_address


class Sightings:
    """By advertised address, where the peers that go by a host name were last seen."""

    def __init__(self) -> None:
        self._guesses: dict[str, str] = {}
        self._unproven: dict[str, str] = {}

    def note(self, address: str, source: str) -> bool:
        """Record the source of an authenticated connection, and tell whether it is a new guess."""
        known = self._guesses.get(address), self._unproven.get(address)
        if source in known or not _has_host_name(address) or not is_ip(source):
            return False
        self._guesses[address] = self._unproven[address] = source
        return True

    def guess(self, address: str) -> str:
        """Return the IP address to try before the name, or ""."""
        return self._guesses.get(address, "")

    def on_tried(self, address: str, guess: str, *, has_worked: bool) -> None:
        """Record what came of a guess, unless a newer one has replaced it."""
        if self.guess(address) == guess:
            (self._unproven if has_worked else self._guesses).pop(address, None)


def _has_host_name(address: str) -> bool:
    try:
        return not is_ip(split_address(address)[0])
    except ValueError:
        return False
