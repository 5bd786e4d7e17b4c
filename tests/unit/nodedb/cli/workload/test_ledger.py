"""What a client was told, against what is there."""

from nodedb.cli.workload.failure import Failed, FailureKind
from nodedb.cli.workload.ledger import Ledger


def ledger_of(outcomes: str) -> Ledger:
    """Make a ledger of a letter per write: (a)cknowledged, (r)efused, (f)ailed, (u)nknown."""
    ledger = Ledger()
    for outcome in outcomes:
        number = ledger.next()
        if outcome == "r":
            ledger.refuse(number)
        elif outcome != "a":
            failed = Failed(FailureKind.LOST, "08006", "broken", may_be_done=outcome == "u")
            ledger.fail(number, failed)
    return ledger


def test_what_may_be_there() -> None:
    ledger = ledger_of("arufa")
    assert [number for number in range(7) if ledger.was_done(number)] == [1, 5]
    assert list(ledger.contradictions(1, 6, [1, 5])) == []
    assert list(ledger.contradictions(1, 6, [1, 3, 5])) == []


def test_what_may_not() -> None:
    ledger = ledger_of("arufa")
    assert list(ledger.contradictions(1, 6, [1, 2, 3, 3, 4])) == [
        "2 was refused, but is there",
        "4 was refused, but is there",
        "5 was acknowledged, but is lost",
        "3 was done more than once",
    ]


def test_pages_do_not_know_each_other() -> None:
    ledger = ledger_of("aaaa")
    assert list(ledger.contradictions(3, 5, [3, 4])) == []
    assert list(ledger.contradictions(1, 3, [2])) == ["1 was acknowledged, but is lost"]
