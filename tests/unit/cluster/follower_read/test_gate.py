"""Levels, and what the gate lets through (PROTOCOL rules 47, 48)."""

from __future__ import annotations

import math

import pytest

from cluster.follower_read import (
    BoundedStaleness,
    Choice,
    Eventual,
    InvalidLevel,
    ReadLevel,
    ReadRefusal,
    Strong,
    choose,
    choose_at,
    parse_level,
)
from cluster.follower_read.level import level_text


@pytest.mark.parametrize(
    ("text", "level", "shown"),
    [
        ("strong", Strong(), "strong"),
        (" Eventual ", Eventual(), "eventual"),
        ("bounded_staleness:5", BoundedStaleness(5), "bounded_staleness:5s"),
        ("BOUNDED_STALENESS:5s", BoundedStaleness(5), "bounded_staleness:5s"),
        ("bounded_staleness:0.25", BoundedStaleness(0.25), "bounded_staleness:0.25s"),
        ("bounded_staleness:100", BoundedStaleness(100), "bounded_staleness:100s"),
    ],
)
def test_levels(text: str, level: ReadLevel, shown: str) -> None:
    assert parse_level(text) == level
    assert level_text(level) == shown
    assert parse_level(shown) == level


@pytest.mark.parametrize(
    "seconds", ["inf", "nan", "0", "0.0", "-1", "5sss", "", "s", "1e3", "+5", "5 s", "٣", "9" * 400]
)
def test_bad_bounds(seconds: str) -> None:
    with pytest.raises(InvalidLevel):
        parse_level(f"bounded_staleness:{seconds}")


@pytest.mark.parametrize("text", ["", "weak", "bounded_staleness", "strong eventual"])
def test_bad_levels(text: str) -> None:
    with pytest.raises(InvalidLevel):
        parse_level(text)


def test_rule_48_one_timestamp_for_all_groups() -> None:
    """A transaction at 95 wrote both groups; at each one's own state half of it would show."""
    assert choose(Eventual(), [90, 120], age=3.0, seen=0) == Choice(90, 3.0)


def test_rule_48_never_less_than_the_session_has_seen() -> None:
    assert choose(Eventual(), [90, 120], age=3.0, seen=91).refusal is ReadRefusal.BEHIND_SESSION
    assert choose(Eventual(), [90, 120], age=3.0, seen=90).timestamp == 90


def test_rule_47_the_bound() -> None:
    level = BoundedStaleness(2)
    assert choose(level, [90], age=2.0, seen=0).timestamp == 90
    assert choose(level, [90], age=2.001, seen=0).refusal is ReadRefusal.TOO_OLD
    assert choose(level, [90], age=math.inf, seen=0).refusal is ReadRefusal.TOO_OLD


def test_strong_reads_and_reads_without_a_closed_timestamp_go_to_the_leader() -> None:
    assert choose(Strong(), [90], age=0.0, seen=0).refusal is ReadRefusal.STRONG
    assert choose(Eventual(), [90, 0], age=0.0, seen=0).refusal is ReadRefusal.NOTHING_CLOSED
    assert choose(Eventual(), [], age=0.0, seen=0).refusal is ReadRefusal.NOTHING_CLOSED


def test_a_given_timestamp() -> None:
    assert choose_at(90, [90, 120], age=1.0) == Choice(90, 1.0)
    assert choose_at(91, [90, 120], age=1.0).refusal is ReadRefusal.NOTHING_CLOSED
    assert choose_at(0, [90], age=1.0).refusal is ReadRefusal.NOTHING_CLOSED
