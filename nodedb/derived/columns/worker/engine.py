"""DuckDB with the copies. It touches no network, and no file outside the worker's folder.

The database is one in memory. Beyond its limit the engine moves blocks of tables, sorts and hashes
to temporary files, so there is no log and nothing to recover.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import duckdb
import pyarrow as pa

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker import disk, results
from nodedb.derived.columns.worker.tables import EngineCopy, GatheredTable

if TYPE_CHECKING:
    from nodedb.derived.columns.worker.results import EncodedBatches

_ANSWER_BYTES: Final = 1 << 18
_THREAD_BYTES: Final = 128 << 20
_PARTITIONING_THREADS: Final = 3
"""With fewer threads the engine grows one hash table for all groups, which cannot go to disk."""
_FAILURES: Final = (duckdb.Error, pa.ArrowException, OSError, MemoryError)
"""The engine's errors keep only their texts when they come through Arrow's reader."""
_SHORTAGES: Final = ("Out of Memory Error", "max_temp_directory_size")
_OVERFLOWS: Final = ("Out of Range Error", "Conversion Error")


class ColumnServer:
    """Answers a node's requests."""

    def __init__(self, settings: m.Configure) -> None:
        self._settings = settings
        self._copies: dict[str, EngineCopy] = {}
        self._gathered: dict[str, GatheredTable] = {}
        self._result: EncodedBatches | None = None
        self._disk_bytes = -1
        self._database = duckdb.connect(
            config={
                "memory_limit": f"{settings.memory_bytes}B",
                "temp_directory": settings.folder,
                "arrow_lossless_conversion": True,
                "autoinstall_known_extensions": False,
                "autoload_known_extensions": False,
                "python_enable_replacements": False,
            }
        )
        # It has found the cores that its control groups allow.
        ((cores,),) = self._database.execute("SELECT current_setting('threads')").fetchall()
        self._usual_threads = max(1, min(cores, settings.memory_bytes // _THREAD_BYTES))
        self._threads = cores
        self._database.execute("SET allowed_configs = ['threads', 'max_temp_directory_size']")
        self._database.execute("SET enable_external_access = false; SET lock_configuration = true")

    def answer(self, request: m.WorkerRequest) -> m.WorkerAnswer:
        """Carry out a request."""
        try:
            return self._answer(request)
        except duckdb.FatalException:
            raise
        except _FAILURES as error:
            if _is_out_of_room(error):
                return m.Declined("the worker is out of memory or of disk space")
            # Its text may have values of rows that the client may not see.
            return m.Declined(f"the engine has raised {type(error).__name__}")

    def _answer(self, request: m.WorkerRequest) -> m.WorkerAnswer:
        if isinstance(request, m.FetchMore):
            return self._fetch()
        if self._result is not None:
            self._result.close()
            self._result = None
        self._use_threads(self._usual_threads)
        if self._settings.folder and not isinstance(request, m.LoadVersions | m.DropCopies):
            self._limit_disk(request.file_bytes_max if isinstance(request, m.RunQuery) else -1)
        match request:
            case m.CreateCopy(name):
                self._copies[name] = EngineCopy(self._database, request, self._settings.key)
            case m.DropCopies(names):
                for name in names:
                    self._database.execute(f"DROP TABLE IF EXISTS {name}")
                    self._copies.pop(name, None)
                    self._gathered.pop(name, None)
            case m.LoadVersions(name, timestamp, items):
                return self._copies[name].load(items, timestamp)
            case m.ReplaceRows(name, items):
                self._copies[name].replace(items)
            case m.SettleCopy(name):
                return self._copies[name].settle()
            case m.GatherRows(name, batches, is_first):
                if is_first:
                    self._gathered[name] = GatheredTable(self._database, name)
                self._gathered[name].add(batches)
            case m.RunQuery():
                return self._run(request)
            case m.Configure():
                pass  # It has made this server.
        return m.Accepted()

    def _use_threads(self, count: int) -> None:
        if count != self._threads:
            self._database.execute(f"SET threads = {count}")
            self._threads = count

    def _limit_disk(self, bytes_max: int) -> None:
        """Let the next step take half of the disk's room, and no more than a session's limit."""
        more = max(0, disk.room_bytes(self._settings)) // 2
        if bytes_max >= 0:
            # A query may push the copies out of memory, which is not its own use of files.
            more = min(more, bytes_max + self._settings.memory_bytes)
        limit = disk.used_bytes(self._settings) + more
        if not limit - more // 4 <= self._disk_bytes <= limit:
            self._disk_bytes = limit - more // 8
            self._database.execute(f"SET max_temp_directory_size = '{self._disk_bytes}B'")

    def _run(self, query: m.RunQuery) -> m.WorkerAnswer:
        """Begin a query, and again with wider numbers or partitioned hashes if it needs them."""
        wide, read = self._settings.wide, results.for_worker if query.is_part else results.for_node
        text, widest = query.text.replace(wide, "BIGINT"), query.text.replace(wide, "HUGEINT")
        while True:
            statements = self._database.extract_statements(text)
            if [each.type for each in statements] != [duckdb.StatementType.SELECT]:
                return m.Declined("it is not one query")
            self._result = read(self._database.cursor(), statements[0], query.parameters)
            try:
                return self._fetch()
            except _FAILURES as error:
                if text != widest and any(words in str(error) for words in _OVERFLOWS):
                    text = widest
                elif _is_out_of_room(error) and self._threads < _PARTITIONING_THREADS:
                    self._use_threads(_PARTITIONING_THREADS)
                else:
                    raise

    def _fetch(self) -> m.ResultBatches:
        assert self._result is not None
        batches: list[bytes] = []
        size = row_count = 0
        for batch, count in self._result:
            batches.append(batch)
            size, row_count = size + len(batch), row_count + count
            if size >= _ANSWER_BYTES:
                return m.ResultBatches(batches, row_count, is_last=False)
        return m.ResultBatches(batches, row_count, is_last=True)


def _is_out_of_room(error: BaseException) -> bool:
    return isinstance(error, MemoryError) or any(words in str(error) for words in _SHORTAGES)
