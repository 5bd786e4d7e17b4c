"""Clients that run operations as prepared statements, straight on libpq so that they cost little."""

import contextlib
import itertools
import select
import threading
import time
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Self

from psycopg import pq

from bench.application.work import MIX, Choices, Operation, Rows
from bench.servers import Server

ANSWER_SECONDS = 60
TRANSIENT = ("40001", "40003")
"""Under load an operation may fail so while its home moves. It is counted apart."""
_SUCCESSES = (pq.ExecStatus.COMMAND_OK, pq.ExecStatus.TUPLES_OK)
Statements = Iterator[tuple[object, ...]]
"""Each is a text with its parameters."""


class Failed(Exception):
    """The server has answered with an error."""

    def __init__(self, sqlstate: str, message: str) -> None:
        super().__init__(f"{sqlstate}: {message}")
        self.sqlstate = sqlstate


class Client:
    """One connection. It prepares each statement when it first sees it."""

    def __init__(self, server: Server, database: str) -> None:
        where = f"host=127.0.0.1 port={server.port} user={server.user} dbname={database}"
        self._connection = pq.PGconn.connect(f"{where} sslmode=disable".encode())
        if self._connection.status != pq.ConnStatus.OK:
            raise Failed("08001", self._connection.get_error_message())
        self.socket = self._connection.socket
        self.sent_at = time.monotonic()
        self._names: dict[object, bytes] = {}
        self._result: pq.abc.PGresult | None = None

    def close(self) -> None:
        self._connection.finish()

    def send(self, text: object, *parameters: object) -> None:
        """Send a statement without waiting for its answer."""
        self.sent_at = time.monotonic()
        name = self._names.get(text)
        if name is None:
            name = self._names[text] = b"s%d" % len(self._names)
            _checked(self._connection.prepare(name, str(text).encode()))
        self._connection.send_query_prepared(name, [str(each).encode() for each in parameters])

    def poll(self) -> pq.abc.PGresult | None:
        """Return the result once the server is ready for the next statement. Raises Failed."""
        connection = self._connection
        connection.consume_input()
        while not connection.is_busy():
            result = connection.get_result()
            if result is None:
                return _checked(self._result)
            self._result = result
        return None

    def wait(self) -> pq.abc.PGresult:
        """Wait for the result."""
        while select.select([self.socket], [], [], ANSWER_SECONDS)[0]:
            if (result := self.poll()) is not None:
                return result
        raise TimeoutError(f"no answer within {ANSWER_SECONDS} s")

    def run(self, operation: Operation) -> list[tuple[object, bytes | None, Rows]]:
        """Run an operation. Returns each statement's text, command tag and rows."""
        answers = []
        rows = None
        with contextlib.suppress(StopIteration):
            while True:
                statement = operation.send(rows)
                self.send(*statement)
                result = self.wait()
                rows = rows_of(result)
                answers.append((statement[0], result.command_status, rows))
        return answers


def _checked(result: pq.abc.PGresult) -> pq.abc.PGresult:
    if result.status not in _SUCCESSES:
        sqlstate = result.error_field(pq.DiagnosticField.SQLSTATE) or b""
        raise Failed(sqlstate.decode(), result.get_error_message())
    return result


def rows_of(result: pq.abc.PGresult) -> Rows:
    columns = range(result.nfields)
    return [tuple(result.get_value(row, n) for n in columns) for row in range(result.ntuples)]


def _statements(choices: Choices, first: int) -> Statements:
    """Yield the mix for ever. Each of its operations is one statement."""
    for operation in itertools.islice(itertools.cycle(MIX), first, None):
        yield from operation(choices)


class Clients:
    """Clients that run their statements without a pause, all in one thread, for a block.

    Each statement has to find a row. ``seconds`` has the duration of each that has succeeded.
    """

    def __init__(self, seed: int, work: Iterable[tuple[Client, Statements]]) -> None:
        self.seed = seed
        self.failures: Counter[str] = Counter()
        self.seconds = array("f")
        self._error: Exception | None = None
        self._is_over = False
        self._clients = {client.socket: (client, statements) for client, statements in work}
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self._is_over = True
        self._thread.join()
        for client, _ in self._clients.values():
            client.close()

    def done(self) -> int:
        """Return how many operations have succeeded. Raises what has stopped the clients."""
        if self._error is not None:
            raise RuntimeError(f"the load with seed {self.seed} has failed") from self._error
        return len(self.seconds)

    def await_done(self, count: int) -> int:
        """Return ``done`` once it is at least ``count``. Raises the same, or TimeoutError."""
        while self.done() < count:
            newest = max(client.sent_at for client, _ in self._clients.values())
            if time.monotonic() - newest > ANSWER_SECONDS:
                raise TimeoutError(f"no answer within {ANSWER_SECONDS} s")
            time.sleep(0.01)
        return self.done()

    def longest_seconds(self) -> float:
        """Return the longest wait so far, including those that still go on."""
        oldest = min(client.sent_at for client, _ in self._clients.values())
        return max(time.monotonic() - oldest, max(self.seconds, default=0.0))

    def _run(self) -> None:
        try:
            with select.epoll() as sockets:
                for socket, (client, statements) in self._clients.items():
                    sockets.register(socket, select.EPOLLIN)
                    client.send(*next(statements))
                while not self._is_over:
                    for socket, _ in sockets.poll(0.1):
                        self._go_on(*self._clients[socket])
        except Exception as error:  # noqa: BLE001  ``done`` raises it in the main thread
            self._error = error

    def _go_on(self, client: Client, statements: Statements) -> None:
        try:
            result = client.poll()
            if result is None:
                return
            if not result.command_tuples:
                raise Failed("02000", "a statement has found no row")
            self.seconds.append(time.monotonic() - client.sent_at)
        except Failed as error:
            if error.sqlstate not in TRANSIENT:
                raise
            self.failures[error.sqlstate] += 1
        client.send(*next(statements))


class Load(Clients):
    """Clients that run the mix. Each has one database, whose clients are dealt out to the servers."""

    def __init__(
        self, servers: Sequence[Server], databases: Sequence[str], clients: int, customers: int
    ) -> None:
        seed, work = time.time_ns(), []
        for number in range(clients):
            turn, database = divmod(number, len(databases))
            client = Client(servers[(database + turn) % len(servers)], databases[database])
            work.append((client, _statements(Choices(seed + number, customers), number)))
        super().__init__(seed, work)
