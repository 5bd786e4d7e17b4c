"""How much memory a node may have, by whichever limit is the least, and who is refused."""

import mmap
import resource
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.derived.columns import pool
from nodedb.derived.vectors.graphs import VectorGraphs
from nodedb.runtime.memory import (
    NO_LIMITS,
    PERIOD_SECONDS,
    RESERVE_SHARE,
    STEP_BYTES,
    UNLIMITED_BYTES,
    NodeMemory,
    process_limits,
    share_of_container,
)
from nodedb.runtime.scheduling.scheduler import FairScheduler
from nodedb.runtime.system.control_groups import memory_limits
from nodedb.runtime.system.usage import Usage, usage_reader
from nodedb.runtime.waiter import Interrupts
from nodedb.runtime.workers.memory_loan import with_budget
from nodedb.session.context.limits.time_slice import TimeSlice
from sql.errors import OutOfMemory
from tests.unit.nodedb.txn.simulation import SimulatedTimers, Task

MIB = 1 << 20


class Process:
    """A process of some size; ``garbage`` of it is given back when it is asked for."""

    def __init__(self) -> None:
        self.bytes = 100 * MIB
        self.garbage = 0
        self.release_count = 0

    def usage(self) -> Usage:
        return Usage(self.bytes, self.bytes, self.bytes)

    def release(self) -> None:
        self.release_count += 1
        self.bytes -= self.garbage
        self.garbage = 0


@pytest.mark.parametrize("kind", Usage._fields)
def test_the_least_limit_counts_and_leaves_a_reserve(kind: str) -> None:
    process = Process()
    memory = NodeMemory(NO_LIMITS._replace(**{kind: 800 * MIB}), process.usage)
    assert memory.limit_bytes == 800 * MIB
    room = 800 * MIB - 800 * MIB // RESERVE_SHARE - process.bytes
    assert memory.available_bytes() == room
    memory.ensure(room)
    with pytest.raises(OutOfMemory) as caught:
        memory.ensure(room + 1)
    assert caught.value.sqlstate == "53200"
    assert str(room + 1) in caught.value.detail
    assert memory.refused_count == 1


def test_garbage_is_given_back_before_anybody_is_refused() -> None:
    process = Process()
    memory = NodeMemory(NO_LIMITS._replace(data=800 * MIB), process.usage, process.release)
    process.bytes, process.garbage = 750 * MIB, 300 * MIB
    memory.ensure(200 * MIB)
    assert process.bytes == 450 * MIB
    for _ in range(10):
        assert not memory.has_room(400 * MIB)
    assert process.release_count == 1, "there was nothing more to be had"


def test_what_was_freed_after_a_release_is_given_back_after_the_next_look() -> None:
    process, timers = Process(), SimulatedTimers()
    memory = NodeMemory(NO_LIMITS._replace(resident=800 * MIB), process.usage, process.release)
    memory.watch(timers)
    process.bytes = 750 * MIB
    assert not memory.has_room(MIB)
    process.garbage = 600 * MIB
    timers.advance(PERIOD_SECONDS)
    assert memory.has_room(MIB)


def test_only_a_long_call_that_grows_into_the_reserve_is_ended() -> None:
    process, timers = Process(), SimulatedTimers()
    memory = NodeMemory(NO_LIMITS._replace(resident=800 * MIB), process.usage)
    time_slice = TimeSlice(FairScheduler(timers, timers.monotonic), Interrupts(), memory)

    def pause_at(mebibytes: int) -> None:
        process.bytes = mebibytes * MIB
        Task(time_slice.pause()).result()

    pause_at(100)
    pause_at(690)
    timers.advance(1)
    time_slice.start = timers.monotonic()
    pause_at(750)  # Others took that before this statement began.
    pause_at(750)
    with pytest.raises(OutOfMemory):
        pause_at(751)


def test_nothing_is_free_while_memory_is_short() -> None:
    process, timers = Process(), SimulatedTimers()
    memory = NodeMemory(NO_LIMITS._replace(resident=800 * MIB), process.usage)
    memory.watch(timers)
    assert memory.free_bytes == STEP_BYTES
    process.bytes = 720 * MIB
    timers.advance(PERIOD_SECONDS)
    assert memory.is_short
    assert memory.free_bytes == STEP_BYTES, "small statements go on beside who has filled the node"
    process.bytes = 790 * MIB
    timers.advance(PERIOD_SECONDS)
    assert memory.free_bytes == 0
    process.bytes = 100 * MIB
    timers.advance(PERIOD_SECONDS)
    assert memory.free_bytes == STEP_BYTES


def test_resource_limits_are_those_of_this_process() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_DATA)
    resource.setrlimit(resource.RLIMIT_DATA, (1 << 40, hard))
    try:
        assert process_limits().data == 1 << 40
    finally:
        resource.setrlimit(resource.RLIMIT_DATA, (soft, hard))
    assert process_limits().resident < UNLIMITED_BYTES, "a machine has an end"
    assert process_limits(123 * MIB).resident == 123 * MIB


def test_measuring_sees_what_is_allocated() -> None:
    read = usage_reader()
    before = read()
    # A bytearray may take what other tests have freed, and the process would not grow.
    with mmap.mmap(-1, 64 * MIB, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS) as block:
        for page in range(0, len(block), mmap.PAGESIZE):
            block[page] = 1
        grown = [after - earlier for earlier, after in zip(before, read(), strict=True)]
    assert min(grown) > 60 * MIB


def write(root: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return root


@pytest.mark.parametrize(
    ("files", "least"),
    [
        ({"own": "0::/kube/pod/db\n", "cg/kube/pod/db/memory.max": "600000\n"}, 600000),
        (
            {
                "own": "0::/kube/pod/db\n",
                "cg/kube/pod/db/memory.max": "max\n",
                "cg/kube/pod/memory.max": "500000\n",
                "cg/kube/memory.max": "900000\n",
            },
            500000,
        ),
        ({"own": "0::/\n", "cg/memory.max": "400000\n"}, 400000),
        (
            {
                "own": "9:name=systemd:/\n4:memory:/docker/abc\n1:cpu:/x\n",
                "cg/memory/docker/abc/memory.limit_in_bytes": "300000\n",
                "cg/memory/memory.limit_in_bytes": "9223372036854771712\n",
            },
            300000,
        ),
        # A container whose own group is mounted as the root.
        (
            {
                "own": "4:memory:/docker/abc\n",
                "cg/memory/memory.limit_in_bytes": "200000\n",
            },
            200000,
        ),
        ({"own": "0::/alone\n", "cg/alone/memory.max": "max\n"}, None),
        ({"cg/memory.max": "1\n"}, None),
    ],
)
def test_control_groups(tmp_path: Path, files: dict[str, str], least: int | None) -> None:
    write(tmp_path, files)
    assert min(memory_limits(tmp_path / "cg", tmp_path / "own"), default=None) == least


@pytest.mark.parametrize("process_count", [1, 2, 4])
@pytest.mark.parametrize("limit_mib", [256, 1024, 1400, 1700, 2048, 4096, 65536])
def test_a_node_and_its_workers_fit_their_container(
    tmp_path: Path, limit_mib: int, process_count: int
) -> None:
    write(tmp_path, {"own": "0::/\n", "cg/memory.max": f"{limit_mib * MIB}\n"})
    found = process_limits(cgroups=tmp_path / "cg", own=tmp_path / "own")
    own = found.resident // process_count
    nothing: Any = None
    columns = pool.ColumnWorkers(nothing, count_max=2, node_memory_bytes=own, start=nothing)
    graphs = VectorGraphs(nothing, node_memory_bytes=own, start=nothing, catalog=nothing)
    of_columns = columns.count_max * (columns._settings.memory_bytes + pool.LIBRARY_BYTES)
    assert process_count * (own + of_columns + graphs.bytes_max) <= limit_mib * MIB * 15 // 16


def test_an_operators_limit_is_not_cut_down_for_workers(tmp_path: Path) -> None:
    write(tmp_path, {"own": "0::/\n", "cg/memory.max": f"{400 * MIB}\n"})
    for given, expected in ((0, 300), (350, 350), (500, 400)):
        found = process_limits(given * MIB, cgroups=tmp_path / "cg", own=tmp_path / "own")
        assert found.resident == expected * MIB


def test_a_node_borrows_the_share_of_workers_that_do_not_run() -> None:
    used, own = 0, share_of_container(4096 * MIB)
    limits = NO_LIMITS._replace(resident=own)
    memory = NodeMemory(limits, lambda: Usage(0, 0, used), whole_bytes=4096 * MIB)
    columns, graphs = (with_budget(SimpleNamespace, memory, own // 4) for _ in range(2))
    assert (memory.transaction_bytes, memory.available_bytes()) == (1024 * MIB, 3520 * MIB)
    *others, last = columns(), graphs(), columns()
    assert memory.available_bytes() == NodeMemory(limits).available_bytes()
    for worker in others:
        worker.on_kill()
    assert memory.available_bytes() == 2880 * MIB
    last.on_kill()
    assert memory.available_bytes() == 3520 * MIB
    used = 3000 * MIB
    with pytest.raises(OSError, match="using the workers' memory"):
        columns()
