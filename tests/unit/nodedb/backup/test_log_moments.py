"""Times as operators write them, and which segments make a run."""

from __future__ import annotations

import pytest

from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.moments import parse_moment, spans_of
from nodedb.backup.log.segments import SegmentName, runs_of
from nodedb.backup.manifest import moment_of


@pytest.mark.parametrize(
    "text",
    [
        "2031-02-03T03:05:06.789Z",
        "2031-02-03 04:05:06.789999+01",
        " 2031-02-03 08:35:06.789 +0530 ",
        "2031-02-02 22:05:06.789-05:00",
        "2031-02-03 03:05:06.789 utc",
    ],
)
def test_a_time_means_the_end_of_its_millisecond(text: str) -> None:
    timestamp = parse_moment(text)
    assert timestamp is not None
    assert moment_of(timestamp) == "2031-02-03T03:05:06.789Z"
    assert moment_of(timestamp + 1) == "2031-02-03T03:05:06.790Z"


@pytest.mark.parametrize(
    "text",
    [
        *("", "2031-02-03", "2031-02-03 04:05:06", "2031-02-30 04:05Z", "04:05:06Z"),
        *("2031-02-03 04:05 CET", "2031-02-03+01", "9999-12-31 23:59:59-01"),
    ],
)
def test_what_names_no_one_moment_is_refused(text: str) -> None:
    with pytest.raises(BackupFailed, match="as in '2031"):
        parse_moment(text)


def segment(start: int, end: int, line: str = "a") -> SegmentName:
    return SegmentName(end, start, line, 0, 0)


def test_runs_pass_over_what_is_covered_and_end_at_holes_and_lines() -> None:
    spans = (1, 3), (1, 5), (3, 4), (4, 8), (5, 6), (8, 9), (10, 12)
    runs = runs_of([*(segment(*each) for each in spans), segment(12, 15, "b")])
    assert [(run.start, run.end) for run in runs] == [(1, 9), (10, 12), (12, 15)]
    assert runs[0].segments == [segment(1, 5), segment(4, 8), segment(8, 9)]
    assert runs[0].between(6, 8) == [segment(4, 8)]
    assert runs[0].between(2, 6) == [segment(1, 5), segment(4, 8)]
    assert spans_of([0, 2, 7, 11, 16], runs) == [(0, 0), (2, 9), (11, 12), (16, 16)]
