"""Routes requests to the groups' leaders under distributed coordination, and answers them.

A group that this process leads is called directly. Any other is reached over the ``Exchange`` with
its leader, whose frame is sent after the current event-loop iteration. A leader first tries its
synchronous ``at_once`` handlers, and starts a coroutine only if they fall back. Before either,
a request waits for the pages that it will read (PROTOCOL rule 188).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from cluster.ids import METADATA_GROUP
from cluster.transport.api import PeerUnavailable
from nodedb.kv.leader.exchange import Exchange, note_failure
from nodedb.kv.reads.request_pages import fetch_for
from nodedb.kv.replication.batching import Batcher
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import AggregateRanges, ScanRanges
from nodedb.kv.requests.snapshot_requests import AskSnapshot
from nodedb.kv.requests.tail_requests import AskTail
from nodedb.runtime.errors import DamagedValue
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Duplex
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.leader.host import NewestTimestamp
    from nodedb.kv.leader.read_costs import ReadCosts
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts

EXPIRE_SECONDS: Final = 0.25
"""How often waiting requests are checked for expiry."""
FRAME_DELAY_ITERATIONS: Final = 1
NO_REPLICA: Final = r.Refused(r.NOT_SERVED, detail="this node has no replica of it yet")
_READS_IN_STEPS: Final = (ScanRanges, AggregateRanges, r.ReadMany, r.Scan)
"""Their handlers may fetch more pages than those of the first step."""
_URGENT: Final = (AskSnapshot, AskTail)
"""A whole process may be waiting for their answers."""


class Asker(Protocol):
    """Provides the epoch in which this process coordinates."""

    epoch: int


class Peers(Protocol):
    """What a process knows about the other nodes of its cluster."""

    def exchange_with(self, node_id: int) -> Exchange:
        """Return the exchange of a connection, open or being opened. Raises PeerUnavailable."""

    def is_led_elsewhere(self, group_id: int, node_id: int) -> bool:
        """Tell whether it is pointless to keep waiting for a node to answer for a group."""

    def last_cutover(self) -> int:
        """Return the timestamp of the last cutover in the routing table of this process."""


class Reply(Waiter[r.Answer]):
    """The answer to a request, for a coroutine; it raises Unanswered."""

    __slots__ = ()

    def take(self, answer: r.Answer | None) -> None:
        """Complete with the answer, or with Unanswered if it is None."""
        if answer is None:
            self.set_error(r.Unanswered("the group's leader does not answer"))
        else:
            self.set_result(answer)


def begin_answer(work: Awaitable[r.Answer]) -> Waiter[r.Answer]:
    """Run a coroutine until it first waits, and return a waiter for its result."""
    waiter: Waiter[r.Answer] = Waiter()

    async def run() -> None:
        waiter.set_result(await work)

    def ended(error: BaseException | None) -> None:
        if error is not None and not waiter.set_error(error):
            raise error  # It was raised by a callback that received the answer.

    Runner(run(), ended).step()
    return waiter


class GroupRequests:
    """Sends the requests of one process, and answers those that arrive for its leaders.

    ``leader_of(group)`` is the node that is taken to lead it, 0 for none.
    """

    def __init__(
        self,
        node_id: int,
        asker: Asker,
        leaders: dict[int, GroupLeader],
        leader_of: Callable[[int], int],
        timers: Timers,
        now: Callable[[], float],
        peers: Peers,
        costs: ReadCosts,
    ) -> None:
        self.before_flush: list[Callable[[], None]] = []
        """Called just before the frames are sent, so that their requests join those frames."""
        self.on_requests: Callable[[], None] = lambda: None
        """Called when requests of another process arrive."""
        self._node_id = node_id
        self._asker = asker
        self._leaders = leaders
        self._leader_of = leader_of
        self._expiry = SupervisedTask(timers, "request timeouts", self._expire)
        self._now = now
        self._peers = peers
        self._costs = costs
        self._last_cutover = peers.last_cutover
        self._handlers: dict[type, Callable[[Any, int], r.Answer | Waiter[r.Answer]]] = {}
        self._group_handlers: dict[type, Callable[[Any, int], r.Answer | Waiter[r.Answer]]] = {}
        self._by_node: dict[int, Exchange] = {}
        self._watched: dict[Exchange, None] = {}
        """The exchanges that may have requests waiting. A timer runs while there are any."""
        self._due: list[Exchange] = []
        self._is_closing = False
        self._batcher = Batcher(timers, now, self._flush, FRAME_DELAY_ITERATIONS)

    def serve(self, kind: type, handler: Callable[[Any, int], r.Answer | Waiter[r.Answer]]) -> None:
        """Have ``handler(request, epoch)`` answer a kind of request to the metadata group."""
        self._handlers[kind] = handler

    def serve_in_groups(
        self, kind: type, handler: Callable[[Any, int], r.Answer | Waiter[r.Answer]]
    ) -> None:
        """Do the same for a request to any data group. The handler checks who leads."""
        self._group_handlers[kind] = handler

    def make_exchange(self, newest: NewestTimestamp, duplex: Duplex) -> Exchange:
        """Return this end of a connection."""
        exchange = Exchange(duplex, newest, self._answer, self._on_due, self._costs)
        exchange.on_requests = self.on_requests
        return exchange

    # Asking

    def ask(
        self, group_id: int, request: r.Request, payer: Interrupts | None = None
    ) -> Awaitable[r.Answer]:
        """Have a group's leader answer. Awaiting it raises Unanswered."""
        reply = Reply()
        self.send(group_id, request, reply.take, payer)
        if isinstance(request, (r.Release, r.Unlock)):
            # Send it before ROLLBACK is answered: a client may then lock the rows with NOWAIT.
            exchange = self._by_node.get(self._leader_of(group_id))
            if exchange is not None and not exchange.is_lost:
                exchange.flush(self._last_cutover())
        return reply

    def send(
        self,
        group_id: int,
        request: r.Request,
        on_answer: OnAnswer,
        payer: Interrupts | None = None,
    ) -> None:
        """Ask once. ``on_answer`` gets None if no answer came, and may be called at once.

        The ``payer`` is charged with the leader's reads from disk (``read_costs``).
        """
        node_id = self._leader_of(group_id)
        exchange = self._by_node.get(node_id)
        if exchange is None or exchange.is_lost:
            if node_id == self._node_id:
                epoch, cutover = self._asker.epoch, self._last_cutover()
                self._answer(group_id, request, epoch, cutover, on_answer, payer, is_own=True)
                return
            try:
                exchange = self._watch(node_id)
            except PeerUnavailable as error:
                on_answer(r.Refused(r.NOT_SERVED, detail=str(error)))
                return
        exchange.ask(group_id, request, self._asker.epoch, on_answer, payer)

    def send_to(self, node_id: int, request: AskTail, on_answer: OnAnswer) -> None:
        """Ask another process once, which has a replica of the group but need not lead it."""
        exchange = self._by_node.get(node_id)
        try:
            if exchange is None or exchange.is_lost:
                exchange = self._watch(node_id)
        except PeerUnavailable as error:
            on_answer(r.Refused(r.NOT_SERVED, detail=str(error)))
        else:
            exchange.ask(request.group_id, request, self._asker.epoch, on_answer)

    def _watch(self, node_id: int) -> Exchange:
        exchange = self._by_node[node_id] = self._peers.exchange_with(node_id)
        exchange.node_id = node_id
        self._expiry.schedule(EXPIRE_SECONDS)
        self._watched[exchange] = None
        return exchange

    def _expire(self) -> None:
        for exchange in list(self._watched):
            exchange.expire(self._now(), self._peers.is_led_elsewhere)
        self._by_node.clear()  # Addresses change, and better connections are made.
        self._watched = {exchange: None for exchange in self._watched if not exchange.is_idle}
        if self._watched:
            self._expiry.schedule(EXPIRE_SECONDS)

    # Sending frames

    def flush_soon(self) -> None:
        """Have ``before_flush`` called, and the frames sent, after this iteration."""
        self._batcher.begin()

    def _on_due(self, exchange: Exchange) -> None:
        self._due.append(exchange)
        if len(self._due) == 1 and not self._is_closing:
            self._batcher.begin()

    def _flush(self) -> None:
        self._is_closing = True
        try:
            for callback in self.before_flush:
                callback()
        finally:
            self._is_closing = False
            due, self._due = self._due, []
            last_cutover = self._last_cutover()
            for exchange in due:
                exchange.flush(last_cutover)

    # Answering

    def _answer(
        self,
        group_id: int,
        request: r.Request,
        epoch: int,
        last_cutover: int,
        reply: Callable[[Any], object],
        payer: Interrupts | None = None,
        *,
        is_own: bool = False,
        is_fetched: bool = False,
    ) -> None:
        leader = self._leaders.get(group_id)
        if leader is None:
            handler = self._handlers.get(type(request)) if group_id == METADATA_GROUP else None
            _hand_on(NO_REPLICA if handler is None else handler(request, epoch), reply)
            return
        if leader.group.cold.pages.may_miss and not is_fetched and leader.state.core.is_leader:
            asked = group_id, request, epoch, last_cutover
            if self._answer_cold(leader, asked, reply, payer, is_own=is_own):
                return
        at_once = leader.at_once.get(type(request))
        if at_once is None and (handler := self._group_handlers.get(type(request))) is not None:
            _hand_on(handler(request, epoch), reply)
            if isinstance(request, _URGENT):
                for exchange in self._due.copy():
                    exchange.flush(self._last_cutover())
            return
        is_behind = last_cutover < leader.fences.last_cutover
        try:
            if at_once is not None and not is_behind and at_once(request, epoch, reply):
                return
        except DamagedValue:
            pass  # The coroutine refuses the request.
        _hand_on(begin_answer(_answer_later(leader, request, epoch, last_cutover)), reply)

    def _answer_cold(
        self,
        leader: GroupLeader,
        asked: tuple[int, r.Request, int, int],
        reply: Callable[[Any], object],
        payer: Interrupts | None,
        *,
        is_own: bool,
    ) -> bool:
        """Answer a request, and count its reads from disk; False if it will make none."""
        request = asked[1]
        if isinstance(request, r.Commit | r.Prepare) and (request.reads or request.ranges):
            return leader.read_checks.hold(request, partial(self._answer_fetched, *asked), reply)
        account = self._costs.new_account()
        fetch = fetch_for(leader.group.cold, request, account)
        if fetch is None and not isinstance(request, _READS_IN_STEPS):
            return False

        def settle(answer: r.Answer | None) -> None:
            leader.state.read_accounts.pop(id(request), None)
            if is_own:
                self._costs.charge(payer, *account.disk_costs())
            reply(answer if is_own else self._costs.for_peer(answer, account))

        leader.state.read_accounts[id(request)] = account
        if fetch is None:
            self._answer_fetched(*asked, settle)
        else:
            fetch.charge_wait()
            fetch.then(partial(self._answer_fetched, *asked, settle))
        return True

    def _answer_fetched(
        self, group_id: int, request: r.Request, epoch: int, last_cutover: int, reply: OnAnswer
    ) -> None:
        try:
            self._answer(group_id, request, epoch, last_cutover, reply, is_fetched=True)
        except Exception as error:  # noqa: BLE001  as for a frame: its sender must hear of it
            note_failure(error)
            reply(None)


async def _answer_later(
    leader: GroupLeader, request: r.Request, epoch: int, last_cutover: int
) -> r.Answer:
    return leader.reads.for_routing(
        last_cutover, request, await leader.admission.answer(request, epoch)
    )


def _hand_on(answer: r.Answer | Waiter[r.Answer], reply: OnAnswer) -> None:
    if not isinstance(answer, Waiter):
        reply(answer)
    elif not answer.done:
        answer.on_done(partial(_hand_on, answer, reply))
    else:
        if answer.value is None:
            note_failure(answer.error)
        reply(answer.value)
