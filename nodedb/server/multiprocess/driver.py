"""The supervisor: starts a node's processes, listens for them, and passes signals on.

It has no rows and no sessions, and no client's bytes go through it.
``nodedb.server.multiprocess.process_table`` decides who runs,
``nodedb.server.multiprocess.dispatch`` who gets a connection. Its processes die with it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import signal
import subprocess
import sys
import threading
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.runtime.config.node_config import Address
from nodedb.runtime.file_descriptors import raise_limit
from nodedb.runtime.memory import process_limits
from nodedb.runtime.system.processes import message_pair
from nodedb.server.http.starting import listen
from nodedb.server.multiprocess import layout
from nodedb.server.multiprocess import message as m
from nodedb.server.multiprocess.channel import SupervisorChannel
from nodedb.server.multiprocess.connection_counts import ConnectionCounts, make_shared_counts
from nodedb.server.multiprocess.dispatch import WAITING_MAX, Arrival
from nodedb.server.multiprocess.http_front import HttpFront
from nodedb.server.multiprocess.layout import FIRST_PROCESS
from nodedb.server.multiprocess.ports import SocketAcceptor, Switchboard, reserve
from nodedb.server.multiprocess.process_slot import SLOT_VARIABLE, ProcessSlot
from nodedb.server.multiprocess.process_table import ProcessTable
from nodedb.server.node.stop_signals import on_stop_signal
from nodedb.storage.local_socket import open_local_socket, remove_local_socket

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Sequence

    from nodedb.runtime.config import NodeConfig

_LOGGER: Final = logging.getLogger("nodedb.machine")
CLOSING_SECONDS: Final = 10.0
"""What a process gets beyond the waits of its drain, before it is killed."""
_TIMER_SLACK_SECONDS: Final = 0.01
_PORT_MAX: Final = 65535


class _Child(NamedTuple):
    process: subprocess.Popen[bytes]
    channel: SupervisorChannel


class NodeSupervisor:
    """A running node of several processes; made on its loop."""

    def __init__(
        self,
        config: NodeConfig,
        count: int,
        arguments: Sequence[str],
        announce: Callable[[str], None],
    ) -> None:
        """``arguments`` are those of the command, with which each process is started too."""
        self._config = config
        self._arguments = arguments
        self._announce = announce
        self._loop = asyncio.get_running_loop()
        self._numbers = sorted({*range(count), *layout.further_numbers(config.store)})
        self._process_table = ProcessTable(count)
        self._children: dict[int, _Child] = {}
        self._shared_counts_fd = make_shared_counts(self._numbers[-1] + 1)
        self._shared_counts = ConnectionCounts(self._shared_counts_fd)
        self._switchboard = Switchboard(self._shared_counts)
        self._front = HttpFront(
            self._process_table, self._switchboard, self._pids, config.http_metrics_token or ""
        )
        self._sql = SocketAcceptor(self._take_sql)
        self._changed = asyncio.Event()
        self._closers = contextlib.ExitStack()
        self._admission_order: m.AdmissionOrder | None = None
        self._ready_line = ""
        self._overdue: asyncio.TimerHandle | None = None

    async def run(self) -> int:
        """Serve until all processes have ended; returns the exit status.

        Raises OSError, StorageError, ValueError.
        """
        on_stop_signal(lambda _name: self._drain())
        self._loop.add_signal_handler(signal.SIGHUP, self._reload)
        raise_limit()
        process_table = self._process_table
        with self._closers:
            self._closers.callback(self._kill_all)
            self._open_ports()
            self._open_stores()
            while not process_table.is_over and not process_table.failure:
                self._changed.clear()
                self._follow_process_table()
                await self._changed.wait()
        if process_table.failure:
            _LOGGER.critical("%s: the node stops", process_table.failure)
        return 1 if process_table.failure else 0

    # Start

    def _open_ports(self) -> None:
        listener = listen(*self._config.http_addr)
        self._http_port: int = listener.getsockname()[1]
        http = SocketAcceptor(self._front.serve)
        http.serve(listener)
        self._closers.callback(http.close)
        self._sql_sockets = self._reserve(self._config.sql_addr, "sql")
        self._sql_port: int = self._sql_sockets[0].getsockname()[1]
        self._closers.callback(self._sql.close)

    def _reserve(self, address: Address, purpose: str) -> list[socket.socket]:
        return [self._closers.enter_context(each) for each in reserve(address, purpose)]

    def _open_stores(self) -> None:
        root = self._config.store
        stores = {FIRST_PROCESS: layout.open_store(root, FIRST_PROCESS)}
        layout.remove_leftovers(root)
        # A member's store is a member's without --join too.
        self._is_enclosed = not self._config.is_clustered and (
            not stores[FIRST_PROCESS].node_id or layout.secret_path(root).exists()
        )
        self._rpc = {number: self._rpc_addresses(number) for number in self._numbers}
        if self._is_enclosed:
            layout.ensure_secret(root)
        stores |= {number: layout.open_store(root, number) for number in self._numbers[1:]}
        self._neighbours = {
            number: (store.node_id, str(self._rpc[number][1]))
            for number, store in stores.items()
            if store.node_id
        }
        for number, store in stores.items():
            self._process_table.add(number, store)

    def _rpc_addresses(self, number: int) -> tuple[Address, Address]:
        """Return where a process listens for other members, and what they are told."""
        own, told = self._config.rpc_addr, self._config.advertise_rpc
        if self._is_enclosed:
            own, told = Address("127.0.0.1", 0), None
        if max(own.port, told.port if told else 0) + number > _PORT_MAX:
            raise ValueError(f"--rpc-addr {own} leaves no port for process {number}")
        wanted = own._replace(port=own.port and own.port + number)
        bound = self._reserve(wanted, f"rpc of process {number}")[0]
        own = own._replace(port=bound.getsockname()[1])
        return own, own if told is None else told._replace(port=told.port + number)

    def _follow_process_table(self) -> None:
        process_table, root = self._process_table, self._config.store
        for number in process_table.take_retired():
            layout.remove_store(root, number)
            self._neighbours.pop(number, None)
            _LOGGER.info("process %d is retired, and its store removed", number)
            if number < process_table.count and not process_table.is_stopping:
                process_table.add(number, layout.open_store(root, number))
        for number in process_table.take_due(self._loop.time()):
            self._spawn(number)
        if process_table.entries[FIRST_PROCESS].state != "serving":
            self._admission_order = None
        elif self._admission_order != process_table.admission_order():
            self._admission_order = process_table.admission_order()
            self._children[FIRST_PROCESS].channel.send(self._admission_order)
        if process_table.is_ready and not self._front.is_started:
            self._serve()

    def _serve(self) -> None:
        root = self._config.store
        if not self._is_enclosed:
            layout.remove_secret(root)
        for listener in self._sql_sockets:
            listener.listen(WAITING_MAX)
            self._sql.serve(listener)
        try:
            self._sql.serve(open_local_socket(root, self._sql_port))
            self._closers.callback(remove_local_socket, root)
        except OSError as error:
            _LOGGER.warning("no socket in %s: %s", root, error.strerror)
        self._front.is_started = True
        self._announce(self._ready_line)

    async def _take_sql(self, connection: socket.socket) -> None:
        self._switchboard.hand(connection, Arrival(is_sql=True))

    # Processes

    def _spawn(self, number: int) -> None:
        ours, theirs = message_pair()
        with theirs:
            slot = msgspec.json.encode(self._slot(number, theirs.fileno())).decode()
            # The code that runs here, whatever lies in the current directory.
            path = os.pathsep.join(sys.path)
            process = subprocess.Popen(  # noqa: S603  this very command
                [sys.executable, "-P", "-m", "nodedb", *self._arguments],
                stdin=subprocess.DEVNULL,
                env={**os.environ, SLOT_VARIABLE: slot, "PYTHONPATH": path},
                pass_fds=(theirs.fileno(), self._shared_counts_fd),
            )
        self._children[number] = _Child(
            process, SupervisorChannel(ours, partial(self._on_message, number))
        )
        threading.Thread(target=self._wait, args=(number, process), daemon=True).start()
        _LOGGER.info("process %d has pid %d", number, process.pid)

    def _slot(self, number: int, channel: int) -> ProcessSlot:
        invitation = self._process_table.entries[number].invitation
        machine_id, _ = self._neighbours.get(FIRST_PROCESS, (0, ""))
        return ProcessSlot(
            number=number,
            count=self._process_table.count,
            supervisor_pid=os.getpid(),
            channel=channel,
            shared_counts=self._shared_counts_fd,
            sql_port=self._sql_port,
            http_port=self._http_port,
            rpc=self._rpc[number][0],
            advertised_rpc=self._rpc[number][1],
            first_rpc=self._rpc[FIRST_PROCESS][1],
            neighbours=tuple(self._neighbours.values()),
            memory_bytes=process_limits(self._config.memory_bytes).resident,
            is_enclosed=self._is_enclosed,
            machine_id=machine_id if invitation is None else invitation.machine_id,
            join_token="" if invitation is None else invitation.join_token,
        )

    def _pids(self) -> dict[int, int]:
        return {number: child.process.pid for number, child in self._children.items()}

    def _on_message(
        self, number: int, message: m.SupervisorMessage, _connection: socket.socket | None
    ) -> None:
        process_table, switchboard = self._process_table, self._switchboard
        match message:
            case m.Present():
                switchboard.on_present(number)
                return
            case m.ReachedPhase():
                self._front.phase = message.phase
            case m.BeganServing():
                process_table.on_serving(number)
                channel = self._children[number].channel
                switchboard.add_process(number, channel, takes_sql=number < process_table.count)
                if number == FIRST_PROCESS:
                    self._ready_line = message.ready_line
            case m.BeganDrain() if message.is_alone or process_table.entries[number].is_retired:
                switchboard.dispatcher.remove_process(number)
            case m.BeganDrain():
                self._drain()
            case m.StoppedListening():
                if process_table.is_stopping:
                    self._sql.close()
            case m.Invitation():
                process_table.on_invitation(message)
            case m.JoinsPostponed():
                process_table.are_joins_postponed = True
            case m.StoreRetired():
                if (retired := process_table.on_retired(message.store_id)) is not None:
                    self._children[retired].process.terminate()
            case _:
                raise AssertionError(message)
        self._changed.set()

    def _wait(self, number: int, process: subprocess.Popen[bytes]) -> None:
        status = process.wait()
        with contextlib.suppress(RuntimeError):  # The loop is closed: the node has stopped.
            self._loop.call_soon_threadsafe(self._on_exit, number, status)

    def _on_exit(self, number: int, status: int) -> None:
        self._children[number].channel.close()
        del self._children[number]
        self._switchboard.dispatcher.remove_process(number)
        self._shared_counts.clear(number)
        entry = self._process_table.entries[number]
        has_drained = (
            status == 0 and entry.state == "serving" and number < self._process_table.count
        )
        delay = self._process_table.on_exit(number, status, self._loop.time())
        if delay is not None:
            how = (
                f"was killed by signal {-status}"
                if status < 0
                else "was recommissioned or repairs its store"
            )
            _LOGGER.error("process %d %s, and starts again", number, how)
            self._loop.call_later(delay + _TIMER_SLACK_SECONDS, self._changed.set)
        if self._process_table.is_stopping and has_drained and self._overdue is None:
            # Each waits for the clients of all, so the others have only leads left to hand over.
            seconds = self._config.drain_leases_seconds + CLOSING_SECONDS
            self._overdue = self._loop.call_later(seconds, self._kill_overdue)
        self._changed.set()

    # Signals

    def _reload(self) -> None:
        for number, child in self._children.items():
            if self._process_table.entries[number].state == "serving":
                child.process.send_signal(signal.SIGHUP)

    def _drain(self) -> None:
        if not self._process_table.is_stopping:
            self._process_table.stop()
            for child in self._children.values():
                child.process.terminate()
            self._changed.set()

    def _kill_overdue(self) -> None:
        _LOGGER.error("processes %s have not drained in time: killed", sorted(self._children))
        self._kill_all()

    def _kill_all(self) -> None:
        self._process_table.stop()
        for child in self._children.values():
            child.process.kill()
        for child in self._children.values():
            child.process.wait()
