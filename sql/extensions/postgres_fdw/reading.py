"""Remote queries, and the UPDATE and DELETE that a server carries out by itself."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.executor.node import BATCH_ROWS
from sql.extensions.postgres_fdw.link import Transmission, row_number, servers_of
from sql.extensions.postgres_fdw.options import as_count, table_options
from sql.extensions.postgres_fdw.remote_text import RemoteText, column_name, table_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column
    from sql.executor.node import Batches
    from sql.executor.wrappers import Details, ForeignQuery
    from sql.extensions.postgres_fdw.link import RemoteTransaction, Texts
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

_WAITS: Final = {"wait": "", "nowait": " NOWAIT", "skip": " SKIP LOCKED"}


class RemoteCommand:
    """What both kinds share."""

    def __init__(self, query: ForeignQuery) -> None:
        self._query = query
        self._text = RemoteText(query.by_id)

    @property
    def values(self) -> Sequence[BoundExpr]:
        """Its parameters."""
        return self._text.values

    def _where(self) -> str:
        parts = [f"({self._text.write(each)})" for each in self._query.conditions]
        return f" WHERE {' AND '.join(parts)}" if parts else ""

    async def _enter(self, context: ExecutionContext) -> RemoteTransaction:
        source = self._query.table.foreign
        assert source is not None
        return await servers_of(context).enter(source.server_id, self._query.role_id)


class RemoteSelect(RemoteCommand):
    """Implements ``sql.executor.wrappers.ForeignReader``."""

    def __init__(self, catalog: Catalog, query: ForeignQuery) -> None:
        super().__init__(query)
        options, lock = table_options(catalog, query.table), query.lock
        self._fetch_size = as_count("fetch_size", options.get("fetch_size", "100"))
        self._is_target = lock is not None and lock.is_target
        names = [*map(column_name, query.columns), *("tableoid", "ctid") * self._is_target]
        self._head = f"SELECT {', '.join(names) or 'NULL'} FROM {table_name(catalog, query.table)}"
        self._head += self._where()
        if query.order:
            self._head += " ORDER BY " + ", ".join(
                f"{column_name(column)} {'DESC' if is_down else 'ASC'}"
                f" NULLS {'FIRST' if has_nulls_first else 'LAST'}"
                for column, is_down, has_nulls_first in query.order
            )
        self._lock = "" if lock is None else f" FOR {lock.strength.upper()}{_WAITS[lock.wait]}"

    def _command(self, *, is_limited: bool) -> str:
        limit = f" LIMIT ${len(self.values) + 1}::bigint" if is_limited else ""
        return self._head + limit + self._lock

    def details(self, *, verbose: bool, is_limited: bool) -> Details:
        """Return what EXPLAIN shows."""
        return [("Remote SQL", self._command(is_limited=is_limited))] if verbose else []

    async def rows(
        self, context: ExecutionContext, values: Sequence[Datum], limit: int | None
    ) -> Batches:
        """Yield the rows; few are asked for at once, others by a cursor."""
        transmission = Transmission(context)
        parameters = transmission.texts([each.type for each in self.values], values)
        if limit is not None:
            parameters.append(str(min(limit, (1 << 63) - 1)))
        command, remote = self._command(is_limited=limit is not None), await self._enter(context)
        if limit is not None and limit <= min(self._fetch_size, BATCH_ROWS):
            if texts := (await remote.ask(command, parameters)).rows:
                yield self._read(texts, transmission)
            return
        cursor = remote.cursor(command, parameters)
        try:
            while True:
                texts = await cursor.fetch(self._fetch_size)
                for start in range(0, len(texts), BATCH_ROWS):
                    yield self._read(texts[start : start + BATCH_ROWS], transmission)
                if len(texts) < self._fetch_size:
                    return
        finally:
            cursor.close()

    def _read(self, texts: list[Texts], transmission: Transmission) -> list[Row]:
        rows = transmission.rows(self._query.table, self._query.columns, texts)
        if not self._is_target:
            return rows
        return [(*row, row_number(*each[-2:])) for row, each in zip(rows, texts, strict=True)]


class DirectChange(RemoteCommand):
    """Implements ``sql.executor.wrappers.ForeignReader``; raises NotShippable."""

    def __init__(
        self,
        catalog: Catalog,
        query: ForeignQuery,
        assignments: Sequence[tuple[Column, BoundExpr]] | None,
    ) -> None:
        super().__init__(query)
        name = table_name(catalog, query.table)
        self._command = f"DELETE FROM {name}"
        if assignments is not None:
            items = [f"{column_name(c)} = {self._text.assigned(new)}" for c, new in assignments]
            self._command = f"UPDATE {name} SET {', '.join(items)}"
        self._command += self._where()
        if query.columns:
            self._command += f" RETURNING {', '.join(map(column_name, query.columns))}"

    def details(self, *, verbose: bool, is_limited: bool) -> Details:  # noqa: ARG002
        """Return what EXPLAIN shows."""
        return [("Remote SQL", self._command)] if verbose else []

    async def rows(
        self,
        context: ExecutionContext,
        values: Sequence[Datum],
        limit: int | None,  # noqa: ARG002
    ) -> Batches:
        """Run it, and yield a row for each one that it has changed."""
        transmission, query = Transmission(context), self._query
        parameters = transmission.texts([each.type for each in self.values], values)
        (answer,) = await (await self._enter(context)).change(self._command, [parameters])
        if not query.columns:
            for start in range(0, answer.row_count, BATCH_ROWS):
                yield [()] * min(BATCH_ROWS, answer.row_count - start)
            return
        for start in range(0, len(answer.rows), BATCH_ROWS):
            texts = answer.rows[start : start + BATCH_ROWS]
            yield transmission.rows(query.table, query.columns, texts)
