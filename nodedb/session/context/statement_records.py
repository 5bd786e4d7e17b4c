"""What one process records of the statements that it has run.

A session adds to these records when a statement ends. Views, metrics and the rebalancer read them.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from nodedb.runtime.latency import Latency
from nodedb.session.context.statistics.statement_ledger import StatementLedger
from nodedb.session.context.statistics.statement_statistics import StatementStatistics
from nodedb.session.context.statistics.vshard_load import VshardCounters

if TYPE_CHECKING:
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.session.peers.message import GatewayFacts


class StatementRecords:
    """The same statements, counted by duration, by vshard, by text and by form."""

    __slots__ = ("_clock", "by_gateway", "latency", "ledger", "load", "local")

    def __init__(self, clock: Clock, timers: Timers) -> None:
        self._clock = clock
        self.latency = Latency()
        """How many statements have run, and a histogram of their durations."""
        self.load = VshardCounters(self.latency, clock, timers)
        """A sample of the statements by vshard and tenant, which shows where the load is."""
        self.local = StatementStatistics()
        """The entries of pg_stat_statements for this process's own clients."""
        self.by_gateway: dict[int, StatementStatistics] = defaultdict(StatementStatistics)
        """The same for forwarded sessions, by the id of the process that has their clients."""
        self.ledger = StatementLedger(clock.wall_us())
        """Costs and plans by minute and by hour. The entries above pass their calls on to it."""

    def statistics_for(self, gateway: GatewayFacts | None) -> StatementStatistics:
        """Return where the clients of a gateway are counted; None stands for this process."""
        return self.local if gateway is None else self.by_gateway[gateway.node_id]

    def all_statistics(self) -> list[StatementStatistics]:
        """Return the entries of pg_stat_statements for local clients, and for each gateway."""
        return [self.local, *self.by_gateway.values()]

    def settle(self) -> None:
        """Enter all recent calls in the ledger, and close its minute if that is over."""
        for statistics in self.all_statistics():
            statistics.fold()
        if self.ledger.is_minute_over(now_us := self._clock.wall_us()):
            self.ledger.close_minute(now_us)
