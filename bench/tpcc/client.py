"""A client of prepared statements that works both in the simulation and with real servers."""

import contextlib
import time
from collections.abc import Iterable

from bench.application.work import Operation, Rows
from bench.tpcc.routines import UNKNOWN_ITEM
from tests.lib import raw_client as raw

ANSWER_SECONDS = 600
"""One statement fills a whole table."""


class Client(raw.RawClient):
    def __init__(self, host: str, port: int, database: str, user: str = "nodedb") -> None:
        super().__init__(host, port, database=database, user=user)
        self._socket.settimeout(ANSWER_SECONDS)
        self._names: dict[str, str] = {}

    def ask(self, text: str) -> Rows:
        return _rows(text, self.simple(text))

    def ask_all(self, texts: Iterable[str]) -> None:
        for text in texts:
            self.ask(text)

    def run(self, operation: Operation) -> float:
        """Return the seconds for which an operation has waited, apart from preparing statements."""
        seconds, rows = 0.0, None
        with contextlib.suppress(StopIteration):
            while True:
                text, *values = operation.send(rows)
                if text not in self._names:
                    self._names[text] = f"s{len(self._names)}"
                    _rows(text, self.batch(raw.parse(text, self._names[text])))
                bind = raw.bind(*map(str, values), statement=self._names[text])
                began = time.monotonic()
                rows = _rows(text, self.batch(bind, raw.describe("P"), raw.execute()))
                seconds += time.monotonic() - began
        return seconds


def _rows(text: str, answers: list[tuple[str, object]]) -> Rows:
    """Raise every error but the one that the mix asks for."""
    if any(tag == "E" and body != UNKNOWN_ITEM for tag, body in answers):
        raise RuntimeError(f"{text}: {answers}")
    rows = (body for tag, body in answers if tag == "D")
    return [tuple(None if each is None else each.encode() for each in row) for row in rows]
