"""The simulated system deals its faults as a real one would, and a run can fail."""

import asyncio
import os
import socket
import threading
import time

import pytest

from tests.simulation.whole.launcher import SimulationFailed, simulate
from tests.simulation.whole.system.disk import SECTOR_BYTES
from tests.simulation.whole.system.sockets import WINDOW_BYTES
from tests.simulation.whole.system.space import BLOCK_BYTES
from tests.simulation.whole.world import CLIENT_HOST, ROOT, Machine

PORT = 7


def echo() -> None:
    connection, _ = socket.create_server(("", PORT)).accept()
    while data := connection.recv(1 << 16):
        connection.sendall(data)


async def echoing(world):
    machine = Machine(world, "echo")
    machine.execute(echo)
    return machine, *await asyncio.open_connection(machine.host, PORT)


async def echo_after(world, fault):
    machine, reader, writer = await echoing(world)
    links, network = machine.links([CLIENT_HOST]), world.network
    strike, heal = {
        "cut": (lambda: network.cut(links), lambda: network.heal(links)),
        "pause": (machine.pause, machine.resume),
        "kill": (machine.kill, lambda: machine.execute(echo)),
        "power loss": (machine.lose_power, lambda: machine.execute(echo)),
    }[fault]
    strike()
    asyncio.get_running_loop().call_later(30, heal)
    writer.write(sent := os.urandom(3 * WINDOW_BYTES))
    assert writer.transport.get_write_buffer_size() == 2 * WINDOW_BYTES
    try:
        outcome = "whole" if await reader.readexactly(len(sent)) == sent else "garbled"
    except ConnectionError:
        outcome = "reset"
    return outcome, round(world.now)


@pytest.mark.parametrize(
    ("fault", "outcome", "second"),
    [
        ("cut", "whole", 30),
        ("pause", "whole", 30),
        ("kill", "reset", 0),
        ("power loss", "reset", 30),
    ],
)
def test_what_a_peer_sees_of_a_fault(fault, outcome, second) -> None:
    assert simulate(echo_after, fault) == (outcome, second)


async def trace_of_an_echo(world):
    await echo_after(world, "cut")
    return world.network.trace


def test_the_trace_depends_on_the_seed_alone() -> None:
    first, other, again = (simulate(trace_of_an_echo, seed=seed) for seed in (1, 2, 1))
    assert first == again != other


def write_twice() -> None:
    descriptor = os.open(ROOT / "file", os.O_WRONLY | os.O_CREAT)
    os.pwrite(descriptor, b"s" * 8 * SECTOR_BYTES, 0)
    os.fdatasync(descriptor)
    os.pwrite(descriptor, b"u" * 8 * SECTOR_BYTES, 0)
    time.sleep(100)


async def contents_after(world, end):
    machine, found = Machine(world, "writer"), set()
    for _ in range(20):
        machine.execute(write_twice)
        await asyncio.sleep(1)
        end(machine)
        found.add(bytes(sorted(set((ROOT / "file").read_bytes()))))
    return found


def test_only_a_power_loss_undoes_writes_and_only_unsynced_ones() -> None:
    assert simulate(contents_after, Machine.kill) == {b"u"}
    assert simulate(contents_after, Machine.lose_power) == {b"s", b"su", b"u"}


def write_to_a_full_disk() -> int:
    descriptor, block = os.open(ROOT / "full/own", os.O_WRONLY | os.O_CREAT), bytes(BLOCK_BYTES)
    os.write(descriptor, block)
    assert os.statvfs(ROOT).f_bavail == 0
    os.pwrite(descriptor, block, 0)
    for grow in (
        lambda: os.write(descriptor, b"x"),
        lambda: os.pwrite(descriptor, b"x", BLOCK_BYTES),
        lambda: os.posix_fallocate(descriptor, 0, BLOCK_BYTES + 1),
        lambda: (ROOT / "full/other").write_bytes(b"x"),
    ):
        with pytest.raises(OSError, match="No space left"):
            grow()
    os.ftruncate(descriptor, 0)
    (ROOT / "full/other").write_bytes(block)
    return 0


async def fill_the_last_block(world):
    (ROOT / "full").mkdir()
    machine = Machine(world, "writer")
    machine.change(full_folder=str(ROOT / "full"), folder_bytes_max=BLOCK_BYTES)
    machine.execute(write_to_a_full_disk)
    return await machine.ended()


def test_a_full_disk_lets_no_file_grow_until_another_shrinks() -> None:
    assert simulate(fill_the_last_block) == 0


def fail_in_a_thread() -> int:
    thread = threading.Thread(target=lambda: 1 / 0)
    thread.start()
    thread.join()
    return 0


async def overlook_a_failure(world):
    machine = Machine(world, "careless")
    machine.execute(fail_in_a_thread)
    assert await machine.ended() == 0


def test_a_traceback_in_a_log_fails_the_run(tmp_path) -> None:
    with pytest.raises(SimulationFailed, match=r"(?s)careless has logged.*ZeroDivisionError"):
        simulate(overlook_a_failure, keep=tmp_path / "world")


async def counted_beside_another_loop(_world):
    async def numbers():
        yield 1
        yield 2

    thread = threading.Thread(target=lambda: asyncio.run(asyncio.sleep(2)))
    thread.start()
    await asyncio.sleep(1)
    return [await asyncio.sleep(2, number) async for number in numbers()]


def test_a_threads_loop_closes_no_generator_of_another_thread() -> None:
    assert simulate(counted_beside_another_loop) == [1, 2]
