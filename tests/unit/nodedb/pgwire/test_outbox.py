"""Gathered answers keep their order, and wait for no other work."""

import asyncio
from collections.abc import Callable
from functools import partial

import pytest
import uvloop

from nodedb.pgwire.outbox import SHORT_BYTES_MAX, WAIT_SECONDS_MAX, ClientOutbox
from nodedb.runtime.tasks import LoopTimers


class NotingSocket:
    def __init__(self, sent: list[bytes]) -> None:
        self.write = sent.append
        self.is_closed = False

    def is_closing(self) -> bool:
        return self.is_closed


class TwoClients:
    def __init__(self) -> None:
        self.now = 0.0
        self.sent: list[bytes] = []
        self.due: list[Callable[[], None]] = []
        self.outbox = ClientOutbox(self.due.append, lambda: self.now)
        self.one, self.other = NotingSocket(self.sent), NotingSocket(self.sent)
        self.outbox.write(self.one, b"1")
        self.outbox.write(self.other, b"2")
        assert not self.sent


def test_answers_leave_together_at_the_end_of_the_turn() -> None:
    clients = TwoClients()
    (send,) = clients.due
    send()
    assert clients.sent == [b"1", b"2"]


def test_a_client_that_is_served_alone_waits_for_nothing() -> None:
    clients = TwoClients()
    clients.outbox.write(clients.other, b"3")
    assert clients.sent == [b"1", b"2", b"3"]


def test_a_long_write_goes_at_once_behind_what_waits() -> None:
    clients, long = TwoClients(), bytes(SHORT_BYTES_MAX + 1)
    clients.outbox.write(clients.one, long)
    assert clients.sent == [b"1", b"2", long]


def test_the_wait_is_counted_from_the_oldest_answer() -> None:
    clients = TwoClients()
    clients.now = 0.6 * WAIT_SECONDS_MAX
    clients.outbox.write(clients.one, b"3")
    clients.outbox.send_overdue()
    assert not clients.sent
    clients.now *= 2
    clients.outbox.send_overdue()
    assert clients.sent == [b"1", b"2", b"3"]


def test_a_client_that_has_gone_costs_the_others_nothing() -> None:
    clients = TwoClients()
    clients.one.is_closed = True
    clients.outbox.send()
    assert clients.sent == [b"2"]


@pytest.mark.parametrize("run", [asyncio.run, uvloop.run])
def test_what_comes_first_passes_work_that_was_due_before(run: Callable[..., None]) -> None:
    calls: list[str] = []

    async def main() -> None:
        timers, done = LoopTimers(asyncio.get_running_loop()), asyncio.Event()

        def commit() -> None:
            calls.append("commit")
            timers.first(partial(calls.append, "its answer"))

        timers.soon(commit)
        timers.soon(partial(calls.append, "a slice"))
        timers.first(partial(calls.append, "an answer"))
        timers.soon(done.set)
        await done.wait()
        done.clear()
        timers.first(done.set)
        await done.wait()

    run(main())
    assert calls == ["an answer", "commit", "its answer", "a slice"]
