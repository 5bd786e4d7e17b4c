"""The global lock server, which lives in the metadata leader's memory for one term.

A request becomes an *entry*, and waits in the server's own lock table. When its turn comes it is
granted. If it conflicts with weak table locks, a cached lock must first acquire it in every live
process. An entry is removed when its client releases it or its epoch ends.

A new server grants nothing until every live process has reported what it holds (PROTOCOL rule 74).
The server needs no lease: a client that has answered a later server ignores earlier ones, and its
answer includes whatever they had granted.
"""

from __future__ import annotations

from collections import OrderedDict
from functools import partial
from itertools import count, dropwhile
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.locks.table import CONFLICTS, CatalogResource, LockTable
from nodedb.txn.global_locks import message as m
from nodedb.txn.global_locks.cached_locks import StandIn
from nodedb.txn.global_locks.channel import GlobalLockChannel

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Hashable

    from nodedb.runtime.timers import Timers

RELEASES_MAX: Final = 10_000
"""For this many resources the server remembers the catalog index of the last release."""


class GlobalLockEntry(StandIn):
    """One lock that is held or requested."""

    def __init__(self, name: m.EntryName, want: m.WantLock) -> None:
        super().__init__(name, want)
        self.attempt = 0
        """Identifies the current request to the cached locks; 0 until it is the entry's turn."""
        self.missing: set[int] = set()
        """The epochs that still owe a ``CachedLockOutcome``, or an echo if ``attempt`` is 0."""
        self.has_cached_locks = False


class GlobalLockServer:
    """Grants global locks during one server term. Later terms have higher numbers.

    ``send`` delivers an envelope to the process of the envelope's epoch.
    """

    def __init__(
        self,
        server_term: int,
        timers: Timers,
        send: Callable[[m.LockEnvelope], None],
        catalog_index: Callable[[], int],
        catalog_next_id: Callable[[], int],
    ) -> None:
        self.locks = LockTable()
        self.is_open = False
        self._server_term = server_term
        self._timers = timers
        self._send = send
        self._applied_index = catalog_index
        self._catalog_next_id = catalog_next_id
        self._heard_index = 0
        self._channels: dict[int, GlobalLockChannel] = {}
        self._untold: set[int] = set()
        self._entries: dict[m.EntryName, GlobalLockEntry] = {}
        self._wanted: dict[m.EntryName, GlobalLockEntry] = {}
        """The entries that are not granted yet, in queue order."""
        self._gates: set[m.EntryName] = set()
        self._attempts = count(1)
        self._awaited: set[int] = set()
        self._released: OrderedDict[Hashable, dict[int, int]] = OrderedDict()
        """For each resource and mode, the catalog index at its last release."""
        self._released_floor = 0
        self._next_id = 0
        self._wanted_ids: list[tuple[int, m.WantIds]] = []

    @property
    def may_be_changing(self) -> bool:
        """Tell whether a catalog change may have taken a timestamp but not be applied here yet."""
        return (
            not self.is_open
            or self._heard_index > self._applied_index()
            or bool(self.locks.holders(m.CATALOG_COMMIT, m.COMMIT_MODE))
        )

    def follow_epochs(self, epochs: Collection[int]) -> None:
        """Open channels to new epochs, and release the locks of those that have ended.

        ``epochs`` must not reflect any log entry after the one with which a later server began.
        """
        for epoch in sorted(set(epochs) - self._channels.keys()):
            self._greet(epoch)
        for epoch in sorted(self._channels.keys() - set(epochs)):
            self._fence_epoch(epoch)
        self._maybe_open()

    def close(self) -> None:
        """Stop sending. The next server rebuilds the state from the clients."""
        for channel in self._channels.values():
            channel.close()

    def on_envelope(self, envelope: m.LockEnvelope) -> None:
        """Handle an envelope from a client."""
        channel = self._channels.get(envelope.epoch)
        if channel is not None and envelope.server_term == self._server_term:
            self._heard_index = max(self._heard_index, envelope.catalog_index)
            for message in channel.receive(envelope):
                self._on_message(envelope.epoch, message)

    def take_awaited_epochs(self) -> set[int]:
        """Return the epochs that block a request now, or were reported to since the last call."""
        awaited, self._awaited = self._awaited | self._untold, set()
        for entry in self._wanted.values():
            awaited |= entry.missing
        for lock in {request.lock for request in self.locks.waiting()}:
            owners = (*lock.holders, *(request.owner for request in lock.queue))
            awaited |= _epochs_of(owners)
        # Follower reads wait for a catalog change that is under way, but do not queue for its lock.
        awaited |= _epochs_of(self.locks.holders(m.CATALOG_COMMIT, m.COMMIT_MODE))
        # Neither do readers queue for a gate, but they have no mirror for as long as it is held.
        return awaited | {epoch for epoch, _ in self._gates}

    def _catalog_index(self) -> int:
        return max(self._applied_index(), self._heard_index)

    def _on_message(self, epoch: int, message: m.LockMessage) -> None:
        match message:
            case m.WantLock():
                self._on_want(GlobalLockEntry((epoch, message.number), message))
            case m.GiveBack() if entry := self._entries.get((epoch, message.number)):
                self._remove(entry)
            case m.CachedLockOutcome() if entry := self._wanted.get(message.name):
                if message.attempt == entry.attempt:
                    self._on_cache_outcome(entry, epoch, is_held=message.is_held)
            case m.Echoed() if entry := self._wanted.get(message.name):
                self._on_answer(entry, epoch)
            case m.StillWaiting():
                self._awaited.update(message.epochs)
            case m.AllTold():
                self._next_id = max(self._next_id, message.next_id)
                self._untold.discard(epoch)
                self._maybe_open()
            case m.WantIds():
                self._wanted_ids.append((epoch, message))
                self._give_ids()
            case _:
                pass  # It concerns an entry that has been removed.

    # Epochs

    def _greet(self, epoch: int) -> None:
        channel = self._channels[epoch] = GlobalLockChannel(
            self._timers,
            self._send,
            self._catalog_index,
            is_to_server=False,
            server_term=self._server_term,
            epoch=epoch,
        )
        channel.post(m.Survey())
        if self.is_open:
            self._list_cached_locks(epoch)
            channel.post(m.AllListed())
        else:
            self._untold.add(epoch)

    def _list_cached_locks(self, epoch: int) -> None:
        channel = self._channels[epoch]
        cached = [entry for entry in self._entries.values() if entry.has_cached_locks]
        for entry in sorted(cached, key=lambda each: not each.want.is_granted):
            channel.post(m.PlaceCachedLock(entry.name, entry.want, entry.attempt))
            if entry.attempt:
                entry.missing.add(epoch)

    def _fence_epoch(self, epoch: int) -> None:
        self._channels.pop(epoch).close()
        self._untold.discard(epoch)
        for entry in [each for name, each in self._entries.items() if name[0] == epoch]:
            self._remove(entry)
        for entry in list(self._wanted.values()):
            self._on_answer(entry, epoch)

    def _maybe_open(self) -> None:
        if self.is_open or self._untold:
            return
        self.is_open = True
        self._released_floor = self._catalog_index()
        for epoch in self._channels:
            self._list_cached_locks(epoch)
        wanted, self._wanted = self._wanted, {}
        line = sorted(wanted.values(), key=lambda each: each.want.since_us)
        for entry in line:
            # An entry that had its turn under the last server returns to the queue.
            self._place_cached_locks(entry)
        self._post_all(m.AllListed())
        for entry in line:
            self._on_want(entry)
        self._give_ids()

    # Entries

    def _on_want(self, entry: GlobalLockEntry) -> None:
        want = entry.want
        self._entries[entry.name] = entry
        if isinstance(want.resource, CatalogResource) and want.resource.kind == m.GATE:
            self._gates.add(entry.name)
        if want.is_granted:
            entry.has_cached_locks = m.needs_cached_locks(want.resource, want.mode)
            self.locks.impose(entry, want.resource, want.mode)
        elif self.is_open:
            self._admit(entry, is_sure=False)
        else:
            self._wanted[entry.name] = entry

    def _admit(self, entry: GlobalLockEntry, *, is_sure: bool) -> None:
        """Queue an entry, ahead of those that wait for its session: behind them it deadlocks."""
        overtaken = self._overtaken_by(entry.want)
        for each in reversed(overtaken):
            had_turn, each.attempt, each.missing = each.attempt, 0, set()
            del self._wanted[each.name]
            if had_turn:
                self._place_cached_locks(each)
        for each in reversed(overtaken):
            self.locks.forget(each)
            self.locks.release_all(each)
        for each in (entry, *overtaken):
            self._queue(each, is_sure=is_sure)

    def _overtaken_by(self, want: m.WantLock) -> list[GlobalLockEntry]:
        if not want.held:
            return []
        line = [
            each
            for each in self._wanted.values()
            if each.want.resource == want.resource and each.want.waits
        ]
        return list(dropwhile(lambda each: not CONFLICTS[each.want.mode] & want.held, line))

    def _queue(self, entry: GlobalLockEntry, *, is_sure: bool) -> None:
        want = entry.want
        self._wanted[entry.name] = entry
        if self.locks.try_acquire(entry, want.resource, want.mode):
            self._on_turn(entry)
        elif want.waits:
            self._place_cached_locks(entry)
            waiter = self.locks.enqueue(entry, want.resource, want.mode, now_us=want.since_us)
            waiter.on_done(partial(self._on_turn, entry))
        elif is_sure or not self._ask_for_echoes(entry):
            self._refuse(entry)

    def _ask_for_echoes(self, entry: GlobalLockEntry) -> bool:
        """Ask the conflicting processes for an echo, and return whether there are any.

        A holder may have told its SQL client that the lock is free while its ``GiveBack`` is still
        in flight. Refusing the request now would contradict that.
        """
        want = entry.want
        waiting = (each for each in self._wanted.values() if each.want.resource == want.resource)
        others = (*self.locks.holders(want.resource, want.mode), *waiting)
        entry.missing = (_epochs_of(others) - {entry.name[0]}) & self._channels.keys()
        for epoch in sorted(entry.missing):
            self._post(epoch, m.Echo(entry.name))
        return bool(entry.missing)

    def _on_turn(self, entry: GlobalLockEntry) -> None:
        if not entry.held or entry.attempt or entry.name not in self._wanted:
            return  # The entry was overtaken or removed since the lock table admitted it.
        if not m.needs_cached_locks(entry.want.resource, entry.want.mode):
            self._grant(entry)
            return
        entry.attempt, entry.missing = next(self._attempts), set(self._channels)
        self._place_cached_locks(entry)

    def _place_cached_locks(self, entry: GlobalLockEntry) -> None:
        if m.needs_cached_locks(entry.want.resource, entry.want.mode):
            entry.has_cached_locks = True
            self._post_all(m.PlaceCachedLock(entry.name, entry.want, entry.attempt))

    def _on_cache_outcome(self, entry: GlobalLockEntry, epoch: int, *, is_held: bool) -> None:
        if is_held:
            self._on_answer(entry, epoch)
        else:
            self._refuse(entry)

    def _on_answer(self, entry: GlobalLockEntry, epoch: int) -> None:
        if epoch not in entry.missing:
            return
        entry.missing.remove(epoch)
        if entry.missing:
            return
        if entry.attempt:
            self._grant(entry)
        else:
            self._admit(entry, is_sure=True)

    def _grant(self, entry: GlobalLockEntry) -> None:
        want = entry.want = msgspec.structs.replace(entry.want, is_granted=True)
        entry.attempt = 0
        del self._wanted[entry.name]
        released = self._released.get(want.resource, {})
        indexes = [index for mode, index in released.items() if mode & CONFLICTS[want.mode]]
        changed_index = max([self._released_floor, *indexes])
        verdict = m.Verdict(want.number, is_granted=True, changed_index=changed_index)
        self._post(entry.name[0], verdict)

    def _refuse(self, entry: GlobalLockEntry) -> None:
        self._post(entry.name[0], m.Verdict(entry.want.number, is_granted=False))
        self._remove(entry)

    def _remove(self, entry: GlobalLockEntry) -> None:
        del self._entries[entry.name]
        self._gates.discard(entry.name)
        self._wanted.pop(entry.name, None)
        want = entry.want
        if want.is_granted and not isinstance(want.resource, tuple):
            self._note_release(want)
        if entry.has_cached_locks:
            self._post_all(m.DropCachedLock(entry.name))
        self.locks.forget(entry)
        self.locks.release_all(entry)

    def _note_release(self, want: m.WantLock) -> None:
        self._released.setdefault(want.resource, {})[want.mode] = self._catalog_index()
        self._released.move_to_end(want.resource)
        if len(self._released) > RELEASES_MAX:
            _, oldest = self._released.popitem(last=False)
            self._released_floor = max(self._released_floor, *oldest.values())

    def _give_ids(self) -> None:
        while self.is_open and self._wanted_ids:
            epoch, want = self._wanted_ids.pop(0)
            first = max(self._next_id, self._catalog_next_id())
            self._next_id = first + want.count
            self._post(epoch, m.IdsGiven(want.number, first))

    def _post(self, epoch: int, message: m.ServerLockMessage) -> None:
        if epoch in self._channels:
            self._channels[epoch].post(message)

    def _post_all(self, message: m.ServerLockMessage) -> None:
        for channel in self._channels.values():
            channel.post(message)


def _epochs_of(owners: Collection[object]) -> set[int]:
    return {owner.name[0] for owner in owners if isinstance(owner, GlobalLockEntry)}
