"""The log on standard error: a line per event, as text or as JSON.

An event may tell what a client has sent: statements, names. None of that begins another line, moves
a terminal's cursor, or turns its text around. Only the functions that an unexpected error came
through take lines of their own in the text; those begin with a tab.

In JSON an event also says which node it comes from, and, where they mean something, the group, its
term, and the session (the process id that pg_stat_activity shows): ``extra={"group": 1}``.
"""

import json
import logging
import re
import sys
from typing import Any, Final

FIELDS: Final = ("node", "group", "term", "session")
_TEXT: Final = "%(asctime)s %(levelname)s %(name)s: %(message)s"
_UNPRINTABLE: Final = re.compile(
    "[\x00-\x1f\x7f-\x9f\xad\u061c\u180e\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb\ud800-\udfff]"
)
"""Control characters, what breaks lines, what changes the direction, what nobody sees."""


def printable(text: str) -> str:
    """Return a text as one line, its unprintable characters as Python writes them."""
    return _UNPRINTABLE.sub(lambda found: ascii(found[0])[1:-1], text)


class TextFormatter(logging.Formatter):
    """One line per event, and one for each function that an unexpected error came through."""

    def __init__(self, process: int | None = None) -> None:
        """``process`` is the number of one of several that write to the same place."""
        super().__init__(_TEXT if process is None else _TEXT.replace(":", f"[{process}]:"))

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802  the base class's name
        """Return the line without the error's functions."""
        return printable(super().formatMessage(record))

    def formatException(self, ei: Any) -> str:  # noqa: N802  the base class's name
        """Return the lines of an error's functions."""
        lines = super().formatException(ei).split("\n")
        return "\n".join(f"\t{printable(line)}" for line in lines)


class JsonFormatter(logging.Formatter):
    """One JSON object per line. ``node_id`` is 0 until the node knows it."""

    def __init__(self) -> None:
        super().__init__()
        self.node_id = 0

    def format(self, record: logging.LogRecord) -> str:
        """Return the line."""
        body: dict[str, object] = {
            "time": self.formatTime(record, "%Y-%m-%dT%H:%M:%S%z"),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
        }
        if self.node_id:
            body["node"] = self.node_id
        body |= {name: value for name in FIELDS if (value := getattr(record, name, None))}
        if record.exc_info:
            body["exception"] = self.formatException(record.exc_info)
        return json.dumps(body)


_json_formatter: Final = JsonFormatter()


def set_up(form: str, *, is_verbose: bool, process: int | None = None) -> None:
    """Begin to log, as ``text`` or ``json``; once per process."""
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(_json_formatter if form == "json" else TextFormatter(process))
    logging.basicConfig(level=logging.DEBUG if is_verbose else logging.INFO, handlers=[handler])


def set_node(node_id: int) -> None:
    """Say which node this process is."""
    _json_formatter.node_id = node_id
