"""The cluster's wait-for graph under distributed coordination, built from each process's report.

A process reports its transactions and the queues ("lines") of its lock tables: its own, the global
lock server's, and those of the groups that it leads. Here the queues become ``QueuedLock``s again,
whose owners are sessions, so that ``nodedb.kv.locks.waits`` describes them as on one node.

The reports are taken at different moments, so a cycle in them may never have existed. It does exist
if each of its sessions was already in the same numbered wait in an earlier round, and was not
releasing a lock then, because a waiting session releases nothing (PROTOCOL rule 79).
"""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Any

import msgspec

from nodedb.kv.keys import PREFIX
from nodedb.kv.leader.holders import Holder
from nodedb.kv.locks.modes import CONFLICTS, STOPPED_BY
from nodedb.kv.locks.queue import CatalogResource, LockNames, LockOwner, LockRequest, QueuedLock
from sql.catalog.descriptor import PRIMARY_INDEX_ID

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping


class ReportedTransaction(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A running transaction; ``name`` is that in the groups, times are of the wall clock."""

    process_id: int
    id: int = 0
    name: int = 0
    database_id: int = 0
    began_us: int = 0
    is_expendable: bool = False
    wait_number: int = 0
    """The same for as long as it waits for one thing; 0 also while locks are on their way back."""
    request_number: int = 0
    """Of its request for a row, if that is what it waits for."""
    since_us: int = 0
    purpose: str = ""


class ReportedPlace(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A place in a queue. ``number`` is its request's; 0 if it is only reserved."""

    owner: int
    mode: int
    number: int
    is_upgrade: bool
    since_us: int


class ReportedLine(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A contended lock. Owners are transactions' names for a key, else sessions' process ids."""

    resource: bytes | int | tuple[Any, ...] | CatalogResource
    is_there: bool
    holders: list[tuple[int, int]]
    places: list[ReportedPlace]


class WaitReport(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What one process knows."""

    transactions: list[ReportedTransaction]
    lines: list[ReportedLine]


def reported_line(lock: QueuedLock, *, is_there: bool = False) -> ReportedLine:
    """Describe a lock; ``is_there``: it is that of a key which holds something."""
    resource = lock.resource
    assert isinstance(resource, bytes | int | tuple | CatalogResource), resource
    places = [
        ReportedPlace(
            int(each.owner.deadlock_name),
            each.mode,
            each.owner.wait_number if isinstance(each.owner, Holder) else each.ticket,
            each.is_upgrade,
            each.since_us,
        )
        for each in lock.queue
    ]
    holders = [(int(owner.deadlock_name), modes) for owner, modes in lock.holders.items()]
    return ReportedLine(resource, is_there, holders, places)


class ReportedOwner:
    """A session; its process id is 0 if no process has reported it. Implements ``LockOwner``."""

    is_block = True
    """Reports do not tell, so whoever waits beside a turnstile is taken to wait for it."""

    def __init__(self, transaction: ReportedTransaction, node_id: int = 0) -> None:
        self.transaction = transaction
        self.node_id = node_id
        self.started = transaction.id
        self.is_expendable = transaction.is_expendable
        self.deadlock_name = str(transaction.process_id)
        self.held: list[Hashable] = []
        self.waiting: LockRequest | None = None


class WaitGraph:
    """One round of reports, by node. Implements ``LockNames``, with this process's catalog."""

    def __init__(self, reports: dict[int, WaitReport], names: LockNames) -> None:
        self.node_ids = list(reports)
        self.sessions: dict[int, ReportedOwner] = {}
        self.requests: dict[int, list[LockRequest]] = {}
        """By process id. A strong table lock is waited for in several processes at once."""
        self._names = names
        self._by_name: dict[int, int] = {}
        self._rows: set[bytes] = set()
        for node_id, report in reports.items():
            for each in report.transactions:
                self._by_name[each.name] = each.process_id
                if each.process_id not in self.sessions or each.request_number or each.wait_number:
                    self.sessions[each.process_id] = ReportedOwner(each, node_id)
        self._locks = [self._rebuilt(line) for each in reports.values() for line in each.lines]

    def _rebuilt(self, line: ReportedLine) -> QueuedLock:
        lock, resource = QueuedLock(line.resource), line.resource
        is_key = isinstance(resource, bytes)
        if line.is_there and isinstance(resource, bytes):
            self._rows.add(resource)
        for number, modes in line.holders:
            owner = self._owner(number, is_key=is_key)
            lock.holders[owner] = lock.holders.get(owner, 0) | modes
            lock.modes |= modes
        for place in line.places:
            owner = self._owner(place.owner, is_key=is_key)
            transaction = owner.transaction
            if is_key and place.number != transaction.request_number:
                continue  # It has been given up.
            request = LockRequest(
                owner, lock, place.mode, place.number, is_upgrade=place.is_upgrade
            )
            request.since_us = transaction.since_us if is_key else place.since_us
            request.purpose = transaction.purpose
            lock.queue.append(request)
            if place.number:
                self.requests.setdefault(transaction.process_id, []).append(request)
        return lock

    def _owner(self, number: int, *, is_key: bool) -> ReportedOwner:
        if is_key and number not in self._by_name:
            return ReportedOwner(ReportedTransaction(0))
        process_id = self._by_name[number] if is_key else number
        return self.sessions.setdefault(process_id, ReportedOwner(ReportedTransaction(process_id)))

    # Names

    def database_id(self, owner: LockOwner) -> int:
        """Return the database of the owner's session."""
        assert isinstance(owner, ReportedOwner)
        return owner.transaction.database_id

    def relation(self, key: bytes, *, is_row: bool) -> tuple[int, str]:
        """Return the table of a key, and the name of the index or table that has it."""
        return self._names.relation(key, is_row=is_row)

    def is_row(self, key: bytes) -> bool:
        """Tell whether a key is that of a row that is there."""
        return key in self._rows and is_row_key(key)

    # Cycles

    def waits(self) -> dict[int, tuple[int, int]]:
        """Return the transaction and the wait's number of each session that is in one."""
        found = [owner.transaction for owner in self.sessions.values()]
        return {each.process_id: (each.id, each.wait_number) for each in found if each.wait_number}

    def waiting_since(self, earlier: WaitGraph) -> set[int]:
        """Return the sessions that are in the wait in which they were in an earlier round."""
        return {process_id for process_id, _ in self.waits().items() & earlier.waits().items()}

    def waiting_for(self, process_id: int) -> set[int]:
        """Return the sessions that wait for one, directly or behind others."""
        edges, found, newest = self._edges(self.sessions), set[int](), {process_id}
        while newest:
            newest = {each for each, to in edges.items() if not newest.isdisjoint(to)} - found
            found |= newest
        return found

    def cycles(self, among: Collection[int]) -> Iterator[tuple[list[LockRequest], bool]]:
        """Yield cycles, each from the session that is to end it, until none is left without these.

        With each comes whether that session may overtake the next one in a queue. Otherwise it is
        the victim. Cycles that no order of the queues would end come first.
        """
        edges, firm = self._edges(among), self._firm_edges(among)
        while (cycle := _cycle_in(firm)) is not None:
            victim = max(cycle, key=self._youth)
            yield _ring(cycle, victim, firm), False
            del firm[victim]
            edges.pop(victim, None)
        while (cycle := _cycle_in(edges)) is not None:
            pairs = pairwise(cycle + cycle[:1])
            behind = [waiter for waiter, other in pairs if other not in firm.get(waiter, ())]
            chosen = min(behind, key=self._youth)
            yield _ring(cycle, chosen, edges), True
            del edges[chosen]

    def _youth(self, process_id: int) -> tuple[bool, int, int]:
        transaction = self.sessions[process_id].transaction
        return transaction.is_expendable, transaction.began_us, process_id

    def _edges(self, among: Collection[int]) -> dict[int, dict[int, LockRequest]]:
        edges: dict[int, dict[int, LockRequest]] = {}
        for lock in self._locks:
            self._add_edges(edges, _waits_in(lock), among)
        return edges

    def _firm_edges(self, among: Collection[int]) -> dict[int, dict[int, LockRequest]]:
        """Return the waits that going to the front of a queue would not end.

        These are all waits for rows, and those for holders. A global lock request holds its lock
        there and in some processes while it waits in others: that is only a place in the queue.
        Where it only keeps a place, it will have to wait for the holders.
        """
        wanted = {
            (each.lock.resource, each.owner): each.mode
            for requests in self.requests.values()
            for each in requests
        }
        edges: dict[int, dict[int, LockRequest]] = {}
        for lock in self._locks:
            is_key = isinstance(lock.resource, bytes)
            waits = _waits_in(lock) if is_key else _waits_for_holders(lock, wanted)
            self._add_edges(edges, waits, among)
        return edges

    def _add_edges(
        self,
        edges: dict[int, dict[int, LockRequest]],
        waits: Iterable[tuple[LockRequest, LockOwner]],
        among: Collection[int],
    ) -> None:
        for request, blocker in waits:
            waiter, other = int(request.owner.deadlock_name), int(blocker.deadlock_name)
            if waiter != other and waiter in among and blocker is self.sessions.get(other):
                edges.setdefault(waiter, {}).setdefault(other, request)


def is_row_key(key: bytes) -> bool:
    """Tell the key of a row from that of an index's entry."""
    is_primary: bool = PREFIX.unpack_from(key)[1] == PRIMARY_INDEX_ID
    return is_primary


def _waits_in(lock: QueuedLock) -> Iterator[tuple[LockRequest, LockOwner]]:
    """Yield who waits for whom, holders first.

    An earlier request for the same mode is left out, because it waits for nothing more.
    """
    ahead: dict[tuple[int, bool], list[LockOwner]] = {}
    for request in lock.queue:
        mask = STOPPED_BY[request.mode]
        blockers = [holder for holder, modes in lock.holders.items() if modes & mask]
        if request.owner not in lock.holders and not request.is_upgrade:
            for kind, owners in ahead.items():
                if kind[0] & mask and kind != (request.mode, True):
                    blockers += owners
        if request.ticket:
            yield from ((request, blocker) for blocker in blockers)
        is_ordinary = bool(request.ticket) and not request.is_upgrade
        ahead.setdefault((request.mode, is_ordinary), []).append(request.owner)


def _waits_for_holders(
    lock: QueuedLock, wanted: Mapping[tuple[Hashable, LockOwner], int]
) -> Iterator[tuple[LockRequest, LockOwner]]:
    """Yield who waits for whose granted lock; ``wanted`` has the modes that are not granted yet."""
    for request in lock.queue:
        if request.ticket or wanted.get((lock.resource, request.owner)) == request.mode:
            for holder, modes in lock.holders.items():
                if modes & ~wanted.get((lock.resource, holder), 0) & CONFLICTS[request.mode]:
                    yield request, holder


def _ring(
    cycle: list[int], first: int, edges: Mapping[int, Mapping[int, LockRequest]]
) -> list[LockRequest]:
    """Return the requests of a cycle's sessions, from one of them on."""
    at = cycle.index(first)
    return [edges[waiter][other] for waiter, other in pairwise(cycle[at:] + cycle[: at + 1])]


def _cycle_in(edges: Mapping[int, Iterable[int]]) -> list[int] | None:
    """Search depth first, without recursion."""
    visited: set[int] = set()
    path: dict[int, None] = {}
    stack = [iter(edges)]
    while stack:
        for each in stack[-1]:
            if each in path:
                found = list(path)
                return found[found.index(each) :]
            if each in edges and each not in visited:
                visited.add(each)
                path[each] = None
                stack.append(iter(edges[each]))
                break
        else:
            stack.pop()
            if path:
                path.popitem()
    return None
