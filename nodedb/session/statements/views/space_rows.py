"""``nodedb_internal.relation_space`` and ``store_space``: what each node's disk really holds.

Each process measures its own store (``nodedb.kv.estimates.disk_use``), and the processes of a node
are added up. A role sees the tables that it owns, and a member of pg_monitor all of the database.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from operator import add
from typing import TYPE_CHECKING, Final

from nodedb.kv.estimates.used_bytes import FilesUse, VersionsUse
from nodedb.kv.keys import PREFIX, index_prefix
from nodedb.session.statements.admin.node_reports import Pacer, may_monitor, quick_reports
from nodedb.storage.codecs.long_values import chunks_prefix
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.system_catalogs.catalog_view import catalog_view

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

    _Relation = tuple[int, str, str, str | None]
    """An OID, and the names of its schema, its table and, for an index, itself."""

PREFIXES_MAX: Final = 256
"""Of one question to the other processes."""
ANSWER_SECONDS: Final = 0.3
"""A process measures no further prefix after so long, because it has a second to answer."""


async def report_relations(node: NodeContext, prefixes: tuple[int, ...]) -> list[VersionsUse]:
    """Measure the first of some prefixes, at least one."""
    if node.disk_space is None:
        return [VersionsUse()] * len(prefixes)
    deadline, pace = node.clock.monotonic() + ANSWER_SECONDS, Pacer(node).checkpoint
    found: list[VersionsUse] = []
    for prefix in prefixes:
        found.append(await node.disk_space.use.of_prefix(prefix.to_bytes(PREFIX.size, "big"), pace))
        if node.clock.monotonic() > deadline:
            break
    return found


async def report_store(node: NodeContext) -> FilesUse | None:
    """Measure this process's store."""
    if node.disk_space is None:
        return None
    return await node.disk_space.use.of_store(Pacer(node).checkpoint)


async def relation_space_rows(session: SessionContext) -> list[Row]:
    """Return a row for each table and index at each node that answers all questions."""
    parts = list(_parts(session))
    sums: defaultdict[tuple[int, _Relation], VersionsUse] = defaultdict(VersionsUse)
    machine_of, done = session.node.metadata.cluster.machine_of, 0
    silent: set[int] = set()
    while done < len(parts):
        some = parts[done : done + PREFIXES_MAX]
        prefixes = tuple(int.from_bytes(prefix, "big") for _, prefix in some)
        own = partial(report_relations, prefixes=prefixes)
        answers = await quick_reports(session, "relations' space", own, prefixes, warns=not silent)
        count = min(len(report) for report, _ in answers if report)
        for report, answer in answers:
            node_id = machine_of(answer.node_id)
            if not report:
                silent.add(node_id)
            for (relation, _), use in zip(some[:count], report or (), strict=False):
                sums[node_id, relation] = sums[node_id, relation].plus(use)
        done += count
        await session.checkpoint()
    return [
        (node_id, *relation, *use, sum(use))
        for (node_id, relation), use in sums.items()
        if node_id not in silent
    ]


def _parts(session: SessionContext) -> Iterator[tuple[_Relation, bytes]]:
    """Yield the relations that the role may see, once for each prefix of their keys."""
    catalog, sees_all = session.catalog(), may_monitor(session)
    view = catalog_view(session.node.metadata.catalog, session.database_id)
    for table in view.tables:
        has_rows = table.foreign is None and table.partitioning is None
        if not has_rows or not (sees_all or catalog.owns(table)):
            continue
        names = view.schema_names[table.schema_id], table.name
        yield (table.id, *names, None), index_prefix(table.storage_id, PRIMARY_INDEX_ID)
        yield (table.id, *names, None), chunks_prefix(table.storage_id)
        for index in table.indexes:
            yield (index.id, *names, index.name), index_prefix(table.storage_id, index.index_id)


async def store_space_rows(session: SessionContext) -> list[Row]:
    """Return a row for each node whose processes all answer."""
    machine_of = session.node.metadata.cluster.machine_of
    sums: dict[int, tuple[int, ...]] = {}
    silent: set[int] = set()
    for report, answer in await quick_reports(session, "store's space", report_store):
        node_id = machine_of(answer.node_id)
        if report is None:
            silent.add(node_id)
        else:
            sums[node_id] = tuple(map(add, sums[node_id], report)) if node_id in sums else report
    return [
        (node_id, *use, sum(use)) for node_id, use in sorted(sums.items()) if node_id not in silent
    ]
