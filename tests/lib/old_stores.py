"""Faults of a node's memory: an older copy of its store put back, and damage in its log.

The functions take nodes of ``running_cluster``. A node whose store is at fault prints its ready
line only once it has rejoined, so ``starting`` lets a test go on meanwhile.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import stat
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

from nodedb.storage.files.wal_format import (
    BATCH_HEADER_BYTES,
    BLOCK_BYTES,
    decode_batch_header,
    decode_segment_header,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

REJOIN_SECONDS = 120.0


def copy_store(node: NodeProcess, name: str = "copy") -> Path:
    """Copy a store as a volume snapshot would. A running node of one process is frozen for it."""
    copy = node.store.with_name(f"{node.store.name}.{name}")
    shutil.rmtree(copy, ignore_errors=True)
    is_running = node._process is not None
    if is_running:
        node.signal(signal.SIGSTOP)
    try:
        while is_running and not _is_frozen(node.process_id):
            os.sched_yield()
        shutil.copytree(node.store, copy, ignore=_sockets)
    finally:
        if is_running:
            node.signal(signal.SIGCONT)
    return copy


def _is_frozen(process_id: int) -> bool:
    threads = Path(f"/proc/{process_id}/task").glob("*/stat")
    return all(each.read_text().rpartition(") ")[2][0] in "TZ" for each in threads)


def _sockets(folder: str, names: list[str]) -> list[str]:
    return [name for name in names if stat.S_ISSOCK(os.lstat(Path(folder, name)).st_mode)]


def put_back(node: NodeProcess, copy: Path, part: str = "") -> None:
    """Replace a stopped node's store, or a part of it such as "log" or "data", by a copy's."""
    shutil.rmtree(node.store / part)
    shutil.copytree(copy / part, node.store / part)


def log_batches(node: NodeProcess) -> list[tuple[Path, int]]:
    """Return the file and the offset of each batch in a node's log, oldest first."""
    found = []
    for path in (node.store / "log").glob("*.wal"):
        data = path.read_bytes()
        segment = decode_segment_header(data[:BLOCK_BYTES])
        offset = BLOCK_BYTES
        while segment and (batch := decode_batch_header(data, offset)):
            if batch.salt != segment[1].salt:
                break
            found.append((batch.sequence, path, offset))
            offset += batch.total_bytes
    return [(path, offset) for _, path, offset in sorted(found)]


def damage_log(node: NodeProcess, position: int, *, zeroes: bool = False) -> None:
    """Flip a bit in one batch of ``log_batches``, or zero its first page. -1 is the last one."""
    path, offset = log_batches(node)[position]
    with path.open("r+b") as file:
        file.seek(offset)
        page = bytearray(file.read(BLOCK_BYTES))
        page[BATCH_HEADER_BYTES + 2] ^= 0x10
        file.seek(offset)
        file.write(bytes(BLOCK_BYTES) if zeroes else page)


@contextlib.contextmanager
def starting(*nodes: NodeProcess) -> Iterator[list[Future[NodeProcess]]]:
    """Start nodes while the block runs, and wait at its end until they are ready."""
    with ThreadPoolExecutor(len(nodes)) as threads:
        starts = [threads.submit(node.start, REJOIN_SECONDS) for node in nodes]
        try:
            yield starts
        except BaseException:
            for node in nodes:
                if node._process is not None:
                    node._process.kill()
            raise
        for start in starts:
            start.result()


def start_together(*nodes: NodeProcess) -> None:
    """Start nodes that need each other, and wait until they are ready."""
    with starting(*nodes):
        pass
