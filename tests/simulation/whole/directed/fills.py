"""A cluster whose fills can be held after their load, and whose canaries can be switched on."""

import asyncio
import contextlib

from nodedb.derived.fill.changes import WrittenKeys
from nodedb.derived.fill.load import StorageLoad
from nodedb.derived.fill.moved_keys import MovedKeys
from nodedb.derived.fill.snapshot import HeldSnapshot
from nodedb.derived.fill.table_copy import OnlineCopy
from nodedb.server.member.maintenance import left_storage
from nodedb.session.execution import older_storages
from nodedb.session.statements.copy.backup import backup
from nodedb.session.statements.ddl import fill_pace
from nodedb.session.statements.ddl.filling import obstacles
from nodedb.session.statements.ddl.filling.rehearsal import NotedRowWork
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.miniatures import shrink
from tests.simulation.whole.world import ROOT, until

ROWS = 60
HOLD, HELD = ROOT / "hold", ROOT / "held"
IS_COMPARING = ROOT / "is_comparing"


async def _finds_nothing(*_):
    return None


async def _without_gap(follow, written, snapshot):
    await follow(written, snapshot)
    written.has_gap = False


async def _comparing_slowly(advance, copy, newer, keys):
    while keys is None and (ROOT / "compares_slowly").exists():
        IS_COMPARING.touch()
        await copy._batches._pause()
    await advance(copy, newer, keys)


def _ageing(renew, snapshot):
    began = snapshot.store.transaction.began
    renew(snapshot)
    snapshot.store.transaction.began = began


CANARIES = {
    "sweeps_new_indexes": (
        left_storage,
        "left_among",
        lambda _, stored, metadata: stored - left_storage.defined_indexes(metadata),
    ),
    "fills_any_index": (obstacles, "_key_obstacles", lambda *_: ()),
    "overlooks_own_writes": (obstacles, "_has_changed", lambda *_: False),
    "trusts_the_rehearsal": (NotedRowWork, "outline", lambda *_: True),
    "reads_half_a_fill": (older_storages, "_succeeded", lambda *_: []),
    "backs_up_amid_a_fill": (backup, "_being_rewritten", lambda *_: []),
    "overwrites_duplicates": (StorageLoad, "_first_duplicate", _finds_nothing),
    "ignores_gaps": (WrittenKeys, "_follow", _without_gap),
    "compares_slowly": (OnlineCopy, "_advance", _comparing_slowly),
    "assumes_equal_keys": (MovedKeys, "note", lambda *_: None),
    "lets_its_snapshot_age": (HeldSnapshot, "_renew", _ageing),
    "floods_the_journal": (fill_pace.FillPace, "after", _finds_nothing),
    "outruns_replicas": (fill_pace.FillPace, "_has_laggard", lambda *_: False),
}
"""Each mistake gets the usual function and its arguments."""


def make_switchable(name, owner, attribute, mistake):
    usual = getattr(owner, attribute)

    def switched(*arguments):
        return mistake(usual, *arguments) if (ROOT / name).exists() else usual(*arguments)

    setattr(owner, attribute, switched)


@contextlib.contextmanager
def planted(name, canaries=CANARIES):
    assert name in canaries
    (ROOT / name).touch()
    try:
        yield
    finally:
        (ROOT / name).unlink()


async def start(world, size=3, snapshot_age="2s", kept_seconds=1):
    finish = StorageLoad.finish

    async def finish_and_wait(load, *source):
        await finish(load, *source)
        while HOLD.exists():
            HELD.touch()
            await load._batches._pause()

    shrink("changes")
    StorageLoad.finish = finish_and_wait
    left_storage.SWEEP_SECONDS = fill_pace.SLOT_SECONDS = 1.0
    for name, canary in CANARIES.items():
        make_switchable(name, *canary)
    limits = "--set", f"max_snapshot_age={snapshot_age}", "--set", "max_slot_wal_keep_size=1"
    return await Cluster(world, size, "--gc-ttl-seconds", str(kept_seconds), *limits).start()


async def with_table(cluster, options="distribution = 'home'"):
    """Make the table ``t`` anew, and return a connection."""
    connection = await cluster.nodes[-1].connect(statement_cache_size=0)
    await connection.execute(
        "DROP TABLE IF EXISTS t CASCADE;"
        f"CREATE TABLE t (id int PRIMARY KEY, v int, body text) WITH ({options});"
        f"INSERT INTO t SELECT g, g, g FROM generate_series(1, {ROWS}) g"
    )
    return connection


@contextlib.asynccontextmanager
async def held(cluster, text):
    """Hold a statement after its load for the length of a block; the task gives its outcome."""

    async def is_held():
        assert not task.done(), f"it was not online: {task.result()}"
        return HELD.exists()

    HELD.unlink(missing_ok=True)
    HOLD.touch()
    async with cluster.nodes[0].session() as connection:
        task = asyncio.create_task(outcome(connection, text))
        try:
            await until(is_held, READY_SECONDS, "loaded storage")
            yield task
        finally:
            HOLD.unlink()
            await asyncio.wait([task])
