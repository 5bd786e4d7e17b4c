"""Flips bits in the stored values of a running node, just before it reads them.

This runs in the node's process. The values that clients work on are mostly in LMDB's open
transaction, where damage to the data file would not reach them.
"""

import re
import traceback
from collections import Counter
from dataclasses import dataclass
from inspect import currentframe
from itertools import islice
from random import Random

from nodedb.kv.group import DataGroup
from nodedb.kv.metadata.state import DESCRIPTORS_SPACE
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.server.member.repair.repair_reports import _ENDINGS
from nodedb.storage.checksums import is_intact
from nodedb.storage.lmdb.long_keys import KEY_BYTES_MAX
from nodedb.storage.lmdb.space import LmdbSpace
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.snapshot_format import group_of_space

KEY_CHECK_BYTES = 2
AIMED_VALUES = 8
"""A scan is struck at one of its first so many values."""
CATALOG_SHARE = 0.1
"""A running node has its catalog in memory, so some strikes go there without a read."""
LOADING = ("open_group", "_install")
"""These read what they have only just written. Damage there ends the transfer or the process."""
_rot: "Rot | None" = None


@dataclass
class Rot:
    """Strikes a share of the reads in the spaces whose names have an ending."""

    chance: Random
    ending: str
    share: float
    strikes_left: int
    width: int
    """How many values in a row each strike damages."""

    def meet(self, space: LmdbSpace, start: bytes, end: bytes | None) -> None:
        is_exposed = space.name.endswith(self.ending) and group_of_space(space.name) is not None
        if not self.strikes_left or not is_exposed or self.chance.random() >= self.share:
            return
        if any(
            frame.f_code.co_name in LOADING for frame, _ in traceback.walk_stack(currentframe())
        ):
            return
        if self.chance.random() < CATALOG_SHARE:
            space, start, end = space._engine.space(DESCRIPTORS_SPACE), b"", None
        with space._txn.cursor(space._db) as cursor:
            is_found = cursor.set_range(start[:KEY_BYTES_MAX])
            pairs = list(islice(cursor, self.width + AIMED_VALUES)) if is_found else []
        if read_count := sum(end is None or key < end for key, _ in pairs[:AIMED_VALUES]):
            self.strikes_left -= 1
            pairs = pairs[self.chance.randrange(read_count) :][: self.width]
            print(f"rot: {len(pairs)} from {pairs[0][0].hex()} in {space.name}", flush=True)
            for key, entry in pairs:
                if is_intact(key, entry):
                    space._txn.put(key, self._flipped(entry), True, True, False, space._db)

    def _flipped(self, entry: bytes) -> bytes:
        damaged = bytearray(entry)
        damaged[self.chance.randrange(KEY_CHECK_BYTES, len(entry))] ^= 1 << self.chance.randrange(8)
        return bytes(damaged)


def count_repairs(machines) -> Counter[str]:
    """Count the repairs by their outcome, in the logs: metrics do not outlast a restart."""
    logs = "".join(machine.log() for machine in machines)
    return Counter(
        {
            f"repairs {outcome}": len(re.findall(rf"replica of group \d+ {words}", logs))
            for outcome, words in _ENDINGS.items()
        }
    )


def set_rot(rot: Rot | None) -> None:
    global _rot  # noqa: PLW0603  one for each process
    _rot = rot


def watch_reads() -> None:
    """Prepare a new process for ``set_rot``, before it keeps any bound method of a space."""

    def watch(name: str, ranges_of) -> None:
        read = getattr(LmdbSpace, name)

        def watched(space, *arguments, **named):
            if _rot is not None and isinstance(space._engine, LmdbEngine):  # Not at a reader.
                for start, end in ranges_of(*arguments):
                    _rot.meet(space, start, end)
            return read(space, *arguments, **named)

        setattr(LmdbSpace, name, watched)

    watch("get", lambda key: [(key, key + b"\0")])
    watch("get_many", lambda keys: [(key, key + b"\0") for key in keys])
    for name in ("scan", "scan_keys", "scan_values", "seek_first"):
        watch(name, lambda start, end, *_: [(start, end)])


def fail_next_point_read() -> None:
    """As when a replica meets a damaged value, after which the statement is begun again."""
    read = DataGroup.read

    def withdrawn(_group, key, _timestamp):
        DataGroup.read = read
        raise ReplicaWithdrawn(DamagedValue("rows", key))

    DataGroup.read = withdrawn
