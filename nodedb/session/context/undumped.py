"""Warns pg_dump of the objects that it leaves out because PostgreSQL has none of their kind.

Without ``--verbose``, pg_dump prints only the warnings that arrive while it connects. At that time
its application name is all that tells it from other clients.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptors.schedules import CronSchedule

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext


def warn_of_schedules(session: SessionContext) -> None:
    """Warn a dump that connects to a database with schedules. Only owners learn their names."""
    if session.settings.get("application_name") != "pg_dump":
        return
    catalog = session.catalog()
    found = [s for s in catalog.snapshot.all(CronSchedule) if s.database_id == catalog.database_id]
    named = sorted(f'"{each.job_name or each.name}"' for each in found if catalog.owns(each))
    if len(found) > len(named):
        named.append(f"{len(found) - len(named)} of other roles")
    if named:
        session.notice(
            "WARNING",
            "01000",
            f"the dump leaves out the schedules of this database: {', '.join(named)}",
            hint="SHOW SCHEDULES has their definitions, and nodedb backup saves them.",
        )
