"""How pg_dump comes by schedules: as the rows of pg_cron's ``cron.job``, or it fails.

pg_dump writes no rows of views, so the catalogs list that view as a table, as pg_cron has it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.lookup.job_view import job_view
from sql.catalog.packaging.extensions import DumpedTable, Extension
from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot

_ROWS: Final = """WHERE false UNION ALL SELECT id, cron, command, CASE
    WHEN (time_zone, missed_policy, overlap, timeout, history) <> ('UTC', 'skip', 'queue', '0', 100)
    THEN pg_catalog.jsonb_build_object('is_own', target = pg_catalog.current_database(),
        'time_zone', time_zone, 'missed', missed_policy, 'overlap', overlap, 'timeout', timeout,
        'history', history)::text
    WHEN target = pg_catalog.current_database() THEN 'LOCALHOST' ELSE 'localhost' END,
    pg_catalog.current_setting('port')::int, target, owner, enabled, job_name
FROM nodedb_internal.schedules"""
"""pg_dump appends this to its query. ``nodename`` carries what pg_cron has no column for: the
capitals of a job that follows its database under another name, or else JSON with all options."""
_WHOLE_DUMP: Final = "SELECT oid, lomowner, lomacl, acldefault('L', lomowner)"
"""pg_dump asks so for large objects, unless it dumps only definitions or chosen objects."""


def dumped_tables(snapshot: CatalogSnapshot, extension: Extension) -> tuple[DumpedTable, ...]:
    """Return the members of an extension whose rows pg_dump writes."""
    jobs = job_view(snapshot, extension)
    return extension.dumped_tables if jobs is None else (DumpedTable(jobs.id, _ROWS),)


def require_dumped_schedules(catalog: Catalog, query: str) -> None:
    """Raise 0A000 if a query is that of a whole dump, which would lack a schedule."""
    if not query.startswith(_WHOLE_DUMP):
        return
    snapshot = catalog.snapshot
    found = [s for s in snapshot.all(CronSchedule) if s.database_id == catalog.database_id]
    if found and snapshot.find(Extension, catalog.database_id, "pg_cron") is None:
        raise FeatureNotSupported(
            "the schedules of this database cannot be dumped without the extension pg_cron",
            hint="Run CREATE EXTENSION pg_cron, or use nodedb backup. With --no-blobs, pg_dump"
            " leaves out schedules and large objects.",
        )
    user, roles = snapshot.role_by_id(catalog.user_id), catalog.roles_of(catalog.user_id)
    if not (user and user.superuser) and any(each.owner not in roles for each in found):
        raise FeatureNotSupported(
            "the schedules of other roles cannot be dumped", hint="Run pg_dump as a superuser."
        )
