"""The indexes that a restore builds last, because they may call users' functions.

Rows are copied as they were stored, so no check, default, generated column or materialized view is
evaluated. The entries of indexes are made anew. An index whose function fails stays in the table,
invalid and without entries, and the restore goes on (ADR 0103).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.session.statements.ddl.owners_work import run_as_owner
from sql.ast.deparse_names import quote_identifier
from sql.catalog.key_versions.key_changes import untrusted_if_outdated, with_trusted_primary_key
from sql.ddl.partitions.links import current

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from sql.catalog.descriptor import Index, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.errors import SqlError

FAULT_CHARACTERS_MAX: Final = 500
_NOT_YET: Final = "it is not built yet"


def fault_text(error: SqlError) -> str:
    """Return an error in one line."""
    text = f"{error.message} ({error.detail})" if error.detail else error.message
    return " ".join(text[:FAULT_CHARACTERS_MAX].split()) or error.sqlstate


async def build_indexes(
    session: SessionContext, env: SessionDdlEnvironment, loaded: Sequence[Table]
) -> None:
    """Build the indexes that staging tables were loaded without, now that all has its name."""
    # A function may read any table, and must find no index there that lacks its entries.
    pending: list[tuple[int, int]] = []
    for staged in loaded:
        table, filled = current(env, staged.id), {index.index_id for index in staged.indexes}
        if table.partitioning is None:
            late = [index.index_id for index in table.indexes if index.index_id not in filled]
            set_faults(env, table.id, dict.fromkeys(late, _NOT_YET))
            pending += ((table.id, index_id) for index_id in late)
    for table_id, index_id in pending:
        table = current(env, table_id)
        index = next(_with_fault(i, "") for i in table.indexes if i.index_id == index_id)
        index = untrusted_if_outdated(table, index)
        # Nothing else of the table is bound, for that might fail too.
        columns = tuple(replace(column, generated=None) for column in table.columns)
        alone = replace(
            with_trusted_primary_key(table), indexes=(index,), checks=(), columns=columns
        )
        error = await run_as_owner(session, table, partial(env.rows.backfill_index, alone, index))
        set_faults(env, table_id, {index_id: "" if error is None else fault_text(error)})


def set_faults(env: SessionDdlEnvironment, table_id: int, faults: Mapping[int, str]) -> None:
    """Make some indexes of a table invalid, by ``index_id``; those whose fault is "" valid."""
    if faults:
        table = current(env, table_id)
        indexes = (
            _with_fault(index, faults[index.index_id]) if index.index_id in faults else index
            for index in table.indexes
        )
        env.overlay.put(replace(table, indexes=tuple(indexes)))


def _with_fault(index: Index, fault: str) -> Index:
    return replace(index, state="delete_only" if fault else "public", fault=fault)


def unbuilt_lines(snapshot: CatalogSnapshot, tables: Iterable[Table]) -> Iterator[str]:
    """Name each index of some tables that could not be built, with why and what to do."""
    for table in tables:
        for index in table.indexes:
            if not index.is_unbuilt:
                continue
            schema, database = (
                snapshot.get(table.schema_id),
                snapshot.get(snapshot.database_of(table)),
            )
            assert schema is not None
            assert database is not None
            name = f"{quote_identifier(schema.name)}.{quote_identifier(index.name)}"
            effect = " and it rejects no row" if index.unique or index.operators else ""
            yield (
                f"INVALID: index {name} in database {quote_identifier(database.name)}: "
                f"{index.fault}. No query uses it{effect}. "
                f"When that is fixed: REINDEX INDEX {name}"
            )
