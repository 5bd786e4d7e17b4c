"""A schedule of each minute on three nodes whose leaders are lost; one seed, one run.

Scheduler, sessions, transactions and replication are the product's. Each run inserts the time that
it is for, so the table tells what was missed or doubled without asking the scheduler's records.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from itertools import cycle
from typing import TYPE_CHECKING, Any

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogCommand, encode_command
from cluster.raft.config import RaftConfig
from cluster.transport.methods import SCHEDULER_REST
from nodedb.kv.fault_points import Place
from nodedb.runtime.clock import sql_timestamp
from nodedb.server.cron.scheduler import Scheduler
from nodedb.server.member.session_wiring import _follow_lead, _share_sequences
from nodedb.server.member.transactions.global_locks import GlobalLockWiring
from nodedb.session.manager import SessionManager
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.system_catalogs import virtual_tables
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import START_US, Killed, Member, SmallCluster, Task

if TYPE_CHECKING:
    from collections.abc import Callable

MINUTE_US = 60_000_000
RUN_SECONDS = 2.0
HISTORY = 20
_PLACES = (Place.LOG_WRITE_HALF, Place.FDATASYNC_BEFORE, Place.FDATASYNC_AFTER, Place.APPLY_BEGIN)
_SETUP = f"""
CREATE TABLE effects (due timestamptz, half int);
CREATE SCHEDULE minutely CRON '* * * * *' WITH (history = {HISTORY}) AS BEGIN
    INSERT INTO effects VALUES (current_setting('cron.scheduled_at')::timestamptz, 1);
    SELECT pg_sleep({RUN_SECONDS});
    INSERT INTO effects VALUES (current_setting('cron.scheduled_at')::timestamptz, 2);
END
"""


class CronMember(Member):
    """A member with sessions and a scheduler, joined as ``session_wiring`` joins them."""

    def start(self) -> None:
        self.on_place = None
        super().start()

    def join_sessions(self) -> None:
        self.sessions = SessionManager(
            transactions=self.manager,
            metadata=self.metadata,
            virtual_tables=virtual_tables(),
            timers=self,
            clock=self.clock,
            make_scram_secret=lambda text, **_: text,
            collect_garbage=_nothing,
            defaults={},
            node_id=self.node_id,
            rpc_address=f"node-{self.node_id}",
            connections_max=20,
        )
        sessions, leadership, liveness = self.sessions, self.leadership, self.liveness
        sessions.liveness = liveness
        sessions.forward_by(self.serving, self.transport)
        GlobalLockWiring(self, sessions).attach()
        _share_sequences(sessions, self, self.groups)
        self.scheduler = Scheduler(sessions)
        liveness.on_call(SCHEDULER_REST, self.scheduler.rest)
        for hooks in (leadership.on_begin, leadership.on_end, liveness.on_begin, liveness.on_end):
            hooks.append(partial(_follow_lead, self.scheduler, self))
        self.world.schedulers.append(self.scheduler)

    def phase(self) -> str:
        """Say what its scheduler is doing."""
        for run in self.scheduler.runs.values():
            if not run.has_ended:
                return "commit" if run.record.status == "succeeded" else "run"
        return "claim" if self.scheduler._task.is_in_round else "rest"


class CronWorld(SmallCluster):
    """``losses`` counts leaders by the phase in which they were lost."""

    member_type = CronMember

    def __init__(self, seed: int) -> None:
        # Those of dead nodes too: collecting one would run its finally blocks.
        self.schedulers: list[Scheduler] = []
        super().__init__(config=RaftConfig(tick_ms=100))
        self.seed = seed
        self.random.seed(seed)
        self.losses: Counter[str] = Counter()
        self._phases = cycle(("rest", "claim", "run", "commit", "commit", "none"))
        for node in self.nodes.values():
            node.clock.step_us = self.random.randrange(-200_000, 200_000)

    def create_schedule(self) -> None:
        """Create the schedule, half a minute before its first run."""
        command = CatalogCommand(bootstrap_catalog("").encode())
        self.server().replicator.propose(METADATA_GROUP, encode_command(command), command)
        self.pass_time(1)
        self.pass_time((30 - self._now_us() / 1e6) % 60)
        self.query(_SETUP)

    def run_for(self, minutes: int) -> CronWorld:
        """Raise Violation unless each of so many minutes has taken effect once."""
        self.create_schedule()
        first = self._now_us() // MINUTE_US + 1
        for _ in range(minutes):
            self.time.later(self.random.uniform(20, 29), self._plan_fault)
            self.pass_time(60)
        for node in self.nodes.values():
            node.on_place = None
        self.pass_time(240)
        found = Counter(self.query("SELECT due, half FROM effects"))
        times = range(first, self._now_us() // MINUTE_US + 1)
        wanted = Counter((minute * MINUTE_US, half) for minute in times for half in (1, 2))
        for fault, rows in (("doubled", found - wanted), ("missed", wanted - found)):
            if rows:
                which = sorted({due // MINUTE_US - first for due, _ in rows})
                raise Violation(f"seed {self.seed}: {fault} minutes {which}")
        return self

    def query(self, text: str) -> list[Any]:
        """Run statements at the leader, and return the last one's rows."""
        session = self.server().sessions.open_session(
            user="nodedb", database="nodedb", parameters={}, peer="", tls=False
        )

        async def run() -> list[Any]:
            for statement in session.simple_statements(text):
                result = await session.execute_simple(statement, is_last=False)
            rows = list(result.rows)
            while result.more is not None and (batch := await result.more()):
                rows += batch
            await session.sync()
            await session.close()
            return rows

        task = Task(run())
        self.wait_for(lambda: task.done)
        assert task.error is None, task.error
        return task.value

    def _now_us(self) -> int:
        return sql_timestamp(START_US + int(self.time.now * 1e6))

    # Faults

    def _plan_fault(self) -> None:
        """Choose what befalls the leader around the coming minute."""
        chance = self.random
        node = self.newest_leader(1)
        if node is None:
            return
        kinds = (self.stop, self._cut_off, self._freeze, self._stop_all)
        (strike,) = chance.choices(kinds, (12, 4, 3, 1))
        phase = next(self._phases)
        if phase in ("rest", "run"):
            delay = -self._now_us() / 1e6 % 60 + chance.uniform(0.3, RUN_SECONDS - 0.3)
            node.later(delay if phase == "run" else 0, lambda: strike(node))
        elif phase != "none":
            self._strike_in(node, phase, strike)

    def _strike_in(self, node: CronMember, phase: str, strike: Callable[[Any], None]) -> None:
        """Strike amid the writing of a commit, or while it is on its way to the others."""
        wanted, delay = self.random.choice(_PLACES), self.random.choice((0, 0, 0.0002, 0.002))

        def on_place(place: Place) -> None:
            if place is wanted and node.phase() == phase:
                node.on_place = None
                if strike == self.stop and not delay:
                    raise Killed
                node.later(delay, lambda: strike(node))

        node.on_place = on_place

    def stop(self, node: Any, *, down_seconds: float = 0.0) -> None:
        if node.is_running:
            self.losses[node.phase()] += bool(node.leadership.leader_term)
            super().stop(node, power_loss=self.random.random() < 0.5)
            self.time.later(down_seconds or self.random.choice((0.1, 3, 30)), node.start)

    def _stop_all(self, _leader: CronMember) -> None:
        down_seconds = self.random.choice((5, 150))
        for node in self.nodes.values():
            self.stop(node, down_seconds=down_seconds)

    def _cut_off(self, node: CronMember) -> None:
        self.losses[node.phase()] += 1
        self.isolate(node.node_id)
        self.time.later(self.random.choice((3, 20)), self.network.heal)

    def _freeze(self, node: CronMember) -> None:
        self.losses[node.phase()] += 1
        node.freeze(self.random.choice((3, 20)))


async def _nothing() -> None:
    pass
