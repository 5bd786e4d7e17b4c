"""The times of cron expressions, where the clocks change too."""

from datetime import datetime

import pytest

from nodedb.runtime.clock import sql_timestamp
from sql.catalog.options.cron_times import checked_expression, last_time, time_after
from sql.errors import InvalidParameterValue


def at(text: str) -> int:
    return sql_timestamp(int(datetime.fromisoformat(f"2024-{text}Z").timestamp()) * 1_000_000)


@pytest.mark.parametrize(
    ("expression", "zone", "after", "expected"),
    [
        ("* * * * *", "UTC", "01-01 00:00", "01-01 00:01"),
        ("*/5 * * * * *", "UTC", "01-01 00:00", "01-01 00:00:05"),
        ("20 seconds", "UTC", "01-01 00:00:21", "01-01 00:00:40"),
        ("0 12 $ * *", "UTC", "02-01 00:00", "02-29 12:00"),
        ("@daily", "Asia/Kolkata", "01-01 00:00", "01-01 18:30"),
        # 02:30 does not exist in March, and comes twice in October.
        ("30 2 * * *", "Europe/Berlin", "03-30 12:00", "03-31 01:00"),
        ("30 2 * * *", "Europe/Berlin", "10-27 00:30", "10-28 01:30"),
        ("30 2 * * *", "Europe/Berlin", "10-27 01:10", "10-28 01:30"),
        ("30 * * * *", "Europe/Berlin", "10-27 00:30", "10-27 01:30"),
    ],
)
def test_the_next_time(expression: str, zone: str, after: str, expected: str) -> None:
    assert time_after(expression, zone, at(after)) == at(expected)


@pytest.mark.parametrize("expression", ["* * * * * *", "0 * * * *", "@monthly"])
def test_the_last_time_may_be_the_end_itself(expression: str) -> None:
    first, until = at("01-01 00:00"), at("07-01 00:00")
    assert last_time(expression, "UTC", first=first, until=until) == until
    before = last_time(expression, "UTC", first=first, until=until - 1)
    assert time_after(expression, "UTC", before - 1) == before
    assert time_after(expression, "UTC", before) == until


@pytest.mark.parametrize(
    "expression", ["", "* * *", "60 * * * *", "0 0 30 2 *", "60 seconds", "@reboot", "1" * 5000]
)
def test_what_names_no_time_is_refused(expression: str) -> None:
    with pytest.raises(InvalidParameterValue):
        checked_expression(expression)
