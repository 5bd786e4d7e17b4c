"""How pg_dump comes by schedules: as the rows of pg_cron's ``cron.job``, or it fails.

pg_dump writes no rows of views, so the catalogs list that view as a table, as pg_cron has it.
Without the extension, only a dump of definitions or of chosen objects may go on. pg_dump does not
say what it was asked for, so its queries have to tell. They are alike from 15 to 18.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.access.acl import default_acl, grant, kind_of
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.lookup.job_view import job_view
from sql.catalog.packaging.extensions import DumpedTable, Extension, InitialPrivileges
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.errors import FeatureNotSupported
from sql.functions.texts.patterns import regex_matches

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext

_ROWS: Final = """WHERE false UNION ALL (SELECT id, cron, command, CASE
    WHEN (time_zone, missed_policy, overlap, timeout, history) <> ('UTC', 'skip', 'queue', '0', 100)
        OR NOT is_job OR NOT (is_generated OR name IS NOT DISTINCT FROM job_name::name::text)
    THEN pg_catalog.jsonb_build_object('is_own', target = pg_catalog.current_database(),
        'name', name, 'is_job', is_job, 'time_zone', time_zone, 'missed', missed_policy,
        'overlap', overlap, 'timeout', timeout, 'history', history)::text
    WHEN target = pg_catalog.current_database() THEN 'LOCALHOST' ELSE 'localhost' END,
    pg_catalog.current_setting('port')::int, target, owner, enabled, job_name
FROM nodedb_internal.schedules, LATERAL (SELECT name ~ '^job_[0-9a-f]{8}$') AS made (is_generated)
ORDER BY is_generated, id)"""
"""pg_dump appends this to its query. ``nodename`` carries what pg_cron has no column for: the
capitals of a job that follows its database under another name, or else JSON with all options.
A job whose schedule has a generated name comes last, so that it takes no other one's name."""
_PUBLIC_PRIVILEGES: Final = {"job": "r", "job_run_details": "rd"}

WATCHED: Final = ("pg_class", "pg_namespace", "pg_attribute", "pg_depend")
"""The catalogs whose readers ``watch_dump`` has to see."""
_PATTERN_QUERY: Final = re.compile(
    r"^SELECT (c\.oid\nFROM pg_catalog\.pg_class c\n     LEFT"
    r"|oid FROM pg_catalog\.pg_namespace n$)",
    re.MULTILINE,
)
"""It expands the pattern of an option. Those that choose and those that exclude look the same."""
_PATTERN: Final = re.compile(r"\b(relname|nspname) OPERATOR\(pg_catalog\.~\) +E?'((?:[^']|'')*)'")
_COLUMN_QUERY: Final = re.compile(r"\nFROM unnest\('\{([\d,]{1,1000000})\}'\S+ AS src\(tbloid\)")
"""It names the tables that are dumped, and their parents."""
_HAS_PATTERN: Final = 0
_HAS_CHOSEN_SCHEMA: Final = -1
"""These two marks stand among the ids of the tables and schemas that patterns have matched."""
_ROWS_QUERY: Final = "WITH RECURSIVE w AS ( SELECT d1.objid, d2.refobjid, c2.relkind AS refrelkind"
"""It orders the materialized views of a dump that has rows, and follows the two above."""
_LARGE_OBJECT_QUERY: Final = "SELECT oid, lomowner, lomacl, acldefault('L', lomowner)"
"""A dump of all rows asks so, unless it has ``--no-blobs``."""


def dumped_tables(snapshot: CatalogSnapshot, extension: Extension) -> tuple[DumpedTable, ...]:
    """Return the members of an extension whose rows pg_dump writes."""
    jobs = job_view(snapshot, extension)
    return extension.dumped_tables if jobs is None else (DumpedTable(jobs.id, _ROWS),)


def initial_privileges(
    snapshot: CatalogSnapshot, extension: Extension
) -> Iterator[InitialPrivileges]:
    """Yield what an extension's script has granted. pg_cron keeps no note of that."""
    yield from extension.privileges
    for view in map(snapshot.get, extension.member_ids if extension.name == "pg_cron" else ()):
        is_noted = view is None or any(each.object_id == view.id for each in extension.privileges)
        if isinstance(view, View) and view.name in _PUBLIC_PRIVILEGES and not is_noted:
            items = default_acl(kind_of(view), view.owner)
            yield InitialPrivileges(
                view.id, None, grant(items, 0, view.owner, _PUBLIC_PRIVILEGES[view.name])
            )


def require_all_owned(catalog: Catalog, query: str, shown_count: int) -> None:
    """Raise 0A000 if a dump reads the schedules, and is shown only some of them."""
    if _ROWS in query and shown_count < len(_schedules(catalog)):
        raise FeatureNotSupported(
            "the schedules of other roles cannot be dumped",
            hint="Run pg_dump as a superuser, as a member of pg_read_all_data that has BYPASSRLS,"
            " or with --exclude-table-data=cron.job.",
        )


def watch_dump(name: str, context: ExecutionContext) -> None:
    """Follow a query of a system table. Raises 0A000 for a dump that would lack schedules."""
    catalog = context.catalog
    snapshot = catalog.snapshot
    if not snapshot.has_any(CronSchedule) or (__name__, name) in context.cache:
        return
    context.cache[__name__, name] = True
    if snapshot.find(Extension, catalog.database_id, "pg_cron") or not _schedules(catalog):
        return
    query, session = context.session.query_text, context.session
    if _PATTERN_QUERY.search(query):
        session.dump_choice().update(_matching(catalog, query), (_HAS_PATTERN,))
    elif asked := _COLUMN_QUERY.search(query):
        chosen = session.dump_choice()
        tables = [*filter(None, (snapshot.table(int(oid or 0)) for oid in asked[1].split(",")))]
        if not all(chosen & Hierarchy(snapshot, table).tables.keys() for table in tables):
            chosen.clear()  # The patterns have excluded tables.
        elif any(table.schema_id in chosen and not table.child_ids for table in tables):
            chosen.add(_HAS_CHOSEN_SCHEMA)
        else:
            chosen.update(table.id for table in tables)
    elif query.startswith(_LARGE_OBJECT_QUERY) or (
        query.startswith(_ROWS_QUERY) and not _is_of_chosen_objects(catalog, session.dump_choice())
    ):
        raise FeatureNotSupported(
            "the schedules of this database cannot be dumped without the extension pg_cron",
            hint="Run CREATE EXTENSION pg_cron, or use nodedb backup.",
        )


def _is_of_chosen_objects(catalog: Catalog, chosen: set[int]) -> bool:
    """Tell whether the patterns surely choose: then a table that none matches is left out.

    Patterns that match every table could as well exclude them all, or their rows.
    """
    if _HAS_PATTERN not in chosen or _HAS_CHOSEN_SCHEMA in chosen:
        return bool(chosen)
    snapshot = catalog.snapshot
    members = {number for each in snapshot.all(Extension) for number in each.member_ids}
    own = (
        each for each in snapshot.all(Table) if snapshot.database_of(each) == catalog.database_id
    )
    others = (table for table in own if table.id not in chosen)
    names = {catalog.schema_name(table.schema_id) for table in others if table.id not in members}
    return any(name not in HIDDEN_SCHEMAS and not name.startswith("pg_") for name in names)


def _schedules(catalog: Catalog) -> list[CronSchedule]:
    return [s for s in catalog.snapshot.all(CronSchedule) if s.database_id == catalog.database_id]


def _matching(catalog: Catalog, query: str) -> Iterator[int]:
    """Yield the tables that a pattern names, with their child tables, and a named schema."""
    patterns = {
        column: text.replace("''", "'").replace("\\\\", "\\")
        for column, text in _PATTERN.findall(query)
    }
    for table in catalog.snapshot.all(Table):
        names = {"relname": table.name, "nspname": catalog.schema_name(table.schema_id)}
        if all(regex_matches(names[column], each) for column, each in patterns.items()):
            yield from Hierarchy(catalog.snapshot, table).tables
            if "FROM pg_catalog.pg_class" not in query:
                yield table.schema_id
