"""Temporary files of tests."""

from __future__ import annotations

from sql.errors import ConfigurationLimitExceeded


class Space:
    """Temporary files of a test, in memory; knows what is open."""

    def __init__(self, limit_bytes: int = 1 << 40) -> None:
        self.limit_bytes = limit_bytes
        self.written_bytes = 0
        self.open_files: list[File] = []

    def new_file(self) -> File:
        self.open_files.append(File(self))
        return self.open_files[-1]


class File:
    """One of them."""

    def __init__(self, space: Space) -> None:
        self.space = space
        self.data = bytearray()

    def write(self, data: bytes) -> tuple[int, int]:
        if self.space.written_bytes + len(data) > self.space.limit_bytes:
            raise ConfigurationLimitExceeded("too much")
        self.space.written_bytes += len(data)
        self.data += data
        return len(self.data) - len(data), len(self.data)

    def read(self, start: int, end: int) -> bytes:
        assert end <= len(self.data)
        return bytes(self.data[start:end])

    def free(self, extents: list[tuple[int, int]]) -> None:
        """Wipe them, so that a later read of one fails."""
        for start, end in extents:
            self.data[start:end] = bytes(len(self.data[start:end]))

    def close(self) -> None:
        self.space.open_files.remove(self)
