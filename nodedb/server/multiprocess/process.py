"""A process under a supervisor: a member like any other, whose clients are handed to it."""

from __future__ import annotations

import contextlib
import logging
import socket
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.driver import PgWireServer
from nodedb.runtime.errors import StartAgain
from nodedb.runtime.tasks import BackgroundTasks
from nodedb.server.drain import DrainObstacles
from nodedb.server.multiprocess import message as m
from nodedb.server.multiprocess.admission import ProcessAdmitter
from nodedb.server.multiprocess.channel import SupervisorChannel
from nodedb.server.multiprocess.connection_counts import (
    ADMITTED,
    AWAITS_LOCKS,
    ENDED,
    EXECUTED,
    OPEN,
    ConnectionCounts,
    OwnConnectionCounts,
)
from nodedb.server.multiprocess.layout import FIRST_PROCESS
from nodedb.server.node.client_port import offer_tls
from nodedb.server.node.node import NodeServer
from sql.errors import TooManyConnections

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.driver import _ClientProtocol
    from nodedb.pgwire.outbox import ClientOutbox
    from nodedb.runtime.config import NodeConfig
    from nodedb.server.multiprocess.process_slot import ProcessSlot
    from nodedb.session.context.api import SessionFactory

_LOGGER: Final = logging.getLogger("nodedb.machine")


class SupervisedProcess(NodeServer):
    """One process of a node; made on its loop."""

    def __init__(
        self, slot: ProcessSlot, config: NodeConfig, read_config: Callable[[], NodeConfig]
    ) -> None:
        super().__init__(config, read_config=read_config)
        self._slot = slot
        self._shared_counts = OwnConnectionCounts(ConnectionCounts(slot.shared_counts), slot.number)
        self._channel = SupervisorChannel(socket.socket(fileno=slot.channel), self._on_message)
        self._tasks = BackgroundTasks(self._timers)
        self._has_left = self._leaves_with_node = False
        self._http.port = slot.http_port
        self._phases.on_enter = lambda phase: self._channel.send(m.ReachedPhase(phase))

    async def serve(self) -> int:
        """Run; the supervisor prints the ready line."""
        try:
            return await self.run(self._on_ready)
        except StartAgain:
            return StartAgain.EXIT_STATUS
        finally:
            await self._tasks.stop()

    def _on_ready(self, line: str) -> None:
        assert self._member is not None
        machine_id = self.metadata.cluster.machine_of(self.node_id)
        self._services.node_id = lambda: machine_id
        if self._slot.number == FIRST_PROCESS:
            issue = self._services.issue_token if self._config.cluster_secret_file else None
            self._admitter = ProcessAdmitter(self._member, self.metadata, issue, self._channel.send)
        assert self._home_sessions is not None
        self._home_sessions.on_count.append(lambda _: self._publish_executed())
        self._scheduler.on_count.append(self._publish_executed)
        self._publish_executed()
        self._channel.send(m.BeganServing(line))

    def _publish_executed(self) -> None:
        assert self._home_sessions is not None
        count = len(self._home_sessions.sessions) + self._scheduler.running_count
        self._shared_counts.own[EXECUTED] = count

    def _on_message(self, message: m.SupervisorMessage, connection: socket.socket | None) -> None:
        match message:
            case m.Knock():
                self._channel.send(m.Present())
            case m.TakeClient():
                self._tasks.start("client", self._take(connection, is_sql=message.is_sql))
            case m.AdmissionOrder():
                self._admitter.follow(message)
            case _:
                raise AssertionError(message)

    async def _take(self, connection: socket.socket | None, *, is_sql: bool) -> None:
        """Serve a connection; None if this process had no file descriptor left for it."""
        if connection is not None:
            try:
                return await (self.sql if is_sql else self._http).take(connection)
            except OSError:
                connection.close()
        self._shared_counts.own[ENDED] += is_sql
        return None

    # The ports are the supervisor's.

    @contextlib.contextmanager
    def _answering_http(self) -> Iterator[None]:
        yield

    async def _open_sql(self) -> None:
        self.sessions.shared_counts = self._shared_counts
        self.sql = _CountedServer(
            self.sessions, self._sql_settings(), self._outbox, self._shared_counts
        )
        offer_tls(self.sql, self._config, self._clock)
        self.sql.start_behind(self._slot.sql_port)

    # The end

    def _on_emptied(self) -> None:
        self._has_left |= not self._drain.is_draining
        super()._on_emptied()

    def _on_decommissioned(self) -> None:
        self._has_left = True
        super()._on_decommissioned()

    def _on_foreign(self, sentence: str) -> None:
        """Leave it to the first process whether the node stops: this one may have been retired."""
        if self._slot.number == FIRST_PROCESS:
            super()._on_foreign(sentence)
        else:
            _LOGGER.warning("%s", sentence)
            self._on_decommissioned()

    def become_unready(self) -> None:
        """Have the other processes drain too.

        If the whole node is being decommissioned, each process drains by itself. It stays with the
        supervisor meanwhile, to answer over HTTP and to refuse new clients with 57P03.
        """
        self._leaves_with_node = not self._drain.is_stop_wanted and self._is_machine_leaving()
        if not self._leaves_with_node:
            self._channel.send(m.BeganDrain(is_alone=self._has_left))
        super().become_unready()

    def stop_listening(self) -> None:
        """Have the supervisor close the port."""
        self._channel.send(m.StoppedListening())
        super().stop_listening()

    def _is_machine_leaving(self) -> bool:
        cluster = self.metadata.cluster
        record = cluster.nodes.get(cluster.machine_of(self.node_id))
        return record is not None and record.state == "draining"

    def obstacles(self) -> DrainObstacles:
        """Count the whole node's work, which may need the replicas that only this process has."""
        own, counts = super().obstacles(), self._shared_counts
        counts.own[AWAITS_LOCKS] = own.has_lock_holders
        if self._has_left and not self._leaves_with_node:
            return own
        return DrainObstacles(
            own.connection_count + counts.elsewhere(OPEN) + counts.elsewhere(EXECUTED),
            own.lease_count,
            own.has_lock_holders or counts.elsewhere(AWAITS_LOCKS) > 0,
        )


class _CountedServer(PgWireServer):
    """A front end that shares ``max_connections`` with those of the other processes."""

    def __init__(
        self,
        factory: SessionFactory,
        settings: PgWireSettings,
        outbox: ClientOutbox,
        shared_counts: OwnConnectionCounts,
    ) -> None:
        super().__init__(factory, settings, outbox)
        self._shared_counts = shared_counts

    def enter(self, protocol: _ClientProtocol) -> None:
        super().enter(protocol)
        self._publish()

    def admit(self, protocol: _ClientProtocol) -> None:
        # Written before the others are read: of two that want the last place one sees the other.
        wanted = self._shared_counts.own[ADMITTED] = self.connection_count + 1
        try:
            if wanted + self._shared_counts.elsewhere(ADMITTED) > self.settings.max_connections:
                raise TooManyConnections("sorry, too many clients already")
            super().admit(protocol)
        finally:
            self._publish()

    def forget(self, protocol: _ClientProtocol, *, was_admitted: bool) -> None:
        self._shared_counts.own[ENDED] += protocol in self.protocols
        super().forget(protocol, was_admitted=was_admitted)
        self._publish()

    def _publish(self) -> None:
        self._shared_counts.own[OPEN], self._shared_counts.own[ADMITTED] = (
            self.open_count,
            self.connection_count,
        )
