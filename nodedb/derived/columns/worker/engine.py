"""DuckDB with the copies, in memory. It touches no file, and no network."""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

import duckdb
import pyarrow as pa

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker.arrays import ArrayMaker
from nodedb.kv.keys import HEADER, HEADER_BYTES, PREFIX

if TYPE_CHECKING:
    from collections.abc import Sequence

BATCH_ROWS: Final = 1024
_ANSWER_BYTES: Final = 1 << 18
_PENDING_ROWS: Final = 122_880
"""A row group of the engine: whole ones are inserted fastest."""
_PENDING_BYTES: Final = 32 << 20
_THREAD_BYTES: Final = 128 << 20
_key: Final = itemgetter(0)
_value: Final = itemgetter(1)
_without_prefix: Final = itemgetter(slice(PREFIX.size, None))
_without_header: Final = itemgetter(slice(HEADER_BYTES, None))


class EngineCopy:
    """One table of the engine, and the changes that it has not been told yet."""

    def __init__(self, database: Any, request: m.CreateCopy, key: str) -> None:
        self._database = database
        self._name, self._key = request.name, key
        self._maker = ArrayMaker(request.columns)
        self._names = [key, *(name for name, _ in self._maker.held)]
        self._added: list[Any] = []
        self._removed: list[bytes] = []
        self._row_count = self._byte_count = 0
        columns = "".join(f", {name} {kind}" for name, kind in self._maker.held)
        database.execute(f"CREATE OR REPLACE TABLE {self._name} ({key} BLOB{columns})")

    def load(self, items: list[tuple[bytes, bytes]], timestamp: int) -> m.Loaded:
        """Add versions up to a timestamp."""
        values = list(map(_value, items))
        newer: list[tuple[bytes, int, int]] = []
        # Versions compare as their timestamps do: the header stands in front.
        latest = HEADER.unpack_from(max(values))[0]
        if latest > timestamp or min(map(len, values)) == HEADER_BYTES:
            latest, given, items = 0, items, []
            for key, value in given:
                stamp, vshard = HEADER.unpack_from(value)
                if stamp > timestamp:
                    newer.append((key, vshard, stamp))
                    continue
                latest = max(latest, stamp)
                if len(value) > HEADER_BYTES:
                    items.append((key, value))
            values = list(map(_value, items))
        self._add(items, list(map(_without_header, values)))
        return m.Loaded(newer, latest)

    def replace(self, items: list[tuple[bytes, bytes]]) -> None:
        """Replace rows; no key comes twice before ``settle``."""
        self._removed += map(_without_prefix, map(_key, items))
        present = [item for item in items if item[1]]
        self._add(present, list(map(_value, present)))

    def _add(self, items: Sequence[tuple[bytes, bytes]], payloads: list[bytes]) -> None:
        if items:
            keys = pa.array(list(map(_without_prefix, map(_key, items))), pa.binary())
            batch = pa.record_batch([keys, *self._maker.arrays(payloads, len(items))], self._names)
            self._added.append(batch)
            self._row_count += len(items)
            self._byte_count += batch.nbytes
        if self._row_count >= _PENDING_ROWS or self._byte_count >= _PENDING_BYTES:
            self.settle()

    def settle(self) -> m.Settled:
        """Hand the changes to the engine."""
        name, key = self._name, self._key
        if self._removed:
            gone = pa.table([pa.array(self._removed, pa.binary())], [key])
            self._run(f"DELETE FROM {name} WHERE {key} IN (SELECT {key} FROM given)", gone)
        if self._added:
            added = pa.Table.from_batches(self._added).combine_chunks()
            self._run(f"INSERT INTO {name} SELECT * FROM given", added)
        self._added, self._removed = [], []
        self._row_count = self._byte_count = 0
        return m.Settled(sorted(self._maker.unfit))

    def _run(self, text: str, given: Any) -> None:
        self._database.register("given", given)
        self._database.execute(text).fetchall()
        self._database.unregister("given")


class ColumnServer:
    """Answers a node's requests."""

    def __init__(self, settings: m.Configure) -> None:
        self._settings = settings
        self._copies: dict[str, EngineCopy] = {}
        self._result: Any = None
        self._database = duckdb.connect(
            config={
                "memory_limit": f"{settings.memory_bytes}B",
                "temp_directory": "",
                "autoinstall_known_extensions": False,
                "autoload_known_extensions": False,
                "python_enable_replacements": False,
            }
        )
        # It has found the cores that its control groups allow.
        ((cores,),) = self._database.execute("SELECT current_setting('threads')").fetchall()
        threads = max(1, min(cores, settings.memory_bytes // _THREAD_BYTES))
        self._database.execute(f"SET threads = {threads}")
        self._database.execute("SET enable_external_access = false; SET lock_configuration = true")

    def answer(self, request: m.WorkerRequest) -> m.WorkerAnswer:
        """Carry out a request."""
        try:
            return self._answer(request)
        except (duckdb.OutOfMemoryException, MemoryError):
            return m.Declined("the worker is out of memory")
        except duckdb.FatalException:
            raise
        except duckdb.Error as error:
            # Its text may have values of rows that the client may not see.
            return m.Declined(f"the engine has raised {type(error).__name__}")

    def _answer(self, request: m.WorkerRequest) -> m.WorkerAnswer:
        if self._result is not None and not isinstance(request, m.FetchMore):
            self._result.close()
            self._result = None
        match request:
            case m.CreateCopy(name):
                self._copies[name] = EngineCopy(self._database, request, self._settings.key)
            case m.DropCopies(names):
                for name in names:
                    self._database.execute(f"DROP TABLE IF EXISTS {name}")
                    self._copies.pop(name, None)
            case m.LoadVersions(name, timestamp, items):
                return self._copies[name].load(items, timestamp)
            case m.ReplaceRows(name, items):
                self._copies[name].replace(items)
            case m.SettleCopy(name):
                return self._copies[name].settle()
            case m.RunQuery(text):
                try:
                    return self._begin(request, "BIGINT")
                except (duckdb.OutOfRangeException, duckdb.ConversionException):
                    if self._settings.wide not in text:
                        raise
                    return self._begin(request, "HUGEINT")
            case m.FetchMore():
                return self._fetch()
            case m.Configure():
                pass  # It has made this server.
        return m.Accepted()

    def _begin(self, query: m.RunQuery, wide: str) -> m.ResultBatches:
        self._result = self._database.cursor()
        self._result.execute(query.text.replace(self._settings.wide, wide), query.parameters)
        return self._fetch()

    def _fetch(self) -> m.ResultBatches:
        batches: list[bytes] = []
        size = 0
        while size < _ANSWER_BYTES:
            rows = self._result.fetchmany(BATCH_ROWS)
            if not rows:
                return m.ResultBatches(batches, is_last=True)
            batches.append(m.encode(list(zip(*rows, strict=True))))
            size += len(batches[-1])
        return m.ResultBatches(batches, is_last=False)
