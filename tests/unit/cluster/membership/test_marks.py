"""Marks: a peer's memory exposes every older copy of a store, and never a store that has crashed."""

import random

import msgspec
import pytest

from cluster.membership.lineage import RUNS_MAX, Amnesia, KnownMarks, Lineage
from cluster.membership.marks import MarkBook, StoreFault
from cluster.raft.message import EntryId

Disk = tuple[bytes, int]


class Store:
    """A node as far as marks go."""

    def __init__(self, node_id: int, seed: int = 0) -> None:
        self.node_id, self.address = node_id, f"node{node_id}"
        self.random = random.Random(f"{seed} {node_id}")
        self.lineage, self.sequence = Lineage(), 0
        self.book = MarkBook(KnownMarks(), self.address)
        self.last_entries: dict[int, EntryId] = {}
        self.start()

    def start(self) -> None:
        incarnation = max(self.lineage.incarnation_min(), 1)
        self.lineage = self.lineage.starting(
            incarnation, self.random.getrandbits(63), self.sequence
        )
        self.book = MarkBook(KnownMarks(self.book.remembered()), self.address)

    def write(self, elected: dict[int, EntryId] | None = None) -> None:
        self.sequence += 1
        run = self.lineage.runs[-1]
        run = msgspec.structs.replace(run, sequence=self.sequence, elected=elected or run.elected)
        self.lineage = self.lineage.following(run)

    def copy(self) -> Disk:
        return msgspec.json.encode(self.lineage), self.sequence

    def put_back(self, disk: Disk) -> None:
        self.lineage, self.sequence = msgspec.json.decode(disk[0], type=Lineage), disk[1]
        self.start()

    def hear(self, other: "Store") -> StoreFault | None:
        message = other.book.message_for(self.node_id, other.lineage)
        return self.book.take(other.node_id, message, self.lineage, self.last_entries)


def meet(one: Store, other: Store) -> dict[int, StoreFault]:
    """Return the first fault that either side finds in its store."""
    for _ in range(2):
        for hearer, speaker in ((other, one), (one, other)):
            if fault := hearer.hear(speaker):
                return {hearer.node_id: fault}
    assert one.book.admits(other.node_id, other.lineage.mark().run_id, other.sequence)
    assert other.book.admits(one.node_id, one.lineage.mark().run_id, one.sequence)
    return {}


@pytest.mark.parametrize("seed", range(50))
def test_exactly_the_stores_that_lack_what_a_peer_has_seen_are_found(seed: int) -> None:
    store, peer = Store(1, seed), Store(2, seed)
    choose = random.Random(seed)
    history: list[int] = []  # A number for each start and write that the store has.
    seen: list[int] = []
    copies = [(store.copy(), list(history))]
    for step in range(60):
        action = choose.choice(["write", "write", "start", "copy", "put back", "peer", "meet"])
        if action == "write":
            store.write()
        elif action == "start":
            store.start()
        elif action == "put back":
            disk, had = choose.choice(copies)
            store.put_back(disk)
            history = list(had)
        elif action == "copy":
            copies.append((store.copy(), list(history)))
        elif action == "peer":
            peer.start()
        else:
            faults = meet(*choose.sample([store, peer], 2))
            if history[: len(seen)] != seen:
                assert faults[1].kind == "went back"
                return
            assert not faults
            seen = list(history)
        if action in ("write", "start", "put back"):
            history.append(step)


def gone_back() -> tuple[Store, Store]:
    store, peer = Store(1), Store(2)
    store.write({7: EntryId(1, 1)})
    disk = store.copy()
    store.start()
    assert not meet(store, peer)
    store.put_back(disk)
    return store, peer


def recover(store: Store, fault: StoreFault) -> None:
    amnesia = Amnesia(fault.reason, forked=fault.forked)
    store.lineage = store.lineage.forgetting(amnesia, fault.seen_incarnation)
    store.start()


def test_restarts_do_not_hide_an_older_copy_and_its_messages_never_count() -> None:
    store, peer = gone_back()
    for _ in range(5):
        store.write()
        store.start()
        fault = meet(store, peer)[1]
        assert not peer.book.admits(1, store.lineage.mark().run_id, store.sequence)
    recover(store, fault)
    assert not meet(store, peer)
    assert store.lineage.bound_of(7) is None  # That election is from before the copy.
    assert store.lineage.mark().incarnation > 100


@pytest.mark.parametrize(
    ("last", "has_diverged"),
    [(EntryId(3, 19), False), (EntryId(3, 20), True), (EntryId(4, 12), True)],
)
def test_a_peer_that_comes_too_late_learns_of_the_fork(
    last: EntryId, *, has_diverged: bool
) -> None:
    store, peer = gone_back()
    store.write({5: EntryId(4, 20)})
    peer.last_entries = {5: last, 7: EntryId(9, 99)}
    recover(store, meet(store, peer)[1])
    assert store.lineage.bound_of(5) is not None
    faults = meet(store, peer)
    assert {node: fault.kind for node, fault in faults.items()} == (
        {2: "diverged"} if has_diverged else {}
    )


@pytest.mark.parametrize(
    ("registered", "leased", "may_have_epoch", "has_gone_back"),
    [(1, 0, False, False), (2, 0, True, True), (1, 1, False, True), (1, 1, True, False)],
)
def test_the_metadata_knows_of_starts_that_a_peer_has_missed(
    registered: int, leased: int, *, may_have_epoch: bool, has_gone_back: bool
) -> None:
    store, peer = Store(1), Store(2)
    store.book.may_have_epoch = may_have_epoch
    message = peer.book.message_for(1, peer.lineage)
    message = msgspec.structs.replace(message, registered=registered, leased=leased)
    assert (store.book.take(2, message, store.lineage, {}) is not None) == has_gone_back


def test_a_copy_that_runs_beside_its_original_is_told_so() -> None:
    store, peer = gone_back()
    store.address = "elsewhere"
    store.start()
    assert meet(store, peer)[1].kind == "copied"


@pytest.mark.parametrize("start_count", [RUNS_MAX - 1, RUNS_MAX, RUNS_MAX + 1])
def test_a_loop_of_starts_that_meet_nobody_raises_no_alarm(start_count: int) -> None:
    store, peer = Store(1), Store(2)
    assert not meet(store, peer)
    for _ in range(start_count):
        store.start()
        peer.start()
    assert not meet(store, peer)
    disk = store.copy()
    store.start()
    assert not meet(store, peer)
    store.put_back(disk)
    assert meet(store, peer)[1].kind == "went back"
