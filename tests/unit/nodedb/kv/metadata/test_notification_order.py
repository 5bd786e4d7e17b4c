"""Notifications leave the metadata log in the order of their commits, once, or are called lost."""

import random

import pytest

from cluster.metadata.command import (
    Announce,
    CatalogChangeAt,
    CloseTicket,
    DoubtTicket,
    NotifyingChange,
    OpenLoggedTicket,
    OpenRowsTicket,
    OpenTicket,
    SettleTicket,
    TicketNotifications,
)
from nodedb.kv.metadata.notification_order import Lost, NotificationOrder, Released


class Replica:
    def __init__(self, stored: bytes | None = None) -> None:
        self.order = NotificationOrder()
        self.order.restore(stored)
        self.outcomes: list[Released | Lost] = []
        self.order.on_outcome = self.outcomes.append

    def heard(self) -> list[str]:
        return [p for each in self.outcomes for _, p in each.notifications]


def entry(epoch: int, serial: int, *steps: object) -> Announce:
    return Announce(epoch, serial, steps, (0, 0))


def opening(ticket: int) -> OpenTicket:
    return OpenTicket(ticket, 1, 7, ("c",))


def commit(ticket: int, timestamp: int) -> tuple[object, ...]:
    told = TicketNotifications(ticket, (("c", str(timestamp)),))
    return told, CloseTicket(ticket, "committed", timestamp)


def check_random_log(seed: int) -> None:
    """Three processes open, commit and close in any order, and some entries are logged again."""
    print(f"seed {seed}")
    chance, replica = random.Random(seed), Replica()
    log: list[Announce] = []
    opened: list[tuple[int, int]] = []
    decided: list[tuple[int, tuple[object, ...]]] = []
    committed: list[str] = []
    while len(log) < 300 or opened or decided:
        kind = chance.randrange(4)
        if kind == 0 and len(log) < 300:
            opened.append((chance.randrange(3), len(log)))
            log.append(entry(opened[-1][0], len(log) + 1, opening(len(log))))
        elif kind == 1 and opened:
            epoch, ticket = opened.pop(chance.randrange(len(opened)))
            if chance.random() < 0.2:
                decided.append((epoch, (CloseTicket(ticket, "aborted", 0),)))
            else:
                committed.append(str(len(committed) + 1))
                decided.append((epoch, commit(ticket, len(committed))))
        elif kind == 2 and decided:
            epoch, steps = decided.pop(chance.randrange(len(decided)))
            log.append(entry(epoch, len(log) + 1, *steps))
        elif kind == 3 and log and chance.random() < 0.3:
            log.append(chance.choice(log))
    for each in log:
        replica.order.apply(each)
    assert replica.heard() == committed
    assert (replica.order.open_tickets(), replica.order.held_bytes) == (set(), 0)


@pytest.mark.parametrize("seed", range(10))
def test_commits_are_released_once_and_in_order(seed: int) -> None:
    check_random_log(seed)


@pytest.mark.parametrize(("name", "answer"), [("_must_wait", False), ("_is_new", True)])
def test_a_canary_is_caught(monkeypatch: pytest.MonkeyPatch, name: str, answer: bool) -> None:
    monkeypatch.setattr(NotificationOrder, name, lambda *_: answer)
    with pytest.raises(AssertionError):
        check_random_log(1)


@pytest.mark.parametrize("is_fenced", [True, False])
def test_a_lost_ticket_is_reported_before_those_behind_it(is_fenced: bool) -> None:
    replica = Replica()
    replica.order.apply(entry(1, 1, opening(1)))
    replica.order.apply(entry(2, 1, opening(1)))
    stored = replica.order.encode()
    for each in (replica, Replica(stored)):
        each.order.apply(entry(2, 2, *commit(1, 5)))
        assert each.outcomes == []
        if is_fenced:
            each.order.follow_epochs({2})
        else:
            each.order.apply(entry(1, 2, CloseTicket(1, "unknown", 0)))
        assert each.outcomes == [Lost(1, ("c",)), Released(1, 7, [("c", "5")])]


def test_a_snapshot_loses_all_channels_only_if_it_skips_notifications() -> None:
    ahead, behind = Replica(), Replica()
    for each in (ahead, behind):
        each.order.apply(entry(1, 1, opening(1)))
    behind.order.restore(ahead.order.encode())
    assert behind.outcomes == []
    ahead.order.apply(entry(1, 2, TicketNotifications(1, (("c", "first half"),))))
    behind.order.restore(ahead.order.encode())
    behind.order.apply(entry(1, 3, *commit(1, 5)))
    assert behind.outcomes == [Lost(None, None)]


ROWS, LOGGED = OpenRowsTicket(1, 1, 7, ("c",), 3, 4), OpenLoggedTicket(1, 1, 7, ("c",))
NEWS = TicketNotifications(1, (("c", "open"),))
HEARD, BEHIND = Released(1, 7, [("c", "open")]), Released(1, 7, [("c", "5")])


def held_up_by(opened: OpenTicket) -> Replica:
    """Return a replica in which a commit at 5 waits for a ticket of epoch 1."""
    replica = Replica()
    replica.order.apply(entry(1, 1, opened, NEWS))
    replica.order.apply(entry(2, 1, opening(1)))
    replica.order.apply(entry(2, 2, *commit(1, 5)))
    return replica


@pytest.mark.parametrize("is_fenced", [True, False])
@pytest.mark.parametrize(
    ("closing", "outcomes"),
    [
        (CloseTicket(1, "committed", 4), [HEARD, BEHIND]),
        (CloseTicket(1, "committed", 6), [BEHIND, HEARD]),
        (CloseTicket(1, "aborted", 0), [BEHIND]),
        (CloseTicket(1, "unknown", 0), [Lost(1, ("c",)), BEHIND]),
    ],
)
def test_a_ticket_in_doubt_stays_open_until_it_is_first_settled(
    closing: CloseTicket, outcomes: list[object], is_fenced: bool
) -> None:
    replica = held_up_by(ROWS)
    assert replica.order.in_doubt() == {}
    if is_fenced:
        replica.order.follow_epochs({2})
    else:
        replica.order.apply(entry(1, 2, DoubtTicket(1, 9)))
    for order in (replica.order, Replica(replica.order.encode()).order):
        assert order.in_doubt()[1, 1].open_until == (0 if is_fenced else 9)
        assert order.has_tickets_of(1)
    assert replica.outcomes == []
    for each in (closing, CloseTicket(1, "committed", 3), CloseTicket(1, "unknown", 0)):
        replica.order.settle(SettleTicket(1, each))
    assert replica.outcomes == outcomes
    assert not replica.order.has_tickets_of(1)


@pytest.mark.parametrize(("ticket", "outcomes"), [(1, [HEARD, BEHIND]), (2, [BEHIND])])
def test_a_catalog_change_commits_only_its_own_ticket(ticket: int, outcomes: list[object]) -> None:
    replica = held_up_by(LOGGED)
    replica.order.note_change(NotifyingChange(CatalogChangeAt(b"", 1), ticket, 4))
    assert replica.outcomes == []
    replica.order.follow_epochs({2})
    assert replica.outcomes == outcomes


@pytest.mark.parametrize(("outcome", "told"), [("committed", [Lost(1, ("c",))]), ("aborted", [])])
def test_a_replica_that_has_started_after_the_notifications_knows_that_it_lacks_them(
    outcome: str, told: list[object]
) -> None:
    ahead = held_up_by(ROWS)
    started = Replica(ahead.order.encode())
    assert ahead.order.incomplete_tickets() == set()
    assert started.order.incomplete_tickets() == {(1, 1)}
    started.order.apply(entry(1, 2, CloseTicket(1, outcome, 4)))
    assert started.outcomes == told
