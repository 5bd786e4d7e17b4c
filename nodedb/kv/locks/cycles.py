"""Deadlock detection within one lock table. ``waiting`` maps each session to its request."""

from collections.abc import Mapping

from nodedb.kv.locks.modes import ROW_UPDATE
from nodedb.kv.locks.queue import LockRequest


def find_cycle(waiting: Mapping[str, LockRequest], start: LockRequest) -> list[LockRequest] | None:
    """Depth-first search of the waits-for graph from ``start``, without recursion.

    Among the requests for one mode in one queue, a later one waits for everything that an earlier
    one does. Once the search has visited the later one, it can skip the earlier one.
    """
    name = start.owner.deadlock_name
    path = [start]
    stack = [start.lock.blockers(start.owner, start.mode, start)]
    visited = {name}
    tickets: dict[tuple[int, int], int] = {}
    if not start.is_upgrade:
        tickets[id(start.lock), start.mode] = start.ticket
    while stack:
        for blocker in stack[-1]:
            if blocker.deadlock_name == name:
                return path
            request = waiting.get(blocker.deadlock_name)
            if request is None or blocker.deadlock_name in visited:
                continue
            visited.add(blocker.deadlock_name)
            if not request.is_upgrade:
                place = (id(request.lock), request.mode)
                if request.ticket <= tickets.get(place, 0):
                    continue
                tickets[place] = request.ticket
            path.append(request)
            stack.append(request.lock.blockers(request.owner, request.mode, request))
            break
        else:
            stack.pop()
            path.pop()
    return None


def queued_behind(cycle: list[LockRequest]) -> LockRequest | None:
    """Return the last request of a cycle that waits for the next one only by the order of a queue.

    Rows keep their order: in PostgreSQL the first waiter for a row holds a lock of its own.
    """
    for request, following in reversed(list(zip(cycle, cycle[1:] + cycle[:1], strict=True))):
        holders = request.lock.conflicting_holders(request.owner, request.mode)
        if request.mode > ROW_UPDATE and following.owner.deadlock_name not in holders:
            return request
    return None
