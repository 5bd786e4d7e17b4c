"""Threads with a connection each, which load batches of rows and build indexes side by side."""

from __future__ import annotations

import queue
import re
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade, ImportFindings, ImportStopped, SourcePlace
from nodedb.cli.importer.text_faults import named_fields, text_fault
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed

if TYPE_CHECKING:
    from nodedb.cli.sql_client import ResultSet

BATCH_ROWS_MAX: Final = 4000
BATCH_BYTES_MAX: Final = 1 << 20
"""A batch is a transaction, so no table has to fit into ``max_transaction_bytes``."""
ATTEMPTS_MAX: Final = 12
_POLL_SECONDS: Final = 0.2
_END_SECONDS: Final = 5.0
_SURELY_NOT_DONE: Final = ("40001", "40P01", "57P03")
_SERVERS_TROUBLE: Final = ("08", "40", "53", "57", "58", "XX001")
_NOT_OF_ONE_ROW: Final = ("42", "3F", "0A")
_PASSING: Final = ("08", "40", "57P")


class PassingTrouble(ImportStopped):
    """It stops this import, but may be over when the next one starts."""


def is_passing(error: BaseException) -> bool:
    """Tell whether an error is one that the loss of a node or of a connection causes."""
    if isinstance(error, SqlFailed):
        return error.sqlstate.startswith(_PASSING)
    return isinstance(error, ConnectionFailed | PassingTrouble)


def patiently(run: Callable[[], ResultSet]) -> ResultSet:
    """Run a statement, again while it was surely not done.

    Raises ImportStopped if the trouble is the server's: a full disk is no reason to skip rows.
    """
    attempt = 0
    while True:
        try:
            return run()
        except SqlFailed as error:
            attempt += 1
            if error.sqlstate in _SURELY_NOT_DONE and attempt < ATTEMPTS_MAX:
                time.sleep(min(0.02 * 2**attempt, 3.0))
            elif error.sqlstate.startswith(_SERVERS_TROUBLE):
                kind = PassingTrouble if is_passing(error) else ImportStopped
                raise kind(f"nodedb says: {error.whole_message}") from None
            else:
                raise


def without_copy_hint(error: SqlFailed) -> str:
    """Return an error of COPY without its hint, which names options that an import lacks."""
    return SqlFailed(error.fields | {"H": ""}).whole_message


@dataclass(slots=True)
class LoadBatch:
    """Lines of COPY's text format, and where each is from."""

    table: str
    statement: str
    locate: Callable[[int], SourcePlace]
    """Turns one of ``origins`` into a place."""
    hint: str
    rows: list[bytes] = field(default_factory=list)
    origins: list[int] = field(default_factory=list)
    size: int = 0


class LoaderPool:
    """Takes jobs from the main thread, and gives it the first error of any."""

    def __init__(
        self, clients: list[SqlClient], findings: ImportFindings, on_wait: Callable[[], None]
    ) -> None:
        self.settings: list[str] = []
        """SET statements, which each connection runs before its next job."""
        self.loaded: Counter[str] = Counter()
        self.loaded_count = 0
        self._clients = clients
        self._findings = findings
        self._on_wait = on_wait
        self._jobs: queue.Queue[Callable[[SqlClient], object]] = queue.Queue(len(clients))
        self._changed = threading.Condition()
        self._open_count = 0
        self._failure: BaseException | None = None
        self._is_closed = False
        self._refused: set[str] = set()
        self._threads = [
            threading.Thread(target=self._work, args=(client,), daemon=True) for client in clients
        ]
        for thread in self._threads:
            thread.start()

    def submit(self, job: Callable[[SqlClient], object]) -> None:
        """Hand over a job; waits while as many wait as there are threads."""
        self._wait_for(lambda: not self._jobs.full())
        with self._changed:
            self._open_count += 1
        self._jobs.put(job)

    def load(self, batch: LoadBatch) -> None:
        """Hand over rows."""
        self.submit(lambda client: self._copy(client, batch))

    def replace_nul_bytes(self, batch: LoadBatch, replacement: bytes) -> None:
        """Change a batch's NUL bytes, and list the values that had some."""
        reason = f"NUL bytes {'become spaces' if replacement else 'are removed'}"
        for at, row in enumerate(batch.rows):
            if 0 in row:
                batch.rows[at] = row.replace(b"\0", replacement)
                names = [name for name, field in named_fields(batch.statement, row) if 0 in field]
                part = f"column {', '.join(names)}" if names else "a row"
                what = f"{part} of {batch.table}"
                self._findings.add(
                    Grade.CHANGED, batch.locate(batch.origins[at]), what, reason, row
                )

    def drain(self) -> None:
        """Wait until all jobs are done."""
        self._wait_for(lambda: self._open_count == 0)

    def close(self) -> None:
        """End the threads and what they run."""
        self._is_closed = True
        if self._open_count:
            for client in self._clients:
                client.cancel()
        for _ in range(self._jobs.maxsize - self._jobs.qsize()):
            self._jobs.put(lambda _: None)
        for thread in self._threads:
            thread.join(_END_SECONDS / len(self._threads))

    def _wait_for(self, is_ready: Callable[[], bool]) -> None:
        while True:
            with self._changed:
                is_over = self._changed.wait_for(
                    lambda: self._failure is not None or is_ready(), _POLL_SECONDS
                )
            if self._failure is not None:
                raise self._failure
            self._on_wait()
            if is_over:
                return

    def _work(self, client: SqlClient) -> None:
        applied = 0
        while not self._is_closed:
            job = self._jobs.get()
            with self._changed:
                self._changed.notify()
            try:
                if self._failure is None and not self._is_closed:
                    for setting in self.settings[applied:]:
                        client.run(setting)
                        applied += 1
                    job(client)
            except Exception as error:  # noqa: BLE001  the main thread raises it
                self._failure = self._failure or error
            with self._changed:
                self._open_count -= 1
                self._changed.notify()
        client.close()

    def _copy(self, client: SqlClient, batch: LoadBatch) -> None:
        """Load a batch; around a row that does not fit, the rest is sent again."""
        spans = [(0, len(batch.rows))]
        while spans and not self._is_closed and batch.statement not in self._refused:
            start, end = spans.pop()
            if start == end:
                continue
            data = [b"\n".join(batch.rows[start:end]) + b"\n"]
            try:
                answer = patiently(lambda: client.send(batch.statement, data))  # noqa: B023
            except SqlFailed as error:
                named = re.search(r"^COPY .*?, line (\d+)", error.fields.get("W", ""), re.M)
                if named is None and error.sqlstate.startswith(_NOT_OF_ONE_ROW):
                    self._refuse_all(batch, error)
                    return
                if data[0].count(b"\n") > end - start:  # Its lines are not its rows.
                    named = None
                if named is None and end - start > 1:
                    spans += [((start + end) // 2, end), (start, (start + end) // 2)]
                    continue
                bad = min(start + int(named[1]), end) - 1 if named else start
                self._refuse(batch, bad, error)
                # In halves: where many rows do not fit, the rest is not sent again for each.
                middle = (bad + 1 + end) // 2
                spans += [(middle, end), (bad + 1, middle), (start, bad)]
            else:
                with self._changed:
                    count = int(answer.tag.split()[-1])
                    self.loaded[batch.table] += end - start
                    self.loaded_count += count

    def _refuse(self, batch: LoadBatch, offset: int, error: SqlFailed) -> None:
        column = re.search(r", line \d+, (column .*?):", error.fields.get("W", ""))
        reason = (f"{column[1]}: " if column else "") + without_copy_hint(error)[:400]
        if error.sqlstate == "22021":
            reason = text_fault(batch.statement, batch.rows[offset]) or error.fields["M"]
        elif error.sqlstate.startswith("22"):
            reason += batch.hint
        place, what = batch.locate(batch.origins[offset]), f"a row of {batch.table}"
        self._findings.add(Grade.REFUSED, place, what, reason, batch.rows[offset])

    def _refuse_all(self, batch: LoadBatch, error: SqlFailed) -> None:
        with self._changed:
            if batch.statement in self._refused:
                return
            self._refused.add(batch.statement)
        place = batch.locate(batch.origins[0])
        self._findings.add(Grade.REFUSED, place, f"the rows of {batch.table}", error.whole_message)
