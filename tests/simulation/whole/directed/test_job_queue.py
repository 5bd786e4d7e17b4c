"""Partial indexes answer as a scan does, while jobs, indexes and the table's place change."""

import asyncio
import random

import pytest

from tests.simulation.whole.directed.clients import outcome, repeating, with_table
from tests.simulation.whole.sharing import SEED, simulated

JOB_COUNT = 12
STATES = ["queued", "running", "ended", None]
JOBS = f"""
    DROP TABLE IF EXISTS jobs;
    CREATE TABLE jobs (id int PRIMARY KEY, state text, tries int, done bool, at int)
        WITH (distribution = '{{}}');
    INSERT INTO jobs SELECT n, (ARRAY['queued', 'running', 'ended'])[n % 4], n % 5, n % 3 = 0, n
        FROM generate_series(1, {JOB_COUNT}) n;
    CREATE INDEX waiting ON jobs (at) WHERE state IN ('queued', 'running');
    CREATE INDEX tried ON jobs (at) WHERE tries > 0;
    CREATE INDEX undone ON jobs (at) WHERE NOT done"""
CONDITIONS = {
    "waiting": ("state = $1", STATES),
    "tried": ("tries >= $1", [3, 1, 0]),
    "undone": ("done = $1", [False, True]),
}
"""The first value always implies the index's predicate, and some others do not."""
INDEXED = "SELECT id FROM jobs WHERE {} AND at > 0"
SCANNED = "SELECT id, {} FROM jobs"
CLAIM = """UPDATE jobs SET state = 'running', tries = tries + 1 WHERE id =
    (SELECT id FROM jobs WHERE state = $1 ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED)"""
RESET = "UPDATE jobs SET state = $2, tries = $3, done = $4 WHERE id = $1"
CHANGES = [
    "DROP INDEX tried; CREATE INDEX tried ON jobs (at) WHERE tries > 2",
    "ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group_id}",
    "DROP INDEX CONCURRENTLY waiting",
    "CREATE INDEX CONCURRENTLY waiting ON jobs (at) WHERE state = 'queued'",
    "ALTER TABLE jobs ALTER tries TYPE bigint",
    "ALTER TABLE jobs SET (distribution = '{distribution}')",
]


async def compare(connection, condition, values):
    """Both queries stay prepared, so their plans meet other values and other indexes."""
    async with connection.transaction(isolation="repeatable_read"):
        for value in values:
            indexed = await connection.fetch(INDEXED.format(condition), value)
            scanned = await connection.fetch(SCANNED.format(condition), value)
            wanted = sorted(job for job, is_met in scanned if is_met)
            assert len(scanned) == JOB_COUNT
            assert sorted(job for (job,) in indexed) == wanted, (condition, value)


async def assert_indexes_are_read(connection):
    for index, (condition, values) in CONDITIONS.items():
        plan = await connection.fetch(f"EXPLAIN {INDEXED.format(condition)}", values[0])
        assert any(f"using {index}" in line for (line,) in plan), plan


@pytest.mark.parametrize(("before", "after"), [("home", "hash"), ("hash", "home")])
@simulated(with_table)
async def test_implied_conditions_find_the_rows_of_a_scan(cluster, before, after):
    chance, settings = random.Random(SEED), {"enable_seqscan": "off"}

    async def work(worker):
        job = chance.randint(1, JOB_COUNT)
        values = chance.choice(STATES), chance.randrange(4), chance.choice([True, False, None])
        assert await outcome(worker, CLAIM, "queued") in ("UPDATE 0", "UPDATE 1")
        assert await outcome(worker, RESET, job, *values) == "UPDATE 1"
        await compare(worker, *chance.choice(list(CONDITIONS.values())))
        await asyncio.sleep(chance.uniform(0, 0.2))

    await cluster.ready()
    async with cluster.nodes[0].session(server_settings=settings) as owner:
        await owner.execute(JOBS.format(before))
        await assert_indexes_are_read(owner)
        [(vshard, group_id, *_)] = await owner.fetch("SHOW ROUTING FOR TABLE jobs KEY (1)")
        target = {"vshard": vshard, "group_id": group_id % 3 + 1, "distribution": after}
        workers = [await node.connect(server_settings=settings) for node in cluster.nodes]
        async with repeating(workers, work):
            for change in CHANGES:
                await owner.execute(change.format(**target))
                for condition, values in CONDITIONS.values():
                    await compare(owner, condition, values)
        await assert_indexes_are_read(owner)
