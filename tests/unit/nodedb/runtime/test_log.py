"""The log: an event is a line, and in JSON what it is about stands in fields of its own."""

import json
import logging

import pytest

from nodedb.runtime.log import JsonFormatter, TextFormatter


def line(formatter: JsonFormatter, **extra: int) -> dict[str, object]:
    record = logging.LogRecord("nodedb.x", logging.INFO, __file__, 1, "group %d", (3,), None)
    record.__dict__.update(extra)
    found: dict[str, object] = json.loads(formatter.format(record))
    found.pop("time")
    return found


def test_fields() -> None:
    formatter = JsonFormatter()
    bare = {"level": "info", "logger": "nodedb.x", "message": "group 3"}
    assert line(formatter) == bare
    formatter.node_id = 2
    assert line(formatter, group=3, term=9) == bare | {"node": 2, "group": 3, "term": 9}
    assert line(formatter, session=17) == bare | {"node": 2, "session": 17}


FORGED = "a\nb\r\x1b[31m\t\x85\u2028\u202e\u2066\u200b\x00\ud800 \u00e4 \\n"


def record(*arguments: object, error: BaseException | None = None) -> logging.LogRecord:
    info = None if error is None else (type(error), error, error.__traceback__)
    return logging.LogRecord("nodedb.x", logging.INFO, __file__, 1, "said %s", arguments, info)


def test_an_event_is_one_line_whatever_it_tells() -> None:
    line = TextFormatter().format(record(FORGED))
    told = r"a\nb\r\x1b[31m\t\x85\u2028\u202e\u2066\u200b\x00\ud800 \u00e4 \n"
    assert line.endswith(f" INFO nodedb.x: said {told}".replace(r"\u00e4", "\u00e4"))
    (line,) = JsonFormatter().format(record(FORGED)).splitlines()
    assert line.isascii()
    assert line.isprintable()
    assert json.loads(line)["message"] == f"said {FORGED}"


def test_an_unexpected_error_begins_no_event() -> None:
    with pytest.raises(ValueError, match="told") as caught:
        raise ValueError("told\n2026-01-01 ERROR nodedb: forged")
    first, *rest = TextFormatter().format(record("x", error=caught.value)).split("\n")
    assert first.endswith("said x")
    assert len(rest) > 3
    assert all(line.startswith("\t") for line in rest)
    (line,) = JsonFormatter().format(record("x", error=caught.value)).splitlines()
    assert "forged" in json.loads(line)["exception"]
