"""Compact lock table entries for rows with a single holder: one object serves many rows."""

from typing import Final

from nodedb.kv.locks.modes import ROW_UPDATE
from nodedb.kv.locks.queue import LockOwner


class SoleRowLock:
    """The shared entry of the rows that one owner alone has locked in a mode below ROW_UPDATE.

    For ROW_UPDATE the entry is the owner itself.
    """

    __slots__ = ("mode", "owner")

    def __init__(self, owner: LockOwner | None, mode: int) -> None:
        self.owner = owner
        self.mode = mode

    def includes(self, owner: LockOwner, mode: int) -> bool:
        """Tell whether this entry already gives an owner the mode that it asks for."""
        return self.owner is owner and self.mode in (mode, ROW_UPDATE)


NO_ROW: Final = SoleRowLock(None, 0)


def alone(compact: LockOwner | SoleRowLock) -> tuple[LockOwner, int]:
    """Return the only holder of a row, and its mode."""
    if isinstance(compact, SoleRowLock):
        assert compact.owner is not None
        return compact.owner, compact.mode
    return compact, ROW_UPDATE
