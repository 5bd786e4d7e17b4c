"""Requests in shared frames: each asker hears once, and never "not served" of what was done."""

from __future__ import annotations

import random
from collections import Counter, deque
from functools import partial

import pytest

from nodedb.kv.leader.exchange import ANSWER_SECONDS, WAITING_MAX, Exchange, note_failure
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.leader.read_costs import ReadCosts
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.storage.cold.counts import ReadCounts


class End:
    """One end with its connection. A key is answered by itself; "late…" when the test says so."""

    def __init__(self, kind: type[Exchange] = Exchange) -> None:
        self.frames: deque[bytes] = deque()
        self.violations: list[str] = []
        self.done: list[tuple[bytes, int, int]] = []
        self.late: list[tuple[r.OnAnswer, bytes]] = []
        self.heard: list[tuple[bytes, r.Answer | None]] = []
        self.due: list[Exchange] = []
        self.newest = NewestTimestamp()
        costs = ReadCosts(ReadCounts())
        self.exchange = kind(self, self.newest, self._answer, self.due.append, costs)

    def send_duplex(self, payload: bytes) -> None:
        self.frames.append(payload)

    def violate(self, reason: str) -> None:
        self.violations.append(reason)

    def _answer(
        self, _group_id: int, request: r.Request, epoch: int, last_cutover: int, reply: r.OnAnswer
    ) -> None:
        assert isinstance(request, r.Get)
        self.done.append((request.key, epoch, last_cutover))
        if request.key == b"fails":
            raise r.Unanswered
        if request.key.startswith(b"late"):
            self.late.append((reply, request.key))
        else:
            reply(r.Payloads([bytes(1000) if request.key == b"long" else request.key]))

    def ask(self, *keys: bytes, group_id: int = 2) -> None:
        for key in keys:
            self.exchange.ask(group_id, r.Get(key, 0), 7, partial(self._hear, key))

    def _hear(self, key: bytes, answer: r.Answer | None) -> None:
        self.heard.append((key, answer))

    def flush(self) -> None:
        while self.due:
            self.due.pop().flush(99)

    def send_to(self, other: End) -> int:
        self.flush()
        count = len(self.frames)
        while self.frames:
            other.exchange.on_frame(self.frames.popleft())
        return count


def stays(_group_id: int, _node_id: int) -> bool:
    return False


def test_requests_and_answers_of_one_iteration_share_a_frame() -> None:
    one, two = End(), End()
    one.ask(b"late", b"fails", b"a")
    assert one.send_to(two) == 1
    two.ask(b"b")
    two.newest.observe(12)
    assert two.send_to(one) == 1
    assert one.newest.value == 12
    assert one.heard == [(b"fails", None), (b"a", r.Payloads([b"a"]))]
    assert one.done == [(b"b", 7, 99)]
    two.late[0][0](r.Done())
    two.send_to(one)
    assert one.heard[2:] == [(b"late", r.Done())]
    assert one.exchange.is_idle


def test_the_bytes_of_a_frame() -> None:
    one = End()
    one.exchange.ask(2, r.Read((b"k",), 5), 7, print)
    one.flush()
    assert one.frames.pop().hex(" ") == "94 63 00 91 94 01 02 07 93 01 91 c4 01 6b 05 90"


def test_oversized_request_or_answer_fails_without_affecting_others() -> None:
    one, two = End(), End()
    one.exchange.frame_bytes_max = two.exchange.frame_bytes_max = 500
    one.ask(b"a", bytes(600), b"long")
    one.send_to(two)
    two.send_to(one)
    (_, refusal), *others = one.heard
    assert isinstance(refusal, r.Refused)
    assert refusal.reason == r.TOO_LONG
    assert others == [(b"a", r.Payloads([b"a"])), (b"long", None)]


def test_requests_are_given_up_by_age_and_with_their_leader() -> None:
    one = End()
    one.ask(b"old")
    one.ask(b"moved", group_id=3)
    for heard in ([], [(b"moved", None)]):
        one.exchange.expire(0.0, lambda group_id, _: group_id == 3)
        assert one.heard == heard
    one.ask(b"young")
    one.exchange.expire(ANSWER_SECONDS, stays)
    assert one.heard[1:] == [(b"old", None)]


def test_number_of_waiting_requests_is_bounded() -> None:
    one = End()
    one.ask(*[b"a"] * WAITING_MAX, b"more")
    assert [key for key, _ in one.heard] == [b"more"]


def test_an_unreadable_frame_ends_the_connection() -> None:
    one = End()
    one.exchange.on_frame(b"\x91\x01")
    assert len(one.violations) == 1


def walk(seed: int, kind: type[Exchange]) -> None:
    """Ask both ways while frames are late or lost and time passes; then lose the connection."""
    source, ends, now = random.Random(seed), [End(kind), End(kind)], 0.0
    asked: Counter[bytes] = Counter()
    for step in range(200):
        own, other = source.sample(ends, 2)
        match source.randrange(6):
            case 0 | 1:
                key = source.choice((b"late%d", b"%d")) % step
                asked[key] = 1
                own.ask(key)
            case 2:
                own.flush()
            case 3 if own.frames:
                frame = own.frames.popleft()
                if source.random() < 0.9:
                    other.exchange.on_frame(frame)
            case 4 if own.late:
                reply, key = own.late.pop(source.randrange(len(own.late)))
                reply(r.Payloads([key]))
            case _:
                now += source.random() / 2
                own.exchange.expire(now, stays)
    for own, other in (ends, ends[::-1]):
        own.exchange.on_lost("gone", was_connected=True)
        own.send_to(other)
    heard = ends[0].heard + ends[1].heard
    done = Counter(key for end in ends for key, _, _ in end.done)
    assert Counter(key for key, _ in heard) == asked, f"seed {seed}"
    assert done <= asked, f"seed {seed}"
    for key, answer in heard:
        if isinstance(answer, r.Refused):
            assert key not in done, f"seed {seed}: refused and done"
        else:
            assert answer in (None, r.Payloads([key])), f"seed {seed}"


def walks(kind: type[Exchange]) -> None:
    for seed in range(200):
        walk(seed, kind)


def test_every_request_gets_exactly_one_correct_outcome() -> None:
    walks(Exchange)


def test_random_walk_catches_a_lost_request_reported_as_refused() -> None:
    class Careless(Exchange):
        def on_lost(self, reason: str, *, was_connected: bool) -> None:
            super().on_lost(reason, was_connected=not was_connected)

    with pytest.raises(AssertionError, match="refused and done"):
        walks(Careless)


def test_damage_is_logged_as_a_failure_unless_a_repair_has_begun(caplog) -> None:
    damage = DamagedValue("group1.rows", b"key")
    note_failure(ReplicaWithdrawn(damage))
    note_failure(damage)
    assert [record.exc_info[1] for record in caplog.records] == [damage]
