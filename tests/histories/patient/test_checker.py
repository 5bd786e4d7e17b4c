"""The checker of patient clients accepts a right history, and finds each kind of wrong one."""

import pytest

from tests.histories.patient import summary
from tests.histories.patient.checker import findings, noticed_failures
from tests.histories.patient.history import Block, Hearing, History, Outage, Reading, Wait
from tests.histories.patient.schema import ACCOUNTS, OPENING_BALANCE, WRITTEN

OPENING = dict.fromkeys(range(1, ACCOUNTS + 1), (0, OPENING_BALANCE))
MOVED = OPENING | {1: (1, OPENING_BALANCE - 5), 2: (1, OPENING_BALANCE + 5)}


def add(history: History, *rows, outcome="ok", is_stored=True, **more) -> Block:
    """Append a block that lasts from second 10 n to 10 n + 5, where n is its token."""
    token = len(history.blocks) + 1
    times = {"began": 10 * token, "commit_sent": 10 * token + 4, "ended": 10 * token + 5}
    block = Block(token, "orm", node="a", outcome=outcome, **times, **more)
    block.rows = [(table, {"token": token, **row}) for table, row in rows]
    for table, row in block.rows if is_stored else ():
        history.final[table].append(dict(row))
    history.blocks.append(block)
    return block


def entry(key: int, account: int, amount: int):
    row = {"id": key, "account": account, "version": 1, "amount": amount}
    return "entries", row | {"balance": OPENING_BALANCE + amount}


def read(history: History, moment: float, accounts) -> None:
    history.blocks[0].readings.append(Reading(moment, moment + 0.1, accounts))


@pytest.fixture
def history() -> History:
    history = History(final={table: [] for table in WRITTEN})
    add(history, ("orders", {"id": 1, "key": "x"}), ("audit", {"of_order": 1}))
    add(history, ("orders", {"id": 2, "key": "y"}), ("results", {"job": 1}))
    add(history, entry(1, 1, -5), entry(2, 2, 5))
    add(history, ("children", {"id": 1, "parent": 1, "place": 1}))
    add(history, ("turns", {"counter": "desk 0", "place": 1}), echoes=[("now()", 1, 1)])
    add(history, ("orders", {"id": 3, "key": "z"}), outcome="aborted", is_stored=False)
    add(history, ("tags", {"id": 1}), outcome="unknown")
    add(history, ("tags", {"id": 2}), outcome="unknown", is_stored=False)
    for moment, accounts in ((1, OPENING), (34.2, OPENING), (34.5, MOVED), (40, MOVED)):
        read(history, moment, accounts)
    history.hearings += [
        Hearing("a", 0, has_stayed=True, heard=["1 x", "2 y"]),
        Hearing("b", 16, has_stayed=True, heard=["2 y"]),
        Hearing("c", 0, ended=16, heard=["1 x"]),
    ]
    history.final |= {
        "accounts": [{"id": k, "version": v, "balance": b} for k, (v, b) in MOVED.items()],
        "counters": [{"counter": "desk 0", "n": 1}, {"counter": "desk 1", "n": 0}],
        "workers": [{"id": 1, "worker": 2, "runs": 1}, {"id": 2, "worker": None, "runs": 0}],
    }
    return history


def test_a_right_history_passes(history) -> None:
    assert findings(history) == []


WRONGS = {
    "a lost commit": (lambda h: h.final["orders"].pop(), "not stored as it was told"),
    "a doubled row": (lambda h: h.final["audit"].extend(h.final["audit"]), "not stored as"),
    "another uuid": (lambda h: h.final["orders"][0].update(key="w"), "not stored as"),
    "half of an unknown block": (lambda h: h.blocks[6].rows.append(("audit", {})), "not stored as"),
    "a failed block's row": (lambda h: add(h, ("tags", {"id": 9}), outcome="aborted"), "but left"),
    "nobody's row": (lambda h: h.final["tags"].append({"token": 99}), "no block has inserted"),
    "a failed block's id": (lambda h: add(h, ("orders", {"id": 3, "key": "w"})), "drawn twice"),
    "an id that was undone": (lambda h: add(h, undone=[("tags", {"id": 1})]), "drawn twice"),
    "another now()": (lambda h: add(h, echoes=[("now()", 1, 2)]), "contradicts itself"),
    "a gap in a row lock": (lambda h: add(h, ("children", {"parent": 1, "place": 1})), "had a gap"),
    "a gap in an advisory lock": (
        lambda h: [add(h, ("turns", {"counter": "gate 1", "place": 1})) for _ in range(2)],
        "gate 1 had a gap",
    ),
    "a counter that ran twice": (lambda h: h.final["counters"][0].update(n=2), "stands at 2"),
    "a job done twice": (lambda h: add(h, ("results", {"job": 1})), "was given to"),
    "another job": (lambda h: h.final["workers"][1].update(worker=2, runs=1), "was given to"),
    "a job that is gone": (lambda h: h.final["workers"].pop(0), "does not exist"),
    "a lost update": (lambda h: add(h, entry(3, 1, 7)), "an update is lost"),
    "another balance": (lambda h: h.final["accounts"][0].update(balance=0), "its entries say"),
    "a missing row": (lambda h: read(h, 1, {1: OPENING[1]}), "has read only"),
    "a dirty read": (lambda h: read(h, 31, MOVED), "was not committed"),
    "an invented read": (lambda h: read(h, 1, OPENING | {3: (0, 7)}), "was not committed"),
    "a stale read": (lambda h: read(h, 36, OPENING), "was stale"),
    "a read behind another": (lambda h: read(h, 34.7, OPENING), "was stale"),
    "a torn read": (lambda h: read(h, 34.3, OPENING | {1: MOVED[1]}), "half of its transfer"),
    "a wrong total": (lambda h: read(h, 34.3, OPENING | {2: MOVED[2]}), "wrong total"),
    "a missed notification": (lambda h: h.hearings[0].heard.pop(), "has missed"),
    "a hole before the end": (lambda h: setattr(h.hearings[2], "heard", ["2 y"]), "has missed"),
    "a repeated notification": (lambda h: h.hearings[0].heard.append("2 y"), "twice"),
    "a failed block's notification": (lambda h: h.hearings[0].heard.append("6 z"), "no commit"),
    "another order": (lambda h: h.hearings[0].heard.reverse(), "after a later commit"),
}


@pytest.mark.parametrize("name", WRONGS)
def test_a_wrong_history_is_found(history, name) -> None:
    spoil, words = WRONGS[name]
    spoil(history)
    assert words in "\n".join(findings(history))


def test_only_struck_nodes_may_fail_their_clients(history) -> None:
    history.blocks[5].state = "40001"
    assert len(list(noticed_failures(history))) == 2
    history.outages += [Outage("kill", ["a"], 62, 63), Outage("kill", ["c"], 15, 17)]
    assert list(noticed_failures(history)) == []


def test_the_summary_counts_blocks_that_were_open_at_living_nodes(history) -> None:
    history.blocks[5].state, history.blocks[5].detail = "40001", "the reason"
    history.outages += [
        Outage("kill", ["b"], 12, 28),
        Outage("kill", ["a"], 32, 33),
        Outage("cut", ["b", "c"], 62, 63),
    ]
    text = summary.describe(summary.tally(history))
    assert "1 of 2 interrupted blocks went on: 50.0 %" in text
    assert "1 of 1 interrupted blocks went on when only one node failed" in text
    assert "1 interrupted: 40001 the reason" in text


def test_a_pause_begins_with_its_fault_and_leaves_out_waits_for_locks(history) -> None:
    history.blocks[0].waits += [Wait(10, 14), Wait(11, 15, may_queue=True), Wait(30, 40)]
    outage = Outage("kill", ["b"], 12, 20)
    assert summary.longest_pause(history, outage) == 2
    assert summary.longest_pause(history, outage, with_queues=True) == 3
