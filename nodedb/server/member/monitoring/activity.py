"""Asking all members what they are doing, for the system views, and answering their questions.

A statement calls every member that may be alive, concurrently and with one short deadline. It is
told which members did not answer and why, so the views also work in a minority.

A node that is being drained tells all members once. They show it as ``draining`` until it has left.
"""

from __future__ import annotations

from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, cast, get_args

import msgspec

from cluster.membership.message import Ping, encode_message
from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import PING, STATUS
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.reports import (
    SESSIONS_MAX,
    TEXTS_BYTES_MAX,
    PeerAnswer,
    Subject,
)
from nodedb.session.peers.calls import begin_call
from nodedb.session.peers.questions import Questions
from nodedb.session.peers.signals import Signals
from nodedb.session.statements.admin import asking
from nodedb.session.statements.admin.backends import deliver_signal
from nodedb.session.statements.admin.range_rows import report_load
from nodedb.session.statements.replication.creating import report_recording
from nodedb.session.statements.sharding.recorded import report_examples
from nodedb.session.statements.transaction_control.snapshots import catalog_for_importer
from nodedb.session.statements.views import database_rows
from nodedb.session.statements.views.activity_rows import report_sessions
from nodedb.session.statements.views.backup_rows import report_backups
from nodedb.session.statements.views.health_rows import report_health
from nodedb.session.statements.views.hot_key_rows import report_hot_keys
from nodedb.session.statements.views.lock_rows import report_locks
from nodedb.session.statements.views.past_rows import report_events, report_samples
from nodedb.session.statements.views.replication_rows import (
    report_replication,
    reset_decoded_here,
)
from nodedb.session.statements.views.setting_rows import report_settings
from nodedb.session.statements.views.sizes import report_sizes
from nodedb.session.statements.views.space_rows import report_relations, report_store
from nodedb.session.statements.views.statement_cost_rows import (
    report_advice,
    report_costs,
    report_plans,
)
from nodedb.session.statements.views.statement_rows import (
    report_history,
    report_statements,
    report_texts,
    reset_here,
)
from nodedb.session.statements.views.table_rows import report_objects
from nodedb.session.statements.views.tenant_rows import report_tenants
from nodedb.session.statements.views.usage_rows import report_usage
from nodedb.session.statements.views.wait_rows import report_waits
from nodedb.txn.liveness.calls import in_background

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Peer, Transport
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.manager import SessionManager

DEADLINE_SECONDS: Final = 1.0
GRACE_SECONDS: Final = 0.05
SILENCE_SECONDS: Final = 10.0
"""An older missed answer is ignored: by then the node is considered dead, or is back."""
TRY_PERIOD_SECONDS: Final = 1.0
_UNKNOWN_SUBJECT: Final = "0A000"
_DRAINING: Final = b"draining"


class Activity:
    """Asks and answers for one node. Implements ``nodedb.session.context.reports.Colleagues``."""

    def __init__(
        self,
        node: SessionManager,
        transport: Transport,
        address_of: Callable[[int], str | None],
        leaving: dict[int, int],
    ) -> None:
        """Connect a node's sessions with those of the other members.

        ``leaving`` maps the id of each draining node to its incarnation. This class updates it.
        """
        self._node = node
        self._transport = transport
        self._address_of = address_of
        self._leaving = leaving
        self._silent: dict[int, tuple[float, str]] = {}
        """The nodes that did not answer the last ``ask_quickly``, with the time and the reason."""
        transport.on_call(STATUS, self._on_call)
        self.signals = Signals(transport, address_of, lambda signal: deliver_signal(node, signal))
        self.questions = Questions(transport, address_of, partial(asking.answer, node))
        node.colleagues = self

    async def ask(
        self, subject: Subject, interrupts: Interrupts, arguments: tuple[int, ...] = ()
    ) -> list[PeerAnswer]:
        """Ask the other members, except those that have left in an orderly way."""
        payload = ":".join((subject, *map(str, arguments))).encode()
        calls = []
        for node_id, address in self._members():
            call = self._transport.call(address, STATUS, payload, DEADLINE_SECONDS)
            calls.append((node_id, address, begin_call(call)))
        answers = []
        for node_id, address, call_answer in calls:
            try:
                report: bytes = await interrupts.wait(call_answer)
                answers.append(PeerAnswer(node_id, address, report))
            except TransportError as error:
                answers.append(PeerAnswer(node_id, address, None, str(error)))
        return answers

    async def ask_quickly(
        self, subject: Subject, interrupts: Interrupts, arguments: tuple[int, ...] = ()
    ) -> list[PeerAnswer]:
        """Ask as ``ask`` does, but wait only ``GRACE_SECONDS`` for dead and silent nodes.

        Their calls continue. A node whose answer arrives late gets the full deadline next time.
        """
        payload = ":".join((subject, *map(str, arguments))).encode()
        dead = {each.node_id for each in self._node.cluster.nodes() if each.liveness == "dead"}
        waiters = []
        for node_id, address in self._members():
            waiter: Waiter[PeerAnswer] = Waiter()
            waiters.append(waiter)
            silent_at, reason = self._silent.get(node_id, (-inf, "it is taken for dead"))
            if node_id in dead or self._node.clock.monotonic() - silent_at < SILENCE_SECONDS:
                missing = PeerAnswer(node_id, address, None, reason)
                self._node.timers.later(GRACE_SECONDS, partial(_give_up, waiter, missing))
            in_background(
                self._node.timers, "asking peers", self._ask_one(node_id, address, payload, waiter)
            )
        return [await interrupts.wait(waiter) for waiter in waiters]

    async def _ask_one(
        self, node_id: int, address: str, payload: bytes, waiter: Waiter[PeerAnswer]
    ) -> None:
        clock = self._node.clock
        asked_us, began = clock.wall_us(), clock.monotonic()
        blank = PeerAnswer(node_id, address, None, asked_us=asked_us)
        try:
            report = await self._transport.call(address, STATUS, payload, DEADLINE_SECONDS)
        except RemoteError as error:
            self._silent.pop(node_id, None)
            answer = blank._replace(reason=str(error))
        except TransportError as error:
            self._silent[node_id] = clock.monotonic(), str(error)
            answer = blank._replace(reason=str(error))
        else:
            self._silent.pop(node_id, None)
            round_trip_us = int((clock.monotonic() - began) * 1e6)
            answer = blank._replace(payload=report, round_trip_us=round_trip_us)
        waiter.set_result(answer)

    def _members(self) -> list[tuple[int, str]]:
        """Return the id and address of each other member that has not left the cluster."""
        node = self._node
        return [
            (member.node_id, self._address_of(member.node_id) or member.rpc_address)
            for member in node.cluster.nodes()
            if member.node_id != node.node_id
            and member.liveness != "left"
            and member.state != "decommissioned"
        ]

    def try_lost_peers(self) -> None:
        """Ping the peers whose connection was lost, unless they are considered dead.

        Two followers may exchange no message for days. Without a ping, the views would go on
        showing the lost connection and its error.
        """
        lost = {
            peer.address
            for peer in self._transport.health()
            if peer.failures and not peer.is_connected and peer.circuit != "OPEN"
        }
        if not lost:
            return
        living = {each.node_id for each in self._node.cluster.nodes() if each.liveness != "dead"}
        ping = encode_message(Ping(self._node.node_id, 0))
        for node_id, address in self._members():
            if address in lost and node_id in living:
                begin_call(self._transport.call(address, PING, ping, DEADLINE_SECONDS))

    def tell_draining(self, incarnation: int) -> None:
        """Tell all members, this one included, that this node is being drained."""
        node_id = self._node.node_id
        self._leaving[node_id] = incarnation
        for _, address in self._members():
            call = self._transport.call(address, STATUS, _DRAINING, DEADLINE_SECONDS)
            begin_call(call)  # A member that misses this will see the node leave.

    async def _on_call(self, peer: Peer, payload: bytes) -> bytes:
        if payload == _DRAINING:
            self._leaving[peer.node_id] = peer.incarnation
            return b""
        name, *arguments = payload.decode(errors="replace").split(":")
        subject = cast("Subject", name)
        if subject not in get_args(Subject):
            raise RemoteError(_UNKNOWN_SUBJECT, f"this node has no report about {subject!r}")
        report = _REPORTS[subject](self._node, tuple(map(int, arguments)))
        return msgspec.msgpack.encode(await report)


def _give_up(waiter: Waiter[PeerAnswer], missing: PeerAnswer) -> None:
    waiter.set_result(missing)


async def _report_written(node: SessionManager, _arguments: tuple[int, ...]) -> object:
    return node.transactions.written.own()


async def _report_snapshot(node: SessionManager, key: tuple[int, ...]) -> object:
    found = node.transactions.exported.find(key, node.transactions.epoch)
    return None if found is None else found.facts


async def _report_catalog(node: SessionManager, arguments: tuple[int, ...]) -> object:
    """Return an exported snapshot's catalog, given its key and the importer's schema version."""
    found = node.transactions.exported.find(arguments[:-1], node.transactions.epoch)
    return None if found is None else catalog_for_importer(found.catalog, arguments[-1])


async def _report_sessions(node: SessionManager, _arguments: tuple[int, ...]) -> object:
    count = min(len(node.sessions.local) + len(node.sessions.forwarded), SESSIONS_MAX)
    return await report_sessions(node, TEXTS_BYTES_MAX // max(count, 1))


_REPORTS: Final[dict[Subject, Callable[[SessionManager, tuple[int, ...]], Awaitable[object]]]] = {
    "sessions": _report_sessions,
    "locks": lambda node, _: report_locks(node),
    "databases": lambda node, _: database_rows.report_databases(node),
    "load": lambda node, _: report_load(node),
    "hot keys": lambda node, _: report_hot_keys(node),
    "tenants": lambda node, _: report_tenants(node),
    "written": _report_written,
    "snapshot": _report_snapshot,
    "snapshot's catalog": _report_catalog,
    "forms' costs": lambda node, arguments: report_costs(node, *arguments),
    "forms' plans": lambda node, arguments: report_plans(node, *arguments),
    "forms' advice": lambda node, arguments: report_advice(node, *arguments),
    "forms' examples": lambda node, arguments: report_examples(node, *arguments),
    "statements": lambda node, _: report_statements(node),
    "statements' history": lambda node, _: report_history(node),
    "statements' reset": reset_here,
    "objects": lambda node, given: report_objects(
        node, given[0], given[2:], with_dead=bool(given[1])
    ),
    "log": lambda node, _: database_rows.report_log(node),
    "progress": lambda node, _: database_rows.report_progress(node),
    "reset": database_rows.reset_here,
    "usage": lambda node, _: report_usage(node),
    "sizes": report_sizes,
    "old versions": lambda node, given: report_sizes(node, given, "old versions"),
    "relations' space": report_relations,
    "store's space": lambda node, _: report_store(node),
    "health": lambda node, _: report_health(node),
    "history": report_samples,
    "events": lambda node, _: report_events(node),
    "waits": lambda node, _: report_waits(node),
    "settings": lambda node, _: report_settings(node),
    "backups": report_backups,
    "texts": lambda node, _: report_texts(node),
    "clients' texts": lambda node, given: report_texts(node, given[0]),
    "recording": report_recording,
    "replication": lambda node, _: report_replication(node),
    "replication's reset": reset_decoded_here,
}
