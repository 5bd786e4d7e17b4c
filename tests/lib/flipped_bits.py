"""Flips a bit in an engine's file at a place that is found by its bytes, also while a node runs."""

import os
from pathlib import Path


def flip_in_file(path: Path, text: bytes, *, offset: int = 0, bit: int = 0) -> int:
    """Flip a bit ``offset`` bytes from each occurrence of ``text``; return how many there are.

    Free pages hold old copies of what is in use, and nothing tells them apart.
    """
    data = path.read_bytes()
    count, at = 0, data.find(text)
    with path.open("r+b") as file:
        while at >= 0:
            os.pwrite(file.fileno(), bytes([data[at + offset] ^ 1 << bit]), at + offset)
            count, at = count + 1, data.find(text, at + len(text))
    assert count, f"{text!r} is not in {path}"
    return count


def flip_in_store(store: Path, text: bytes, *, offset: int = 0, bit: int = 0) -> int:
    """Do the same in the engine's file of a store."""
    return flip_in_file(store / "data" / "data.mdb", text, offset=offset, bit=bit)
