"""A client for the simulation that sends what libpq sends, since libpq has sockets of its own."""

import re
from collections.abc import Sequence

from bench.application.work import Operation, Rows
from tests.lib import raw_client as raw

_COPY_MESSAGE_BYTES = 8192
_NO_ROW = re.compile(r"(SELECT|UPDATE|DELETE|COPY|INSERT 0) 0")


class Client(raw.RawClient):
    def __init__(self, host: str, port: int, database: str) -> None:
        super().__init__(host, port, database=database)
        self._names: dict[str, str] = {}
        self._text = ""

    def ask(self, text: str) -> Rows:
        self._text = text
        self.send(raw.query(text))
        return self.finish()

    def begin(self, text: str, *parameters: object, is_prepared: bool) -> None:
        """Send a statement. The parameter of COPY is its data."""
        self._text = text
        if text.startswith("COPY"):
            self._copy(text, *parameters)
        elif is_prepared:
            if text not in self._names:
                self._names[text] = f"s{len(self._names)}"
                self.send(raw.parse(text, self._names[text]), raw.SYNC)
                self.finish()
            bind = raw.bind(*map(str, parameters), statement=self._names[text])
            self.send(bind, raw.describe("P"), raw.execute(), raw.SYNC)
        else:
            self.send(raw.query(re.sub(r"\$(\d)", lambda n: str(parameters[int(n[1]) - 1]), text)))

    def finish(self) -> Rows:
        """Return the rows. A statement that fails or finds nothing would look cheap, so it raises."""
        answers = self.read_to_ready()
        if any(tag == "E" or (tag == "C" and _NO_ROW.fullmatch(body)) for tag, body in answers):
            raise RuntimeError(f"{self._text}: {answers}")
        rows = (body for tag, body in answers if tag == "D")
        return [tuple(None if each is None else each.encode() for each in row) for row in rows]

    def _copy(self, text: str, data: bytes) -> None:
        self.send(raw.query(text))
        if (answer := self.read())[0] != "G":
            raise RuntimeError(f"{text}: {answer}")
        starts = range(0, len(data), _COPY_MESSAGE_BYTES)
        parts = (raw.message(b"d", data[start : start + _COPY_MESSAGE_BYTES]) for start in starts)
        self.send(*parts, raw.message(b"c"))


def run_together(work: Sequence[tuple[Client, Operation]], *, is_prepared: bool = True) -> None:
    """Run an operation on each client. All send a statement, and then all wait for their answers."""
    running = [(client, operation, None) for client, operation in work]
    while running:
        begun = []
        for client, operation, rows in running:
            try:
                statement = operation.send(rows)
            except StopIteration:
                continue
            client.begin(*statement, is_prepared=is_prepared)
            begun.append((client, operation))
        running = [(client, operation, client.finish()) for client, operation in begun]
