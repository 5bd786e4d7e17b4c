"""Procrastinate, a job queue made of PL/pgSQL functions and triggers, on a cluster."""

import asyncio
from collections import Counter
from pathlib import Path

import procrastinate
import pytest

from tests.lib.cluster_process import query, running_cluster


def application(dsn: str, done: list[int]) -> procrastinate.App:
    app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=dsn))

    @app.task(name="note")
    async def note(number: int) -> None:
        done.append(number)

    return app


async def defer_and_work(apps: list[procrastinate.App], jobs: int) -> None:
    async with apps[0].open_async(), apps[1].open_async():
        await apps[0].schema_manager.apply_schema_async()
        for number in range(jobs // 2):
            await apps[0].tasks["note"].defer_async(number=number)
        rest = [{"number": number} for number in range(jobs // 2, jobs)]
        await apps[1].tasks["note"].batch_defer_async(*rest)
        await asyncio.gather(
            *(app.run_worker_async(wait=False, install_signal_handlers=False) for app in apps)
        )


@pytest.mark.timeout(600)
@pytest.mark.parametrize("jobs", [200, pytest.param(1000, marks=pytest.mark.slow)])
def test_two_workers_at_two_nodes_do_each_job_once(tmp_path: Path, jobs: int) -> None:
    first: list[int] = []
    second: list[int] = []
    with running_cluster(tmp_path) as cluster:
        one, other, third = cluster.nodes
        apps = [application(one.dsn(), first), application(other.dsn(), second)]
        asyncio.run(defer_and_work(apps, jobs))
        assert first
        assert second
        assert sorted(first + second) == list(range(jobs))
        states = query(third, "SELECT status, attempts FROM procrastinate_jobs")
        assert states == [("succeeded", 1)] * jobs
        events = Counter(kind for (kind,) in query(third, "SELECT type FROM procrastinate_events"))
        assert events == {"deferred": jobs, "started": jobs, "succeeded": jobs}
