"""Real nodes with something planted in their code: a canary, or a brake on long commits.

Run as a program, this file is the ``nodedb`` command with the changes that its first argument names.
"""

import contextlib
import importlib
import sys
from pathlib import Path

from msgspec.structs import replace

BRAKE_SECONDS = 0.1
LONG_KEYS = 1000
"""With the brake, a commit of more keys is a long one, and takes a step for each ten of them."""
_STEP_KEYS = 10
LOST_BATCHES = 12
"""Each loss repeats all batches before it, so a long block would take quadratic time."""


def plant(monkeypatch, *changes) -> None:
    """Have the nodes that start from now on run with some of the functions below applied."""
    from tests.lib.node_process import NodeProcess  # A node does not need it.

    command = NodeProcess.command
    monkeypatch.setattr(
        NodeProcess, "command", lambda node: [*program_with(*changes), *command(node)[1:]]
    )


def _replace(module: str, name: str, make) -> None:
    """Replace a module's or a class's attribute by what ``make`` makes of it."""
    owner = importlib.import_module(f"nodedb.{module}")
    *classes, name = name.split(".")
    for each in classes:
        owner = getattr(owner, each)
    setattr(owner, name, make(getattr(owner, name)))


def program_with(*changes) -> list[str]:
    """Return the ``nodedb`` command with some of these functions applied."""
    return [sys.executable, "-P", __file__, ",".join(change.__name__ for change in changes)]


def brakes_long_commits():
    """While a file ``brake`` lies beside the store, each step is slow and adds a byte to that."""
    brake = Path(sys.argv[sys.argv.index("--store") + 1]).with_name("brake")

    async def step(pause):
        with contextlib.suppress(FileNotFoundError):
            with brake.open("r+b") as file:
                file.seek(0, 2)
                file.write(b".")
            await pause(BRAKE_SECONDS)

    def slow_chunks(propose):
        async def slowly(state, command, *more):
            if type(command).__name__ == "ApplyChunk":
                await step(state.pause)
            return await propose(state, command, *more)

        return slowly

    def slow_staging(give_way):
        async def slowly(manager):
            if manager.timestamps.gaps.owner and sys._getframe(1).f_code.co_name == "_run":
                await step(manager.pause)
            await give_way(manager)

        return slowly

    _replace("txn.groups.coordinator", "Coordinator.long_keys", lambda _: LONG_KEYS)
    _replace("txn.groups.coordinator", "Coordinator.chunk_keys_max", lambda _: _STEP_KEYS)
    _replace("kv.leader.state", "LeaderState.propose", slow_chunks)
    _replace("txn.commit.log_commit", "LONG_ROWS", lambda _: LONG_KEYS)
    _replace("txn.commit.slices", "APPLY_SLICE_ROWS", lambda _: _STEP_KEYS)
    _replace("txn.commit.staging", "STAGED_WRITES_MIN", lambda _: LONG_KEYS)
    _replace("txn.manager", "TransactionManager.give_way", slow_staging)


def closes_above_intents():
    """PROTOCOL rule 116."""
    _replace("server.member.reads.follower_reads", "FollowerReads._bounds", lambda _: lambda *_: ())


def plans_functions_for_the_newest_catalog():
    """PROTOCOL rule 101."""
    _replace("session.programs.nested", "sharing", lambda _: lambda *_: contextlib.nullcontext())


def feeds_the_copy():
    """PROTOCOL rule 110."""

    def make(stored_under):
        def with_copies(definitions, storage_id):
            tables = definitions._by_storage.values()
            filled = (
                replace(t, storage_id=storage_id) for t in tables if t.next_storage_id == storage_id
            )
            return stored_under(definitions, storage_id) or next(filled, None)

        return with_copies

    _replace("derived.feed.definitions", "PastDefinitions.stored_under", make)


def reads_the_new_storage():
    """PROTOCOL rule 111."""
    _replace("session.execution.older_storages", "_succeeded", lambda _: lambda *_: [])


def writes_the_former_storage():
    """PROTOCOL rule 111."""

    def make(admit):
        return lambda session, plan: admit(session, plan) if plan.is_read_only else None

    _replace("session.execution.preparing", "admit", make)


def validates_the_former_storage():
    """PROTOCOL rule 111."""

    def make(begin_commit):
        def trusting(manager, transaction):
            transaction.has_unchecked_reads = False
            begin_commit(manager, transaction)

        return trusting

    _replace("txn.manager", "TransactionManager._begin_commit", make)


def clears_without_the_lock():
    """PROTOCOL rule 112."""

    async def pretend(*_):
        return True

    _replace("server.cron.side_storages", "SideStorages._try_lock", lambda _: pretend)


def clears_under_a_snapshot():
    """PROTOCOL rule 112."""

    def make(kept):
        return lambda sweep, table, until: kept(
            sweep, table, until._replace(redistributed=sys.maxsize)
        )

    _replace("server.cron.side_storages", "SideStorages._kept", make)


def breaks_garbage_collection():
    """While a file ``broken`` lies beside the store, each step of the collector raises."""
    broken = Path(sys.argv[sys.argv.index("--store") + 1]).with_name("broken")

    def make(collect):
        def failing(*arguments):
            assert not broken.exists(), "planted"
            return collect(*arguments)

        return failing

    _replace("kv.group", "DataGroup.collect", make)


def collects_in_miniature():
    """Clearing a small table takes many steps and engine commits, and rounds follow quickly."""
    _replace("txn.snapshots.mvcc_gc", "GarbageCollector._interval", lambda _: 0.15)
    _replace("txn.snapshots.mvcc_gc", "BATCH", lambda _: 125)
    _replace("txn.snapshots.mvcc_gc", "PAUSE_SECONDS", lambda _: 0.01)
    _replace("kv.replication.applier", "COMMIT_INTERVAL_SECONDS", lambda _: 0.02)
    _replace("kv.replication.applier", "BUSY_INTERVAL_SECONDS", lambda _: 0.02)


def clears_only_a_beginning():
    """The collector takes one step in a dropped table, as if the node stopped right after it."""
    steps = []

    def make(collect):
        def once(group, position, limit):
            if steps or not group.clearing:
                return None, 0
            group.collection_round += 2
            steps.append(collect(group, position, limit))
            return steps[0]

        return once

    _replace("kv.group", "DataGroup.collect", make)


def keeps_a_short_log():
    """A replica that has missed a few hundred entries needs a snapshot."""
    _replace("kv.replication.log_retention", "KEPT_ENTRIES", lambda _: 20)


def loses_upstreams():
    """A gateway loses its upstream after each of the first batches of a block that has a journal."""

    def make(take):
        def and_lose(recovery, link, *more):
            take(recovery, link, *more)
            if recovery.has_batches and len(recovery.journal.entries) <= LOST_BATCHES:
                recovery._session.node.timers.soon(lambda: link.on_broken("planted"))

        return and_lose

    # Later blocks are forwarded too.
    _replace("session.context.home_leaders", "AVOIDED_SECONDS", lambda _: 0.02)
    _replace("pgwire.forwarding.block_recovery", "BlockRecovery.take", make)


def has_sixteen_homes():
    _replace("session.statements.ddl.homes", "HOMES_MAX", lambda _: 16)


if __name__ == "__main__":
    from nodedb.cli.main import main

    for change in sys.argv.pop(1).split(","):
        globals()[change]()
    sys.exit(main())
