"""Lets a batch run again although its client has got a part of the answer (PROTOCOL rule 150).

The second run's output is dropped up to where the first one stopped. If that part was the same
both times, the client gets exactly the second run's answer. Otherwise all of it is dropped.
"""

from __future__ import annotations

from hashlib import blake2b


class RepeatedAnswer:
    """The part of an answer that the client has got, as its length and its BLAKE2b digest."""

    def __init__(self, byte_count: int, digest: bytes) -> None:
        self._left = byte_count
        self._expected = digest
        self._found = blake2b()

    def strip(self, out: bytearray) -> bool:
        """Remove what must not be sent. True: the whole part has matched, and the rest is new."""
        known = out[: self._left]
        self._found.update(known)
        self._left -= len(known)
        has_matched = not self._left and self._is_same()
        del out[: len(known) if has_matched else len(out)]
        return has_matched

    @property
    def has_failed(self) -> bool:
        """Tell whether the whole part has come again, and is another."""
        return not self._left and not self._is_same()

    def _is_same(self) -> bool:
        return self._found.digest() == self._expected
