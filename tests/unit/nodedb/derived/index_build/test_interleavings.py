"""Random interleavings of an index build with the table's writers, and with losses of power.

Whatever the order, a finished index holds exactly what the table's rows say, and one that could not
be finished leaves nothing behind.
"""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from nodedb.derived.index_build import stretch
from nodedb.derived.index_build.manager import RETRY_SECONDS
from nodedb.derived.index_build.records import BuildRecord, build_key, write_record
from nodedb.runtime.errors import StorageFull
from nodedb.txn.encoding.table_codec import codec_of
from tests.unit.nodedb.derived.index_build.online import (
    INDEX_OID,
    KINDS,
    TABLE_ID,
    World,
    make_index,
    run_until_power_loss,
    small_batches,
)

SEEDS = 40
MANY_SEEDS = range(10_000, 11_000)


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("batch_rows", [1, 3, 100])
def test_the_index_equals_the_table(
    kind: str, batch_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    check_seeds(kind, batch_rows, range(SEEDS), monkeypatch)


def in_index_order(monkeypatch: pytest.MonkeyPatch, stretch_rows: int) -> None:
    monkeypatch.setattr(stretch, "UNORDERED_ROWS", 1)
    monkeypatch.setattr(stretch, "ORDERED_ROWS", stretch_rows)


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", ["plain", "unique"])
@pytest.mark.parametrize(("batch_rows", "stretch_rows"), [(1, 4), (2, 1 << 20), (100, 1 << 20)])
def test_the_index_equals_the_table_when_it_is_filled_in_its_order(
    kind: str, batch_rows: int, stretch_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    in_index_order(monkeypatch, stretch_rows)
    check_seeds(kind, batch_rows, range(SEEDS), monkeypatch)


@pytest.mark.soak
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("batch_rows", [1, 3])
def test_the_index_equals_the_table_in_thousands_of_orders(
    kind: str, batch_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """``test_the_index_equals_the_table`` is the short form."""
    check_seeds(kind, batch_rows, MANY_SEEDS, monkeypatch)


def test_an_insert_passes_an_entry_that_a_failed_build_left(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    check_seeds("unique", 1, range(10_002, 10_003), monkeypatch)


def check_seeds(kind: str, batch_rows: int, seeds: range, monkeypatch: pytest.MonkeyPatch) -> None:
    small_batches(monkeypatch, batch_rows)
    for seed in seeds:
        # Few values make unique keys collide, many let the build succeed.
        world = World(seed, kind, values=(8, 1000)[seed % 2])
        world.start(sessions=4, count=6)
        world.run()
        found = world.check()
        assert (found == "gone") == (world.outcome is not None), f"seed {seed}"


@pytest.mark.thorough
def test_duplicates_end_the_build_and_leave_nothing() -> None:
    outcomes = set()
    for seed in range(SEEDS):
        world = World(seed, "unique", values=8)
        world.start(sessions=4, count=6)
        world.run()
        found = world.check()
        outcomes.add(found)
        assert (found == "gone") == (world.outcome is not None), seed
        if world.outcome is not None:
            assert str(world.outcome) == 'could not create unique index "t_value"'
    assert outcomes == {"gone", "public"}


def test_no_writer_is_the_victim_of_a_build() -> None:
    """Writers of one row each have no cycle of their own."""
    for seed in range(SEEDS):
        world = World(seed, "plain")
        world.start(sessions=5, count=6, rows_max=1)
        world.run()
        assert world.check() == "public"
        assert world.deadlocks == 0, seed


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("kind", "stretch_rows"), [(kind, rows) for rows in (0, 4) for kind in KINDS]
)
def test_a_build_survives_losses_of_power(
    kind: str, stretch_rows: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    if stretch_rows:
        in_index_order(monkeypatch, stretch_rows)
    small_batches(monkeypatch, 2)
    crashes = resumed = 0
    for seed in range(SEEDS):
        world = World(seed, kind)
        builds = True
        for _ in range(4):
            world.node.disk.operations_left = world.chance.randrange(2, 80)
            world.start(sessions=3, count=5, builds=builds)
            if not run_until_power_loss(world):
                break
            crashes += 1
            world.crash()
            resumed += bool(world.changes._builds)
            builds = not world.table.indexes and not world.changes._builds and builds
        world.node.disk.operations_left = -1
        world.settle()
        world.check()
    assert crashes > SEEDS // 2
    assert resumed > 10


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("is_filled", [False, True])
def test_a_build_that_an_earlier_release_left_is_finished(kind: str, is_filled: bool) -> None:
    """Those recorded their position with each batch, and their end with the last."""
    world = World(3, kind)
    world.start(sessions=1, count=20, builds=False)
    world.run()
    world.start(sessions=0, count=0)
    world.run()
    table, transaction = world.table, world.node.begin()
    codec, entries = codec_of(table), world.entries()
    late = (
        {} if is_filled else {k: p for k, p in entries.items() if codec.decode_clustering(p)[0] > 4}
    )
    assert is_filled or 0 < len(late) < len(entries)
    for key, pointer in late.items():
        (index,), clustering = codec.indexes, codec.decode_clustering(pointer)
        transaction.buffer.put(key, b"", codec.entry_vshard(index, None, clustering))
    record = BuildRecord(
        table_id=TABLE_ID,
        keeps_invalid=False,
        command="CREATE INDEX",
        position=b"" if is_filled else codec.rows.key((5,)),
        row_count=4,
        is_filled=is_filled,
    )
    write_record(transaction, build_key(INDEX_OID), record)
    world.node.finish(world.node.transactions.commit(transaction))
    world.change_catalog(replace(table, indexes=(replace(table.indexes[0], state="write_only"),)))
    assert len(world.entries()) == len(entries) - len(late)
    world.changes.resume()
    world.settle()
    assert world.check() == "public"


def test_a_build_that_nobody_waits_for_goes_on_when_the_disk_has_room_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = World(3)
    world.start(sessions=1, count=20, builds=False)
    world.run()
    transaction = world.node.begin()
    record = BuildRecord(table_id=TABLE_ID, keeps_invalid=False, command="CREATE INDEX")
    write_record(transaction, build_key(INDEX_OID), record)
    world.node.finish(world.node.transactions.commit(transaction))
    index = replace(make_index("plain"), state="write_only")
    world.change_catalog(replace(world.table, indexes=(index,), next_index_id=3))

    def refuse(*_: object) -> None:
        raise StorageFull("no room")

    with monkeypatch.context() as patch:
        patch.setattr(type(world.node.wal), "flush", refuse)
        world.changes.resume()
        for _ in range(2):
            world.settle()
            assert world.table.indexes[0].state == "write_only"
            assert len(world.node.transactions.locks) == 0
            world.node.timers.advance(RETRY_SECONDS)
    world.node.timers.advance(RETRY_SECONDS)
    world.settle()
    assert world.check() == "public"
    assert world.entries()
