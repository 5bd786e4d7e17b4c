"""Runs a workload's clients against a cluster, then checks what they have left.

Closed loop: a client begins the next transaction when the last one has ended. Open loop, with a
rate: work falls due at fixed times whether or not a client is free, and its latency counts from
then on, so that a server that stands still is charged for all who had to wait.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, TypeVar

from nodedb.cli.workload.client import Broken, Client
from nodedb.cli.workload.failure import (
    FAILURES,
    TRANSIENT,
    Failed,
    FailureKind,
    failure_to_connect,
    message_of,
    sqlstate_of,
)
from nodedb.cli.workload.record import RunRecord
from nodedb.cli.workload.tables import scale_of
from nodedb.cli.workload.workload import Options, Workload, WorkloadFailed, schema_of
from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    import asyncpg

    from nodedb.cli.workload.hosts import Host, Hosts

_PROGRESS_SECONDS: Final = 1.0
_PAUSE_SECONDS: Final = 0.5
_PATIENCE_SECONDS: Final = 5.0
"""Beyond it a command tells its user that no node can be reached."""
_PATIENCE_AFTER_RUN_SECONDS: Final = 60.0
"""The rows have to be checked, though nodes may just be restarting or looking for a leader."""
_ANSWER_SECONDS_MAX: Final = 1800.0
"""A check may read millions of rows, and a node may be frozen for good."""
_Answer = TypeVar("_Answer")
_now: Final = SystemClock.monotonic
"""The event loop's own clock counts whole milliseconds."""


@dataclass(frozen=True, slots=True)
class RunPace:
    """How long and how fast. ``rate``: transactions a second over all clients; 0 for no limit."""

    duration_seconds: float
    rate: float = 0.0
    timeout_seconds: float = 30.0


class Run:
    """One run; ``stop`` ends it early, and it is checked all the same."""

    def __init__(
        self, workload_type: type[Workload], hosts: Hosts, options: Options, pace: RunPace
    ) -> None:
        self._workload_type = workload_type
        self._hosts = hosts
        self._options = options
        self._pace = pace
        self._stopped = asyncio.Event()
        self._tickets = 0
        self._began = 0.0
        self._deadline = 0.0

    def stop(self) -> None:
        """Let the clients end what they are at, and no more."""
        self._stopped.set()

    async def run(self, show: Callable[[dict[str, Any]], None]) -> dict[str, Any]:
        """Run to the end and return the summary; ``show`` is given a dict for each second."""
        name = self._workload_type.name
        record = RunRecord()

        def add_violation(sentence: str) -> None:
            # Logs of nodes tell what else happened then.
            record.violations.add(f"after {_now() - self._began:.1f} s: {sentence}")

        workload = await at_any_host(
            self._hosts, name, lambda connection: self._begun(connection, add_violation)
        )
        clients = [self._client(number) for number in range(self._options.clients)]
        self._began = _now()
        self._deadline = self._began + self._pace.duration_seconds
        record.begin(self._began)
        async with asyncio.TaskGroup() as helpers:
            scout = helpers.create_task(self._hosts.scout())
            progress = helpers.create_task(self._report(record, show))
            async with asyncio.TaskGroup() as group:
                for client in clients:
                    group.create_task(self._serve(client, workload, record))
            record.finish(_now())
            scout.cancel()
            progress.cancel()
        if record.has_half_a_second():
            show(record.take_second(record.ended))
        for violation in await self._checked(workload):
            record.checked.add(violation)
        if self._pace.rate:
            record.not_begun = max(self._due_count(record.ended) - self._tickets, 0)
        return record.summary() | {"figures": workload.figures(record.ended - record.began)}

    async def _checked(self, workload: Workload) -> list[str]:
        """Return what is broken now that all clients have ended."""
        try:
            patience = _PATIENCE_AFTER_RUN_SECONDS
            violations = await check_everywhere(self._hosts, workload, patience)
            return violations + await at_any_host(
                self._hosts, workload.name, workload.check_told, patience
            )
        except WorkloadFailed as error:
            # What the clients were told is worth showing all the same.
            return [f"the rows could not be checked: {error}"]

    async def _begun(
        self, connection: asyncpg.Connection, on_violation: Callable[[str], None]
    ) -> Workload:
        scale = await scale_of(connection, self._workload_type.name)
        workload = self._workload_type(scale, self._options, on_violation)
        await workload.begin(connection)
        return workload

    def _client(self, number: int) -> Client:
        return Client(
            number,
            self._hosts,
            seed=self._options.seed,
            setup=(
                f"SET search_path = {schema_of(self._workload_type.name)}",
                f"SET default_transaction_isolation = '{self._options.isolation}'",
            ),
            timeout_seconds=self._pace.timeout_seconds,
        )

    async def _serve(self, client: Client, workload: Workload, record: RunRecord) -> None:
        """Do a client's work until the time is over."""

        def note_refusal(failed: Failed) -> None:
            record.fail(failed, "connecting")

        def is_over() -> bool:
            return self._is_over(_now())

        while (due := await self._next_due()) is not None:
            before = client.connection_count
            if not await client.connect(note_refusal, is_over):
                break
            if before and client.connection_count > before:
                record.reconnected()
            operation = workload.draw(client)
            while True:
                try:
                    await operation.run(client)
                except Failed as failed:
                    record.fail(failed, operation.name)
                    if failed.kind is FailureKind.AGAIN and not is_over():
                        continue
                except Broken as broken:
                    workload.violation(f"{operation.name}: {broken}")
                else:
                    now = _now()
                    record.done(operation.name, now - due, now)
                break
        await client.close()

    def _due_count(self, now: float) -> int:
        """Return how many operations have fallen due."""
        return math.ceil((min(now, self._deadline) - self._began) * self._pace.rate)

    def _is_over(self, now: float) -> bool:
        return now >= self._deadline or self._stopped.is_set()

    async def _next_due(self) -> float | None:
        """Wait for the next operation and return when it fell due; None at the end."""
        now = _now()
        if self._is_over(now):
            return None
        if not self._pace.rate:
            return now
        due = self._began + self._tickets / self._pace.rate
        if due >= self._deadline:
            return None
        self._tickets += 1
        if due > now:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(due - now):
                    await self._stopped.wait()
                    return None
        return due

    async def _report(self, record: RunRecord, show: Callable[[dict[str, Any]], None]) -> None:
        while True:
            # On the whole second, also after one that came late; timers may ring a little early.
            left = _PROGRESS_SECONDS - (_now() - self._began) % _PROGRESS_SECONDS
            await asyncio.sleep(left if left > _PROGRESS_SECONDS / 2 else left + _PROGRESS_SECONDS)
            show(record.take_second(_now()))


async def check_everywhere(
    hosts: Hosts, workload: Workload, patience_seconds: float = _PATIENCE_SECONDS
) -> list[str]:
    """Check the rows as each node shows them that takes clients, one at least."""
    found = []
    checked_count = 0
    for host in hosts.all:
        try:
            violations = await _ask(host, workload.name, workload.check)
        except FAILURES as error:
            if not _may_pass(error):
                raise _failed_check(host, error) from error
            continue
        checked_count += 1
        found += [f"at {host.name}: {violation}" for violation in violations]
    if not checked_count:
        found += await at_any_host(hosts, workload.name, workload.check, patience_seconds)
    return found


async def at_any_host(
    hosts: Hosts,
    name: str,
    ask: Callable[[asyncpg.Connection], Awaitable[_Answer]],
    patience_seconds: float = _PATIENCE_SECONDS,
) -> _Answer:
    """Ask one node after the other until one has answered. Raises WorkloadFailed."""
    deadline = _now() + patience_seconds
    while True:
        for host in hosts.all:
            try:
                return await _ask(host, name, ask)
            except FAILURES as error:
                if not _may_pass(error) or _now() > deadline:
                    raise _failed_check(host, error) from error
        await asyncio.sleep(_PAUSE_SECONDS)


async def _ask(
    host: Host, name: str, ask: Callable[[asyncpg.Connection], Awaitable[_Answer]]
) -> _Answer:
    connection = await host.connect()
    try:
        async with asyncio.timeout(_ANSWER_SECONDS_MAX):
            await connection.execute("SET statement_timeout = 0")
            await connection.execute(f"SET search_path = {schema_of(name)}")
            return await ask(connection)
    finally:
        connection.terminate()


def _may_pass(error: BaseException) -> bool:
    """Tell whether the node, or another one, may answer a little later."""
    return failure_to_connect(error).kind is FailureKind.LOST or sqlstate_of(error, "") in TRANSIENT


def _failed_check(host: Host, error: BaseException) -> WorkloadFailed:
    return WorkloadFailed(f"{host.name}: {message_of(error)}")
