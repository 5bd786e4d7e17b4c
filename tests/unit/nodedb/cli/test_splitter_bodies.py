"""Semicolons inside the bodies of routines, rules and schedules end no statement."""

import pytest

from nodedb.cli.splitter import Splitter


@pytest.mark.parametrize(
    "text",
    [
        "CREATE FUNCTION f(begin int) RETURNS int BEGIN ATOMIC\nSELECT 1;\nSELECT $1;\nEND",
        "/*;*/create or replace procedure p() begin/**/atomic select case when a then 1 end; end",
        "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT t.end, begin, 1 AS case, 'end;'; END",
        "CREATE FUNCTION begin() RETURNS text RETURN CASE WHEN true THEN E'\\';' END",
        "CREATE FUNCTION f() RETURNS int AS $a$ BEGIN ATOMIC; $a$",
        "CREATE RULE r AS ON INSERT TO t DO (DELETE FROM a;\nDELETE FROM b)",
        "CREATE SCHEDULE s CRON '@daily' AS BEGIN\nIF a THEN\nBEGIN x; END;\nEND IF;\nEND",
        "ALTER SCHEDULE s AS BEGIN LOOP CASE WHEN a THEN x; END CASE; END LOOP; END",
        "BEGIN",
    ],
)
def test_a_body_stays_whole(text: str) -> None:
    splitter = Splitter()
    lines = f"{text};\nSELECT 1;".splitlines(keepends=True)
    assert [each for line in lines for each in splitter.feed(line)] == [text, "SELECT 1"]
