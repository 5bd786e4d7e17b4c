"""The hub alone: its queue limit, which sessions are warned, and what a session's end frees."""

from types import SimpleNamespace

import pytest

from nodedb.session.context.attachments import TRANSACTION, Attachments, Callbacks
from nodedb.session.context.notifications import (
    NOTIFICATION_BYTES,
    WARNING_INTERVAL_SECONDS,
    Channels,
    NotificationHub,
)
from sql.errors import ProgramLimitExceeded

# Ten notifications of one byte of channel and nine of payload.
ROOM = 10 * (NOTIFICATION_BYTES + 10)


class FakeBlock:
    """The callbacks, and nothing of a transaction."""

    state = "open"

    def __init__(self) -> None:
        self.attached = Attachments()

    def ensure_transaction(self, _now: int) -> None:
        """Nothing to do: the callbacks are the transaction."""

    @property
    def callbacks(self) -> Callbacks:
        return self.attached.ensure(Callbacks)

    def prepare(self) -> None:
        for callback in self.callbacks.before_commit:
            callback()

    def finish(self) -> None:
        callbacks = self.callbacks.on_commit
        self.attached.end(TRANSACTION, committed=True)
        for callback in callbacks:
            callback()

    def rollback(self) -> None:
        self.attached.end(TRANSACTION, committed=False)


class FakeSession:
    """As much of a session as the hub looks at."""

    def __init__(self, process_id: int, database_id: int = 1) -> None:
        self.process_id, self.database_id, self.query_start = process_id, database_id, 0
        self.block = FakeBlock()
        self.notices: list[tuple[str, ...]] = []
        self.is_closed = False
        self.channels = Channels()
        self.woken = 0
        self.ended_by: Exception | None = None

    def note_hold(self) -> None:
        """A standalone node needs no lease."""

    def end(self, reason: Exception) -> None:
        self.ended_by = reason

    def notify_front_end(self) -> None:
        self.woken += 1

    def notice(self, *fields: str) -> None:
        self.notices.append(fields)


class World:
    """A hub with a small queue, two listeners to ``x`` and one sender."""

    def __init__(self) -> None:
        self.now = 100.0
        self.hub = NotificationHub(SimpleNamespace(monotonic=lambda: self.now), ROOM)
        self.first, self.second = self.session(1), self.session(2)
        self.notifier = self.session(3)
        for listener in (self.first, self.second):
            self.hub.listen(listener, "x")
            self.commit(listener)

    def session(self, process_id: int) -> FakeSession:
        return FakeSession(process_id)

    def commit(self, session: FakeSession) -> None:
        session.block.prepare()
        session.block.finish()

    def notify(self, count: int, session: FakeSession | None = None) -> None:
        notifier = session or self.notifier
        for i in range(count):
            self.hub.notify(notifier, "x", f"{i:09}")
        self.commit(notifier)

    def take(self, session: FakeSession) -> int:
        count = len(session.channels.waiting)
        session.channels.waiting.clear()
        self.hub.taken(session)
        return count


@pytest.fixture
def world() -> World:
    return World()


def test_what_waits_counts_once_for_each_listener(world: World) -> None:
    world.notify(2)
    assert world.hub.usage == pytest.approx(0.4)
    assert world.first.woken == world.second.woken == 1
    assert world.take(world.first) == 2
    assert world.hub.usage == pytest.approx(0.2)
    world.hub.forget(world.second)
    assert world.hub.usage == 0
    world.notify(1)
    assert (len(world.first.channels.waiting), len(world.second.channels.waiting)) == (1, 2)


def test_a_transaction_that_finds_no_space_fails_and_frees_its_own(world: World) -> None:
    world.hub.forget(world.second)
    world.notify(6)
    with pytest.raises(ProgramLimitExceeded, match="too many notifications in the NOTIFY queue"):
        world.notify(5)
    world.notifier.block.rollback()
    assert world.hub.usage == pytest.approx(0.6)
    world.notify(4)
    assert world.hub.usage == 1
    with pytest.raises(ProgramLimitExceeded):
        world.notify(1)
    world.notifier.block.rollback()
    assert world.take(world.first) == 10
    world.notify(10)


def test_those_who_commit_at_once_share_the_room(world: World) -> None:
    other = world.session(4)
    for session in (world.notifier, other):
        for i in range(6):
            world.hub.notify(session, "x", f"{i:09}")
    world.notifier.block.prepare()
    with pytest.raises(ProgramLimitExceeded):
        other.block.prepare()
    other.block.rollback()
    world.notifier.block.rollback()
    world.notify(10, world.session(5))


def test_without_notifications_a_full_queue_is_no_matter(world: World) -> None:
    world.hub.forget(world.second)
    world.notify(10)
    world.hub.listen(world.notifier, "y")
    world.commit(world.notifier)
    assert list(world.notifier.channels) == ["y"]


def test_the_slowest_is_named_once_in_a_while(world: World) -> None:
    world.notify(2)
    world.take(world.first)
    world.notify(1)
    assert world.notifier.notices == []
    world.notify(3)
    severity, sqlstate, message, detail, hint = world.notifier.notices.pop()
    assert (severity, sqlstate, message) == ("WARNING", "01000", "NOTIFY queue is 70% full")
    assert "process with PID 2 is among" in detail
    assert hint.endswith("until that process ends its current transaction.")
    world.take(world.first)
    world.notify(3)
    assert world.notifier.notices == []
    world.now += WARNING_INTERVAL_SECONDS
    world.take(world.first)
    world.notify(1)
    assert len(world.notifier.notices) == 1


def test_rolled_back_statements_leave_nothing(world: World) -> None:
    block = world.notifier.block
    world.hub.notify(world.notifier, "x", "1")
    kept = block.callbacks.mark()
    world.hub.notify(world.notifier, "x", "2")
    world.hub.notify(world.notifier, "x", "1")
    world.hub.listen(world.notifier, "x")
    block.callbacks.roll_back_to(1, kept)
    world.hub.notify(world.notifier, "x", "3")
    world.commit(world.notifier)
    assert [payload for _, _, payload in world.first.channels.waiting] == ["1", "3"]
    assert world.notifier.channels == {}


def test_the_last_commit_of_a_session_that_has_ended_is_heard(world: World) -> None:
    world.hub.listen(world.notifier, "x")
    world.hub.notify(world.notifier, "x", "bye")
    world.notifier.block.prepare()
    world.notifier.is_closed = True
    world.hub.forget(world.notifier)
    world.notifier.block.finish()
    assert [payload for _, _, payload in world.first.channels.waiting] == ["bye"]
    assert world.notifier.channels == {}
    assert world.notifier.channels.waiting == []


def test_a_backlog_that_senders_elsewhere_have_overrun_costs_the_slowest_listener(
    world: World,
) -> None:
    world.hub.announcer = SimpleNamespace()
    for number in range(20):
        assert world.second.ended_by is None
        world.hub.deliver(1, 3, [("x", f"{number:09}")])
        assert world.take(world.first) == 1
    assert "may have been lost" in str(world.second.ended_by)
    assert (world.first.ended_by, world.hub.usage) == (None, 0)
