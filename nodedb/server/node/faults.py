"""Carries out what ``POST /debug/fault`` plants: in the transport, SWIM, the clock and the disk."""

from __future__ import annotations

import os
import time
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.faults import DIRECTIONS, EVERY_PEER, FaultCommand, FaultPolicy
from nodedb.kv.fault_points import kill_self
from nodedb.runtime.clock import FaultClock
from nodedb.runtime.system import page_cache
from nodedb.runtime.system.files import DISK, thread_writes
from nodedb.server.http.faults import DelayedLink, Faults, LossyLink
from nodedb.storage.files.data_file import FILE_NAME

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.fault_points import OperationStep
    from nodedb.kv.replication.fault_log import FaultDirectory
    from nodedb.runtime.clock import Clock
    from nodedb.storage.lmdb_engine import LmdbEngine

LOOK_SECONDS: Final = 0.05
"""A sync that waits for the limit on writes looks so often whether that was lifted."""


class NodeFaults:
    """The faults of one node. Implements ``nodedb.server.http.faults.FaultController``."""

    def __init__(self, clock: Clock) -> None:
        self.policy = FaultPolicy(Random())
        self.directory: FaultDirectory | None = None
        self.engine: LmdbEngine | None = None
        self.transfer: Callable[[int, int], None] | None = None
        """Hands the lead of a group (its id) to a node (its id); None on a standalone node."""
        self._clock = clock
        self._planted = Faults()
        self._passings = 0
        self._stalled_until = 0.0
        self._are_syncs_wrapped = False

    def set_faults(self, faults: Faults) -> None:
        """Replace what was planted. Raises ValueError for what this node cannot do."""
        clock, directory = self._clock, self.directory
        if faults.clock_offset_ms and not isinstance(clock, FaultClock):
            raise ValueError("this node's clock cannot be set")
        if faults.disk_full and directory is None:
            raise ValueError("this node's disk cannot be filled")
        if faults.writes_per_second and (self.engine is None or thread_writes() is None):
            raise ValueError("this node's writes cannot be counted")
        if (faults.read_delay_ms or faults.fetch_delay_ms) and self.engine is None:
            raise ValueError("this node's reads cannot be delayed")
        if faults.transfer and self.transfer is None:
            raise ValueError("this node has nobody to hand a lead to")
        if faults.evict_pages:
            self._evict_pages()
        if isinstance(clock, FaultClock):
            clock.offset_us = faults.clock_offset_ms * 1000
        if self.engine is not None:
            self.engine.pages.delay_reads(faults.read_delay_ms / 1000, faults.fetch_delay_ms / 1000)
        if directory is not None:
            directory.is_full = faults.disk_full
        self._stalled_until = clock.monotonic() + faults.disk_stall_ms / 1000
        is_slow = faults.fsync_delay_ms or faults.disk_stall_ms or faults.writes_per_second
        if is_slow and not self._are_syncs_wrapped:
            self._are_syncs_wrapped = True
            for name in ("fsync", "fdatasync"):  # So that no file of the store is left out.
                setattr(DISK, name, partial(self._sync_slowly, getattr(DISK, name)))
        commands = [FaultCommand("heal", EVERY_PEER, 0.0, DIRECTIONS)]
        for link in (*faults.cut, *faults.delay, *faults.drop):
            directions = DIRECTIONS if link.direction == "both" else (link.direction,)
            action, amount = "cut", 0.0
            if isinstance(link, DelayedLink):
                action, amount = "delay", link.seconds
            elif isinstance(link, LossyLink):
                action, amount = "drop", link.probability
            commands.append(FaultCommand(action, link.peer, amount, directions))
        self.policy.apply(commands)
        for step in faults.transfer:
            assert self.transfer is not None
            self.transfer(step.group, step.target)
        self._planted = msgspec.structs.replace(faults, transfer=(), evict_pages=False)
        self._passings = 0

    def _evict_pages(self) -> None:
        if self.engine is None or (file := self.engine.pages.file) is None:
            raise ValueError("this node has no data file")
        try:
            page_cache.evict(file.fd)
        except OSError as error:
            raise ValueError(f"this node's pages cannot be evicted: {error}") from error

    def _sync_slowly(self, sync: Callable[[int], None], descriptor: int) -> None:
        stalled = max(self._stalled_until - self._clock.monotonic(), 0.0)
        if seconds := stalled + self._planted.fsync_delay_ms / 1000:
            time.sleep(seconds)
        sync(descriptor)
        if self._planted.writes_per_second:
            self._await_writes(descriptor)

    def _await_writes(self, descriptor: int) -> None:
        """If this is the data file, wait until the limit has let its last commit through."""
        assert self.engine is not None
        writes, path = self.engine.last_writes, os.path.join(self.engine.path, FILE_NAME)
        if writes is None or not os.path.samestat(os.fstat(descriptor), os.stat(path)):
            return
        while rate := self._planted.writes_per_second:
            left = writes.began_at + writes.write_count / rate - self._clock.monotonic()
            if left <= 0:
                return
            time.sleep(min(left, LOOK_SECONDS))

    def pass_step(self, step: OperationStep) -> None:
        """Pass a step of an operation, or die there."""
        planned = self._planted.kill_at
        if planned is not None and planned.step == step:
            self._passings += 1
            if self._passings == planned.passing:
                kill_self(0)

    def faults(self) -> Faults:
        """Return what is planted."""
        return self._planted
