"""The containers of writes behave as lists and dictionaries do, in little memory."""

from __future__ import annotations

import random

import pytest

from nodedb.runtime.memory import NodeMemory, Usage
from sql.errors import DiskFull, IoError, SqlError
from sql.executor.spilling.backlog import LastingSpool, PlanPart, Spool, close_backlog
from sql.executor.spilling.spill import OverflowingFile
from sql.executor.spilling.spilled_map import SpilledMap
from sql.functions.context import MemoryBudget, TemporaryFile
from tests.lib.sql_runner import Runner, finish
from tests.lib.temporary_space import Space

LITTLE = 20_000


def test_a_log_is_cut_and_read_anywhere() -> None:
    space, chance = Space(), random.Random(1)
    context = Runner(memory_bytes=LITTLE, new_file=space.new_file).context()
    log, model = LastingSpool(), []
    for turn in range(200):
        for number in range(chance.randrange(1, 150)):
            log.add((turn, number), 1, context)
            model.append((turn, number))
        del model[max(len(model) - chance.randrange(130), 1) :]
        log.keep_first(len(model))
        start = chance.randint(0, len(model))
        assert list(log.since(start)) == model[start:]
    assert space.open_files
    log.close()
    assert not space.open_files


@pytest.mark.parametrize("failure", [DiskFull, IoError])
def test_a_log_outlasts_a_partial_write(failure: type[SqlError]) -> None:
    space = Space()
    context = Runner(memory_bytes=LITTLE, new_file=space.new_file).context()
    log, rows = LastingSpool(), [(number,) for number in range(500)]
    log.extend(rows, context)
    (file,) = space.open_files

    def write_part(data: bytes) -> None:
        file.data += data[:10]
        del file.write
        raise failure("could not write")

    file.write = write_part
    if failure is DiskFull:
        log.extend(rows, context)
        assert list(log) == rows + rows
    with pytest.raises(failure):
        log.extend([("x" * LITTLE,), *rows], context)
    log.keep_first(len(rows))
    log.extend(rows, context)
    assert list(log) == rows + rows
    log.close()
    assert not space.open_files


def test_spools_share_a_budget_and_a_file_and_keep_their_plans() -> None:
    space = Space()
    context = Runner(memory_bytes=LITTLE, new_file=space.new_file).context()
    spools = [Spool() for _ in range(50)]
    for spool in spools * 3:
        spool.extend([(PlanPart(),)] * 20, context)
    assert len(space.open_files) == 1
    assert 0 < context.memory.peak_bytes <= LITTLE // 4
    assert all(len(set(spool)) == 3 for spool in spools)
    close_backlog(context)
    assert (space.open_files, context.memory.used_bytes) == ([], 0)


def test_a_map_has_the_newest_value_of_each_key() -> None:
    space, chance = Space(), random.Random(2)
    context = Runner(memory_bytes=LITTLE, new_file=space.new_file).context()
    # A hundred keys have each hash.
    keys = [(low + high * (2**61 - 1),) for low in range(20) for high in range(100)]
    spilled, model = SpilledMap(context), {}
    for value in range(3000):
        key = chance.choice(keys)
        spilled.recent[key] = model[key] = value
        finish(spilled.make_room())
    assert list(map(spilled.get, keys)) == list(map(model.get, keys))
    assert 0 < len(space.open_files) < 8
    spilled.close()
    assert (space.open_files, context.memory.used_bytes) == ([], 0)


def test_what_exceeds_the_limit_is_refused_when_the_node_has_no_memory() -> None:
    def refuse() -> TemporaryFile:
        raise DiskFull("no space left")

    node_bytes, batch = 8 << 20, bytes(LITTLE * 10)
    node = NodeMemory(Usage(*[node_bytes] * 3), lambda: Usage(*[file.size] * 3))
    query = MemoryBudget(LITTLE, node, refuse)
    file = OverflowingFile(query, may_exceed_limit=True)
    with pytest.raises(DiskFull):
        list(map(file.write, [batch] * 50))
    assert node_bytes // 2 < node.query_bytes() == file.size < node_bytes
    file.close()
    assert node.query_bytes() == query.used_bytes == 0
