"""What a run prints, for people and for programs."""

import json

import pytest

from nodedb.cli.workload.failure import Failed, FailureKind
from nodedb.cli.workload.record import RunRecord, Sentences, progress_line, summary_lines


def a_record() -> RunRecord:
    record = RunRecord()
    record.begin(100.0)
    record.done("move", 0.010, 100.2)
    record.done("move", 0.010, 100.5)
    record.fail(Failed(FailureKind.AGAIN, "40001", "conflict", may_be_done=False), "move")
    record.fail(Failed(FailureKind.LOST, "57P01", "drained", may_be_done=False), "sum")
    record.reconnected()
    return record


def test_a_second_is_a_line() -> None:
    record = a_record()
    line = progress_line(record.take_second(101.0))
    assert line.split()[:4] == ["1", "2.0", "10.00", "9.87"]
    assert line.endswith("  40001 1, 57P01 1; 1 reconnects")
    assert progress_line(record.take_second(102.0)).endswith("-")


def test_the_summary_counts_everything_since_the_beginning() -> None:
    record = a_record()
    record.take_second(101.0)
    record.done("sum", 0.030, 101.5)
    record.finish(104.0)
    summary = record.summary()
    assert json.loads(json.dumps(summary)) == summary
    assert (summary["transactions"], summary["tps"], summary["reconnects"]) == (3, 0.8, 1)
    assert summary["longest_pause_ms"] == pytest.approx(2500)
    assert summary["errors"] == {
        "lost": {"57P01": 1},
        "tried again": {"40001": 1},
        "unexpected": {},
    }
    text = "\n".join(summary_lines(summary))
    assert "connections lost: 57P01 1; 1 reconnects\n" in text
    assert text.endswith("unexpected errors: none\nviolations: none")


def test_unexpected_errors_and_violations_are_shown_with_their_words() -> None:
    record = a_record()
    record.fail(Failed(FailureKind.UNEXPECTED, "XX000", "oops", may_be_done=False), "move")
    record.violations.add("money is gone")
    record.finish(101.0)
    text = "\n".join(summary_lines(record.summary()))
    assert text.endswith(
        "unexpected errors: XX000 1\n  move: XX000 oops\nviolations:\n  money is gone"
    )


def test_only_the_first_sentences_are_kept() -> None:
    sentences = Sentences()
    for number in range(1000):
        sentences.add(str(number))
    assert sentences.lines() == [*map(str, range(10)), "and 990 more"]
