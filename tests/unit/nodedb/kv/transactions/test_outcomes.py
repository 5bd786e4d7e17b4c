"""What a group's log says of transactions over several groups, entry by entry."""

from __future__ import annotations

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix, vshard_of
from nodedb.kv.log_commands import ForgetOutcomes, Intent, OneGroupCommit, Outcome, Write
from nodedb.kv.versions.slicing import SLICE_BYTES
from tests.lib.digests import replica_digest
from tests.lib.memory_engine import MemoryEngine

PREFIX = index_prefix(100, 1)


def write(key: bytes, payload: bytes = b"new") -> Write:
    return vshard_of(key), PREFIX + key, payload


def intent(name: int, bound: int, *keys: bytes) -> Intent:
    return Intent(name, bound, 1, [write(key) for key in keys])


def apply(group: DataGroup, *entries: Intent | OneGroupCommit | Outcome | ForgetOutcomes) -> None:
    for entry in entries:
        for _ in group.apply(entry, 0) or ():
            pass


def test_the_first_decision_counts() -> None:
    group = DataGroup(1, MemoryEngine())
    apply(group, intent(5, 10, b"k"), Outcome(5, 20, is_decision=True, groups=(1, 2)))
    apply(group, Outcome(5, 0, is_decision=True, aborted_at=30))
    assert group.newest_version(PREFIX + b"k") == (20, b"new")
    assert group.records.outcome(5) == 20


def test_prepare_and_commit_have_no_effect_after_an_abort_record() -> None:
    group = DataGroup(1, MemoryEngine())
    marks = [Outcome(name, 0, is_decision=True, aborted_at=9) for name in (5, 6)]
    apply(group, *marks, intent(5, 10, b"k"), OneGroupCommit(6, 20, [write(b"k")]))
    assert not group.records.intents
    assert group.newest(PREFIX + b"k") is None
    assert not group.records.was_prepared(5)


def test_few_long_rows_are_applied_in_slices_too() -> None:
    group = DataGroup(1, MemoryEngine())
    writes = [write(b"%d" % number, b"x" * 100_000) for number in range(50)]
    apply(group, Intent(5, 10, 1, writes))
    slices = list(group.apply(Outcome(5, 20, is_decision=True), 0))
    assert max(slices) < 1.2 * SLICE_BYTES
    assert all(group.newest(key) == payload for _, key, payload in writes)
    assert not group.records.intents


def test_a_crash_amid_the_slices_of_an_outcome_leaves_it_to_be_applied_again() -> None:
    engine = MemoryEngine()
    group = DataGroup(1, engine)
    group.slice_rows = 1
    apply(group, intent(5, 10, b"a", b"b", b"c"))
    outcome = Outcome(5, 20, is_decision=True)
    slices = group.apply(outcome, 0)
    assert slices is not None
    next(slices)
    group.save()

    again = DataGroup(1, engine)  # What a start finds if the engine was committed just then.
    assert again.records.outcome(5) is None
    apply(again, outcome)
    assert [again.newest(PREFIX + key) for key in (b"a", b"b", b"c")] == [b"new"] * 3
    assert not again.records.intents


def test_a_prepare_that_came_after_its_outcome_has_no_effect() -> None:
    group = DataGroup(1, MemoryEngine())
    apply(group, intent(5, 10, b"k"), Outcome(5, 20, is_decision=False))
    apply(group, OneGroupCommit(6, 30, [write(b"k", b"newer")]))
    apply(group, intent(5, 30, b"k"), Outcome(5, 20, is_decision=False))
    assert group.newest_version(PREFIX + b"k") == (30, b"newer")
    assert not group.records.intents


def test_replicas_are_equal_whatever_they_remember() -> None:
    """One was started again amid the entries, one has refused a request of a transaction."""
    engines = [MemoryEngine() for _ in range(3)]
    entries = [
        intent(5, 10, b"a"),
        OneGroupCommit(6, 12, [write(b"b")]),
        Outcome(5, 20, is_decision=True, groups=(1, 2)),
        ForgetOutcomes((5,)),
        Outcome(5, 0, is_decision=True, aborted_at=25),
        OneGroupCommit(7, 26, [write(b"a", b"newer")]),
        ForgetOutcomes((5,), 25),
    ]
    for number, engine in enumerate(engines):
        group = DataGroup(1, engine)
        for position, entry in enumerate(entries):
            if number == 1 and position in (2, 4, 6):
                group.save()
                group = DataGroup(1, engine)
            if number == 2:
                group.records.note_refused(7)
            apply(group, entry)
        group.save()
        engine.commit()
    first, *others = [replica_digest(engine, 1) for engine in engines]
    assert others == [first, first]


def test_an_outcome_from_before_the_start_may_be_unknown() -> None:
    engine = MemoryEngine()
    group = DataGroup(1, engine)
    apply(group, OneGroupCommit(6, 12, [write(b"b")]))
    assert group.records.outcome(6) == 12
    group.save()
    again = DataGroup(1, engine)
    assert again.records.outcome(6) is None
    assert not again.records.covers(6)
    assert again.records.covers(13)
