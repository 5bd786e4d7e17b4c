"""What strikes a machine. Each function deals one fault, and returns when that is over.

They keep within what ``docs/tasks/failures.md`` promises: a store is damaged only while two others are whole.
"""

import asyncio
import contextlib
import shutil
from collections import Counter
from functools import partial
from random import Random

from nodedb.server.disk_space import LOOK_SECONDS
from nodedb.server.member.repair.repairs import MENDED_KEYS_MAX
from nodedb.storage.files.small_files import COPY_SUFFIX
from tests.histories.clients import FAILURES
from tests.lib.damaged_files import any_file, flip_bit, zero_page
from tests.lib.old_stores import put_back
from tests.simulation.whole.cluster import READY_SECONDS, Cluster, Node
from tests.simulation.whole.rotting import Rot, set_rot
from tests.simulation.whole.system.page_cache import lose_pages
from tests.simulation.whole.world import until

NODES_MAX = 5
SMALL_FILE_COPIES = 3
"""The file, and two in its copy. A node that has lost all of them rightly refuses to start."""
CRASHES_MAX = 4
SCARCE_BYTES = 600 << 20
"""So little that a node allocates its reserve, and enough for it to go on as before."""
ROOM_SECONDS = 3.0
"""The manual says that writes work again within seconds."""
SHORT_OF_VOTERS = "SELECT FROM [SHOW RAFT GROUPS] WHERE role <> 'none' AND members < 3"


async def _hold(chance: Random) -> None:
    """Wait for less than an election, a little more, or long enough for a node to be fenced."""
    await asyncio.sleep(chance.uniform(0, chance.choice((0.3, 2.0, 2.0, 7.0))))


def _others(cluster: Cluster, victim: Node) -> list[Node]:
    return [node for node in cluster.nodes if node is not victim]


async def _crash(cluster: Cluster, victim: Node, chance: Random, end) -> None:
    nodes = cluster.nodes if chance.random() < 0.15 else [victim]
    for _ in range(chance.choice((1, 1, 1, 2))):  # The second one meets the recovery.
        for node in nodes:
            cluster.world.note(f"{node.name} goes down")
            end(node)
        await _hold(chance)
        for node in nodes:
            node.start()
        await asyncio.sleep(chance.uniform(0, 0.2))


async def kill(cluster: Cluster, victim: Node, chance: Random) -> None:
    await _crash(cluster, victim, chance, Node.kill)


async def power_loss(cluster: Cluster, victim: Node, chance: Random) -> None:
    await _crash(cluster, victim, chance, Node.lose_power)


async def lost_flush(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Cut the power amid a slow flush, whose entries the victim's followers may have already."""
    usual = victim.hardware.sync_seconds
    victim.change(sync_seconds=max(usual, 0.003))
    await asyncio.sleep(0.5)  # Its flushes leave the loop.
    victim.change(stalled_until=cluster.world.now + 0.2)
    await asyncio.sleep(chance.uniform(0.01, 0.2))
    victim.lose_power()
    victim.change(sync_seconds=usual)
    await _hold(chance)
    victim.start()


async def pause(cluster: Cluster, victim: Node, chance: Random) -> None:
    victim.pause()
    await _hold(chance)
    victim.resume()


async def drain(cluster: Cluster, victim: Node, chance: Random) -> None:
    await victim.drain()
    await _hold(chance)
    victim.start()


def _some_links(cluster: Cluster, victim: Node, chance: Random) -> list[tuple[str, str]]:
    """Choose the links to one peer or to all, in one direction or in both."""
    peers = [node.host for node in _others(cluster, victim)]
    chance.shuffle(peers)
    links = victim.links(chance.choice((peers, peers, peers[:1])))
    half = len(links) // 2
    links = chance.choice((links, links, links[:half], links[half:]))
    cluster.world.note(f"links {links}")
    return links


async def cut(cluster: Cluster, victim: Node, chance: Random) -> None:
    links = _some_links(cluster, victim, chance)
    cluster.world.network.cut(links)
    await _hold(chance)
    cluster.world.network.heal(links)


async def slow_link(cluster: Cluster, victim: Node, chance: Random) -> None:
    delays = cluster.world.network.delays
    delays |= dict.fromkeys(_some_links(cluster, victim, chance), chance.choice((0.02, 0.1, 0.4)))
    await _hold(chance)
    delays.clear()


async def slow_disk(cluster: Cluster, victim: Node, chance: Random) -> None:
    usual = victim.hardware.sync_seconds
    victim.change(sync_seconds=chance.choice((0.05, 0.2, 0.5)))
    await _hold(chance)
    victim.change(sync_seconds=usual)


async def stalled_disk(cluster: Cluster, victim: Node, chance: Random) -> None:
    seconds = chance.uniform(0.5, 7)
    victim.change(stalled_until=cluster.world.now + seconds)
    await asyncio.sleep(seconds)


async def limited_writes(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Limit one disk or all. Workloads here write little, so the limits are low."""
    nodes = list(cluster.nodes) if chance.random() < 0.5 else [victim]
    rate = chance.choice((20, 60, 200))
    cluster.world.note(f"{rate} writes a second on {[node.name for node in nodes]}")
    for node in nodes:
        node.change(writes_per_second=rate)
    await asyncio.sleep(chance.uniform(1, 7))
    for node in nodes:
        node.change(writes_per_second=0.0)


async def full_disk(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Have other programs fill one disk or all. Some nodes lose power, and start on the full disk."""
    nodes = list(cluster.nodes) if chance.random() < 0.5 else [victim]
    is_gradual, left_bytes = chance.random() < 0.5, chance.choice((0, 0, 64 << 10, 8 << 20))
    if is_gradual:
        for node in nodes:
            node.fill_disk(SCARCE_BYTES)
        await asyncio.sleep(LOOK_SECONDS)  # They allocate their reserves.
    cluster.world.note(f"{left_bytes} bytes are left on {[node.name for node in nodes]}")
    for node in nodes:
        node.fill_disk(left_bytes)
    await asyncio.sleep(chance.uniform(0.3, 3))
    if chance.random() < 0.3:
        await power_loss(cluster, victim, chance)
        await _hold(chance)
    for node in nodes:
        node.free_disk()
        if not node.is_running and "free some space and start again" in node.log()[-200:]:
            node.start()  # As its operator is told to.
    await cluster.ready()
    await asyncio.sleep(ROOM_SECONDS)
    for node in nodes:
        node.may_lack_space = False


async def slow_reads(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Make pages cold, on one node or all. Mostly some stay so, and later faults meet their waits."""
    nodes = list(cluster.nodes) if chance.random() < 0.7 else [victim]
    share, seconds = chance.choice((0.05, 0.3, 1.0)), chance.choice((0.001, 0.01, 0.05))
    cluster.world.note(f"{share} of the pages take {seconds} s on {[node.name for node in nodes]}")
    for node in nodes:
        make_cold(node, share, seconds)
    await _hold(chance)
    share = chance.choice((0.0, 0.05, 0.3, 0.3))
    for node in nodes:
        make_cold(node, share, 0.001)


def make_cold(node: Node, share: float, read_seconds: float) -> None:
    node.change(cold_share=share, read_seconds=read_seconds)
    if share and node.is_running:
        node.call(lose_pages)


async def clock_jump(cluster: Cluster, victim: Node, chance: Random) -> None:
    offset = chance.choice((-1, 1)) * chance.choice((0.3, 5, 3600))
    cluster.world.note(f"by {offset} s")
    victim.change(clock_offset=offset)
    await _hold(chance)
    victim.change(clock_offset=0.0)


async def broken_handover(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Have a lead handed to the victim, and strike either side within a few round trips."""
    leads = [each for each in (await cluster.leaders()).items() if each[1] is not victim]
    if not leads:
        return
    group_id, leader = chance.choice(leads)
    with contextlib.suppress(*FAILURES):
        await cluster.transfer(group_id, victim)
    round_seconds = 2 * cluster.world.network.delay_seconds + leader.hardware.sync_seconds
    await asyncio.sleep(chance.uniform(0, 5 * round_seconds))
    fault, struck = chance.choice((kill, power_loss, pause, cut)), chance.choice((leader, victim))
    cluster.world.note(f"{fault.__name__} of {struck.name} while {leader.name} hands {group_id} on")
    await fault(cluster, struck, chance)


async def join(cluster: Cluster, victim: Node, chance: Random) -> None:
    if 1 < len(cluster.nodes) < NODES_MAX:
        cluster.add_node().start()


async def decommission(cluster: Cluster, victim: Node, chance: Random) -> None:
    if len(cluster.nodes) <= 3:
        return
    await _await_whole(cluster, victim)
    node_id, other = await victim.node_id(), chance.choice(_others(cluster, victim))

    async def is_accepted() -> bool:
        with contextlib.suppress(*FAILURES):
            await other.query(f"ALTER CLUSTER DECOMMISSION NODE {node_id}")
            return True
        return not victim.is_running

    victim.is_leaving = True
    await until(is_accepted, READY_SECONDS, "beginning of the decommission")
    assert await victim.ended() == 0, victim.log()[-2000:]
    cluster.nodes.remove(victim)


async def damage(cluster: Cluster, victim: Node, chance: Random) -> None:
    if len(cluster.nodes) < 3:
        return
    await _await_whole(cluster, victim)
    victim.kill()
    bits, pages = chance.choice(((3, 0), (10, 0), (40, 0), (0, 1), (10, 3)))
    struck = Counter()
    for blow in [flip_bit] * bits + [zero_page] * pages:
        path = any_file(victim.store, chance)
        copy = path.with_name(path.name.removesuffix(COPY_SUFFIX) + COPY_SUFFIX)
        struck[copy] += 2 if blow is zero_page and path == copy else 1
        if struck[copy] < SMALL_FILE_COPIES or not copy.exists():
            blow(path, chance)
    victim.start()
    await _await_whole(cluster, victim, CRASHES_MAX)


async def rot(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Damage values that a running node is about to read. It has to repair them and stay up."""
    if len(cluster.nodes) < 3:
        return
    await _await_whole(cluster, victim)
    ending = chance.choice(("", "", "", ".rows", ".history"))
    share, strikes = chance.choice((0.02, 0.1, 0.5)), chance.choice((2, 10, 30))
    width = chance.choice((1, 1, 4, 2 * MENDED_KEYS_MAX))
    cluster.world.note(f"up to {strikes} times {width} values in spaces *{ending}")
    victim.call(partial(set_rot, Rot(Random(chance.random()), ending, share, strikes, width)))
    await asyncio.sleep(chance.uniform(1, 3))
    victim.call(partial(set_rot, None))
    await _await_whole(cluster, victim)


async def old_store(cluster: Cluster, victim: Node, chance: Random) -> None:
    """Take a snapshot of the volume, and go back to it."""
    if len(cluster.nodes) < 3:
        return
    await _await_whole(cluster, victim)
    copy = shutil.copytree(victim.store, victim.store.with_suffix(".copy"))
    await _hold(chance)
    victim.kill()
    part = chance.choice(("", "", "log", "data"))
    cluster.world.note(f"{victim.name} gets its old {part or 'store'}")
    put_back(victim, copy, part)
    shutil.rmtree(copy)
    victim.start()
    await _await_whole(cluster, victim)


async def _await_whole(cluster: Cluster, victim: Node, crashes_left: int = 0) -> None:
    """Wait until all replicas are equal. A node that damage has ended is started again."""

    async def is_whole() -> bool:
        nonlocal crashes_left
        if not victim.is_running:
            assert crashes_left, f"{victim.name} has ended:\n{victim.log()[-2000:]}"
            crashes_left -= 1
            victim.start()
        with contextlib.suppress(*FAILURES):
            if await victim.is_ready() and not await victim.query(SHORT_OF_VOTERS):
                rows = await _others(cluster, victim)[0].query("CHECK CLUSTER REPLICAS")
                if all(row["status"] == "ok" for row in rows):
                    return await victim.is_ready()
                cluster.world.note(f"not whole: {[row for row in rows if row['status'] != 'ok']}")
                await asyncio.sleep(1)
        return False

    await until(is_whole, READY_SECONDS, f"whole replicas on {victim.name}")


FAULTS = {
    fault.__name__: fault
    for fault in (
        *(kill, power_loss, lost_flush, pause, drain, cut, slow_link, slow_disk, stalled_disk),
        *(clock_jump, join, decommission, damage, rot, old_store, broken_handover, limited_writes),
        *(slow_reads, full_disk),
    )
}
